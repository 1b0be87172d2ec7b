//! How tasks ended, and how they were judged.

use std::time::Duration;

use crate::sys::clock::human;
use serde::{Deserialize, Serialize};

/// How a task ended, before policies such as `ignoreError` are applied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "kebab-case")]
pub enum Outcome {
    /// It succeeded.
    Passed,
    /// It failed.
    Failed {
        /// The reason, root cause first.
        reason: String,
    },
    /// It could not be started.
    NotStarted {
        /// Why.
        reason: String,
    },
    /// Its timeout expired.
    TimedOut {
        /// The timeout.
        limit: Duration,
    },
    /// A signal, or another task's failure, stopped it.
    Stopped,
    /// It was not run.
    Skipped {
        /// Why.
        reason: String,
    },
}

impl Outcome {
    /// The reason why it did not pass, if it has one.
    pub fn reason(&self) -> Option<String> {
        match self {
            Self::Failed { reason } | Self::NotStarted { reason } => Some(reason.clone()),
            Self::TimedOut { limit } => Some(format!("timed out after {}", human(*limit))),
            _ => None,
        }
    }

    /// Whether it passed.
    pub fn passed(&self) -> bool {
        matches!(self, Self::Passed)
    }
}

/// One of the reasons why a step failed. A step that works on several nodes has one for each node on which it failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepFailure {
    /// The node, if kubeadm failed on one.
    pub node: Option<String>,
    /// The error.
    pub reason: String,
}

/// The verdict on an expectation or an invariant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// It does not apply here, such as an expectation of kubeadm in a cluster without kubeadm.
    NotApplicable,
    /// It holds.
    Pass,
    /// It failed in exactly the way that is listed as known for this version.
    Known,
    /// It could not be observed, or the measurements were too noisy.
    #[serde(alias = "undecided")]
    Inconclusive,
    /// It does not hold.
    Fail,
}

impl Verdict {
    /// Inconclusive if it neither certainly fails nor certainly passes.
    pub fn of(fails: bool, passes: bool) -> Self {
        match (fails, passes) {
            (true, _) => Self::Fail,
            (false, true) => Self::Pass,
            (false, false) => Self::Inconclusive,
        }
    }
}

/// A verdict with what was expected, what was seen, and the events that show it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Judgement {
    /// The expectation's key, `members` or `promotion joinder-control-plane-2`.
    pub name: String,
    /// The verdict.
    pub verdict: Verdict,
    /// What was expected, in words.
    pub wanted: String,
    /// What was seen, in words.
    pub saw: String,
    /// Numbers of the events that show it.
    pub evidence: Vec<u64>,
}

impl Judgement {
    /// The verdict on an invariant in a record of joinder 0.2.0 or older: what such a record lacks is not applicable.
    #[must_use]
    pub fn of_old_record(self) -> Self {
        if self.verdict == Verdict::Inconclusive {
            Self {
                verdict: Verdict::NotApplicable,
                ..self
            }
        } else {
            self
        }
    }

    /// The key of the expectation: the name without the node or member that may follow.
    pub fn key(&self) -> &str {
        self.name.split(' ').next().unwrap_or_default()
    }
}
