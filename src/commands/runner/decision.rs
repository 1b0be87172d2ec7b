//! Decides whether a case has passed. Pure: a live run and the replay of its record both call [`decide_case`], and nothing else decides.

use std::collections::BTreeSet;

use super::case_facts::{CaseFacts, TaskFacts};
use super::conclusion::Conclusion;
use super::damage::{DamageReview, is_named_by_shown_bug, review_damage};
use super::decided_task::{DecidedTask, TaskDecision, TaskFailure};
use super::starvation;
use joinder_model::event::{CheckId, Judgement, MissingFile, Outcome, Verdict};
use joinder_tasks::expect::{Affected, FailedPart, FailedTask, Failure, KnownBad, TaskPass};
use joinder_tasks::invariant::{Invariant, InvariantVerdict};
use joinder_tasks::plan::{Plan, Task};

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
    /// Whether the case has failed, and all else that keeps it from being a plain pass.
    pub(crate) fn conclusions(&self) -> impl Iterator<Item = Conclusion> {
        let verdict = if self.first_failure.is_some() {
            Conclusion::Failed
        } else {
            Conclusion::Passed
        };
        [
            Some(verdict),
            self.stopped.then_some(Conclusion::Unfinished),
            self.inconclusive.then_some(Conclusion::Inconclusive),
            self.has_leftovers.then_some(Conclusion::Leftovers),
        ]
        .into_iter()
        .flatten()
    }
}

/// The result of a case, and the verdicts that can only be given at its end.
#[derive(Debug)]
pub(super) struct Decision<'plan> {
    pub(super) result: CaseResult,
    /// The verdicts on invariants, with those violations marked as known that belong to a known failure.
    pub(super) invariants: Vec<InvariantVerdict>,
    pub(super) absent_bugs: Vec<AbsentBug<'plan>>,
    pub(super) damage: DamageReview,
    /// Whether it is inconclusive instead of failed, because the machine was overloaded.
    pub(super) has_timed_out_by_starvation: bool,
    /// Why a case without a failure says nothing about the user's configuration.
    pub(super) missing_file_verdicts: Vec<Judgement>,
}

/// The verdict on a known failure that did not happen.
#[derive(Debug)]
pub(super) struct AbsentBug<'plan> {
    pub(super) task: &'plan Task,
    pub(super) judgement: Judgement,
}

/// Decides whether a case has passed, from the facts that were collected while it ran.
///
/// A case fails by the first of these: a failed task, a failed fault, a violated invariant,
/// unexpected damage, or a task that passed although the workflow lists it as a known bug (`knownBad`).
pub(super) fn decide_case<'plan>(plan: &'plan Plan, facts: &CaseFacts) -> Decision<'plan> {
    let tasks = decide_tasks(plan, facts);
    let invariants: Vec<InvariantVerdict> = facts
        .invariant_verdicts
        .iter()
        .map(|verdict| excuse_if_caused_by_known_bug(verdict, plan, &tasks))
        .collect();

    let stopped = signal_came_before_any_failure(plan, facts, &tasks);
    let failure = find_first_failure(plan, facts, &tasks, &invariants);
    let has_hit_known_bug = tasks.iter().any(DecidedTask::has_hit_known_bug);
    let lacks_evidence = is_case_inconclusive(&tasks, facts, &invariants);

    // A signal may itself have interrupted a join.
    let damage = if stopped {
        DamageReview::default()
    } else {
        review_damage(plan, facts, &tasks)
    };
    let failure = failure.or_else(|| Some(damage.unexpected.first()?.kind.check_id().to_string()));

    // Only a case that ran to its end without any failure shows that a known bug did not occur.
    let has_ended_badly = failure.is_some() || stopped || has_hit_known_bug;
    let absent_bugs = if has_ended_badly {
        Vec::new()
    } else {
        judge_absent_bugs(&plan.known_bad, &tasks)
    };

    let has_timed_out_by_starvation = failure.is_some()
        && damage.unexpected.is_empty()
        && starvation_explains_all_failures(plan, facts, &tasks, &invariants);
    let failure = failure.filter(|_| !has_timed_out_by_starvation);
    let first_failure = failure.or_else(|| first_task_that_should_have_failed(&absent_bugs));

    let missing_file_verdicts = if first_failure.is_some() || stopped {
        Vec::new()
    } else {
        let files = facts.missing_files.iter();
        files.map(judge_missing_file).collect()
    };

    let result = CaseResult {
        first_failure,
        inconclusive: has_timed_out_by_starvation
            || lacks_evidence
            || !missing_file_verdicts.is_empty(),
        has_leftovers: facts.has_leftovers,
        stopped,
    };
    Decision {
        result,
        invariants,
        absent_bugs,
        damage,
        has_timed_out_by_starvation,
        missing_file_verdicts,
    }
}

