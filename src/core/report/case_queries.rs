//! What several formats ask about cases, their tasks and their verdicts.

use std::time::Duration;

use joinder_model::event::{Outcome, Verdict};
use joinder_model::state::{Case, CaseStatus, ExplainedVerdict, RunState, TaskRecord, TaskState};
use joinder_model::text::style::join_counts;
use joinder_system::clock::Stamp;

/// Whether the case's run has planned other cases too.
pub(super) fn is_one_of_several_cases(case: &Case) -> bool {
    case.case_count > 1
}

/// Whether the run has planned more than one case, even if only one of them has started.
pub(super) fn has_several_cases(run: &RunState) -> bool {
    run.cases().any(is_one_of_several_cases)
}

/// Its last attempt.
pub(super) fn find_task(case: &Case, index: usize) -> Option<&TaskRecord> {
    case.tasks.iter().rfind(|task| task.plan.index == index)
}

pub(super) fn tasks_in_group<'a>(
    case: &'a Case,
    group: &'a TaskRecord,
) -> impl Iterator<Item = &'a TaskRecord> {
    case.tasks.iter().filter(move |task| {
        task.plan.group == Some(group.plan.index) && task.attempt == group.attempt
    })
}

pub(super) fn has_failed_subtask(case: &Case, group: &TaskRecord) -> bool {
    tasks_in_group(case, group).any(|task| task.step_error().is_some())
}

pub(super) fn is_group(case: &Case, task: &TaskRecord) -> bool {
    tasks_in_group(case, task).next().is_some()
}

/// Whether the task was stopped while it ran. Unlike [`TaskRecord::is_unfinished`], this is false
/// for a task that never started or never ended.
pub(super) fn was_interrupted(task: &TaskRecord) -> bool {
    matches!(
        task.state,
        TaskState::Ended {
            outcome: Outcome::Stopped,
            ..
        }
    )
}

/// Whether the task's step has succeeded. The task may still have failed an expectation.
pub(super) fn has_step_passed(task: &TaskRecord) -> bool {
    match &task.state {
        TaskState::Ended { outcome, .. } => outcome.passed(),
        TaskState::Waiting | TaskState::Running { .. } => false,
    }
}

/// Whether the task was running at `time`.
pub(super) fn was_running_at(task: &TaskRecord, time: Stamp) -> bool {
    match task.run_time {
        Some(run_time) => run_time.ending_by(time).contains(time),
        None => false,
    }
}

/// The task's timeout; `None` if it has none, or if the record has no plan for the task.
pub(super) fn task_timeout(task: &TaskRecord) -> Option<Duration> {
    if task.plan.timeout >= joinder_system::wait::FOREVER {
        None
    } else {
        Some(task.plan.timeout)
    }
}

/// Whether a verdict needs the user's attention. A known bug does not.
pub(super) fn is_problem(verdict: Verdict) -> bool {
    matches!(verdict, Verdict::Inconclusive | Verdict::Fail)
}

/// Whether one of a task's expectations has failed without failing the case.
pub(super) fn is_ignored_failure(task: &TaskRecord, check: &ExplainedVerdict) -> bool {
    check.judgement.verdict == Verdict::Fail && task.ignores_failures()
}

/// The invariants that have this verdict, or would have it if they were enforced.
pub(super) fn invariants_found(
    case: &Case,
    verdict: Verdict,
) -> impl Iterator<Item = &ExplainedVerdict> {
    let invariants = case.invariants.iter();
    invariants.filter(move |check| check.judgement.found_verdict() == verdict)
}

/// The names of [`invariants_found`].
pub(super) fn invariant_names(case: &Case, verdict: Verdict) -> Vec<String> {
    invariants_found(case, verdict)
        .map(|check| check.judgement.name.to_string())
        .collect()
}

/// The verdicts on all expectations, each with its task.
pub(super) fn task_verdicts(case: &Case) -> impl Iterator<Item = (&TaskRecord, &ExplainedVerdict)> {
    case.tasks
        .iter()
        .flat_map(|task| task.verdicts.iter().map(move |verdict| (task, verdict)))
}

/// The verdicts on all expectations, then those on the invariants.
pub(super) fn all_verdicts(case: &Case) -> impl Iterator<Item = &ExplainedVerdict> {
    case.tasks
        .iter()
        .flat_map(|task| &task.verdicts)
        .chain(&case.invariants)
}

/// How many checks of these cases have each result, such as `31 passed, 1 failed`. Failures that their task ignores are not counted.
pub(super) fn describe_check_counts<'a>(cases: impl IntoIterator<Item = &'a Case>) -> String {
    let verdicts: Vec<Verdict> = cases.into_iter().flat_map(counted_verdicts).collect();
    let count = |verdict| verdicts.iter().filter(|own| **own == verdict).count();
    join_counts(&[
        (count(Verdict::Pass), "passed"),
        (count(Verdict::Fail), "failed"),
        (count(Verdict::Inconclusive), "inconclusive"),
        (count(Verdict::KnownFailure), "with a known bug"),
    ])
}

fn counted_verdicts(case: &Case) -> impl Iterator<Item = Verdict> {
    task_verdicts(case)
        .filter(|(task, check)| !is_ignored_failure(task, check))
        .map(|(_, check)| check)
        .chain(&case.invariants)
        .map(|check| check.judgement.verdict)
}

pub(super) fn join_task_names(case: &Case, is_included: impl Fn(&TaskRecord) -> bool) -> String {
    let names: Vec<&str> = case
        .tasks
        .iter()
        .filter(|task| is_included(task))
        .map(|task| task.plan.name.as_str())
        .collect();
    names.join(", ")
}

/// `wanted 3 voters; saw 2`.
pub(super) fn expected_and_actual(verdict: &ExplainedVerdict) -> String {
    format!(
        "wanted {}; saw {}",
        verdict.judgement.expected, verdict.judgement.actual
    )
}

/// What was expected and what was seen, followed by the samples that the verdict is based on.
pub(super) fn explain_with_samples(verdict: &ExplainedVerdict) -> String {
    let mut lines = vec![expected_and_actual(verdict)];
    lines.extend(verdict.folded_evidence());
    lines.join("\n")
}

/// How many of these cases have each result, such as `1 failed, 2 passed`.
pub(super) fn describe_case_counts<'a>(cases: impl IntoIterator<Item = &'a Case>) -> String {
    let statuses: Vec<CaseStatus> = cases.into_iter().map(Case::status).collect();
    let count = |status| statuses.iter().filter(|own| **own == status).count();
    let counts = join_counts(&[
        (count(CaseStatus::Failed), "failed"),
        (count(CaseStatus::Stopped), "stopped"),
        (count(CaseStatus::Inconclusive), "inconclusive"),
        (count(CaseStatus::PassedWithLeftovers), "not cleaned up"),
        (count(CaseStatus::Passed), "passed"),
    ]);
    if counts.is_empty() {
        "none ended".into()
    } else {
        counts
    }
}
