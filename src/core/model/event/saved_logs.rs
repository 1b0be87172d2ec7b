//! The logs that joinder has saved after the first failure of a case, and what is new in them.

use serde::{Deserialize, Serialize};

/// The directory of the logs, in that of their case.
pub const LOGS_DIRECTORY: &str = "nodes";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SavedLogs {
    /// Each has a directory with its name.
    pub nodes: Vec<String>,
    /// The errors that are new since the cluster was last healthy, and that passing runs do not have. The most telling one is the first.
    pub errors: Vec<LoggedError>,
}

/// All messages of one component that differ only in names, addresses and numbers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedError {
    /// A unit of systemd, a container of a static pod, or [`Self::KUBERNETES_EVENT`].
    pub component: String,
    /// The node that has logged it first. `None` for an event of Kubernetes that names none.
    pub node: Option<String>,
    /// How many more nodes have logged it.
    pub other_nodes: usize,
    /// The first of the messages, without its time and level.
    pub text: String,
    pub count: u64,
    /// Whether the component has ended with it.
    pub is_fatal: bool,
    /// The log of the first message, below [`LOGS_DIRECTORY`].
    pub file: String,
}

impl LoggedError {
    pub const KUBERNETES_EVENT: &str = "warning event";
}
