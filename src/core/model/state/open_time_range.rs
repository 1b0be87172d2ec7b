//! A time that has begun, and may not have ended yet.

use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenTimeRange {
    pub start: Stamp,
    /// `None` while it lasts.
    pub end: Option<Stamp>,
}

impl OpenTimeRange {
    pub(super) fn starting_at(start: Stamp) -> Self {
        Self { start, end: None }
    }

    /// The closed range, which ends at `default_end` if this one has not ended.
    pub fn ending_by(self, default_end: Stamp) -> TimeRange {
        TimeRange::new(self.start, self.end.unwrap_or(default_end))
    }
}
