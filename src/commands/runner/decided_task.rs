//! What each task means for its case, as `decision.rs` has decided it.

use std::collections::BTreeSet;

use super::case_facts::TaskFacts;
use joinder_model::event::{Judgement, Outcome};
use joinder_tasks::plan::{Plan, Task};

/// What a task means for its case.
#[derive(Debug)]
pub(super) struct TaskDecision {
    /// The outcome of its step, or `Stopped` if a stop has prevented verdicts that were needed.
    pub(super) outcome: Outcome,
    pub(super) failure: TaskFailure,
    pub(super) inconclusive: bool,
    /// The verdicts on entries of `knownBad`.
    pub(super) known_bug_verdicts: Vec<Judgement>,
}

impl TaskDecision {
    pub(super) fn without_failure(outcome: Outcome) -> Self {
        Self {
            outcome,
            failure: TaskFailure::None,
            inconclusive: false,
            known_bug_verdicts: Vec::new(),
        }
    }
}

/// Whether a task has failed, after `ignoreError`, `joins` and `knownBad`.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum TaskFailure {
    /// Nothing has failed that was not expected or is not ignored.
    None,
    /// It has failed in a known way, on these nodes.
    Known { nodes: BTreeSet<String> },
    /// It makes the case fail.
    FailsCase,
}

/// A task that has run.
pub(super) struct DecidedTask<'plan, 'facts> {
    pub(super) planned: &'plan Task,
    pub(super) facts: &'facts TaskFacts,
    pub(super) decision: TaskDecision,
}

impl DecidedTask<'_, '_> {
    pub(super) fn is_top_level(&self, plan: &Plan) -> bool {
        plan.tasks
            .iter()
            .any(|top_level| top_level.index == self.planned.index)
    }

    /// Whether `other` is this task, or a task of its group.
    pub(super) fn includes(&self, other: &DecidedTask<'_, '_>) -> bool {
        let mut parts = self.planned.with_group_tasks();
        parts.any(|part| part.index == other.planned.index)
    }

    pub(super) fn has_hit_known_bug(&self) -> bool {
        matches!(self.decision.failure, TaskFailure::Known { .. })
    }

    pub(super) fn has_hit_known_bug_on(&self, node: &str) -> bool {
        matches!(&self.decision.failure, TaskFailure::Known { nodes } if nodes.contains(node))
    }
}
