//! What the collector knows of one part of a Job.

use tokio::time::Instant;

use super::exit_codes::{EXIT_TERMINATED, is_work_done};
use super::protocol::CommandEnd;

#[derive(Default)]
pub(super) struct PartState {
    pub(super) connection: Connection,
    /// How the command of its last pod has ended.
    pub(super) end: Option<CommandEnd>,
}

#[derive(Default)]
pub(super) enum Connection {
    #[default]
    Closed,
    /// A session has started, and the pod has not answered yet.
    Opening(Attempts),
    Open,
    /// The last session has not reached the pod. The next poll tries again.
    Retrying(Attempts),
    /// This pod counts as dead, whatever Kubernetes says. Another pod may still replace it.
    GivenUp {
        pod: String,
    },
}

/// Sessions in a row that have not reached their pod.
pub(super) struct Attempts {
    pub(super) pod: String,
    pub(super) since: Instant,
}

impl PartState {
    pub(super) fn has_done_its_work(&self) -> bool {
        self.end
            .as_ref()
            .is_some_and(|end| is_work_done(end.exit_code))
    }

    /// Returns how the command has ended by itself. Returns `None` if it has not ended, or was terminated from outside.
    pub(super) fn into_own_exit(self) -> Option<CommandEnd> {
        self.end.filter(|end| end.exit_code != EXIT_TERMINATED)
    }

    pub(super) fn has_session(&self) -> bool {
        matches!(self.connection, Connection::Opening(_) | Connection::Open)
    }

    /// Whether the status that Kubernetes reports for this pod matters. It does not while a session brings the news
    /// directly, once the work is done, or if the pod was given up.
    pub(super) fn needs_status_of(&self, pod: &str) -> bool {
        !self.has_session() && !self.has_done_its_work() && !self.has_given_up_on(pod)
    }

    /// Returns whether this pod was given up because it could not be reached.
    fn has_given_up_on(&self, pod: &str) -> bool {
        matches!(&self.connection, Connection::GivenUp { pod: lost } if lost == pod)
    }

    /// Records that a session with `pod` is being opened. If the previous attempt to reach the same pod has failed, the
    /// time of the first attempt is kept, to measure how long the pod has been unreachable.
    pub(super) fn mark_as_connecting_to(&mut self, pod: &str) {
        let attempts = match std::mem::take(&mut self.connection) {
            Connection::Retrying(attempts) if attempts.pod == pod => attempts,
            _ => Attempts {
                pod: pod.to_owned(),
                since: Instant::now(),
            },
        };
        self.connection = Connection::Opening(attempts);
    }
}
