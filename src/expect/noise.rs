//! Verdicts about times on a busy machine, which makes things slower, but never faster.

use crate::event::Verdict;
use crate::state::ClusterState;
use crate::sys::time_range::DurationRange;
use crate::workflow::{Bounds, DurationSpec};

/// Judges a duration that is only known as a range. `--patience` extends the upper bound.
///
/// If the machine was busy, a duration below the upper bound still passes, and one below the lower bound still fails. Whatever depends
/// on it being long is inconclusive, because the machine may have caused that.
pub(super) fn judge_duration(
    state: &ClusterState,
    bounds: &Bounds<DurationSpec>,
    took: DurationRange,
    was_busy: bool,
) -> Verdict {
    let lower_bound = bounds.equals.or(bounds.min).map(|bound| bound.0);
    let upper_bound = bounds
        .equals
        .or(bounds.max)
        .map(|bound| state.with_patience(bound.0));

    let is_too_short = lower_bound.is_some_and(|bound| took.max < bound);
    let is_too_long = upper_bound.is_some_and(|bound| took.min > bound) && !was_busy;
    let is_long_enough = lower_bound.is_none_or(|bound| took.min >= bound && !was_busy);
    let is_short_enough = upper_bound.is_none_or(|bound| took.max <= bound);

    Verdict::from_certainty(
        is_too_short || is_too_long,
        is_long_enough && is_short_enough,
    )
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::expect::fixture::{at_least, at_most, seconds};

    #[test]
    fn a_busy_machine_only_makes_long_durations_inconclusive() {
        let state = ClusterState::default();
        let took = DurationRange::new(Duration::from_secs(2), Duration::from_secs(3));

        for (bounds, when_quiet, when_busy) in [
            (at_most(seconds(3)), Verdict::Pass, Verdict::Pass),
            (
                at_most(seconds(2)),
                Verdict::Inconclusive,
                Verdict::Inconclusive,
            ),
            (at_most(seconds(1)), Verdict::Fail, Verdict::Inconclusive),
            (at_least(seconds(2)), Verdict::Pass, Verdict::Inconclusive),
            (
                at_least(seconds(3)),
                Verdict::Inconclusive,
                Verdict::Inconclusive,
            ),
            (at_least(seconds(4)), Verdict::Fail, Verdict::Fail),
            (
                Bounds::exactly(seconds(1)),
                Verdict::Fail,
                Verdict::Inconclusive,
            ),
            (
                Bounds::exactly(seconds(2)),
                Verdict::Inconclusive,
                Verdict::Inconclusive,
            ),
            (Bounds::exactly(seconds(4)), Verdict::Fail, Verdict::Fail),
        ] {
            assert_eq!(
                judge_duration(&state, &bounds, took, false),
                when_quiet,
                "{bounds}"
            );
            assert_eq!(
                judge_duration(&state, &bounds, took, true),
                when_busy,
                "{bounds}"
            );
        }
    }

    #[test]
    fn patience_extends_only_the_upper_bound() {
        let mut state = ClusterState::default();
        state.patience = 5;
        let took = DurationRange::exactly(Duration::from_secs(4));

        assert_eq!(
            judge_duration(&state, &at_most(seconds(1)), took, false),
            Verdict::Pass
        );
        assert_eq!(
            judge_duration(&state, &at_least(seconds(5)), took, false),
            Verdict::Fail
        );
    }
}
