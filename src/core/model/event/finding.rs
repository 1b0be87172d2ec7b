//! What a check has found wrong, where and since when, and what the judge has made of it.

use serde::{Deserialize, Serialize};

use super::{Harm, Incident, IntentSource};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// The facts of a violation. Its [`Judgement`](super::Judgement) names the check, and cites the evidence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub kind: FindingKind,
    /// `None` if no workflow can declare it.
    pub harm: Option<Harm>,
    /// The nodes for which that harm has to be declared.
    pub harmed_nodes: Vec<String>,
    /// It began after the last right evidence, and by the first wrong one.
    pub last_right: Stamp,
    pub first_wrong: Stamp,
    /// The indexes of the tasks in which it can have begun, in order.
    pub tasks: Vec<usize>,
    pub ruling: Ruling,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FindingKind {
    /// Waiting cannot heal it, and a busy machine never explains it.
    Damage,
    /// Damage that has left etcd without a quorum for good.
    LostQuorum,
    /// A component that is down can be the reason.
    Unavailability,
    /// Any other wrong state or answer.
    Flaw,
}

/// What a failed check means for its case.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "kebab-case")]
pub enum Ruling {
    /// The workflow has declared it for that node and time.
    Intended {
        source: IntentSource,
    },
    /// It came after a signal, which may have caused it.
    Interrupted,
    /// It is a known bug of the releases that ran, or follows from one.
    Known,
    /// Something was too slow on an overloaded machine.
    Overload,
    Failed,
}

impl Finding {
    /// One on which the judge has not ruled yet.
    pub fn new(kind: FindingKind, began: TimeRange) -> Self {
        Self {
            kind,
            harm: None,
            harmed_nodes: Vec::new(),
            last_right: began.start,
            first_wrong: began.end,
            tasks: Vec::new(),
            ruling: Ruling::Failed,
        }
    }

    pub fn began(&self) -> TimeRange {
        TimeRange::new(self.last_right, self.first_wrong)
    }

    pub fn incident(&self) -> Option<Incident> {
        Some(Incident {
            harm: self.harm?,
            nodes: self.harmed_nodes.clone(),
            time: self.began(),
        })
    }
}

impl Ruling {
    pub fn is_intended(&self) -> bool {
        matches!(self, Self::Intended { .. })
    }

    /// An overload only keeps a case from failing if it explains all of its failures.
    pub fn may_fail_case(&self) -> bool {
        matches!(self, Self::Overload | Self::Failed)
    }
}
