//! How tasks ended, and how they were judged.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{CheckId, DeniedRequest, Finding, FindingKind, Harm, Ruling, old_names};
use joinder_system::clock::human_duration;

/// How a task ended, before policies such as `ignoreError` are applied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "kebab-case")]
pub enum Outcome {
    Passed,
    Failed {
        /// The root cause comes first.
        reason: String,
    },
    /// It could not be started.
    NotStarted {
        reason: String,
    },
    /// Its timeout expired.
    TimedOut {
        #[serde(rename = "limit")]
        timeout: Duration,
    },
    /// A signal, or another task's failure, stopped it.
    Stopped,
    /// It was not run.
    Skipped {
        reason: String,
    },
}

impl Outcome {
    /// Why the task failed, could not be started or timed out; `None` if it passed, was stopped or was skipped.
    pub fn reason(&self) -> Option<String> {
        match self {
            Self::Failed { reason } | Self::NotStarted { reason } => Some(reason.clone()),
            Self::TimedOut { timeout } => {
                Some(format!("timed out after {}", human_duration(*timeout)))
            }
            Self::Passed | Self::Stopped | Self::Skipped { .. } => None,
        }
    }

    pub fn passed(&self) -> bool {
        matches!(self, Self::Passed)
    }
}

/// One of the reasons why a step failed. A step that works on several nodes has one for each node on which it failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StepFailure {
    /// The node, if kubeadm failed on one.
    pub node: Option<String>,
    pub reason: String,
    /// Whether something took too long, as opposed to giving a wrong result.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_timeout: bool,
    /// The nodes on which it happened, with or without kubeadm.
    pub places: Vec<String>,
}

/// The verdict on an expectation or an invariant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// It does not apply here, such as an expectation of kubeadm in a cluster without kubeadm.
    NotApplicable,
    Pass,
    /// It failed in exactly the way that is listed as known for this version.
    #[serde(rename = "known")]
    KnownFailure,
    /// It could not be observed, or the measurements were too noisy.
    #[serde(alias = "undecided")]
    Inconclusive,
    Fail,
}

impl Verdict {
    /// The verdict on a measurement that is only known within bounds. A certain failure wins over a certain pass.
    pub fn from_certainty(certainly_fails: bool, certainly_passes: bool) -> Self {
        if certainly_fails {
            Self::Fail
        } else if certainly_passes {
            Self::Pass
        } else {
            Self::Inconclusive
        }
    }
}

/// A verdict with what was expected, what was seen, and the events that show it. `old_text.rs` deserializes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Judgement {
    /// What was judged.
    pub name: CheckId,
    pub verdict: Verdict,
    /// What was expected, in words.
    #[serde(rename = "wanted")]
    pub expected: String,
    /// What was seen, in words.
    #[serde(rename = "saw")]
    pub actual: String,
    /// What a failed check has found, as a sentence about the cluster; further lines are details. Default: a sentence by its name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sentence: Option<String>,
    /// Numbers of the events that show it.
    pub evidence: Vec<u64>,
    /// The nodes that a failure is about, the most concerned one first. Empty if it is about the whole cluster.
    pub nodes: Vec<String>,
    /// Of a violation, also of an intended one. Expectations, and records before joinder 0.9, have none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finding: Option<Box<Finding>>,
    /// Why joinder has not looked at something that the reader of a pass would assume.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unchecked: Option<String>,
    /// The refusal that has kept joinder from looking, if that is the reason.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub denied: Option<Box<DeniedRequest>>,
    /// The user's settings that have a say in a failure, as a sentence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub own_settings: Option<String>,
    /// What to do about a failure, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub advice: Vec<String>,
    /// The line of `advice` that says how a task can declare this harm.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub declaration: Option<Declaration>,
    /// Whether it is about an entry of `knownBad`, and the task has failed as that says.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub shows_known_bug: bool,
    /// Whether it has passed only because the harm in `actual` was intended.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub shows_intended_harm: bool,
    /// Whether it is "not applicable" in place of "inconclusive", because missing evidence must not change a job's exit code.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacks_evidence: bool,
    /// Only in records before joinder 0.8: what was found in a watched cluster, in which `verdict` was always "not applicable".
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unenforced: Option<Verdict>,
}

/// The advice to give a task `breaks`. A later one for the same task includes the harm of the earlier ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Declaration {
    pub task_index: usize,
    pub advice: String,
}

impl Judgement {
    /// A judgement without evidence or further facts.
    pub fn new(
        name: CheckId,
        verdict: Verdict,
        expected: impl Into<String>,
        actual: impl Into<String>,
    ) -> Self {
        Self {
            name,
            verdict,
            expected: expected.into(),
            actual: actual.into(),
            sentence: None,
            evidence: Vec::new(),
            nodes: Vec::new(),
            finding: None,
            unchecked: None,
            denied: None,
            own_settings: None,
            advice: Vec::new(),
            declaration: None,
            shows_known_bug: false,
            shows_intended_harm: false,
            lacks_evidence: false,
            unenforced: None,
        }
    }

    /// The damage that it proves if it has failed.
    pub fn damage(&self) -> Option<Harm> {
        match &self.finding {
            Some(finding) => finding
                .harm
                .filter(|_| matches!(finding.kind, FindingKind::Damage | FindingKind::LostQuorum)),
            None => old_names::find_damage_by_name(&self.name),
        }
    }

    /// Whether a component that is down can have violated this invariant.
    pub fn shows_unavailability(&self) -> bool {
        match &self.finding {
            Some(finding) => finding.kind == FindingKind::Unavailability,
            None => old_names::was_about_availability(&self.name),
        }
    }

    pub fn has_lost_quorum(&self) -> bool {
        self.finding
            .as_ref()
            .is_some_and(|it| it.kind == FindingKind::LostQuorum || it.harm == Some(Harm::Outage))
    }

    pub fn ruling(&self) -> Option<&Ruling> {
        Some(&self.finding.as_ref()?.ruling)
    }

    /// What was found, whether that counts or not.
    pub fn found_verdict(&self) -> Verdict {
        if self.lacks_evidence {
            return Verdict::Inconclusive;
        }
        self.unenforced.unwrap_or(self.verdict)
    }

    /// Corrects the verdict on an invariant in a record of joinder 0.2.0 or older. Those versions wrote "inconclusive" also when
    /// there was nothing to judge, so that verdict is read as "not applicable".
    #[must_use]
    pub fn adjust_for_old_record(self) -> Self {
        if self.verdict == Verdict::Inconclusive {
            Self {
                verdict: Verdict::NotApplicable,
                ..self
            }
        } else {
            self
        }
    }
}
