//! Which test runs next, and with which version.

use super::candidate::Side;
use super::comparison::Comparison;
use super::results::CONFIRMATION_ROUNDS;
use super::timing::{MAX_TIMED_ROUNDS, MIN_TIMED_ROUNDS};
use joinder_checks::judge::Conclusion;

/// This many tests are compared completely before the others start, because the budget may not be enough for all.
pub(super) const PRIORITY_TESTS: usize = 12;
/// Rounds of a test with one version, unless there is a reason to repeat it.
const MIN_ROUNDS: usize = 1;
/// Enough for `--quick` if all of them fail, and the old version passes.
const QUICK_CONFIRMATION_ROUNDS: usize = 2;
/// With six, API servers that restart starve each other, and their tests are inconclusive.
const CONTROL_PLANES_PER_TWO_CPUS: usize = 5;
/// The test whose times are compared comes first, if this part has it.
pub(super) const TIMED_TEST_INDEX: usize = 0;

/// One execution of a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Round {
    pub(crate) test_index: usize,
    pub(crate) side: Side,
}

impl Round {
    fn new(test_index: usize, side: Side) -> Self {
        Self { test_index, side }
    }

    /// Other rounds would distort the timed test, and may be why a round was inconclusive.
    fn must_run_alone(self, comparison: &Comparison) -> bool {
        let test = comparison.test(self.test_index);
        test.is_timed() || comparison.results(test, self.side).inconclusive > 0
    }

    fn control_plane_count(self, comparison: &Comparison) -> usize {
        comparison.test(self.test_index).control_plane_count
    }
}

/// Chooses which test runs next, and with which version. Returns `None` if the comparison is complete.
/// `excluded` are rounds that were tried and left no result.
///
/// Time may run out, so there are two stages. The first covers only the most valuable tests, which are at the start of
/// the list, and as few repetitions as are needed to compare times. The second covers everything.
pub(crate) fn next_round(comparison: &Comparison, excluded: &[Round]) -> Option<Round> {
    let total_test_count = comparison.tests().len();
    let priority_stage = Stage {
        comparison,
        excluded,
        test_count: total_test_count.min(PRIORITY_TESTS),
        max_timed_rounds: MIN_TIMED_ROUNDS,
    };
    let full_stage = Stage {
        test_count: total_test_count,
        max_timed_rounds: MAX_TIMED_ROUNDS,
        ..priority_stage
    };

    priority_stage
        .next_round()
        .or_else(|| full_stage.next_round())
}

/// Whether some test still has to run with one of the two versions.
pub(crate) fn has_tests_to_run(comparison: &Comparison) -> bool {
    let excluded_rounds = [];
    next_round(comparison, &excluded_rounds).is_some()
}

/// Chooses the next round (one test with one version) to start while the `running` ones go on. The `excluded` rounds
/// were tried and left no result, and are not chosen again. A smaller cluster overtakes one for which no CPUs are left.
///
/// Returns `None` if nothing is left to run, or if the next round has to wait.
pub(super) fn next_round_during(
    comparison: &Comparison,
    running: &[Round],
    excluded: &[Round],
    cpu_count: usize,
) -> Option<Round> {
    if running.is_empty() {
        return next_round(comparison, excluded);
    }
    if running.iter().any(|round| round.must_run_alone(comparison)) {
        return None;
    }

    let capacity = cpu_count * CONTROL_PLANES_PER_TWO_CPUS / 2;
    let in_use: usize = running
        .iter()
        .map(|round| round.control_plane_count(comparison))
        .sum();
    let mut skipped = [running, excluded].concat();
    loop {
        let next = next_round(comparison, &skipped)?;
        if next.must_run_alone(comparison) {
            return None;
        }
        if in_use + next.control_plane_count(comparison) <= capacity {
            return Some(next);
        }
        skipped.push(next);
    }
}

/// A complete comparison of the first `test_count` tests.
struct Stage<'a> {
    comparison: &'a Comparison,
    excluded: &'a [Round],
    test_count: usize,
    /// Rounds of the first test with each version.
    max_timed_rounds: usize,
}

