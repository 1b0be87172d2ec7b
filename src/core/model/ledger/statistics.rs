//! Statistics over many rounds of one case: the pass rate, the highest likely failure rate, and times. Pure.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::event::Operation;
use crate::state::{Case, CaseStatus, RunState};
use joinder_system::clock::human_duration;

const CONFIDENCE: f64 = 0.95;
/// Each step halves the interval; this many exhaust the precision of a float.
const BISECTION_STEPS: usize = 60;

/// The result of a round, the worst last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RoundOutcome {
    Passed,
    /// Something could not be observed, or the machine was too busy.
    Inconclusive,
    Failed,
}

impl RoundOutcome {
    /// The outcome of a case that has ended; `None` if a signal stopped it, since such a round does not count.
    pub(crate) fn from_case(case: &Case) -> Option<Self> {
        match case.status() {
            CaseStatus::Passed | CaseStatus::PassedWithLeftovers => Some(Self::Passed),
            CaseStatus::Failed => Some(Self::Failed),
            CaseStatus::Inconclusive => Some(Self::Inconclusive),
            CaseStatus::Stopped => None,
        }
    }
}

/// Counted rounds of one case.
#[derive(Debug, Default)]
pub(super) struct Tally {
    passed: usize,
    pub(super) failed: usize,
    pub(super) inconclusive: usize,
    /// The time of all joins, in each round that passed.
    join_times: Vec<Duration>,
}

impl Tally {
    /// Counts a round. The time of its joins only counts if it passed.
    pub(super) fn add(&mut self, outcome: RoundOutcome, join_time: Option<Duration>) {
        match outcome {
            RoundOutcome::Passed => {
                self.passed += 1;
                if let Some(join_time) = join_time {
                    self.join_times.push(join_time);
                }
            }
            RoundOutcome::Failed => self.failed += 1,
            RoundOutcome::Inconclusive => self.inconclusive += 1,
        }
    }

    /// Counts a round of the current run, unless a signal has stopped it.
    fn add_finished_round(&mut self, round: &Case) {
        if let Some(outcome) = RoundOutcome::from_case(round) {
            let join_time = round.operation_durations.get(&Operation::AllJoins).copied();
            self.add(outcome, join_time);
        }
    }

    pub(super) fn conclusive(&self) -> usize {
        self.passed + self.failed
    }

    /// The upper bound of the failure rate, as in `42.9 %`; `None` without a conclusive round.
    pub(super) fn upper_bound_of_failure_rate(&self) -> Option<String> {
        if self.conclusive() == 0 {
            return None;
        }

        let bound = failure_rate_bound(self.conclusive(), self.failed);
        Some(format!("{:.1} %", bound * 100.0))
    }

    pub(super) fn join_time_quantile(&self, fraction: f64) -> Option<String> {
        quantile(&self.join_times, fraction).map(human_duration)
    }

    /// Returns one line with the number of passed rounds, the upper bound of the failure rate, and the joins' times.
    fn summarize(&self) -> String {
        let pass_count = match self.conclusive() {
            0 if self.inconclusive == 0 => "no round has come to its end".to_owned(),
            0 => "all rounds were inconclusive".to_owned(),
            conclusive => format!("{} of {conclusive} rounds passed", self.passed),
        };
        let mut parts = vec![pass_count];
        if self.inconclusive > 0 {
            parts.push(format!("{} inconclusive", self.inconclusive));
        }

        if let Some(rate) = self.upper_bound_of_failure_rate() {
            let confidence = CONFIDENCE * 100.0;
            parts.push(format!(
                "failure rate at most {rate} ({confidence:.0} % confidence)"
            ));
        }
        if let Some(p50) = self.join_time_quantile(0.5)
            && let Some(p95) = self.join_time_quantile(0.95)
        {
            parts.push(format!("joins p50 {p50}, p95 {p95}"));
        }
        parts.join("; ")
    }
}

/// One line of statistics for each case that the run has repeated. Cases of different workflow files can have the same
/// name; their lines then name the file too.
pub fn summarize_rounds(run: &RunState) -> Vec<String> {
    let cases = tally_repeated_cases(run);

    let mut lines = Vec::new();
    for case in &cases {
        let summary = case.tally.summarize();
        let is_name_ambiguous = cases
            .iter()
            .any(|other| other.name == case.name && other.file != case.file);
        if is_name_ambiguous {
            lines.push(format!("{} ({}): {summary}", case.name, case.file));
        } else {
            lines.push(format!("{}: {summary}", case.name));
        }
    }
    lines
}

/// A case that was run in several rounds, with their results.
struct RepeatedCase<'a> {
    name: &'a str,
    file: &'a str,
    tally: Tally,
}

impl<'a> RepeatedCase<'a> {
    fn from_first_round(round: &'a Case) -> Self {
        let mut tally = Tally::default();
        tally.add_finished_round(round);
        Self {
            name: round.name_without_round(),
            file: &round.file,
            tally,
        }
    }

