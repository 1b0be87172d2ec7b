//! The results of one test with one version, and whether they are worse than those with another.

use crate::ledger::file::{CheckPath, LedgerEntry, Reason};
use crate::ledger::statistics::{RoundOutcome, count_as_f64};

/// Rounds with each version for a test whose failure is not a known bug.
pub(super) const CONFIRMATION_ROUNDS: usize = 3;
/// A failure of both versions is a new problem if it is at least this many times as frequent.
const WORSE_FACTOR: usize = 3;
/// A result that is less likely than this is not put down to chance.
const SIGNIFICANCE_LEVEL: f64 = 0.05;

#[derive(Default)]
pub(super) struct TestResults<'a> {
    pub(super) passed: usize,
    /// Rounds that failed, also in a known way.
    pub(super) failed: Vec<&'a LedgerEntry>,
    pub(super) inconclusive: usize,
}

#[derive(Clone, Copy)]
pub(super) struct RoundFailure<'a> {
    pub(super) round: &'a LedgerEntry,
    pub(super) reason: &'a Reason,
}

impl<'a> TestResults<'a> {
    /// The number of rounds that have passed or failed.
    pub(super) fn conclusive_count(&self) -> usize {
        self.passed + self.failed.len()
    }

    pub(super) fn has_failures(&self) -> bool {
        !self.failed.is_empty()
    }

    pub(super) fn failures(&self) -> impl Iterator<Item = RoundFailure<'a>> {
        self.failed.iter().flat_map(|&round| {
            failure_reasons(round).map(move |reason| RoundFailure { round, reason })
        })
    }

    /// Is there a failure that is not a known bug?
    pub(super) fn has_failure_besides_known_bugs(&self) -> bool {
        self.failures()
            .any(|failure| !failure.round.known_failures.contains(failure.reason))
    }

    /// Finds a failure in these results whose check never fails in the `old` results, or fails much less often there.
    /// The check of a known bug names its issue, so two different bugs do not count as the same failure.
    fn find_regression(&self, old: &Self) -> Option<RoundFailure<'a>> {
        self.failures().find(|failure| {
            let old_rate = old.failure_rate_of(&failure.reason.check);
            let new_rate = self.failure_rate_of(&failure.reason.check);
            old_rate.failed == 0 || new_rate.is_much_higher_than(old_rate)
        })
    }

    /// Returns a regression against the `old` results if there is one, and otherwise the first failure.
    pub(super) fn regression_or_first_failure(&self, old: &Self) -> Option<RoundFailure<'a>> {
        self.find_regression(old).or_else(|| self.failures().next())
    }

    /// Whether these results are worse than the `old` ones: they fail much more often, or in a check in which the old
    /// ones do not.
    pub(super) fn is_worse_than(&self, old: &Self) -> bool {
        self.failure_rate().is_much_higher_than(old.failure_rate())
            || self.find_regression(old).is_some()
    }

    /// Whether `passes` passes in a row would be unlikely at the failure rate of these results. Another version that
    /// has passed so often, and never failed, has then probably fixed the failure.
    pub(super) fn fails_too_often_for_passes_in_a_row(&self, passes: usize) -> bool {
        if !self.has_failures() {
            return false;
        }
        let pass_rate = count_as_f64(self.passed) / count_as_f64(self.conclusive_count());
        pass_rate.powf(count_as_f64(passes)) < SIGNIFICANCE_LEVEL
    }

    /// The results in words, such as `failed in 2 of 3 rounds`.
    pub(super) fn describe(&self) -> String {
        match self.conclusive_count() {
            0 if self.inconclusive > 0 => "inconclusive".to_owned(),
            0 => "not run".to_owned(),
            1 if self.has_failures() => "failed".to_owned(),
            1 => "passed".to_owned(),
            total if self.has_failures() => {
                format!("failed in {} of {total} rounds", self.failed.len())
            }
            total => format!("passed in {total} of {total} rounds"),
        }
    }

    fn failure_rate(&self) -> FailureRate {
        FailureRate {
            failed: self.failed.len(),
            total: self.conclusive_count(),
        }
    }

    /// How often this check has failed, out of all conclusive rounds.
    fn failure_rate_of(&self, check: &CheckPath) -> FailureRate {
        let failed_rounds = self
            .failed
            .iter()
            .filter(|round| failure_reasons(round).any(|reason| reason.check == *check));
        FailureRate {
            failed: failed_rounds.count(),
            total: self.conclusive_count(),
        }
    }
}

/// Numbers of rounds.
#[derive(Clone, Copy)]
struct FailureRate {
    failed: usize,
    total: usize,
}

impl FailureRate {
    /// Whether this rate rests on enough failures, and is at least [`WORSE_FACTOR`] times the `other` one.
    fn is_much_higher_than(self, other: Self) -> bool {
        let is_confirmed = self.failed >= CONFIRMATION_ROUNDS;
        // This compares `failed / total` of both without dividing, because a total may be 0.
        let is_much_higher = self.failed * other.total >= WORSE_FACTOR * other.failed * self.total;
        is_confirmed && is_much_higher
    }
}

/// The reasons why a round counts as failed in a comparison: the known bugs that it has shown, and its other failures.
///
/// A round also fails if a known bug was expected but did not show. That is no fault of the version, and is left out.
pub(super) fn failure_reasons(round: &LedgerEntry) -> impl Iterator<Item = &Reason> {
    let has_failed = round.outcome == RoundOutcome::Failed;
    let other_failures = round
        .reasons
        .iter()
        .filter(move |reason| has_failed && reason.known_bad_issue().is_none());
    round.known_failures.iter().chain(other_failures)
}