impl Stage<'_> {
    fn next_round(&self) -> Option<Round> {
        self.next_to_find_problems()
            .or_else(|| self.next_with_old_version())
            .or_else(|| self.next_timed_round())
    }

    fn next_to_find_problems(&self) -> Option<Round> {
        (0..self.test_count).find_map(|test_index| self.next_to_find_problem_in(test_index))
    }

    /// Chooses the next round that shows whether one test has a new problem. The test has to run with the new version
    /// and, if it fails there, also with the old one.
    fn next_to_find_problem_in(&self, test_index: usize) -> Option<Round> {
        let test = self.comparison.test(test_index);
        if !test.is_assigned_to_this_machine(Side::New) {
            return None;
        }
        let new_results = self.comparison.results(test, Side::New);
        // A failure that is not a known bug may be chance.
        let needs_confirmation = new_results.has_failure_besides_known_bugs();
        if needs_confirmation && self.comparison.is_quick {
            return self.next_to_confirm_quickly(test_index);
        }
        let required_rounds = if needs_confirmation {
            CONFIRMATION_ROUNDS
        } else {
            MIN_ROUNDS
        };

        let with_new = Round::new(test_index, Side::New);
        if self.needs_another_round(with_new, required_rounds) {
            return Some(with_new);
        }

        let needs_old_version =
            new_results.has_failures() && test.runs_separately_with_old_version();
        if !needs_old_version {
            return None;
        }

        // If several machines share the tests, another one may have the old version. It runs the test only once, so
        // the repetitions that confirm a failure are made here.
        let runs_old_version_here =
            test.is_assigned_to_this_machine(Side::Old) || needs_confirmation;
        let with_old = Round::new(test_index, Side::Old);
        if runs_old_version_here && self.needs_another_round(with_old, required_rounds) {
            return Some(with_old);
        }
        None
    }

    /// With `--quick`, a failed test is repeated only while that can change the verdict.
    fn next_to_confirm_quickly(&self, test_index: usize) -> Option<Round> {
        let test = self.comparison.test(test_index);
        let [new, old] = Side::BOTH.map(|side| self.comparison.results(test, side));

        let (old_rounds, new_rounds) = if self.comparison.kubeadm.conclusion() == Conclusion::Failed
        {
            (MIN_ROUNDS, MIN_ROUNDS)
        } else if new.passed == 0 && !old.has_failures() {
            (MIN_ROUNDS, QUICK_CONFIRMATION_ROUNDS)
        } else {
            (CONFIRMATION_ROUNDS, CONFIRMATION_ROUNDS)
        };
        [(Side::Old, old_rounds), (Side::New, new_rounds)]
            .into_iter()
            .map(|(side, required)| (Round::new(test_index, side), required))
            .find_map(|(round, required)| {
                self.needs_another_round(round, required).then_some(round)
            })
    }

    /// Chooses the first test that this machine still has to run with the old version.
    fn next_with_old_version(&self) -> Option<Round> {
        for test_index in 0..self.test_count {
            let test = self.comparison.test(test_index);
            let round = Round::new(test_index, Side::Old);
            if test.needs_old_result()
                && test.is_assigned_to_this_machine(Side::Old)
                && self.needs_another_round(round, MIN_ROUNDS)
            {
                return Some(round);
            }
        }
        None
    }

    /// Chooses the next repetition of the test that compares the speed of the two versions (sides), or `None` once both
    /// have enough. The version with fewer repetitions is next, so that the two take turns.
    fn next_timed_round(&self) -> Option<Round> {
        let timed_test = self.comparison.tests().get(TIMED_TEST_INDEX)?;
        let required_rounds = timed_test.timed_rounds.min(self.max_timed_rounds);

        let one_round_per_version = Side::BOTH.map(|side| Round::new(TIMED_TEST_INDEX, side));
        one_round_per_version
            .into_iter()
            .filter(|round| self.needs_another_round(*round, required_rounds))
            .min_by_key(|round| self.comparison.round_count(timed_test, round.side))
    }

    /// Whether a test should run again with this version: it has fewer than `required` rounds that passed or failed. It
    /// is given up once it has left no result, or was inconclusive too often.
    fn needs_another_round(&self, round: Round, required: usize) -> bool {
        let test = self.comparison.test(round.test_index);
        let results = self.comparison.results(test, round.side);

        !self.excluded.contains(&round)
            && results.fully_judged_count() < required
            && results.inconclusive < CONFIRMATION_ROUNDS
    }
}
