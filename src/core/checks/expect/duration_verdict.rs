//! Verdicts about times on a busy machine, which makes things slower, but never faster.
//!
//! A time is as exact as the samples are dense. Each sample says how long ago the same member was last asked for its list, so a
//! duration between two moments has a range. If the limit lies inside the range, the verdict is inconclusive.

use std::time::Duration;

use joinder_model::event::Verdict;
use joinder_model::state::{ClusterState, Noise};
use joinder_model::workflow::{Bounds, DurationSpec};
use joinder_system::time_range::DurationRange;

/// Whether the machine was overloaded while a duration was measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Machine {
    Quiet,
    Busy,
}

impl Machine {
    /// `Busy` if there is any sign of a busy machine, such as a slow disk.
    pub(super) fn busy_if_any(busy_signs: Option<&Noise>) -> Self {
        if busy_signs.is_some() {
            Self::Busy
        } else {
            Self::Quiet
        }
    }
}

/// Compares a duration that is only known to lie within a range (`took`) with a workflow's bounds, and returns the
/// worse of the verdicts on the lower and the upper bound.
pub(super) fn judge_duration(
    state: &ClusterState,
    bounds: &Bounds<DurationSpec>,
    took: DurationRange,
    machine: Machine,
) -> Verdict {
    // An exact duration (`equals`) is both the lower and the upper bound.
    let lower_verdict = match bounds.equals.or(bounds.min) {
        Some(DurationSpec(min)) => judge_at_least(min, took, machine),
        None => Verdict::Pass,
    };
    // Only the upper bound is extended (by `--patience`), because a slow machine makes nothing faster.
    let upper_verdict = match bounds.equals.or(bounds.max) {
        Some(DurationSpec(max)) => judge_at_most(state.extend_for_slow_machine(max), took, machine),
        None => Verdict::Pass,
    };
    // Verdicts are ordered from best to worst.
    lower_verdict.max(upper_verdict)
}

/// Judges that something took at least `min`. That cannot pass on a busy machine, which may have caused the delay.
fn judge_at_least(min: Duration, took: DurationRange, machine: Machine) -> Verdict {
    if took.max < min {
        Verdict::Fail
    } else if min.is_zero() || (took.min >= min && machine == Machine::Quiet) {
        Verdict::Pass
    } else {
        Verdict::Inconclusive
    }
}

/// Judges that something took at most `max`. That cannot fail on a busy machine, which may have caused the delay.
fn judge_at_most(max: Duration, took: DurationRange, machine: Machine) -> Verdict {
    if took.min > max && machine == Machine::Quiet {
        Verdict::Fail
    } else if took.max <= max {
        Verdict::Pass
    } else {
        Verdict::Inconclusive
    }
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

    #[test]
    fn a_lower_bound_of_zero_holds_on_a_busy_machine_too() {
        let took = DurationRange::exactly(Duration::from_secs(1));
        let judge = |millis| judge_at_least(Duration::from_millis(millis), took, Machine::Busy);

        assert_eq!([0, 1].map(judge), [Verdict::Pass, Verdict::Inconclusive]);
    }
}
