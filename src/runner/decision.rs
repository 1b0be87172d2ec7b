//! Decides whether a case has passed. Pure: a live run and the replay of its record both call [`decide_case`], and nothing else decides.

use std::collections::BTreeSet;

use super::case_facts::{CaseFacts, TaskFacts};
use crate::event::{Judgement, Outcome, Verdict};
use crate::expect::{Affected, Assessment, FailedPart, FailedTask, Failure, KnownBad};
use crate::invariant::{Invariant, InvariantVerdict};
use crate::plan::{Plan, Task};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CaseResult {
    /// The first task whose failure counts, a violated invariant, or a known failure that did not happen.
    pub first_failure: Option<String>,
    /// Was something judged inconclusive?
    pub inconclusive: bool,
    /// Could something not be removed?
    pub has_leftovers: bool,
    /// Did a signal stop it before anything had failed?
    pub stopped: bool,
}

impl CaseResult {
    /// Sums up the result in one word. `policy` says what an inconclusive case counts as.
    pub(crate) fn conclusion(&self, policy: InconclusivePolicy) -> Conclusion {
        if self.first_failure.is_some() {
            return Conclusion::Failed;
        }
        if self.inconclusive {
            match policy {
                InconclusivePolicy::CountAsFailed => return Conclusion::Failed,
                InconclusivePolicy::Report => return Conclusion::Inconclusive,
                InconclusivePolicy::CountAsPassed => {}
            }
        }

        if self.has_leftovers {
            Conclusion::Leftovers
        } else {
            Conclusion::Passed
        }
    }
}

/// The result of a case or a run in one word, from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Conclusion {
    #[default]
    Passed,
    /// All passed, but something could not be removed.
    Leftovers,
    Inconclusive,
    Failed,
}

/// What an inconclusive case means for its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InconclusivePolicy {
    Report,
    CountAsPassed,
    CountAsFailed,
}

/// The result of a case, and the verdicts that can only be given at its end.
#[derive(Debug)]
pub(super) struct Decision<'plan> {
    pub(super) result: CaseResult,
    /// The verdicts on invariants, with those violations marked as known that belong to a known failure.
    pub(super) invariants: Vec<InvariantVerdict>,
    pub(super) absent_bugs: Vec<AbsentBug<'plan>>,
}

/// The verdict on a known failure that did not happen.
#[derive(Debug)]
pub(super) struct AbsentBug<'plan> {
    pub(super) task: &'plan Task,
    pub(super) judgement: Judgement,
}

/// What a task means for its case.
#[derive(Debug)]
pub(super) struct TaskDecision {
    /// The outcome of its step, or `Stopped` if a stop has prevented verdicts that were needed.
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
    FailsCase,
}

/// Decides whether a case has passed, from the facts that were collected while it ran.
///
/// A case fails by the first of these: a failed task, a failed fault, a violated invariant, or a
/// task that passed although the workflow lists it as a known bug (`knownBad`).
pub(super) fn decide_case<'plan>(plan: &'plan Plan, facts: &CaseFacts) -> Decision<'plan> {
    let tasks = decide_tasks(plan, facts);
    let invariants: Vec<InvariantVerdict> = facts
        .invariants
        .iter()
        .map(|verdict| excuse_known_violation(verdict, &tasks))
        .collect();

    let failure_outside_tasks = first_failure_outside_tasks(plan, facts);
    let stopped =
        failure_outside_tasks.is_none() && signal_came_before_any_failed_task(plan, facts, &tasks);

    let mut first_failure = first_failed_task(plan, &tasks).or(failure_outside_tasks);
    // After a signal such as Ctrl-C, the invariants that are judged at the end of the case do not
    // fail it, because the signal may have caused their violation.
    let got_signal = facts.tasks_before_signal.is_some();
    if first_failure.is_none() && !got_signal {
        first_failure = first_failed_invariant(&invariants);
    }

    let mut absent_bugs = Vec::new();
    let ran_to_its_end =
        first_failure.is_none() && !stopped && !tasks.iter().any(DecidedTask::has_known_failure);
    if ran_to_its_end {
        absent_bugs = judge_absent_bugs(&plan.known_bad, &tasks);
        first_failure = first_unexpected_pass(&absent_bugs);
    }

    let inconclusive = tasks.iter().any(|task| task.decision.inconclusive)
        || any_inconclusive(facts.lasting_faults.iter().map(|fault| &fault.judgement))
        || any_inconclusive(invariants.iter().map(|verdict| &verdict.judgement));

    let result = CaseResult {
        first_failure,
        inconclusive,
        has_leftovers: facts.has_leftovers,
        stopped,
    };
    Decision {
        result,
        invariants,
        absent_bugs,
    }
}

