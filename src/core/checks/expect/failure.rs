//! What went wrong in a task, one thing at a time: a known bug excuses only what it names.

use std::collections::BTreeSet;

use super::Residues;
use joinder_model::event::{ExpectationKey, Judgement, StepFailure, Verdict};

/// The part of a task that has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailedPart {
    Step,
    /// The expectation with this key.
    Expectation(ExpectationKey),
    /// A fault, which was not triggered, injected or healed.
    Fault,
}

/// One thing that went wrong: the join of one node, one text in a log, one verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub part: FailedPart,
    /// The node that it is about, if it is about one.
    pub node: Option<String>,
    /// The text in which `knownBad` looks for its `error`.
    pub text: String,
}

impl Failure {
    pub fn from_step(failure: &StepFailure) -> Self {
        Self {
            part: FailedPart::Step,
            node: failure.node.clone(),
            text: failure.reason.clone(),
        }
    }

    /// Returns one failure for each of these verdicts that has failed. `part` is the part of the
    /// task that the verdicts are about.
    pub fn from_judgements(part: FailedPart, judgements: &[Judgement]) -> Vec<Self> {
        judgements
            .iter()
            .filter(|judgement| judgement.verdict == Verdict::Fail)
            .map(|judgement| Self {
                part,
                node: None,
                text: format!("{}: {}", judgement.name, judgement.actual),
            })
            .collect()
    }
}

/// What a task's expectations make of the events.
#[derive(Clone, Debug, Default)]
pub struct Assessment {
    pub judgements: Vec<Judgement>,
    /// What the failed verdicts consist of.
    pub failures: Vec<Failure>,
    /// The nodes whose joins have failed as `joins` expects.
    pub failed_as_expected: BTreeSet<String>,
    /// What failed joins have left in etcd.
    pub residues: Residues,
    /// The nodes on which kubeadm ran during the task.
    pub kubeadm_nodes: BTreeSet<String>,
    /// Where kubeadm has failed with something else than a timeout.
    pub nodes_with_definite_error: BTreeSet<String>,
    /// The failed expectations whose failure is itself a timeout.
    pub timed_out_expectations: BTreeSet<ExpectationKey>,
    /// Whether the machine was severely overloaded during the task.
    pub was_starved: bool,
}
