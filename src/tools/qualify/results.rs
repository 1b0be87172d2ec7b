//! The results of one test with one version, and whether they are worse than those with another.

use std::collections::BTreeSet;

use joinder_checks::invariant::Invariant;
use joinder_checks::judge::Conclusion;
use joinder_model::ledger::file::{LedgerEntry, Reason};
use joinder_model::ledger::statistics::{RoundOutcome, count_as_f64};

/// Rounds with each version for a test whose failure is not a known bug.
pub(super) const CONFIRMATION_ROUNDS: usize = 3;
/// A failure of both versions is a new problem if it is at least this many times as frequent.
const WORSE_FACTOR: usize = 3;
/// A result that is less likely than this is not put down to chance.
const SIGNIFICANCE_LEVEL: f64 = 0.05;
/// The issues by which ledgers of joinder 0.5 and older name a known bug, each with the one that its workflows name.
const CORRECTED_ISSUES: &[(&str, &str)] = &[(
    "kubernetes/kubernetes#143432",
    "kubernetes/kubernetes#143087",
)];

#[derive(Default)]
pub(super) struct TestResults<'a> {
    pub(super) passed: usize,
    /// Rounds that failed, also in a known way.
    pub(super) failed: Vec<&'a LedgerEntry>,
    /// Includes those of the `failed` rounds that show a known bug, but lack the evidence for another check.
    pub(super) inconclusive: usize,
}

#[derive(Clone, Copy)]
pub(super) struct RoundFailure<'a> {
    pub(super) round: &'a LedgerEntry,
    pub(super) reason: &'a Reason,
}

impl RoundFailure<'_> {
    fn is_known_bug(&self) -> bool {
        self.round.known_failures.contains(self.reason)
    }
}

impl<'a> TestResults<'a> {
    /// The number of rounds that have passed or failed.
    pub(super) fn conclusive_count(&self) -> usize {
        self.passed + self.failed.len()
    }

    /// The number of rounds that have passed or failed, without those in which a check besides a known bug is undecided.
    pub(super) fn fully_judged_count(&self) -> usize {
        let failed = self
            .failed
            .iter()
            .filter(|round| round.outcome != RoundOutcome::Inconclusive);
        self.passed + failed.count()
    }

    /// For a test that has neither passed nor failed.
    pub(super) fn conclude_without_result(&self) -> Conclusion {
        if self.inconclusive == 0 {
            Conclusion::NotAttempted
        } else {
            Conclusion::Inconclusive
        }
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
        self.failures().any(|failure| !failure.is_known_bug())
    }

    /// A failure that shows damage, unless that is a known bug.
    pub(super) fn find_damage(&self) -> Option<RoundFailure<'a>> {
        self.failures()
            .find(|failure| failure.reason.shows_damage())
    }

    /// Finds a failure in these results that the `old` results never have, or have much less often.
    fn find_regression(&self, old: &Self) -> Option<RoundFailure<'a>> {
        self.failures().find(|failure| {
            let old_rate = old.failure_rate_of(failure.reason);
            let new_rate = self.failure_rate_of(failure.reason);
            old_rate.failed == 0 || new_rate.is_much_higher_than(old_rate)
        })
    }

    /// Returns a regression against the `old` results if there is one, and otherwise the first failure. One that is
    /// not a known bug comes first.
    pub(super) fn regression_or_first_failure(&self, old: &Self) -> Option<RoundFailure<'a>> {
        self.find_regression(old)
            .or_else(|| self.failures().min_by_key(RoundFailure::is_known_bug))
    }

    /// Whether these results are worse than the `old` ones: they fail much more often, or in a way in which the old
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

    /// How often this failure has occurred, out of all conclusive rounds.
    fn failure_rate_of(&self, failure: &Reason) -> FailureRate {
        let failed_rounds = self
            .failed
            .iter()
            .filter(|round| failure_reasons(round).any(|reason| is_same_failure(reason, failure)));
        FailureRate {
            failed: failed_rounds.count(),
            total: self.conclusive_count(),
        }
    }
}

/// Whether the same task or check has failed with the same error.
fn is_same_failure(left: &Reason, right: &Reason) -> bool {
    // The check of a known bug names its issue, and the run has matched its symptom.
    if let Some(issue) = current_issue(left) {
        return left.task_name() == right.task_name() && current_issue(right) == Some(issue);
    }
    if left.check != right.check {
        return false;
    }
    // The text of a write gap is no error, but lists what each client has seen.
    let is_write_gap = left
        .check
        .check_id()
        .is_some_and(|check| check.is_write_gap());

    is_write_gap || stable_words(&left.actual) == stable_words(&right.actual)
}

/// The issue of a known bug, whichever version of joinder has recorded it.
fn current_issue(reason: &Reason) -> Option<String> {
    let recorded = reason.known_bad_issue()?;
    let correction = CORRECTED_ISSUES.iter().find(|(old, _)| *old == recorded);
    Some(correction.map_or(recorded, |(_, current)| (*current).to_owned()))
}

/// The words of an error without those that have a digit, because times, addresses, IDs and nodes differ between rounds.
/// As a set, they do not depend on how many nodes have the error.
fn stable_words(error: &str) -> BTreeSet<&str> {
    error
        .split_whitespace()
        .filter(|word| !word.contains(|c: char| c.is_ascii_digit()))
        .map(|word| word.trim_matches(|c: char| c.is_ascii_punctuation()))
        .collect()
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

/// The failure of a round that shows damage or a lost quorum, unless that is a known bug.
pub(super) fn find_loss(round: &LedgerEntry) -> Option<RoundFailure<'_>> {
    let reason = failure_reasons(round).find(|reason| {
        reason.shows_damage() || reason.check.check_id() == Some(Invariant::AliveAtEnd.check_id())
    })?;
    Some(RoundFailure { round, reason })
}
