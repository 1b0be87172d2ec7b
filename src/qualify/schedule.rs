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

/// The most valuable round that is missing. `excluded` are those that could not be started.
pub(crate) fn next_round(comparison: &Comparison, excluded: &[Round]) -> Option<Round> {
    let all_tests = comparison.tests().len();
    let priority_stage = Stage {
        comparison,
        excluded,
        test_count: all_tests.min(PRIORITY_TESTS),
        timed_rounds: MIN_TIMED_ROUNDS,
    };
    let full_stage = Stage {
        test_count: all_tests,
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

    /// Each test with the new version, and what fails there also with the old one.
    fn next_to_find_problems(&self) -> Option<Round> {
        for test_index in 0..self.test_count {
            let test = self.comparison.test(test_index);
            let new_results = self.comparison.results(test, Side::New);
            let required = if new_results.has_unknown_failure() {
                CONFIRMATION_ROUNDS
            } else {
                1
            };

            let with_new = Round {
                test_index,
                side: Side::New,
            };
            if self.is_missing(with_new, required) {
                return Some(with_new);
            }
            let with_old = Round {
                test_index,
                side: Side::Old,
            };
            if new_results.has_failures() && !test.is_upgrade && self.is_missing(with_old, required)
            {
                return Some(with_old);
            }
        }
        None
    }

    fn next_with_old_version(&self) -> Option<Round> {
        for test_index in 0..self.test_count {
            let round = Round {
                test_index,
                side: Side::Old,
            };
            if !self.comparison.test(test_index).is_upgrade && self.is_missing(round, 1) {
                return Some(round);
            }
        }
        None
    }

    /// The first test, with both versions in turn.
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
            .filter(|round| self.is_missing(*round, self.timed_rounds))
            .min_by_key(|round| self.comparison.round_count(first_test, round.side))
    }

    /// Does the test have fewer than `required` conclusive rounds, and is another attempt worth it?
    fn is_missing(&self, round: Round, required: usize) -> bool {
        let test = self.comparison.test(round.test_index);
        let results = self.comparison.results(test, round.side);

        !self.excluded.contains(&round)
            && results.conclusive() < required
            && results.inconclusive < CONFIRMATION_ROUNDS
    }
}