/// Decides what one task means for its case: it has no failure, fails as one of the workflow's
/// known bugs (`known_bad`) describes, or fails the case.
///
/// `ignoreError` covers every failure here, also a timeout or a command that did not start. In
/// kinder it covers only a non-zero exit code.
pub(super) fn decide_task(task: &Task, facts: &TaskFacts, known_bad: &[KnownBad]) -> TaskDecision {
    let mut decision = TaskDecision {
        outcome: facts.step.outcome.clone(),
        failure: TaskFailure::None,
        inconclusive: false,
        known_bugs: Vec::new(),
    };
    let was_stopped_before_judging = facts.assessment.is_none();
    if was_stopped_before_judging && depends_on_verdicts(task, facts, known_bad) {
        decision.outcome = Outcome::Stopped;
        return decision;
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

    let failed_task = FailedTask {
        name: &task.name,
        failures: &failures,
        residues: &assessment.residues,
        expectation_count: task.expect.by_key().count(),
    };
    // The verdict of the explanation is `Fail` unless a known bug may account for the failures.
    let explanation = failed_task.explain(known_bad, &facts.builds);
    decision.inconclusive |= explanation.verdict == Verdict::Inconclusive;
    decision.known_bugs = explanation.judgements;
    decision.failure = match explanation.verdict {
        Verdict::Fail => TaskFailure::FailsCase,
        _ => TaskFailure::Known {
            nodes: affected_nodes(&failures, assessment.kubeadm_nodes),
        },
    };
    decision
}

/// Whether the task's result is open until its expectations and faults are judged. A step that
/// passed may still miss its expectations, and a step that failed may have been meant to fail.
fn depends_on_verdicts(task: &Task, facts: &TaskFacts, known_bad: &[KnownBad]) -> bool {
    let has_step_failed = facts.step.outcome.reason().is_some();
    if !has_step_failed {
        return !task.expect.is_empty() || !facts.fault_verdicts.is_empty();
    }

    let may_be_known_bug = known_bad
        .iter()
        .any(|bug| bug.fails.step == task.name && bug.affects(&facts.builds) == Affected::Yes);
    may_be_known_bug || task.allows_failed_joins(facts.step.failed_joins)
}

/// Lists the failures of a task's step, expectations and faults, except the failed joins that the
/// workflow expects.
fn unexpected_failures(facts: &TaskFacts, assessment: &Assessment) -> Vec<Failure> {
    let mut failures = Vec::new();
    for failure in facts.step.failures.iter().map(Failure::from_step) {
        let was_expected = failure
            .node
            .as_ref()
            .is_some_and(|node| assessment.failed_as_expected.contains(node));
        if !was_expected {
            failures.push(failure);
        }
    }

    // The expectation `joins` also reports each failed join. Skip those that the step has reported.
    let failed_nodes = nodes_named_by(&failures);
    for failure in &assessment.failures {
        let is_repeated = failure
            .node
            .as_ref()
            .is_some_and(|node| failed_nodes.contains(node));
        if !is_repeated {
            failures.push(failure.clone());
        }
    }

    // The faults of a task that was stopped before it was judged do not count.
    if facts.assessment.is_some() {
        failures.extend(Failure::from_judgements(
            FailedPart::Fault,
            &facts.fault_verdicts,
        ));
    }
    failures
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

/// A task that has run.
struct DecidedTask<'plan, 'facts> {
    planned: &'plan Task,
    facts: &'facts TaskFacts,
    decision: TaskDecision,
}

impl DecidedTask<'_, '_> {
    fn has_known_failure(&self) -> bool {
        matches!(self.decision.failure, TaskFailure::Known { .. })
    }

    fn has_known_failure_on(&self, node: &str) -> bool {
        matches!(&self.decision.failure, TaskFailure::Known { nodes } if nodes.contains(node))
    }
}

/// Decides each task that has run, in the order in which the tasks ended.
fn decide_tasks<'plan, 'facts>(
    plan: &'plan Plan,
    case: &'facts CaseFacts,
) -> Vec<DecidedTask<'plan, 'facts>> {
    let mut tasks = Vec::new();
    for facts in &case.tasks {
        if let Some(planned) = find_task(plan, facts.index) {
            let decision = decide_task(planned, facts, &plan.known_bad);
            tasks.push(DecidedTask {
                planned,
                facts,
                decision,
            });
        }
    }
    tasks
}

pub(super) fn find_task(plan: &Plan, index: usize) -> Option<&Task> {
    plan.all_tasks().find(|task| task.index == index)
}

/// The name of the first task that fails the case. Tasks inside a group are passed over: the group
/// fails for them, unless it ignores errors.
fn first_failed_task(plan: &Plan, tasks: &[DecidedTask<'_, '_>]) -> Option<String> {
    let failed = tasks.iter().find(|task| {
        task.decision.failure == TaskFailure::FailsCase && is_top_level(plan, task.planned)
    })?;
    Some(failed.planned.name.clone())
}

fn is_top_level(plan: &Plan, task: &Task) -> bool {
    plan.tasks
        .iter()
        .any(|top_level| top_level.index == task.index)
}

/// Whether a signal such as Ctrl-C has stopped the case, and no task had failed until then.
fn signal_came_before_any_failed_task(
    plan: &Plan,
    facts: &CaseFacts,
    tasks: &[DecidedTask<'_, '_>],
) -> bool {
    let Some(count) = facts.tasks_before_signal else {
        return false;
    };
    let tasks_before_signal = &tasks[..count.min(tasks.len())];
    first_failed_task(plan, tasks_before_signal).is_none()
}

/// Names what has failed the case apart from its tasks' own results: the task that injected a fault
/// that was judged as failed later, else the first invariant that was violated while the tasks ran.
fn first_failure_outside_tasks(plan: &Plan, facts: &CaseFacts) -> Option<String> {
    let failed_fault = facts
        .lasting_faults
        .iter()
        .find(|fault| fault.judgement.verdict == Verdict::Fail);

    match failed_fault.and_then(|fault| find_task(plan, fault.task_index)) {
        Some(task) => Some(task.name.clone()),
        None => facts.first_violation.clone(),
    }
}

/// The name of the first violated invariant. `NothingLeft` is passed over, because objects that the
/// cleanup leaves behind have their own exit code and do not fail the case.
fn first_failed_invariant(invariants: &[InvariantVerdict]) -> Option<String> {
    let failed = invariants.iter().find(|verdict| {
        verdict.judgement.verdict == Verdict::Fail && verdict.invariant != Invariant::NothingLeft
    })?;
    Some(failed.judgement.name.to_string())
}

/// The name of the first task that passed although a known bug should have made it fail.
fn first_unexpected_pass(absent_bugs: &[AbsentBug<'_>]) -> Option<String> {
    let bug = absent_bugs
        .iter()
        .find(|bug| bug.judgement.verdict == Verdict::Fail)?;
    Some(bug.task.name.clone())
}

/// Returns the verdict on an invariant, changed from `Fail` to `KnownFailure` if a known bug
/// explains it: the invariant is one that a failed join violates, and a task has failed on the same
/// node as that bug describes.
fn excuse_known_violation(
    verdict: &InvariantVerdict,
    tasks: &[DecidedTask<'_, '_>],
) -> InvariantVerdict {
    let mut verdict = verdict.clone();
    let may_follow_from_failed_join = verdict.judgement.verdict == Verdict::Fail
        && verdict.invariant.info().excused_by_known_join_failure;

    if may_follow_from_failed_join
        && let Some(node) = &verdict.node
        && tasks.iter().any(|task| task.has_known_failure_on(node))
    {
        verdict.judgement.verdict = Verdict::KnownFailure;
    }
    verdict
}

/// For a case in which nothing has failed, judges each known bug that the workflow lists: should
/// its task have failed with these versions? Bugs of other versions get no verdict.
fn judge_absent_bugs<'plan>(
    known_bad: &[KnownBad],
    tasks: &[DecidedTask<'plan, '_>],
) -> Vec<AbsentBug<'plan>> {
    let mut absent_bugs = Vec::new();
    for bug in known_bad {
        // A task that was skipped is not in `tasks`, and proves nothing about its bug.
        let Some(task) = tasks
            .iter()
            .find(|task| task.planned.name == bug.fails.step)
        else {
            continue;
        };

        let is_conclusive = !task.decision.inconclusive;
        if let Some(judgement) = bug.judge_pass(&task.facts.builds, is_conclusive) {
            absent_bugs.push(AbsentBug {
                task: task.planned,
                judgement,
            });
        }
    }
    absent_bugs
}

fn any_inconclusive<'a>(judgements: impl IntoIterator<Item = &'a Judgement>) -> bool {
    judgements
        .into_iter()
        .any(|judgement| judgement.verdict == Verdict::Inconclusive)
}
