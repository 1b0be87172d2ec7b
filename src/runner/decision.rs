//! Decides whether a case has passed. Pure: a live run and the replay of its record both call [`decide`], and nothing else decides.

use std::collections::{BTreeMap, BTreeSet};

use super::facts::{CaseFacts, TaskFacts};
use crate::event::{Judgement, Outcome, Verdict};
use crate::expect::{Affected, Assessment, FailedPart, FailedTask, Failure, KnownBad};
use crate::invariant::{Invariant, InvariantVerdict};
use crate::plan::{Plan, Task};

/// The result of a case.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CaseResult {
    /// The first task whose failure counts, a violated invariant, or a known failure that did not happen.
    pub failed: Option<String>,
    /// Was something judged inconclusive?
    pub inconclusive: bool,
    /// Could something not be removed?
    pub left: bool,
    /// Did a signal stop it before anything had failed?
    pub stopped: bool,
}

/// The result of a case, and the verdicts that can only be given at its end.
#[derive(Debug)]
pub(super) struct Decision<'a> {
    pub(super) result: CaseResult,
    /// The verdicts on invariants, with those violations marked as known that belong to a known failure.
    pub(super) invariants: Vec<InvariantVerdict>,
    /// The verdicts on known failures that did not happen, each with its task.
    pub(super) absent_bugs: Vec<(&'a Task, Judgement)>,
}

/// What a task means for its case.
#[derive(Debug)]
pub(super) struct TaskDecision {
    /// How the task ended. It was stopped if that took away the verdicts on which the rest depends.
    pub(super) outcome: Outcome,
    pub(super) failure: TaskFailure,
    pub(super) inconclusive: bool,
    /// The verdicts on entries of `knownBad`.
    pub(super) known_bugs: Vec<Judgement>,
}

/// Whether a task has failed, after `ignoreError`, `joins` and `knownBad`.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum TaskFailure {
    /// Nothing has failed that was not expected or is not ignored.
    None,
    /// It has failed in a known way, on these nodes.
    Known { nodes: BTreeSet<String> },
    /// It makes the case fail.
    Counts,
}

/// Decides a case.
pub(super) fn decide<'a>(plan: &'a Plan, facts: &CaseFacts) -> Decision<'a> {
    let planned: BTreeMap<usize, &Task> = plan.all_tasks().map(|task| (task.index, task)).collect();
    let tasks: Vec<DecidedTask<'_, '_>> = facts
        .tasks
        .iter()
        .filter_map(|facts| {
            planned
                .get(&facts.index)
                .map(|task| DecidedTask::new(task, facts, &plan.known_bad))
        })
        .collect();
    let invariants: Vec<InvariantVerdict> = facts
        .invariants
        .iter()
        .map(|verdict| excuse(verdict, &tasks))
        .collect();

    let failed_fault = facts
        .standing_faults
        .iter()
        .find(|(_, judgement)| judgement.verdict == Verdict::Fail);
    let failed_fault = failed_fault
        .and_then(|(index, _)| planned.get(index))
        .map(|task| task.name.clone());
    let outside_tasks = failed_fault.or_else(|| facts.first_violation.clone());
    let stopped = facts
        .tasks_before_signal
        .is_some_and(|count| first_failed(plan, tasks.iter().take(count)).is_none());
    let stopped = stopped && outside_tasks.is_none();

    let mut failed = first_failed(plan, tasks.iter()).or(outside_tasks);
    // a signal may be the cause of what is found at the end
    if failed.is_none() && facts.tasks_before_signal.is_none() {
        failed = invariants
            .iter()
            .find(|verdict| fails_case(verdict))
            .map(|verdict| verdict.judgement.name.clone());
    }

    let ran_to_its_end =
        failed.is_none() && !stopped && tasks.iter().all(|task| !task.has_known_failure());
    let absent_bugs = if ran_to_its_end {
        judge_absent_bugs(&plan.known_bad, &tasks)
    } else {
        Vec::new()
    };
    let unexpected_pass = absent_bugs
        .iter()
        .find(|(_, judgement)| judgement.verdict == Verdict::Fail);
    let failed = failed.or(unexpected_pass.map(|(task, _)| task.name.clone()));

    let inconclusive = tasks.iter().any(|task| task.decision.inconclusive)
        || any_inconclusive(facts.standing_faults.iter().map(|(_, judgement)| judgement))
        || any_inconclusive(invariants.iter().map(|verdict| &verdict.judgement));
    Decision {
        result: CaseResult {
            failed,
            inconclusive,
            left: facts.left,
            stopped,
        },
        invariants,
        absent_bugs,
    }
}

/// The part of [`decide`] that is about one task. A live run needs it when the task ends, to know whether the next one runs.
///
/// `ignoreError` covers every failure, also a timeout or a command that did not start; kinder's covers only a non-zero exit code.
pub(super) fn decide_task(task: &Task, facts: &TaskFacts, known_bad: &[KnownBad]) -> TaskDecision {
    let mut decision = TaskDecision {
        outcome: facts.step.outcome.clone(),
        failure: TaskFailure::None,
        inconclusive: false,
        known_bugs: Vec::new(),
    };
    if facts.assessment.is_none() && depends_on_verdicts(task, facts, known_bad) {
        return TaskDecision {
            outcome: Outcome::Stopped,
            ..decision
        };
    }
    if task.ignore_error {
        return decision;
    }

    let assessment = facts.assessment.clone().unwrap_or_default();
    decision.inconclusive = any_inconclusive(facts.judgements());
    let failures = unexpected_failures(facts, &assessment);
    if failures.is_empty() {
        return decision;
    }

    let expectations = task.expect.each().count();
    let failed = FailedTask {
        name: &task.name,
        failures: &failures,
        residues: &assessment.residues,
        expectations,
    };
    let explanation = failed.explain(known_bad, &facts.builds);
    decision.inconclusive |= explanation.verdict == Verdict::Inconclusive;
    decision.known_bugs = explanation.judgements;
    decision.failure = match explanation.verdict {
        Verdict::Fail => TaskFailure::Counts,
        _ => TaskFailure::Known {
            nodes: affected_nodes(&failures, assessment.kubeadm_nodes),
        },
    };
    decision
}

