//! The only place that reads a clock.

use std::time::Duration;

use jiff::Timestamp;
use nix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};

/// A time on both clocks.
///
/// `mono` is `CLOCK_MONOTONIC`, in nanoseconds since boot. Containers share it with their host, so times taken inside and
/// outside of a node can be subtracted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Default)]
pub struct Stamp {
    /// Nanoseconds since boot.
    #[serde(rename = "mono_ns")]
    pub mono: u64,
    /// Wall time, UTC.
    pub wall: Timestamp,
}

impl Stamp {
    pub fn now() -> Self {
        Self {
            mono: monotonic_nanos(),
            wall: Timestamp::now(),
        }
    }

    /// Converts a time on the wall clock, such as one in a log, by subtracting its age from the monotonic clock. Assumes that the
    /// wall clock was not set since. For a time before boot, `mono` is 0.
    pub fn from_wall(wall: Timestamp) -> Self {
        let now = Self::now();
        let age_ns = now.wall.as_nanosecond() - wall.as_nanosecond();
        let mono = u64::try_from(i128::from(now.mono) - age_ns).unwrap_or(0);
        Self { mono, wall }
    }

    /// This time plus a duration, on both clocks. It never overflows.
    #[must_use]
    pub fn after(self, duration: Duration) -> Self {
        let nanos = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        Self {
            mono: self.mono.saturating_add(nanos),
            wall: self.wall.checked_add(duration).unwrap_or(self.wall),
        }
    }

    /// Returns the time that is `duration` earlier on the monotonic clock, but not before boot. The wall time is left
    /// as it is, so the result is for comparisons and not for display.
    #[must_use]
    pub fn before(self, duration: Duration) -> Self {
        let nanos = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        Self {
            mono: self.mono.saturating_sub(nanos),
            ..self
        }
    }

    /// Time from `earlier` to `self` on the monotonic clock; zero when `earlier` is later.
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_nanos(self.mono.saturating_sub(earlier.mono))
    }
}

/// The nanoseconds since this machine was started.
fn monotonic_nanos() -> u64 {
    // CLOCK_MONOTONIC always exists on Linux; 0 keeps the stamp readable if it ever does not.
    let Ok(since_boot) = clock_gettime(ClockId::CLOCK_MONOTONIC) else {
        return 0;
    };
    u64::try_from(Duration::from(since_boot).as_nanos()).unwrap_or(0)
}

/// Formats a duration for people: `412ms` below a second, `83.4s` below two minutes, and otherwise `2m03s` or `10m`.
pub fn human_duration(duration: Duration) -> String {
    if duration < Duration::from_secs(1) {
        return format!("{}ms", duration.as_millis());
    }
    if duration < Duration::from_mins(2) {
        return format!("{:.1}s", duration.as_secs_f64());
    }

    let minutes = duration.as_secs() / 60;
    let seconds = duration.as_secs() % 60;
    if seconds == 0 {
        format!("{minutes}m")
    } else {
        format!("{minutes}m{seconds:02}s")
    }
}

pub fn to_millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_shown_in_a_fitting_unit() {
        for (ms, expected) in [
            (0, "0ms"),
            (412, "412ms"),
            (999, "999ms"),
            (1_000, "1.0s"),
            (83_440, "83.4s"),
            (123_000, "2m03s"),
            (600_000, "10m"),
        ] {
            assert_eq!(human_duration(Duration::from_millis(ms)), expected);
        }
    }

    #[test]
    fn wall_time_is_converted_to_monotonic_time() {
        let now = Stamp::now();
        let before = Stamp::from_wall(now.wall - Duration::from_secs(2));
        let difference = now.since(before);
        assert!(
            difference > Duration::from_millis(1_900) && difference < Duration::from_millis(2_100),
            "{difference:?}"
        );
        assert_eq!(
            Stamp::from_wall(Timestamp::UNIX_EPOCH).mono,
            0,
            "before the machine booted"
        );
    }

    #[test]
    fn an_earlier_stamp_never_gives_a_negative_time() {
        let a = Stamp::now();
        let b = Stamp::now();
        assert_eq!(a.since(b).min(Duration::from_nanos(1)), a.since(b));
        assert!(b.since(a) < Duration::from_mins(1));
    }
}
