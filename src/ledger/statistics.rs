//! Statistics over many rounds of one case: the pass rate, the highest likely failure rate, and times. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::event::Work;
use crate::state::{Case, CaseEnd, State};
use crate::sys::clock::human;

/// Confidence level of the bound.
const SURE: f64 = 0.95;

/// The result of a round, the worst last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Outcome {
    Passed,
    /// Something could not be observed, or the machine was too busy.
    Inconclusive,
    Failed,
}

impl Outcome {
    /// `None` if a signal stopped it, because then it does not count.
    pub(crate) fn of(case: &Case) -> Option<Self> {
        match case.end() {
            CaseEnd::Passed | CaseEnd::Left => Some(Self::Passed),
            CaseEnd::Failed => Some(Self::Failed),
            CaseEnd::Inconclusive => Some(Self::Inconclusive),
            CaseEnd::Stopped => None,
        }
    }
}

/// Counted rounds of one case.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    pub(crate) passed: usize,
    pub(crate) failed: usize,
    pub(crate) inconclusive: usize,
    /// Times of all joins in rounds that passed.
    joins: Vec<Duration>,
}

impl Tally {
    pub(crate) fn add(&mut self, outcome: Outcome, joins: Option<Duration>) {
        match outcome {
            Outcome::Passed => {
                self.passed += 1;
                self.joins.extend(joins);
            }
            Outcome::Failed => self.failed += 1,
            Outcome::Inconclusive => self.inconclusive += 1,
        }
    }

    pub(crate) fn conclusive(&self) -> usize {
        self.passed + self.failed
    }

    /// The upper bound of the failure rate; `None` without a conclusive round.
    pub(crate) fn failure_rate(&self) -> Option<String> {
        (self.conclusive() > 0).then(|| percent(bound(self.conclusive(), self.failed)))
    }

    /// This quantile of the join times.
    pub(crate) fn joins(&self, share: f64) -> Option<String> {
        quantile(&self.joins, share).map(human)
    }
}

/// A line for each case with several rounds.
pub(crate) fn lines(run: &State) -> Vec<String> {
    let mut tallies: Vec<(&Case, Tally)> = Vec::new();
    let mut index_by_name_and_file: BTreeMap<&str, BTreeMap<&str, usize>> = BTreeMap::new();

    for case in run.done.iter().filter(|case| case.rounds > 1) {
        let index = *index_by_name_and_file
            .entry(case.base())
            .or_default()
            .entry(&case.file)
            .or_insert(tallies.len());
        if index == tallies.len() {
            tallies.push((case, Tally::default()));
        }
        if let Some(outcome) = Outcome::of(case) {
            tallies[index]
                .1
                .add(outcome, case.works.get(&Work::Joins).copied());
        }
    }

    let lines =
        tallies.iter().map(
            |(case, tally)| match index_by_name_and_file[case.base()].len() {
                1 => line(case.base(), tally),
                _ => line(&format!("{} ({})", case.base(), case.file), tally),
            },
        );
    lines.collect()
}

fn line(name: &str, tally: &Tally) -> String {
    let rate = tally.failure_rate();
    let mut parts = vec![match rate {
        Some(_) => format!(
            "{name}: {} of {} rounds passed",
            tally.passed,
            tally.conclusive()
        ),
        None => format!("{name}: all rounds were inconclusive"),
    }];
    if tally.inconclusive > 0 {
        parts.push(format!("{} inconclusive", tally.inconclusive));
    }
    parts.extend(rate.map(|most| {
        format!(
            "failure rate at most {most} ({:.0} % confidence)",
            SURE * 100.0
        )
    }));
    if let (Some(half), Some(most)) = (tally.joins(0.5), tally.joins(0.95)) {
        parts.push(format!("joins p50 {half}, p95 {most}"));
    }
    parts.join("; ")
}

/// The exact (Clopper-Pearson) one-sided upper bound of a probability: with a higher one, so few failures would occur in
/// less than 5 % of all series. Without failures it is 1 - 0.05^(1/n): 300 rounds for 1 %.
fn bound(n: usize, failures: usize) -> f64 {
    if failures >= n {
        return 1.0;
    }
    let (mut low, mut high) = (0.0, 1.0);
    for _ in 0..60 {
        let middle = f64::midpoint(low, high);
        if at_most(n, failures, middle) > 1.0 - SURE {
            low = middle
        } else {
            high = middle
        }
    }
    high
}

/// The probability of at most `k` failures in `n` rounds that each fail with probability `p`.
fn at_most(n: usize, k: usize, p: f64) -> f64 {
    // logarithms, because the terms for hundreds of rounds are too small for plain products
    let (log_p, log_q) = (p.ln(), (-p).ln_1p());
    let mut log_choose = 0.0;
    let mut sum = 0.0;
    for i in 0..=k {
        if i > 0 {
            log_choose += (count(n - i + 1) / count(i)).ln();
        }
        sum += (log_choose + count(i) * log_p + count(n - i) * log_q).exp();
    }
    sum
}

pub(crate) fn count(n: usize) -> f64 {
    f64::from(u32::try_from(n).unwrap_or(u32::MAX))
}

fn percent(chance: f64) -> String {
    format!("{:.1} %", chance * 100.0)
}

/// The nearest-rank quantile.
pub(crate) fn quantile(all: &[Duration], share: f64) -> Option<Duration> {
    let mut sorted = all.to_vec();
    sorted.sort();
    let ranks = (1..=sorted.len()).find(|rank| count(*rank) >= share * count(sorted.len()))?;
    sorted.get(ranks - 1).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_are_those_of_the_tables() {
        // Clopper and Pearson's, one-sided 95 %: https://en.wikipedia.org/wiki/Rule_of_three_(statistics) for k = 0
        for (n, failures, wanted) in [
            (10, 0, 0.2589),
            (20, 0, 0.1391),
            (299, 0, 0.00997),
            (300, 0, 0.00994),
            (10, 1, 0.3942),
            (20, 2, 0.2826),
        ] {
            assert!(
                (bound(n, failures) - wanted).abs() < 0.0002,
                "{failures} of {n}: {}",
                bound(n, failures)
            );
        }
        assert!((bound(3, 3) - 1.0).abs() < f64::EPSILON);
        assert!(bound(5_000, 40) < 0.011);
    }

    #[test]
    fn quantiles_are_values_that_were_seen() {
        let seconds: Vec<Duration> = (1..=20).rev().map(Duration::from_secs).collect();
        assert_eq!(quantile(&seconds, 0.5), Some(Duration::from_secs(10)));
        assert_eq!(quantile(&seconds, 0.95), Some(Duration::from_secs(19)));
        assert_eq!(quantile(&seconds[..1], 0.95), Some(Duration::from_secs(20)));
        assert_eq!(quantile(&[], 0.5), None);
    }
}
