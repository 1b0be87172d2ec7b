//! The result of a case, as a badge and a sentence.

use serde::Serialize;

use super::badge::{Badge, StatusClass};
use crate::case_queries::{describe_check_counts, invariant_names, join_task_names, task_verdicts};
use crate::tolerated_failure::{ToleratedFailure, has_failed_as_expected, has_tolerated_failure};
use joinder_model::event::Verdict;
use joinder_model::state::{Case, CaseStatus, TaskRecord};
use joinder_model::text::Account;
use joinder_model::text::style::surround_nonempty;

#[derive(Serialize)]
pub(super) struct CaseOutcome {
    #[serde(flatten)]
    badge: Badge,
    pub(super) sentence: String,
}

impl CaseOutcome {
    /// The badge and the sentence that sum up a case's result. The sentence also names the tasks that have
    /// failed as expected, and counts the ignored expectations.
    pub(super) fn new(case: &Case, account: Option<&Account>) -> Self {
        let badge = match case.status() {
            CaseStatus::Failed => Badge::new(StatusClass::Fail, "Failed"),
            CaseStatus::Stopped => Badge::new(StatusClass::Inconclusive, "Stopped"),
            CaseStatus::Inconclusive => Badge::new(StatusClass::Inconclusive, "Inconclusive"),
            CaseStatus::PassedWithLeftovers => {
                Badge::new(StatusClass::Fail, "Passed, not cleaned up")
            }
            CaseStatus::Passed => Badge::new(StatusClass::Pass, "Passed"),
        };

        let mut parts = Vec::from_iter(account.map(|account| format!("{}.", account.title())));
        if account.is_none() || case.status() == CaseStatus::Stopped {
            parts.push(describe_result(case));
        }
        if case.has_timed_out_by_starvation() {
            parts.push("The machine was overloaded.".to_owned());
        }
        let expected = join_task_names(case, has_failed_as_expected);
        if !expected.is_empty() {
            parts.push(format!("Failed as expected: {expected}."));
        }
        let ignored = task_verdicts(case)
            .filter(|(task, check)| {
                ToleratedFailure::of_expectation(task, check.judgement.verdict)
                    == Some(ToleratedFailure::Ignored)
            })
            .count();
        if ignored > 0 {
            parts.push(format!("{ignored} failed but ignored."));
        }

        if account.is_none() {
            let violated = invariant_names(case, Verdict::Fail).join(", ");
            parts.extend(
                (!violated.is_empty()).then(|| format!("Violated, but not enforced: {violated}.")),
            );
        }

        parts.extend(case.record_damage.clone());

        let sentence = parts.join(" ");
        Self { badge, sentence }
    }
}

/// The sentence below the title of a case's page, which sums up its result.
fn describe_result(case: &Case) -> String {
    let checks = surround_nonempty(" Checks: ", &describe_check_counts([case]), ".");
    match case.status() {
        CaseStatus::Failed => "The record does not show what has failed.".into(),
        CaseStatus::Stopped => {
            let unfinished = join_task_names(case, TaskRecord::is_unfinished);
            format!("Stopped before the end of: {unfinished}. The rest of the run is unknown.")
        }
        CaseStatus::Inconclusive => format!("Nothing that was recorded has failed.{checks}"),
        CaseStatus::PassedWithLeftovers => {
            format!("The objects that could not be removed are listed below.{checks}")
        }
        CaseStatus::Passed if !checks.is_empty() => checks.trim_start().to_owned(),
        CaseStatus::Passed if case.tasks.iter().any(has_tolerated_failure) => {
            "Only ignored failures; no check has passed.".into()
        }
        CaseStatus::Passed => "All steps succeeded; there were no checks.".into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::Outcome;
    use joinder_model::state::fixture::{RunFixture, final_state, make_judgement};

    /// The sentence about a case in which each task fails one expectation. The task `ignoring` ignores that.
    fn sentence_for(task_names: &[&str]) -> String {
        let tasks: Vec<(&str, u64)> = task_names.iter().map(|name| (*name, 60)).collect();
        let mut fixture = RunFixture::new();
        fixture.start_case(&tasks);

        let mut failed_task = None;
        for (index, &name) in (1..).zip(task_names) {
            let counts_as_failure = name != "ignoring";
            let judgement = make_judgement("members", Verdict::Fail, "voters 1", &[]);
            fixture.start_task(index, name);
            fixture.publish_judgement(index, name, judgement);
            fixture.finish_task(index, name, Outcome::Passed, counts_as_failure);
            if counts_as_failure {
                failed_task = Some(name);
            }
        }
        fixture.finish_case(1, failed_task);

        CaseOutcome::new(
            &final_state(&fixture).finished_cases[0],
            crate::account::account_of(&final_state(&fixture).finished_cases[0]).as_ref(),
        )
        .sentence
    }

    #[test]
    fn ignored_failures_are_counted_separately() {
        assert_eq!(
            sentence_for(&["ignoring", "join"]),
            "join: etcd does not have the expected members; expected: voters 3, learners 0. 1 failed but ignored."
        );
        assert_eq!(
            sentence_for(&["ignoring"]),
            "Only ignored failures; no check has passed. 1 failed but ignored."
        );
    }
}
