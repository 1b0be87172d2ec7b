//! Whether the rounds of two versions differ in their failures or their times, and whether chance can explain it.

use std::time::Duration;

use crate::expect::KNOWN_BAD;
use crate::ledger::file::{Entry, Reason};
use crate::ledger::statistics::{Outcome, count, quantile};

/// Rounds with each version for a test whose failure is not a known bug.
pub(crate) const ROUNDS: usize = 3;
/// With fewer rounds, times are not compared.
pub(crate) const ENOUGH: usize = 5;

/// The rounds of one test with one version.
#[derive(Default)]
pub(crate) struct Seen<'a> {
    pub(crate) passed: usize,
    /// Rounds that failed, also in a known way.
    pub(crate) failed: Vec<&'a Entry>,
    pub(crate) inconclusive: usize,
}

impl Seen<'_> {
    pub(crate) fn conclusive(&self) -> usize {
        self.passed + self.failed.len()
    }

    /// Each failure, with its round.
    pub(crate) fn failures(&self) -> impl Iterator<Item = (&Entry, &Reason)> {
        self.failed
            .iter()
            .flat_map(|round| failures(round).map(move |reason| (*round, reason)))
    }

    /// In how many rounds this check failed.
    fn count(&self, check: &str) -> usize {
        self.failed
            .iter()
            .filter(|round| failures(round).any(|reason| reason.check == check))
            .count()
    }

    /// Are `failed` rounds here at least three times as frequent as `old_failed` rounds in `old`?
    fn is_more_frequent(&self, failed: usize, old: &Self, old_failed: usize) -> bool {
        failed >= ROUNDS && failed * old.conclusive() >= 3 * old_failed * self.conclusive()
    }

    /// A failure that `old` does not have, or has much less often. A known bug only equals itself, because its check names the issue.
    pub(crate) fn new_failure(&self, old: &Self) -> Option<(&Entry, &Reason)> {
        self.failures()
            .find(|(_, reason)| match old.count(&reason.check) {
                0 => true,
                before => self.is_more_frequent(self.count(&reason.check), old, before),
            })
    }

    pub(crate) fn is_worse_than(&self, old: &Self) -> bool {
        self.is_more_frequent(self.failed.len(), old, old.failed.len())
            || self.new_failure(old).is_some()
    }

    /// At the failure rate seen here, is the chance that `passes` rounds all pass below 5 %?
    pub(crate) fn rules_out(&self, passes: usize) -> bool {
        !self.failed.is_empty()
            && (count(self.passed) / count(self.conclusive())).powf(count(passes)) < 0.05
    }

    /// `failed in 2 of 3 rounds`.
    pub(crate) fn words(&self) -> String {
        let all = match self.conclusive() {
            0 if self.inconclusive > 0 => return "inconclusive".into(),
            0 => return "not run".into(),
            1 => String::new(),
            all => format!(
                " in {} of {all} rounds",
                if self.failed.is_empty() {
                    all
                } else {
                    self.failed.len()
                }
            ),
        };
        format!(
            "{}{all}",
            if self.failed.is_empty() {
                "passed"
            } else {
                "failed"
            }
        )
    }
}

/// All reasons why a round counts as failed. That a known failure did not happen is no failure here.
pub(crate) fn failures(round: &Entry) -> impl Iterator<Item = &Reason> {
    let real = round
        .reasons
        .iter()
        .filter(|reason| round.outcome == Outcome::Failed && !reason.check.contains(KNOWN_BAD));
    round.known.iter().chain(real)
}

/// The cells of a row with the times of both versions; `None` with too few of them.
pub(crate) fn compared(new: &[Duration], old: &[Duration]) -> Option<String> {
    if new.len().min(old.len()) < ENOUGH {
        return None;
    }
    let quarters = |times: &[Duration]| {
        Some(
            [
                quantile(times, 0.25)?,
                quantile(times, 0.5)?,
                quantile(times, 0.75)?,
            ]
            .map(|t| t.as_secs_f64()),
        )
    };
    let [new, old] = [quarters(new)?, quarters(old)?];
    let cell = |[low, half, high]: [f64; 3]| format!("{half:.1} s ({low:.1}–{high:.1})");
    Some(format!(
        "{} | {} | {:.2}",
        cell(new),
        cell(old),
        new[1] / old[1]
    ))
}

/// The Mann-Whitney test: chance alone gives more than two standard deviations in less than 5 % of all comparisons.
pub(crate) fn difference(new: &[Duration], old: &[Duration]) -> &'static str {
    let count = |of: fn(&Duration, &Duration) -> bool| {
        new.iter()
            .map(|new| old.iter().filter(|old| of(new, old)).count())
            .sum::<usize>()
    };
    let (slower, faster) = (count(Duration::gt), count(Duration::lt));
    let variance = new.len() * old.len() * (new.len() + old.len() + 1) / 3;
    match () {
        () if slower.abs_diff(faster).pow(2) <= 4 * variance => "no clear difference",
        () if slower > faster => "slower",
        () => "faster",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_that_chance_explains_is_not_reported() {
        let old = [25, 31, 31, 32, 32].map(Duration::from_secs);
        for (new, wanted) in [
            ([30, 33, 34, 34, 35], "no clear difference"),
            ([33; 5], "slower"),
            ([20; 5], "faster"),
        ] {
            assert_eq!(difference(&new.map(Duration::from_secs), &old), wanted);
        }
    }
}
