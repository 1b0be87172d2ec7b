//! The time axis that the timeline and the plots share. It counts seconds since the start of the case.

use serde::Serialize;

use joinder_model::state::{Case, RunState};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// The time axis of a case.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scale {
    range: TimeRange,
    length_in_seconds: f64,
}

/// Where something is on the axis.
#[derive(Clone, Serialize)]
pub(super) struct Position {
    /// In seconds, to the millisecond.
    start: String,
    end: String,
    /// In percent of the whole axis, which a page without its script shows.
    left: String,
    width: String,
}

impl Scale {
    pub(super) fn new(start: Stamp, end: Stamp) -> Self {
        let range = TimeRange::new(start, end);
        Self {
            range,
            length_in_seconds: range.duration().as_secs_f64().max(1.0),
        }
    }

    /// The time axis of a case. For a case that has not ended, it reaches to the last event.
    pub(super) fn for_case(run: &RunState, case: &Case) -> Self {
        let start = run.time_origin.unwrap_or(case.began);
        let end = match case.duration {
            Some(duration) => case.began.after(duration),
            None => run.cluster.now,
        };
        Self::new(start, end)
    }

    pub(super) fn end(self) -> Stamp {
        self.range.end
    }

    pub(super) fn length_in_seconds(self) -> f64 {
        self.length_in_seconds
    }

    /// The seconds since the start of the axis, such as `17.4s`.
    pub(super) fn format_time(self, time: Stamp) -> String {
        format!("{:.1}s", self.seconds_since_start(time))
    }

    pub(super) fn seconds_since_start(self, time: Stamp) -> f64 {
        time.since(self.range.start).as_secs_f64()
    }

    /// What lies outside the axis is at its edge.
    pub(super) fn position(self, range: TimeRange) -> Position {
        let length = self.length_in_seconds;
        let start = self.seconds_since_start(range.start).min(length);
        let end = self.seconds_since_start(range.end).clamp(start, length);
        Position {
            start: format!("{start:.3}"),
            end: format!("{end:.3}"),
            left: format!("{:.2}", start / length * 100.0),
            width: format!("{:.2}", (end - start) / length * 100.0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::state::fixture::fixture_time;

    #[test]
    fn what_lies_outside_is_at_the_edge() {
        let scale = Scale::new(fixture_time(1_000), fixture_time(11_000));
        let place = |start_ms, end_ms| {
            let at = scale.position(TimeRange::new(fixture_time(start_ms), fixture_time(end_ms)));
            [at.start, at.end, at.left, at.width]
        };

        assert_eq!(place(0, 6_021), ["0.000", "5.021", "0.00", "50.21"]);
        assert_eq!(place(20_000, 0), ["10.000", "10.000", "100.00", "0.00"]);
    }
}