    fn is_case_of(&self, round: &Case) -> bool {
        self.name == round.name_without_round() && self.file == round.file
    }
}

/// Counts the results of each case that has several rounds. The cases are in the order of their first rounds.
fn tally_repeated_cases(run: &RunState) -> Vec<RepeatedCase<'_>> {
    let mut cases: Vec<RepeatedCase<'_>> = Vec::new();
    // The run lists each round as a case of its own.
    for round in run.finished_cases.iter().filter(|round| round.rounds > 1) {
        match cases.iter_mut().find(|case| case.is_case_of(round)) {
            Some(case) => case.tally.add_finished_round(round),
            None => cases.push(RepeatedCase::from_first_round(round)),
        }
    }
    cases
}

/// The highest failure rate that is plausible after `failures` in `rounds`, with 95 % confidence (the one-sided
/// Clopper-Pearson bound).
///
/// It is the rate at which so few failures would be seen in only 5 % of all series, and is found by bisection. Without
/// failures, 300 rounds give 1 %.
fn failure_rate_bound(rounds: usize, failures: usize) -> f64 {
    if failures >= rounds {
        return 1.0;
    }

    let mut low = 0.0;
    let mut high = 1.0;
    for _ in 0..BISECTION_STEPS {
        let rate = f64::midpoint(low, high);
        let chance_of_so_few_failures = binomial_cdf(rounds, failures, rate);
        let is_rate_plausible = chance_of_so_few_failures > 1.0 - CONFIDENCE;
        if is_rate_plausible {
            low = rate;
        } else {
            high = rate;
        }
    }
    high
}

/// The probability that at most `max_failures` of `rounds` independent trials fail, if each fails with the probability
/// `failure_rate`.
///
/// It is the sum of `C(n, k) * p^k * (1 - p)^(n - k)` for `n` rounds and each number `k` of failures up to that
/// maximum.
fn binomial_cdf(rounds: usize, max_failures: usize, failure_rate: f64) -> f64 {
    // Each term is computed in logarithms, because with hundreds of rounds its factors are too extreme for a float.
    let log_failure = failure_rate.ln();
    let log_success = (-failure_rate).ln_1p(); // ln(1 - p)

    let mut log_combinations = 0.0; // ln C(n, 0)
    let mut sum = 0.0;
    for failures in 0..=max_failures {
        let successes = rounds - failures;
        let log_probability = log_combinations
            + count_as_f64(failures) * log_failure
            + count_as_f64(successes) * log_success;
        sum += log_probability.exp();

        // For the next term: C(n, k + 1) = C(n, k) * (n - k) / (k + 1)
        log_combinations += (count_as_f64(successes) / count_as_f64(failures + 1)).ln();
    }
    sum
}

pub fn count_as_f64(number: usize) -> f64 {
    f64::from(u32::try_from(number).unwrap_or(u32::MAX))
}

/// The smallest of the values that at least this `fraction` of them do not exceed (the nearest-rank quantile);
/// `None` for an empty list.
pub fn quantile<T: Copy + Ord>(values: &[T], fraction: f64) -> Option<T> {
    let mut sorted = values.to_vec();
    sorted.sort();

    let min_rank = fraction * count_as_f64(sorted.len());
    let rank = (1..=sorted.len()).find(|rank| count_as_f64(*rank) >= min_rank)?;
    Some(sorted[rank - 1])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_are_those_of_the_tables() {
        // Clopper and Pearson's, one-sided 95 %: https://en.wikipedia.org/wiki/Rule_of_three_(statistics) for k = 0
        for (rounds, failures, expected) in [
            (10, 0, 0.2589),
            (20, 0, 0.1391),
            (299, 0, 0.00997),
            (300, 0, 0.00994),
            (10, 1, 0.3942),
            (20, 2, 0.2826),
        ] {
            assert!(
                (failure_rate_bound(rounds, failures) - expected).abs() < 0.0002,
                "{failures} of {rounds}: {}",
                failure_rate_bound(rounds, failures)
            );
        }
        assert!((failure_rate_bound(3, 3) - 1.0).abs() < f64::EPSILON);
        assert!(failure_rate_bound(5_000, 40) < 0.011);
    }

    #[test]
    fn quantiles_are_values_of_the_input() {
        let seconds: Vec<Duration> = (1..=20).rev().map(Duration::from_secs).collect();
        assert_eq!(quantile(&seconds, 0.5), Some(Duration::from_secs(10)));
        assert_eq!(quantile(&seconds, 0.95), Some(Duration::from_secs(19)));
        assert_eq!(quantile(&seconds[..1], 0.95), Some(Duration::from_secs(20)));
        assert_eq!(quantile::<Duration>(&[], 0.5), None);
    }
}
