//! The results of one test with one version, and whether they are worse than those with another.

use crate::expect::KNOWN_BAD_PREFIX;
use crate::ledger::file::{LedgerEntry, Reason};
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
    pub(super) fn conclusive(&self) -> usize {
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
    pub(super) fn has_unknown_failure(&self) -> bool {
        self.failures()
            .any(|failure| !failure.round.known_failures.contains(failure.reason))
    }

    /// A failure that `old` does not have, or has much less often. A known bug only equals itself, because its check names the issue.
    pub(super) fn new_failure(&self, old: &Self) -> Option<RoundFailure<'a>> {
        self.failures().find(|failure| {
            let old_rate = old.failure_rate_of(&failure.reason.check);
            let new_rate = self.failure_rate_of(&failure.reason.check);
            old_rate.failed == 0 || new_rate.is_much_higher_than(old_rate)
        })
    }

    pub(super) fn is_worse_than(&self, old: &Self) -> bool {
        self.failure_rate().is_much_higher_than(old.failure_rate())
            || self.new_failure(old).is_some()
    }

    /// At the failure rate of these results, is it unlikely that `passes` rounds all pass?
    pub(super) fn rules_out_passes(&self, passes: usize) -> bool {
        if !self.has_failures() {
            return false;
        }
        let pass_rate = count_as_f64(self.passed) / count_as_f64(self.conclusive());
        pass_rate.powf(count_as_f64(passes)) < SIGNIFICANCE_LEVEL
    }

    /// `failed in 2 of 3 rounds`.
    pub(super) fn describe(&self) -> String {
        match self.conclusive() {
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
            total: self.conclusive(),
        }
    }

    fn failure_rate_of(&self, check: &str) -> FailureRate {
        let failed_rounds = self
            .failed
            .iter()
            .filter(|round| failure_reasons(round).any(|reason| reason.check == check));
        FailureRate {
            failed: failed_rounds.count(),
            total: self.conclusive(),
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
    fn is_much_higher_than(self, other: Self) -> bool {
        // the fractions are multiplied out, because a total may be 0
        self.failed >= CONFIRMATION_ROUNDS
            && self.failed * other.total >= WORSE_FACTOR * other.failed * self.total
    }
}

/// All reasons why a round counts as failed. That a known failure did not happen is no failure here.
pub(super) fn failure_reasons(round: &LedgerEntry) -> impl Iterator<Item = &Reason> {
    let unknown_failures = round.reasons.iter().filter(|reason| {
        round.outcome == RoundOutcome::Failed && !reason.check.contains(KNOWN_BAD_PREFIX)
    });
    round.known_failures.iter().chain(unknown_failures)
}
