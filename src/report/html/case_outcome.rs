//! The result of a case, as a badge and a sentence.

use serde::Serialize;

use super::badge::{Badge, StatusClass};
use super::findings::has_failed_subtask;
use crate::event::Verdict;
use crate::report::case_queries::{
    invariant_names, join_task_names, task_verdicts, was_interrupted,
};
use crate::state::{Case, CaseStatus, TaskRecord};

const MAX_NAMED_FAILURES: usize = 3;

#[derive(Serialize)]
pub(super) struct CaseOutcome {
    #[serde(flatten)]
    badge: Badge,
    pub(super) sentence: String,
}

impl CaseOutcome {
    /// The badge and the sentence that sum up a case's result. The sentence also counts the expectations that have
    /// failed because of a known bug.
    pub(super) fn new(case: &Case) -> Self {
        let badge = match case.status() {
            CaseStatus::Failed => Badge::new(StatusClass::Fail, "Failed"),
            CaseStatus::Stopped => Badge::new(StatusClass::Inconclusive, "Stopped"),
            CaseStatus::Inconclusive => Badge::new(StatusClass::Inconclusive, "Inconclusive"),
            CaseStatus::PassedWithLeftovers => {
                Badge::new(StatusClass::Fail, "Passed, not cleaned up")
            }
            CaseStatus::Passed => Badge::new(StatusClass::Pass, "Passed"),
        };

        let sentence = match case.count_verdicts(Verdict::KnownFailure) {
            0 => describe_result(case),
            known => format!("{} {known} failed as known.", describe_result(case)),
        };
        Self { badge, sentence }
    }
}

/// The sentence below the title of a case's page, which sums up its result.
fn describe_result(case: &Case) -> String {
    let total = count_applicable_expectations(case);
    match case.status() {
        CaseStatus::Failed => describe_failure(case),
        CaseStatus::Stopped => {
            let unfinished = join_task_names(case, TaskRecord::is_unfinished);
            format!("Stopped before the end of: {unfinished}. The rest of the run is unknown.")
        }
        CaseStatus::Inconclusive => describe_inconclusive(case),
        CaseStatus::PassedWithLeftovers => format!(
            "All {total} expectations passed; objects that could not be removed are listed below."
        ),
        CaseStatus::Passed if total == 0 => {
            "All steps succeeded; there were no expectations.".into()
        }
        CaseStatus::Passed => {
            let passed = total - case.count_verdicts(Verdict::KnownFailure);
            format!("{passed} of {total} expectations passed.")
        }
    }
}

/// Sums up a failed case: which steps failed, then which expectations, then which invariants.
fn describe_failure(case: &Case) -> String {
    let steps = describe_steps(case);

    let total = count_applicable_expectations(case);
    let failed = case.count_verdicts(Verdict::Fail);
    let expectations = if total == 0 {
        String::new()
    } else if failed == 0 {
        "; no expectation failed".to_owned()
    } else {
        let names = name_failed_expectations(case);
        format!("; {failed} of {total} expectations failed: {names}")
    };

    let broken = invariant_names(case, Verdict::Fail).join(", ");
    if broken.is_empty() {
        format!("{steps}{expectations}.")
    } else {
        format!("{steps}{expectations}. Broken invariants: {broken}.")
    }
}

/// Names the tasks whose steps have failed. If no step has failed, names the tasks that were stopped.
fn describe_steps(case: &Case) -> String {
    let failed = join_task_names(case, |task| fails_by_own_step(case, task));
    if !failed.is_empty() {
        return format!("What failed: {failed}");
    }

    let interrupted = join_task_names(case, was_interrupted);
    if !interrupted.is_empty() {
        return format!("Stopped before it finished: {interrupted}");
    }

    "All steps succeeded".to_owned()
}

/// Whether the task fails the case because of its own step, rather than because of an expectation
/// or, for a group, one of its tasks.
fn fails_by_own_step(case: &Case, task: &TaskRecord) -> bool {
    task.failed() && task.step_error().is_some() && !has_failed_subtask(case, task)
}

/// Sums up a case in which nothing has failed, but some checks are inconclusive. Invariants are
/// only named if no expectation is inconclusive.
fn describe_inconclusive(case: &Case) -> String {
    let inconclusive_expectations = case.count_verdicts(Verdict::Inconclusive);
    let invariants = invariant_names(case, Verdict::Inconclusive);
    if inconclusive_expectations == 0 && !invariants.is_empty() {
        return format!(
            "Nothing failed, but invariants are inconclusive: {}.",
            invariants.join(", ")
        );
    }

    let total = count_applicable_expectations(case);
    format!(
        "Nothing failed, but {inconclusive_expectations} of {total} expectations are inconclusive."
    )
}

/// Names the first few failed expectations as `TASK / CHECK`, and counts the others.
fn name_failed_expectations(case: &Case) -> String {
    let mut names = Vec::new();
    for (task, check) in task_verdicts(case) {
        if check.judgement.verdict == Verdict::Fail {
            names.push(format!("{} / {}", task.plan.name, check.judgement.name));
        }
    }

    if names.len() > MAX_NAMED_FAILURES {
        let unnamed = names.len() - MAX_NAMED_FAILURES;
        names.truncate(MAX_NAMED_FAILURES);
        names.push(format!("{unnamed} more"));
    }
    names.join(", ")
}

fn count_applicable_expectations(case: &Case) -> usize {
    task_verdicts(case)
        .filter(|(_, check)| check.judgement.verdict != Verdict::NotApplicable)
        .count()
}
