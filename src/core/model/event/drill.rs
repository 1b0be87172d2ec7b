//! The result of the step `drill`.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use joinder_system::clock::Stamp;
use joinder_system::string_enum;

/// The name of each object that a drill creates begins with it.
pub const DRILL_OBJECT_PREFIX: &str = "joinder-drill";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillReport {
    /// In the order in which they were to be drilled.
    pub nodes: Vec<DrilledNode>,
    /// What a reader would assume to be proved, and is not. Each is a sentence with the reason.
    pub omissions: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrilledNode {
    pub node: String,
    /// A stage that is missing has not begun.
    pub stages: BTreeMap<DrillStage, StageResult>,
    /// The longest time without an acknowledged write during its stages; `None` without clients.
    pub write_gap: Option<Duration>,
    /// When its first stage that has failed began.
    pub failing_since: Option<Stamp>,
}

string_enum! {
    /// What a drill does to each node, in this order.
    #[derive(PartialOrd, Ord)]
    DrillStage {
        /// It is killed, and the others serve.
        Loss = "loss",
        /// It returns as it was.
        Boot = "boot",
        /// Its scheduler and its controller manager lead.
        Takeover = "takeover",
        /// Its certificates are renewed.
        Renewal = "renewal",
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum StageResult {
    Passed {
        #[serde(rename = "took")]
        duration: Duration,
    },
    NotApplicable,
    Failed,
    /// By a signal, the task's timeout or a violated invariant.
    Stopped,
}
