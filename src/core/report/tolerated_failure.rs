//! Failures that do not fail their case, and why they do not.

use joinder_model::event::{CheckId, ExpectationKey, Outcome, Verdict};
use joinder_model::state::{TaskRecord, TaskState};
use joinder_model::text::style::verdict_label;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ToleratedFailure {
    /// An entry of `knownBad` describes it.
    KnownBug,
    /// The workflow demands it with `joins`.
    Expected,
    /// The task has `ignoreError`.
    Ignored,
}

impl ToleratedFailure {
    /// `None` if the task's step has not failed, or the task fails the case.
    pub(crate) fn of_step(task: &TaskRecord) -> Option<Self> {
        if task.failed() || task.step_error().is_none() {
            None
        } else if has_hit_known_bug(task) {
            Some(Self::KnownBug)
        } else if have_joins_failed_as_expected(task) {
            Some(Self::Expected)
        } else {
            Some(Self::Ignored)
        }
    }

    /// For an expectation of this task with this verdict. `None` if that is no failure, or the task fails the case.
    pub(crate) fn of_expectation(task: &TaskRecord, verdict: Verdict) -> Option<Self> {
        if verdict != Verdict::Fail || !task.ignores_failures() {
            None
        } else if has_hit_known_bug(task) {
            Some(Self::KnownBug)
        } else {
            Some(Self::Ignored)
        }
    }

    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::KnownBug => verdict_label(Verdict::KnownFailure),
            Self::Expected => "EXPECTED",
            Self::Ignored => "IGNORED",
        }
    }
}

/// Whether the task's step or one of its expectations has failed, and the workflow demands that.
pub(crate) fn has_failed_as_expected(task: &TaskRecord) -> bool {
    !task.failed() && (has_hit_known_bug(task) || have_joins_failed_as_expected(task))
}

pub(crate) fn has_tolerated_failure(task: &TaskRecord) -> bool {
    let has_failed_check = checks_with(task, Verdict::Fail).next().is_some();
    task.ignores_failures()
        && (task.step_error().is_some() || has_failed_check || has_hit_known_bug(task))
}

pub(crate) fn has_hit_known_bug(task: &TaskRecord) -> bool {
    checks_with(task, Verdict::KnownFailure).any(|check| check.known_bad_issue().is_some())
}

fn have_joins_failed_as_expected(task: &TaskRecord) -> bool {
    let TaskState::Ended { outcome, .. } = &task.state else {
        return false;
    };
    // `joins` cannot demand a timeout.
    matches!(outcome, Outcome::Failed { .. })
        && checks_with(task, Verdict::Pass).any(|check| check.is_expectation(ExpectationKey::Joins))
}

fn checks_with(task: &TaskRecord, verdict: Verdict) -> impl Iterator<Item = &CheckId> {
    task.verdicts
        .iter()
        .filter(move |check| check.judgement.verdict == verdict)
        .map(|check| &check.judgement.name)
}
