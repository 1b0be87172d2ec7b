//! A value over time.
//!
//! Every sample is kept, because a check may later ask for the exact amount between any two times.

use super::packed_rows::PackedRows;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// A level, or a counter that restarts at 0 with its owner.
#[derive(Clone, Debug, Default)]
pub(super) struct Series {
    /// [`Stamp::mono`] and the value, ordered by time.
    samples: PackedRows<2>,
}

impl Series {
    pub(super) fn push(&mut self, time: Stamp, value: u64) {
        // in a damaged record, times can be out of order
        let earliest = self.samples.last().map_or(0, |[mono, _]| mono);
        self.samples.push([time.mono.max(earliest), value]);
    }

    pub(super) fn has_sample_in(&self, range: TimeRange) -> bool {
        self.values_in(range).next().is_some()
    }

    pub(super) fn max_in(&self, range: TimeRange) -> Option<u64> {
        self.values_in(range).max()
    }

    /// How much a counter has grown in that time, across restarts, counted from the last sample before it; `None` if it was
    /// not measured in it.
    pub(super) fn growth_in(&self, range: TimeRange) -> Option<u64> {
        if !self.has_sample_in(range) {
            return None;
        }

        let mut previous = self.value_before(range.start).unwrap_or(0);
        let mut growth: u64 = 0;
        for value in self.values_in(range) {
            growth = growth.saturating_add(counter_increase(previous, value));
            previous = value;
        }
        Some(growth)
    }

    pub(super) fn value_before(&self, time: Stamp) -> Option<u64> {
        let samples = self.samples.iter_from_before(time.mono);
        let [_, value] = samples.take_while(|[mono, _]| *mono < time.mono).last()?;
        Some(value)
    }

    pub(super) fn levels(&self) -> Vec<(Stamp, f64)> {
        self.samples
            .iter()
            .map(|[mono, value]| (monotonic_time(mono), to_float(value)))
            .collect()
    }

    /// Converts a counter, such as CPU time, into its rate. Returns, for each sample but the first, its time and by how much
    /// the counter has grown per second since the previous sample.
    pub(super) fn rates(&self) -> Vec<(Stamp, f64)> {
        let samples: Vec<[u64; 2]> = self.samples.iter().collect();
        let mut rates = Vec::new();
        for &[[previous_mono, previous], [mono, value]] in samples.array_windows() {
            let seconds = to_float(mono - previous_mono) / 1e9;
            let growth = counter_increase(previous, value);
            if seconds > 0.0 {
                rates.push((monotonic_time(mono), to_float(growth) / seconds));
            }
        }
        rates
    }

    fn values_in(&self, range: TimeRange) -> impl Iterator<Item = u64> {
        self.samples
            .iter_from_before(range.start.mono)
            .skip_while(move |[mono, _]| *mono < range.start.mono)
            .take_while(move |[mono, _]| *mono <= range.end.mono)
            .map(|[_, value]| value)
    }
}

/// It places a sample on an axis, but cannot be displayed.
fn monotonic_time(mono: u64) -> Stamp {
    Stamp {
        mono,
        ..Stamp::default()
    }
}

/// A counter that has fallen has started from 0 again, because its process has restarted.
fn counter_increase(previous: u64, next: u64) -> u64 {
    next.checked_sub(previous).unwrap_or(next)
}

#[expect(clippy::cast_precision_loss, reason = "only used for drawing")]
fn to_float(value: u64) -> f64 {
    value as f64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::{at_seconds, between_seconds};

    const TEN_HOURS: u64 = 36_000;

    fn series(values: impl IntoIterator<Item = (u64, u64)>) -> Series {
        let mut series = Series::default();
        for (second, value) in values {
            series.push(at_seconds(second), value);
        }
        series
    }

    /// The value is the second, except for a peak in second 77.
    fn ten_hours_with_a_peak() -> Series {
        let value_at = |second| if second == 77 { 1_000_000 } else { second };
        series((0..TEN_HOURS).map(|second| (second, value_at(second))))
    }

    #[test]
    fn a_level_has_its_maximum_and_a_counter_its_growth_within_a_time() {
        let level = series([(1, 10), (2, 30), (3, 20), (4, 20), (5, 5)]);
        assert_eq!(level.max_in(between_seconds(3, 4)), Some(20));
        assert_eq!(level.max_in(between_seconds(0, 9)), Some(30));
        assert_eq!(level.max_in(between_seconds(6, 9)), None);
        assert_eq!(level.value_before(at_seconds(3)), Some(30));

        let counter = series([(1, 100), (2, 150), (3, 170), (4, 30), (5, 50)]);
        assert_eq!(
            counter.growth_in(between_seconds(2, 3)),
            Some(70),
            "since the sample before"
        );
        assert_eq!(
            counter.growth_in(between_seconds(4, 5)),
            Some(50),
            "it restarted"
        );
        assert_eq!(counter.growth_in(between_seconds(0, 9)), Some(220));
        assert_eq!(counter.growth_in(between_seconds(6, 9)), None);
    }

    #[test]
    fn an_unchanged_value_does_not_fill_a_time_without_samples() {
        let level = series([(1, 10), (9, 10)]);
        assert_eq!(level.max_in(between_seconds(2, 8)), None);
    }

    #[test]
    fn the_first_minutes_of_ten_hours_are_exact() {
        let long = ten_hours_with_a_peak();
        assert_eq!(long.max_in(between_seconds(77, 100)), Some(1_000_000));
        assert_eq!(long.max_in(between_seconds(78, 100)), Some(100));
        assert_eq!(long.value_before(at_seconds(100)), Some(99));
        assert_eq!(long.growth_in(between_seconds(101, 200)), Some(100));
    }

    #[test]
    fn times_that_are_out_of_order_lose_no_sample() {
        let level = series([(5, 10), (2, 30), (6, 20)]);
        assert_eq!(level.max_in(between_seconds(5, 6)), Some(30));
        assert_eq!(level.max_in(between_seconds(6, 5)), None);
    }
}
