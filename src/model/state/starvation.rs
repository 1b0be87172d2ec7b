//! When the machine was so overloaded that a timeout says nothing about the cluster.

use std::time::Duration;

use crate::event::{Event, EventRecord};
use joinder_system::clock::human_duration;
use joinder_system::time_range::TimeRange;

/// The name of the verdict that makes a starved case inconclusive.
pub const STARVATION_CHECK: &str = "machine-load";

#[derive(Clone, Debug, Default)]
pub struct Starvation {
    periods: Vec<TimeRange>,
    max_runnable: u32,
    cpus: u32,
}

impl Starvation {
    pub(super) fn apply(&mut self, entry: &EventRecord) {
        if let Event::MachineStarved {
            began,
            runnable,
            cpus,
        } = entry.event
        {
            self.periods.push(TimeRange::new(began, entry.time));
            self.max_runnable = self.max_runnable.max(runnable);
            self.cpus = cpus;
        }
    }

    /// Whether the machine was starved for more than half of this time.
    pub fn is_severe_during(&self, range: TimeRange) -> bool {
        let overlaps = self.periods.iter().map(|period| {
            TimeRange::new(period.start.max(range.start), period.end.min(range.end)).duration()
        });
        overlaps.sum::<Duration>() * 2 > range.duration()
    }

    pub fn duration(&self) -> Duration {
        self.periods.iter().map(|period| period.duration()).sum()
    }

    pub fn describe(&self) -> String {
        format!(
            "the machine was overloaded for {}, with up to {} runnable threads on {} CPUs",
            human_duration(self.duration()),
            self.max_runnable,
            self.cpus
        )
    }
}
