//! A failed etcd call.

use std::error::Error as _;

use thiserror::Error;

use joinder_model::event::Server;
use joinder_model::event::upstream::denial::is_denial;
use joinder_model::event::upstream::etcd::CallFailure;
use joinder_model::event::upstream::timeout::NO_ANSWER;

/// Messages of the transport (tonic 0.14, rustls 0.23) if no connection was made.
const NOT_CONNECTED_MESSAGES: [&str; 3] = ["Connection refused", "certificate", "HandshakeFailure"];

/// A failed call to one member.
#[derive(Debug, Error)]
#[error("{endpoint}: cannot {operation}: {message}")]
pub(crate) struct EtcdError {
    pub(super) operation: &'static str,
    pub(super) endpoint: String,
    /// From etcd or from the transport.
    pub(super) message: String,
    /// Says whether the call may have taken effect.
    pub(crate) failure: CallFailure,
}

impl EtcdError {
    pub(super) fn new(operation: &'static str, endpoint: &str, error: &etcd_client::Error) -> Self {
        let message = message_with_causes(error);
        Self {
            operation,
            endpoint: endpoint.to_owned(),
            failure: classify_failure(error, &message),
            message,
        }
    }

    pub(super) fn is_denial(&self) -> bool {
        is_denial(Server::Etcd, &self.message)
    }

    /// etcd does not say whom it has refused.
    pub(super) fn name_denied(mut self, identity: Option<&str>) -> Self {
        if let Some(identity) = identity.filter(|_| self.is_denial()) {
            self.message = format!("{} (for {identity})", self.message);
        }
        self
    }

    pub(super) fn timed_out(operation: &'static str, endpoint: &str) -> Self {
        Self {
            operation,
            endpoint: endpoint.to_owned(),
            message: NO_ANSWER.into(),
            failure: CallFailure::NoAnswer,
        }
    }
}

/// Tells whether etcd has refused a call, the call was never sent, or no answer came, so that it may have taken effect.
fn classify_failure(error: &etcd_client::Error, message: &str) -> CallFailure {
    // The gRPC client also reports network errors as a status, with that error as its `source`. A status from etcd has
    // no `source`.
    if let etcd_client::Error::GRpcStatus(status) = error
        && status.source().is_none()
    {
        CallFailure::from_refusal(status.code().into(), message)
    } else if is_not_connected(message) {
        CallFailure::NotSent
    } else {
        CallFailure::NoAnswer
    }
}

fn is_not_connected(message: &str) -> bool {
    NOT_CONNECTED_MESSAGES
        .iter()
        .any(|text| message.contains(text))
}

/// The text of an error. For a gRPC status, that is its message followed by the text of each of its sources.
fn message_with_causes(error: &etcd_client::Error) -> String {
    let etcd_client::Error::GRpcStatus(status) = error else {
        return error.to_string();
    };

    let mut message = status.message().to_owned();
    let mut next_cause = status.source();
    while let Some(cause) = next_cause {
        message = format!("{message}: {cause}");
        next_cause = cause.source();
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    fn classify(message: &str) -> CallFailure {
        let error = etcd_client::Error::IoError(std::io::Error::other(message.to_owned()));
        EtcdError::new("put a key", "", &error).failure
    }

    #[test]
    fn only_a_call_without_a_connection_has_certainly_changed_nothing() {
        assert_eq!(
            classify("transport error: connection reset by peer"),
            CallFailure::NoAnswer
        );
        assert_eq!(
            classify("transport error: tcp connect error: Connection refused (os error 111)"),
            CallFailure::NotSent
        );
    }
}
