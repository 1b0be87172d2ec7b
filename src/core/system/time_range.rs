//! Ranges of times and of durations.

use std::time::Duration;

use super::clock::Stamp;

/// The time between two moments, including both.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct TimeRange {
    pub start: Stamp,
    pub end: Stamp,
}

impl TimeRange {
    pub fn new(start: Stamp, end: Stamp) -> Self {
        Self { start, end }
    }

    pub fn at(moment: Stamp) -> Self {
        Self::new(moment, moment)
    }

    /// Returns the length of the range. It is zero if the range ends before it starts, which only happens in a damaged
    /// record.
    pub fn duration(self) -> Duration {
        self.end.since(self.start)
    }

    pub fn contains(self, time: Stamp) -> bool {
        self.start <= time && time <= self.end
    }

    /// Returns the time that two ranges have in common, or `None` if they at most touch.
    pub fn intersection(self, other: Self) -> Option<Self> {
        let start = self.start.max(other.start);
        let end = self.end.min(other.end);
        (start < end).then(|| Self::new(start, end))
    }
}

/// A duration that is only known within bounds, or may be chosen within them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DurationRange {
    pub min: Duration,
    pub max: Duration,
}

impl DurationRange {
    pub fn new(min: Duration, max: Duration) -> Self {
        Self { min, max }
    }

    pub fn exactly(duration: Duration) -> Self {
        Self::new(duration, duration)
    }
}