/// A case that went without a setting of the user's configuration has not shown that the configuration works.
fn judge_missing_file(file: &MissingFile) -> Judgement {
    Judgement::new(
        CheckId::invariant(None, "config-complete"),
        Verdict::Inconclusive,
        "the nodes have each file that the configuration names",
        file.describe(),
    )
}

fn starvation_explains_all_failures(
    plan: &Plan,
    facts: &CaseFacts,
    tasks: &[DecidedTask<'_, '_>],
    final_invariants: &[InvariantVerdict],
) -> bool {
    let mut has_step_timed_out = false;
    for task in tasks
        .iter()
        .filter(|task| task.decision.failure == TaskFailure::FailsCase)
    {
        if !starvation::explains_task(task.planned, task.facts, &unexpected_failures(task.facts)) {
            return false;
        }
        has_step_timed_out |= task.facts.step.has_failed();
    }
    if task_of_failed_unhealed_fault(plan, facts).is_some() && !has_step_timed_out {
        return false;
    }

    facts
        .violations_during_tasks
        .iter()
        .chain(final_invariants)
        .filter(|verdict| fails_case(verdict))
        .all(|violation| starvation::explains_violation(violation, has_step_timed_out))
}

/// The name of the task or the invariant whose failure makes the case fail, if there is one.
fn find_first_failure(
    plan: &Plan,
    facts: &CaseFacts,
    tasks: &[DecidedTask<'_, '_>],
    final_invariants: &[InvariantVerdict],
) -> Option<String> {
    if let Some(task) = first_failed_task(plan, tasks) {
        return Some(task);
    }
    if let Some(task) = task_of_failed_unhealed_fault(plan, facts) {
        return Some(task.name.clone());
    }
    if let Some(violation) = facts.violations_during_tasks.first() {
        return Some(violation.judgement.name.to_string());
    }

    // The invariants that are judged at the end of the case do not fail it after a signal such as
    // Ctrl-C, because the signal may have caused their violation.
    if facts.has_seen_signal() {
        return None;
    }
    first_violation_at_end(final_invariants)
}

/// Whether the evidence was insufficient for any verdict of the case: on a task, on a fault that
/// outlived its task, or on an invariant.
fn is_case_inconclusive(
    tasks: &[DecidedTask<'_, '_>],
    facts: &CaseFacts,
    invariants: &[InvariantVerdict],
) -> bool {
    tasks.iter().any(|task| task.decision.inconclusive)
        || any_inconclusive(facts.unhealed_faults.iter().map(|fault| &fault.judgement))
        || any_inconclusive(invariants.iter().map(|verdict| &verdict.judgement))
}

/// Decides what one task means for its case: it has no failure, fails as one of the workflow's
/// known bugs (`known_bad`) describes, or fails the case.
///
/// With the workflow key `ignoreError`, no failure of the task counts, not even a timeout.
pub(super) fn decide_task(task: &Task, facts: &TaskFacts, known_bad: &[KnownBad]) -> TaskDecision {
    // Without the verdicts that it depends on, a task has neither passed nor failed.
    if facts.was_stopped_before_judging() && needs_verdicts_to_decide(task, facts, known_bad) {
        return TaskDecision::without_failure(Outcome::Stopped);
    }
    if task.ignore_error {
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
        let has_faults = !facts.fault_verdicts.is_empty();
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
fn unexpected_failures(facts: &TaskFacts) -> Vec<Failure> {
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

/// Determines for each task that has run whether it has passed or failed, in the order in which the tasks ended.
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
    let failed = tasks
        .iter()
        .find(|task| task.decision.failure == TaskFailure::FailsCase && task.is_top_level(plan))?;
    Some(failed.planned.name.clone())
}

/// Whether a signal such as Ctrl-C has stopped the case before any task, fault or invariant had failed.
fn signal_came_before_any_failure(
    plan: &Plan,
    facts: &CaseFacts,
    tasks: &[DecidedTask<'_, '_>],
) -> bool {
    let Some(count) = facts.tasks_before_signal else {
        return false;
    };
    // A failed fault or a violated invariant is ignored after a signal. If one is recorded, it therefore came first.
    if task_of_failed_unhealed_fault(plan, facts).is_some()
        || !facts.violations_during_tasks.is_empty()
    {
        return false;
    }

    // `tasks` only has the tasks that were found in the plan, so it may be shorter than `count`.
    let tasks_before_signal = &tasks[..count.min(tasks.len())];
    first_failed_task(plan, tasks_before_signal).is_none()
}

/// Among the faults that have outlived their tasks, finds the first with a failed verdict, and returns its task.
fn task_of_failed_unhealed_fault<'plan>(
    plan: &'plan Plan,
    facts: &CaseFacts,
) -> Option<&'plan Task> {
    let failed_fault = facts
        .unhealed_faults
        .iter()
        .find(|fault| fault.judgement.verdict == Verdict::Fail)?;
    find_task(plan, failed_fault.task_index)
}

