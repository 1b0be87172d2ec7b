//! Verdicts about times on a busy machine, which makes things slower, but never faster.

use crate::event::Verdict;
use crate::state::{ClusterState, Noise};
use crate::sys::time_range::DurationRange;
use crate::workflow::{Bounds, DurationSpec};

/// Whether the machine was overloaded while a duration was measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Machine {
    Quiet,
    Busy,
}

impl Machine {
    /// The machine was busy if there is any sign of that (`noise`), such as a slow disk.
    pub(super) fn from_noise(noise: Option<&Noise>) -> Self {
        if noise.is_some() {
            Self::Busy
        } else {
            Self::Quiet
        }
    }
}

/// Compares a duration that is only known to lie within a range (`took`) with a workflow's bounds.
/// The verdict is inconclusive unless the whole range is on one side of each bound.
///
/// A busy machine makes things slower, never faster. On one, a long duration therefore proves
/// nothing: it neither fails an upper bound nor passes a lower one.
pub(super) fn judge_duration(
    state: &ClusterState,
    bounds: &Bounds<DurationSpec>,
    took: DurationRange,
    machine: Machine,
) -> Verdict {
    // A workflow can require an exact duration (`equals`), which is then both bounds.
    let configured_min = bounds.equals.or(bounds.min);
    let configured_max = bounds.equals.or(bounds.max);

    let lower_bound = configured_min.map(|DurationSpec(min)| min);
    // The upper bound is multiplied by `--patience`, the user's factor for a slow machine.
    let upper_bound = configured_max.map(|DurationSpec(max)| state.extend_for_slow_machine(max));
    let was_quiet = machine == Machine::Quiet;

    let is_too_short = lower_bound.is_some_and(|bound| took.max < bound);
    let is_too_long = upper_bound.is_some_and(|bound| took.min > bound && was_quiet);
    let certainly_fails = is_too_short || is_too_long;

    let is_long_enough = lower_bound.is_none_or(|bound| took.min >= bound && was_quiet);
    let is_short_enough = upper_bound.is_none_or(|bound| took.max <= bound);
    let certainly_passes = is_long_enough && is_short_enough;

    Verdict::from_certainty(certainly_fails, certainly_passes)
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
                judge_duration(&state, &bounds, took, Machine::Quiet),
                when_quiet,
                "{bounds}"
            );
            assert_eq!(
                judge_duration(&state, &bounds, took, Machine::Busy),
                when_busy,
                "{bounds}"
            );
        }
    }

    #[test]
    fn patience_extends_only_the_upper_bound() {
        let mut state = ClusterState::default();
        state.timeout_factor = 5;
        let took = DurationRange::exactly(Duration::from_secs(4));

        assert_eq!(
            judge_duration(&state, &at_most(seconds(1)), took, Machine::Quiet),
            Verdict::Pass
        );
        assert_eq!(
            judge_duration(&state, &at_least(seconds(5)), took, Machine::Quiet),
            Verdict::Fail
        );
    }
}
