//! How kinder writes durations and the results of tasks. A case in kinder's language is reported in the same way.

use std::time::Duration;

use super::ci::test_result::{CANCELED, NOT_RUN, STILL_RUNNING, TestResult, timeout_message};
use joinder_model::event::Outcome;
use joinder_model::state::{Case, TaskRecord, TaskState};

/// The `version` of a workflow in kinder's language.
pub(super) const KINDER_LANGUAGE: u32 = 1;

pub(super) fn is_kinder_case(case: &Case) -> bool {
    case.language == KINDER_LANGUAGE
}

/// Formats a duration as Go does, such as `5m0s`, `1.5s` or `300ms`.
pub(super) fn format_go_duration(duration: Duration) -> String {
    let total_seconds = duration.as_secs();
    if total_seconds == 0 && !duration.is_zero() {
        // Below one second, Rust's `Debug` format is the same as Go's.
        return format!("{duration:?}");
    }

    let hours = total_seconds / 3_600;
    let minutes = total_seconds / 60 % 60;
    let exact_seconds = format!("{}.{:09}", total_seconds % 60, duration.subsec_nanos());
    let seconds = exact_seconds.trim_end_matches('0').trim_end_matches('.');
    if hours > 0 {
        format!("{hours}h{minutes}m{seconds}s")
    } else if minutes > 0 {
        format!("{minutes}m{seconds}s")
    } else {
        format!("{seconds}s")
    }
}

/// The JUnit result that kinder would give a task in this state.
pub(super) fn task_result(task: &TaskRecord) -> TestResult {
    match &task.state {
        TaskState::Waiting => TestResult::Skipped(NOT_RUN.into()),
        TaskState::Running { .. } => TestResult::Failure(STILL_RUNNING.into()),
        TaskState::Ended {
            outcome,
            counts_as_failure,
            ..
        } => outcome_result(outcome, *counts_as_failure),
    }
}

/// The JUnit result that kinder gives a task that has ended with this outcome.
pub(super) fn outcome_result(outcome: &Outcome, fails_case: bool) -> TestResult {
    match outcome {
        Outcome::Passed => TestResult::Passed,
        // in kinder, an ignored error is simply a pass
        Outcome::Failed { .. } if !fails_case => TestResult::Passed,
        Outcome::Failed { reason } | Outcome::NotStarted { reason } => {
            TestResult::Failure(reason.clone())
        }
        Outcome::TimedOut { timeout } => {
            TestResult::Failure(timeout_message(&format_go_duration(*timeout)))
        }
        Outcome::Stopped => TestResult::Failure(CANCELED.into()),
        Outcome::Skipped { reason } => TestResult::Skipped(reason.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_shown_as_go_shows_them() {
        for (nanoseconds, expected) in [
            (0, "0s"),
            (7, "7ns"),
            (1_500, "1.5µs"),
            (300_000_000, "300ms"),
            (1_500_000_000, "1.5s"),
            (60_000_000_000, "1m0s"),
            (300_000_000_000, "5m0s"),
            (5_400_000_000_000, "1h30m0s"),
            (3_600_000_000_000, "1h0m0s"),
        ] {
            assert_eq!(
                format_go_duration(Duration::from_nanos(nanoseconds)),
                expected
            );
        }
    }
}
