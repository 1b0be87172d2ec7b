//! Classifies the errors of Docker's API.

use std::error::Error;

use bollard::errors::Error as ApiError;
use http::StatusCode;

use crate::engine::error::{EngineError, EngineErrorKind, Result};

impl From<ApiError> for EngineError {
    fn from(error: ApiError) -> Self {
        match &error {
            ApiError::DockerResponseServerError {
                status_code,
                message,
            } => Self::new(classify_response(*status_code, message), message.clone()),
            ApiError::SocketNotFoundError(path) => {
                Self::new(EngineErrorKind::Unreachable, format!("no socket at {path}"))
            }
            ApiError::RequestTimeoutError => {
                Self::new(EngineErrorKind::TimedOut, error.to_string())
            }
            ApiError::HyperLegacyError { .. }
            | ApiError::HyperResponseError { .. }
            | ApiError::IOError { .. } => {
                Self::new(EngineErrorKind::Unreachable, describe_with_causes(&error))
            }
            _ => Self::new(EngineErrorKind::Other, describe_with_causes(&error)),
        }
    }
}

/// Returns a function for `map_err` that converts an error of Docker's API, and names the failed action and its target in it.
pub(super) fn with_action(
    action: &'static str,
    target: &str,
) -> impl FnOnce(ApiError) -> EngineError {
    move |error| EngineError::from(error).with_action(action, target)
}

/// Converts the result of a call that removes something. "Not found" counts as success, because the object is gone
/// either way.
pub(super) fn ignore_not_found<T>(removal: Result<T, ApiError>) -> Result<()> {
    match removal.map_err(EngineError::from) {
        Ok(_) => Ok(()),
        Err(error) if error.has_kind(EngineErrorKind::NotFound) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Classifies an error response of the engine. Many errors only have the status 500, so most are recognised by their
/// text, as Docker 20.10, Docker 28 and Podman 5 word it.
fn classify_response(status: u16, message: &str) -> EngineErrorKind {
    if is_not_found(status, message) {
        EngineErrorKind::NotFound
    } else if is_name_taken(status, message) {
        EngineErrorKind::NameTaken
    } else if is_port_taken(message) {
        EngineErrorKind::PortTaken
    } else if is_subnet_taken(message) {
        EngineErrorKind::SubnetTaken
    } else {
        EngineErrorKind::Other
    }
}

fn is_not_found(status: u16, message: &str) -> bool {
    const PHRASES: &[&str] = &["No such", "no such", "not found", "Could not find the file"];
    status == StatusCode::NOT_FOUND && contains_any(message, PHRASES)
}

fn is_name_taken(status: u16, message: &str) -> bool {
    const DOCKER_PHRASES: &[&str] = &[
        "is already in use by container",
        "network with name",
        "already exists",
    ];
    let is_taken_in_docker =
        status == StatusCode::CONFLICT && contains_any(message, DOCKER_PHRASES);
    let is_taken_in_podman = message.contains("that name is already in use");
    is_taken_in_docker || is_taken_in_podman
}

fn is_port_taken(message: &str) -> bool {
    const PHRASES: &[&str] = &["port is already allocated", "address already in use"];
    // This is about the container's IP address, although it reads like the error for a port.
    let is_ip_address_taken = message.contains("Address already in use, requested ip");
    contains_any(message, PHRASES) && !is_ip_address_taken
}

fn is_subnet_taken(message: &str) -> bool {
    const PHRASES: &[&str] = &[
        "Pool overlaps",
        "overlaps with existing",
        "non-overlapping IPv4 address pool",
        "invalid pool request",
        "is already used on the host",
    ];
    contains_any(message, PHRASES)
}

pub(super) fn contains_any(message: &str, phrases: &[&str]) -> bool {
    phrases.iter().any(|phrase| message.contains(phrase))
}

/// Returns the message of an error followed by the messages of its sources, separated by colons. A source is skipped
/// if an earlier message already quotes it.
fn describe_with_causes(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut next_cause = error.source();
    while let Some(cause) = next_cause {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        next_cause = cause.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_are_classified_by_what_the_caller_can_do() {
        let cases = [
            (404, "No such container: x", EngineErrorKind::NotFound),
            (404, "network x not found", EngineErrorKind::NotFound),
            (
                404,
                "Could not find the file /a/b in container x",
                EngineErrorKind::NotFound,
            ),
            (
                409,
                r#"Conflict. The container name "/x" is already in use by container "ab""#,
                EngineErrorKind::NameTaken,
            ),
            (
                409,
                "network with name x already exists",
                EngineErrorKind::NameTaken,
            ),
            (
                500,
                "driver failed programming external connectivity: Bind for 127.0.0.1:80 failed: port is already allocated",
                EngineErrorKind::PortTaken,
            ),
            (
                500,
                "Error starting userland proxy: listen tcp4 127.0.0.1:80: bind: address already in use",
                EngineErrorKind::PortTaken,
            ),
            (
                403,
                "Pool overlaps with other one on this address space",
                EngineErrorKind::SubnetTaken,
            ),
            (
                500,
                r#"creating container storage: the container name "x" is already in use by ab: that name is already in use"#,
                EngineErrorKind::NameTaken,
            ),
            (
                500,
                "subnet 10.1.0.0/16 is already used on the host or by another config",
                EngineErrorKind::SubnetTaken,
            ),
            (500, "something new", EngineErrorKind::Other),
        ];

        for (status, message, expected) in cases {
            assert_eq!(classify_response(status, message), expected, "{message}");
        }
    }
}
