//! What each task means for its case.

use std::collections::BTreeSet;

use super::case_facts::TaskFacts;
use crate::expect::{Affected, FailedPart, FailedTask, Failure, KnownBad};
use crate::plan::{Language, Plan, Step, Task};
use joinder_model::event::{Judgement, Outcome, Verdict};

/// What a task means for its case.
#[derive(Debug)]
pub struct TaskDecision {
    /// The outcome of its step, or `Stopped` if a stop has prevented verdicts that were needed.
    pub outcome: Outcome,
    pub failure: TaskFailure,
    pub inconclusive: bool,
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
pub enum TaskFailure {
    /// Nothing has failed that was not expected or is not ignored.
    None,
    /// It has failed in a known way, on these nodes.
    Known { nodes: BTreeSet<String> },
    /// It makes the case fail.
    FailsCase,
}

/// A task that has run.
pub(super) struct DecidedTask<'a> {
    pub(super) planned: &'a Task,
    pub facts: &'a TaskFacts,
    pub decision: TaskDecision,
}

impl DecidedTask<'_> {
    pub(super) fn is_top_level(&self, plan: &Plan) -> bool {
        plan.tasks
            .iter()
            .any(|top_level| top_level.index == self.planned.index)
    }

    pub(super) fn has_hit_known_bug(&self) -> bool {
        matches!(self.decision.failure, TaskFailure::Known { .. })
    }

    pub(super) fn has_hit_known_bug_on(&self, node: &str) -> bool {
        matches!(&self.decision.failure, TaskFailure::Known { nodes } if nodes.contains(node))
    }
}

/// Decides what one task means for its case: it has no failure, fails as one of the workflow's
/// known bugs describes, or fails the case.
///
/// With the workflow key `ignoreError`, no failure of the task counts, not even a timeout. As in kinder, it covers only an exit
/// code in kinder's files.
pub(super) fn decide_task(task: &Task, facts: &TaskFacts, plan: &Plan) -> TaskDecision {
    let known_bad = &plan.known_bad;
    // Without the verdicts that it depends on, a task has neither passed nor failed.
    if facts.was_stopped_before_judging() && needs_verdicts_to_decide(task, facts, known_bad) {
        return TaskDecision::without_failure(Outcome::Stopped);
    }
    let is_exit_code = matches!(facts.step.outcome, Outcome::Failed { .. });
    if task.ignore_error && (plan.language == Language::V2 || is_exit_code) {
        return TaskDecision::without_failure(facts.step.outcome.clone());
    }

    let failures = unexpected_failures(facts);
    let mut decision = if failures.is_empty() {
        TaskDecision::without_failure(facts.step.outcome.clone())
    } else {
        decide_failed_task(task, facts, &failures, known_bad)
    };
    // A check that lacked evidence makes the task inconclusive, even if another check has failed.
    decision.inconclusive |= any_inconclusive(facts.judgements());
    decision
}

/// Decides whether the `failures` of a task fail its case. They do not if the bugs that the workflow lists as known
/// (`known_bad`) explain them all. If it is unclear whether they do, the task is inconclusive.
fn decide_failed_task(
    task: &Task,
    facts: &TaskFacts,
    failures: &[Failure],
    known_bad: &[KnownBad],
) -> TaskDecision {
    let assessment = facts.assessment.clone().unwrap_or_default();
    let failed_task = FailedTask {
        name: &task.name,
        failures,
        // What failed joins have left in etcd's member list.
        residues: &assessment.residues,
        expectation_count: task.expect.by_key().count(),
    };
    let explanation = failed_task.explain(known_bad, &facts.running_versions);

    let is_unexplained = explanation.verdict == Verdict::Fail;
    let failure = if is_unexplained {
        TaskFailure::FailsCase
    } else {
        TaskFailure::Known {
            nodes: affected_nodes(failures, assessment.kubeadm_nodes),
        }
    };
    TaskDecision {
        outcome: facts.step.outcome.clone(),
        failure,
        inconclusive: explanation.verdict == Verdict::Inconclusive,
        known_bug_verdicts: explanation.judgements,
    }
}

/// Whether the outcome of a task's step is not enough to tell if the task has passed, so that the checks after the step
/// are needed too.
fn needs_verdicts_to_decide(task: &Task, facts: &TaskFacts, known_bad: &[KnownBad]) -> bool {
    if !facts.step.has_failed() {
        // The task may still miss an expectation, or have a fault that did not work.
        let has_expectations = !task.expect.is_empty();
        let has_faults = !task.faults.is_empty() || matches!(task.step, Step::Heal(_));
        return has_expectations || has_faults;
    }

    // The workflow may expect this failure. In a known bug, `fails.step` is the name of a task.
    let may_be_known_bug = known_bad.iter().any(|bug| {
        bug.fails.step == task.name && bug.affects(&facts.running_versions) == Affected::Yes
    });
    may_be_known_bug || task.allows_failed_joins(facts.step.failed_joins)
}

/// Lists the failures of a task's step, expectations and faults, except the failed joins that the
/// workflow expects.
pub(super) fn unexpected_failures(facts: &TaskFacts) -> Vec<Failure> {
    let mut failures: Vec<Failure> = facts.step.failures.iter().map(Failure::from_step).collect();
    let Some(assessment) = &facts.assessment else {
        // The task was stopped before it was judged, so only its step counts.
        return failures;
    };
    let nodes_meant_to_fail = &assessment.failed_as_expected;
    failures.retain(|failure| !concerns_any_node(failure, nodes_meant_to_fail));

    // The expectation `joins` also reports each failed join. Skip those that the step has reported.
    let reported_nodes = nodes_named_by(&failures);
    for failure in &assessment.failures {
        let is_duplicate = concerns_any_node(failure, &reported_nodes);
        if !is_duplicate {
            failures.push(failure.clone());
        }
    }

    failures.extend(Failure::from_judgements(
        FailedPart::Fault,
        &facts.fault_verdicts,
    ));
    failures
}

fn concerns_any_node(failure: &Failure, nodes: &BTreeSet<String>) -> bool {
    failure
        .node
        .as_ref()
        .is_some_and(|node| nodes.contains(node))
}

fn nodes_named_by(failures: &[Failure]) -> BTreeSet<String> {
    failures
        .iter()
        .filter_map(|failure| failure.node.clone())
        .collect()
}

/// The nodes that the failures name; if they name none, all on which kubeadm ran.
fn affected_nodes(failures: &[Failure], kubeadm_nodes: BTreeSet<String>) -> BTreeSet<String> {
    let named = nodes_named_by(failures);
    if named.is_empty() {
        kubeadm_nodes
    } else {
        named
    }
}

pub(super) fn any_inconclusive<'a>(judgements: impl IntoIterator<Item = &'a Judgement>) -> bool {
    judgements
        .into_iter()
        .any(|judgement| judgement.verdict == Verdict::Inconclusive)
}
