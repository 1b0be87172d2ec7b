//! Chooses the samples of a long run that the plots and the trace show.

use std::time::Duration;

use crate::case_queries::{all_verdicts, is_problem};
use joinder_model::state::{Case, ExplainedVerdict};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// Before and after something that has happened.
const MARGIN: Duration = Duration::from_secs(30);
/// The eventful times together get this many times as many intervals as the whole case.
const DETAIL_FACTOR: u32 = 3;

pub(crate) type Point = (Stamp, f64);

pub(crate) struct Resolution {
    length: Duration,
    /// Around kubeadm's commands, faults, changes of etcd, and the evidence of problems. Sorted, and apart from each other.
    eventful: Vec<TimeRange>,
}

impl Resolution {
    pub(crate) fn for_case(case: &Case, now: Stamp) -> Self {
        let commands = case.history.commands.iter().map(|command| {
            let end = command.end.as_ref().map_or(now, |end| end.time);
            TimeRange::new(command.began, end)
        });
        let changes = case.history.changes.iter().map(|change| change.time);
        let evidence = all_verdicts(case)
            .filter(|check| is_problem(check.judgement.found_verdict()))
            .flat_map(ExplainedVerdict::evidence_times);
        let moments = changes
            .chain(evidence)
            .map(|time| TimeRange::new(time, time));

        Self::new(now.since(case.began), commands.chain(moments).collect())
    }

    fn new(length: Duration, mut events: Vec<TimeRange>) -> Self {
        events.sort();
        let mut eventful: Vec<TimeRange> = Vec::new();
        for event in events {
            let range = TimeRange::new(event.start.before(MARGIN), event.end.after(MARGIN));
            match eventful.last_mut() {
                Some(last) if range.start <= last.end => last.end = last.end.max(range.end),
                _ => eventful.push(range),
            }
        }
        Self { length, eventful }
    }

    /// Divides the case into `interval_count` equal intervals, and its eventful times into shorter ones. Of each interval, it
    /// keeps the lowest and the highest point.
    pub(crate) fn thin_out(&self, points: &[Point], interval_count: u32) -> Vec<Point> {
        let eventful_time = (self.eventful.iter())
            .map(|range| range.duration())
            .fold(Duration::ZERO, Duration::saturating_add);
        let coarse = self.length / interval_count;
        let fine = coarse.min(eventful_time / (interval_count * DETAIL_FACTOR));
        let interval_of = |&(time, _): &Point| {
            let width = if self.is_eventful(time) { fine } else { coarse };
            (width, u128::from(time.mono) / width.as_nanos().max(1))
        };

        let mut kept = Vec::new();
        for interval in points.chunk_by(|point, next| interval_of(point) == interval_of(next)) {
            let by_value = |left: &&Point, right: &&Point| left.1.total_cmp(&right.1);
            let extremes = [
                interval.iter().min_by(by_value),
                interval.iter().max_by(by_value),
            ];
            kept.extend(extremes.into_iter().flatten());
        }
        kept.sort_by_key(|(time, _): &Point| *time);
        kept.dedup();
        kept
    }

    fn is_eventful(&self, time: Stamp) -> bool {
        let next = self.eventful.partition_point(|range| range.end < time);
        (self.eventful.get(next)).is_some_and(|range| range.contains(time))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::state::fixture::{at_seconds, between_seconds};

    const TEN_HOURS: u64 = 36_000;
    const PEAK: u64 = 20_077;

    fn thin_out_ten_hours(events: Vec<TimeRange>) -> Vec<u64> {
        let value_at = |second| match second {
            PEAK => 1e6,
            _ => f64::from(u8::try_from(second % 7).expect("small")),
        };
        let points: Vec<Point> = (0..TEN_HOURS)
            .map(|second| (at_seconds(second), value_at(second)))
            .collect();

        let resolution = Resolution::new(Duration::from_secs(TEN_HOURS), events);
        let kept = resolution.thin_out(&points, 300).into_iter();
        kept.map(|(time, _)| time.since(at_seconds(0)).as_secs())
            .collect()
    }

    #[test]
    fn a_long_line_is_even_and_has_its_peak_at_the_right_time() {
        let seconds = thin_out_ten_hours(Vec::new());

        assert!(seconds.contains(&PEAK));
        for start in (0..TEN_HOURS).step_by(120) {
            let in_interval = |second: &&u64| (start..start + 120).contains(second);
            assert_eq!(seconds.iter().filter(in_interval).count(), 2, "{start}");
        }
    }

    #[test]
    fn each_sample_around_a_join_and_a_fault_is_kept() {
        let (join, fault) = (between_seconds(40, 100), between_seconds(9_000, 9_000));

        let seconds = thin_out_ten_hours(vec![fault, join]);

        let mut near_events = (11..130).chain(8_971..9_030);
        assert!(near_events.all(|second| seconds.contains(&second)));
    }

    #[test]
    fn a_run_that_is_eventful_throughout_still_gives_a_short_line() {
        let seconds = thin_out_ten_hours(vec![between_seconds(0, TEN_HOURS)]);
        assert!(seconds.len() <= 1_800, "{}", seconds.len());
    }
}
