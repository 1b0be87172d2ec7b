//! A failed etcd call.

use std::error::Error as _;

use etcd_client::Error;
use thiserror::Error as ThisError;

use crate::event::upstream::etcd::Failure;

/// A failed call to one member.
#[derive(Debug, ThisError)]
#[error("{endpoint}: cannot {op}: {said}")]
pub struct EtcdError {
    /// The operation.
    pub op: &'static str,
    /// The endpoint.
    pub endpoint: String,
    /// The message of etcd or of the transport.
    pub said: String,
    /// What the failure means.
    pub failure: Failure,
}

/// Messages of the transport (tonic 0.14, rustls 0.23) if no connection was made.
const NOT_CONNECTED: [&str; 3] = ["Connection refused", "certificate", "HandshakeFailure"];

impl EtcdError {
    /// No answer within the caller's limit.
    pub fn late(op: &'static str, endpoint: &str) -> Self {
        Self {
            op,
            endpoint: endpoint.to_owned(),
            said: "no answer in time".into(),
            failure: Failure::NoAnswer,
        }
    }

    pub(super) fn new(op: &'static str, endpoint: &str, error: &Error) -> Self {
        let said = words(error);
        let failure = match error {
            // a status that the client itself has made, and not etcd, has a source
            Error::GRpcStatus(status) if status.source().is_none() => {
                Failure::refused(status.code().into(), &said)
            }
            _ if NOT_CONNECTED.iter().any(|words| said.contains(words)) => Failure::NotSent,
            _ => Failure::NoAnswer,
        };
        Self {
            op,
            endpoint: endpoint.to_owned(),
            said,
            failure,
        }
    }
}

fn words(error: &Error) -> String {
    match error {
        Error::GRpcStatus(status) => {
            let mut text = status.message().to_owned();
            let mut next = status.source();
            while let Some(cause) = next {
                text = format!("{text}: {cause}");
                next = cause.source();
            }
            text
        }
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_connection_that_never_came_to_be_has_surely_changed_nothing() {
        let failure = |said: &str| {
            EtcdError::new(
                "put a key",
                "",
                &Error::IoError(std::io::Error::other(said.to_owned())),
            )
            .failure
        };
        assert_eq!(
            failure("transport error: connection reset by peer"),
            Failure::NoAnswer
        );
        assert_eq!(
            failure("transport error: tcp connect error: Connection refused (os error 111)"),
            Failure::NotSent
        );
    }
}
