//! How kubeadm, etcd and Go's libraries say that a deadline has passed.

/// What an agent reports if its own deadline passes first. Its errors reach the host only as text.
pub const NO_ANSWER: &str = "no answer in time";

/// The word "timeout" alone is also in the URL of each request to the API server.
const TIMEOUT_TEXTS: [&str; 13] = [
    NO_ANSWER,
    "deadline exceeded",
    "would exceed context deadline",
    "timed out",
    "timeout waiting for",
    "i/o timeout",
    "handshake timeout",
    "Client.Timeout",
    "request did not complete within",
    "unable to return a response in the time allotted",
    "is not healthy after",
    // When its wait for a new member has expired, kubeadm reports only the last response.
    "is not started",
    "can only promote a learner member which is in sync",
];

/// Only for the error of another program. joinder's own timeouts have types, and a user's command may print anything.
pub fn reports_timeout(error: &str) -> bool {
    TIMEOUT_TEXTS.iter().any(|text| error.contains(text)) && !error.contains("panic: ")
}