fn first_violation_at_end(invariants: &[InvariantVerdict]) -> Option<String> {
    let failed = invariants.iter().find(|verdict| fails_case(verdict))?;
    Some(failed.judgement.name.to_string())
}

/// Objects that the cleanup leaves behind have their own exit code, and do not fail the case.
fn fails_case(verdict: &InvariantVerdict) -> bool {
    verdict.judgement.verdict == Verdict::Fail && verdict.invariant != Invariant::NothingLeft
}

/// The name of the first task that passed although a known bug should have made it fail.
fn first_task_that_should_have_failed(absent_bugs: &[AbsentBug<'_>]) -> Option<String> {
    let bug = absent_bugs
        .iter()
        .find(|bug| bug.judgement.verdict == Verdict::Fail)?;
    Some(bug.task.name.clone())
}

/// Returns the result for an invariant. A violation is changed to `KnownFailure` if it can follow from a failed join,
/// and a known bug has made a task fail on that node, or if it is damage that such a bug names.
fn excuse_if_caused_by_known_bug(
    result: &InvariantVerdict,
    plan: &Plan,
    tasks: &[DecidedTask<'_, '_>],
) -> InvariantVerdict {
    let follows_from_failed_join = result.invariant.info().excused_by_known_join_failure
        && result
            .node
            .as_ref()
            .is_some_and(|node| tasks.iter().any(|task| task.has_hit_known_bug_on(node)));
    let is_named_damage = result
        .judgement
        .damage()
        .is_some_and(|kind| is_named_by_shown_bug(kind, plan, tasks));

    let mut result = result.clone();
    if result.judgement.verdict == Verdict::Fail && (follows_from_failed_join || is_named_damage) {
        result.judgement.verdict = Verdict::KnownFailure;
    }
    result
}

/// Gives a verdict on each of the workflow's known bugs, in a case where none of them has occurred. A bug that
/// does not affect the running versions gets no verdict.
fn judge_absent_bugs<'plan>(
    known_bad: &[KnownBad],
    tasks: &[DecidedTask<'plan, '_>],
) -> Vec<AbsentBug<'plan>> {
    let mut absent_bugs = Vec::new();
    for bug in known_bad {
        // `fails.step` names the task. One that was skipped is not in `tasks`, and proves nothing about its bug.
        let Some(task) = find_decided_task(tasks, &bug.fails.step) else {
            continue;
        };

        let how_it_passed = if task.decision.inconclusive {
            TaskPass::Inconclusive
        } else {
            TaskPass::Conclusive
        };
        if let Some(judgement) = bug.judge_pass(&task.facts.running_versions, how_it_passed) {
            absent_bugs.push(AbsentBug {
                task: task.planned,
                judgement,
            });
        }
    }
    absent_bugs
}

fn find_decided_task<'a, 'plan, 'facts>(
    tasks: &'a [DecidedTask<'plan, 'facts>],
    name: &str,
) -> Option<&'a DecidedTask<'plan, 'facts>> {
    tasks.iter().find(|task| task.planned.name == name)
}

fn any_inconclusive<'a>(judgements: impl IntoIterator<Item = &'a Judgement>) -> bool {
    judgements
        .into_iter()
        .any(|judgement| judgement.verdict == Verdict::Inconclusive)
}