/// Is this a violation that makes the case fail? Objects that the clean-up leaves behind have their own exit code.
fn fails_case(verdict: &InvariantVerdict) -> bool {
    verdict.judgement.verdict == Verdict::Fail && verdict.invariant != Invariant::NothingLeft
}

/// Could the verdicts change what the step's outcome means? A step that passed may miss its expectations, and one that failed may be meant
/// to fail.
fn depends_on_verdicts(task: &Task, facts: &TaskFacts, known_bad: &[KnownBad]) -> bool {
    if facts.step.outcome.reason().is_none() {
        return !task.expect.is_empty() || !facts.faults.is_empty();
    }
    let may_be_known = known_bad.iter().any(|entry| {
        entry.fails.step == task.name && entry.affects(&facts.builds) == Affected::Yes
    });
    may_be_known || task.may_fail(facts.step.failed_joins)
}

/// All that went wrong in a task, except joins that were to fail.
fn unexpected_failures(facts: &TaskFacts, assessment: &Assessment) -> Vec<Failure> {
    let mut failures: Vec<Failure> = facts.step.failures.iter().map(Failure::of_step).collect();
    failures.retain(|failure| {
        failure
            .node
            .as_ref()
            .is_none_or(|node| !assessment.failed_as_expected.contains(node))
    });

    // `joins` reports a failed join once more
    let failed_nodes: BTreeSet<String> = failures
        .iter()
        .filter_map(|failure| failure.node.clone())
        .collect();
    let further = assessment.failures.iter().filter(|failure| {
        failure
            .node
            .as_ref()
            .is_none_or(|node| !failed_nodes.contains(node))
    });
    failures.extend(further.cloned());

    if facts.assessment.is_some() {
        failures.extend(Failure::of_verdicts(FailedPart::Fault, &facts.faults));
    }
    failures
}

/// The nodes that the failures name; if they name none, all on which kubeadm ran.
fn affected_nodes(failures: &[Failure], kubeadm_nodes: BTreeSet<String>) -> BTreeSet<String> {
    let named: BTreeSet<String> = failures
        .iter()
        .filter_map(|failure| failure.node.clone())
        .collect();
    if named.is_empty() {
        kubeadm_nodes
    } else {
        named
    }
}

/// A task that has run.
struct DecidedTask<'plan, 'facts> {
    task: &'plan Task,
    facts: &'facts TaskFacts,
    decision: TaskDecision,
}

impl<'plan, 'facts> DecidedTask<'plan, 'facts> {
    fn new(task: &'plan Task, facts: &'facts TaskFacts, known_bad: &[KnownBad]) -> Self {
        Self {
            task,
            facts,
            decision: decide_task(task, facts, known_bad),
        }
    }

    fn has_known_failure(&self) -> bool {
        matches!(self.decision.failure, TaskFailure::Known { .. })
    }

    fn has_known_failure_on(&self, node: &str) -> bool {
        matches!(&self.decision.failure, TaskFailure::Known { nodes } if nodes.contains(node))
    }
}

/// The name of the first task whose failure counts. A task of a group counts through its group, which may ignore it.
fn first_failed<'a>(
    plan: &Plan,
    tasks: impl Iterator<Item = &'a DecidedTask<'a, 'a>>,
) -> Option<String> {
    let mut failed = tasks
        .filter(|task| task.decision.failure == TaskFailure::Counts)
        .map(|task| task.task);
    failed
        .find(|task| plan.tasks.iter().any(|outer| outer.index == task.index))
        .map(|task| task.name.clone())
}

/// The verdict on an invariant. Some violations follow from a failed join: they are known if that node has failed in a known way.
fn excuse(verdict: &InvariantVerdict, tasks: &[DecidedTask<'_, '_>]) -> InvariantVerdict {
    let mut verdict = verdict.clone();
    let follows_from_join =
        verdict.judgement.verdict == Verdict::Fail && verdict.invariant.about().known_with_join;
    if follows_from_join
        && verdict
            .node
            .as_ref()
            .is_some_and(|node| tasks.iter().any(|task| task.has_known_failure_on(node)))
    {
        verdict.judgement.verdict = Verdict::Known;
    }
    verdict
}

/// The verdicts on the entries of `knownBad` in a case without failures. A task that was skipped proves nothing.
fn judge_absent_bugs<'a>(
    known_bad: &[KnownBad],
    tasks: &[DecidedTask<'a, '_>],
) -> Vec<(&'a Task, Judgement)> {
    let judge = |entry: &KnownBad| {
        let ran = tasks.iter().find(|ran| ran.task.name == entry.fails.step)?;
        Some((
            ran.task,
            entry.judge_pass(&ran.facts.builds, !ran.decision.inconclusive)?,
        ))
    };
    known_bad.iter().filter_map(judge).collect()
}

fn any_inconclusive<'a>(judgements: impl IntoIterator<Item = &'a Judgement>) -> bool {
    judgements
        .into_iter()
        .any(|judgement| judgement.verdict == Verdict::Inconclusive)
}
