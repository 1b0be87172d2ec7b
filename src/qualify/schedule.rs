//! Which test runs next, and with which version.

use super::candidate::Side;
use super::comparison::Comparison;
use super::results::CONFIRMATION_ROUNDS;
use super::timing::MIN_TIMED_ROUNDS;

/// Maximum rounds of the first test with each version, to compare times.
pub(super) const MAX_TIMED_ROUNDS: usize = 20;
/// This many tests are compared completely before the others start, because the budget may not be enough for all.
pub(super) const PRIORITY_TESTS: usize = 12;

/// One execution of a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Round {
    pub(crate) test_index: usize,
    pub(crate) side: Side,
}

/// Chooses which test runs next, and with which version; `None` if the comparison is complete. `excluded` are rounds
/// that were tried and left no result.
///
/// Time may run out, so the most valuable tests are compared completely first, and only then all the others.
pub(crate) fn next_round(comparison: &Comparison, excluded: &[Round]) -> Option<Round> {
    let total_test_count = comparison.tests().len();
    let priority_stage = Stage {
        comparison,
        excluded,
        test_count: total_test_count.min(PRIORITY_TESTS),
        timed_rounds: MIN_TIMED_ROUNDS,
    };
    let full_stage = Stage {
        test_count: total_test_count,
        timed_rounds: MAX_TIMED_ROUNDS,
        ..priority_stage
    };

    priority_stage
        .next_round()
        .or_else(|| full_stage.next_round())
}

/// A complete comparison of the first `test_count` tests.
struct Stage<'a> {
    comparison: &'a Comparison,
    excluded: &'a [Round],
    test_count: usize,
    /// Rounds of the first test with each version.
    timed_rounds: usize,
}

impl Stage<'_> {
    fn next_round(&self) -> Option<Round> {
        self.next_to_find_problems()
            .or_else(|| self.next_with_old_version())
            .or_else(|| self.next_to_compare_times())
    }

    /// The first round that is missing to find new problems. Each test has to run with the new version and, if it fails
    /// there, also with the old one. A failure that is not a known bug may be chance, and needs several rounds of each.
    fn next_to_find_problems(&self) -> Option<Round> {
        for test_index in 0..self.test_count {
            let test = self.comparison.test(test_index);
            let new_results = self.comparison.results(test, Side::New);
            let required_rounds = if new_results.has_unknown_failure() {
                CONFIRMATION_ROUNDS
            } else {
                1
            };

            let with_new = Round {
                test_index,
                side: Side::New,
            };
            if self.needs_another_round(with_new, required_rounds) {
                return Some(with_new);
            }

            // The upgrade test uses both versions in each round, so it has no rounds of the old one alone.
            let needs_comparison = new_results.has_failures() && !test.is_upgrade;
            let with_old = Round {
                test_index,
                side: Side::Old,
            };
            if needs_comparison && self.needs_another_round(with_old, required_rounds) {
                return Some(with_old);
            }
        }
        None
    }

    /// The first test that has no result with the old version yet. The upgrade test never runs with that version alone.
    fn next_with_old_version(&self) -> Option<Round> {
        for test_index in 0..self.test_count {
            let round = Round {
                test_index,
                side: Side::Old,
            };
            if !self.comparison.test(test_index).is_upgrade && self.needs_another_round(round, 1) {
                return Some(round);
            }
        }
        None
    }

    /// The next repetition of the first test, whose times are compared. The version with fewer rounds is next, so that
    /// the two take turns. `None` once both have enough rounds.
    fn next_to_compare_times(&self) -> Option<Round> {
        let first_test = self.comparison.tests().first()?;
        if first_test.is_upgrade {
            return None;
        }

        let rounds = Side::BOTH.map(|side| Round {
            test_index: 0,
            side,
        });
        rounds
            .into_iter()
            .filter(|round| self.needs_another_round(*round, self.timed_rounds))
            .min_by_key(|round| self.comparison.round_count(first_test, round.side))
    }

    /// Whether a test should run again with this version: it has fewer than `required` rounds that passed or failed. It
    /// is given up once it has left no result, or was inconclusive too often.
    fn needs_another_round(&self, round: Round, required: usize) -> bool {
        let test = self.comparison.test(round.test_index);
        let results = self.comparison.results(test, round.side);

        !self.excluded.contains(&round)
            && results.conclusive_count() < required
            && results.inconclusive < CONFIRMATION_ROUNDS
    }
}
