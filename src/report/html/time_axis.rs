//! Converts times to positions on an axis. Positions are percentages, so that zooming does not stretch the text.

use joinder_model::state::{Case, RunState};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

pub(super) const ZOOM_LEVELS: [u32; 5] = [1, 2, 4, 8, 16];

/// Approximate widths; that of the axis is without zoom.
const AXIS_PIXELS: f64 = 1_000.0;
const LETTER_PIXELS: f64 = 6.4;
const TEXT_PADDING_PIXELS: f64 = 8.0;

/// A bar has at least this fraction of the axis, so that it stays visible.
const MIN_WIDTH: f64 = 0.000_4;
const TICKS_WITHOUT_ZOOM: f64 = 10.0;
/// No tick is closer to the right edge than this fraction of the distance between ticks.
const RIGHT_MARGIN_IN_STEPS: f64 = 0.1;

/// The time axis of a case.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scale {
    range: TimeRange,
    length_in_seconds: f64,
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

    /// Where a time lies on the axis, from 0 at its left end to 1 at its right end.
    pub(super) fn position(self, time: Stamp) -> f64 {
        (self.seconds_since_start(time) / self.length_in_seconds).clamp(0.0, 1.0)
    }

    pub(super) fn x_percent(self, time: Stamp) -> String {
        format_percent(self.position(time))
    }

    pub(super) fn width_percent(self, range: TimeRange) -> String {
        format_percent(self.width(range).max(MIN_WIDTH))
    }

    /// The smallest zoom level at which `text` fits on a bar that covers `range`; `None` if it fits
    /// at no level.
    pub(super) fn zoom_to_fit(self, text: &str, range: TimeRange) -> Option<u32> {
        let letters = u32::try_from(text.chars().count()).unwrap_or(u32::MAX);
        let needed_pixels = f64::from(letters) * LETTER_PIXELS + TEXT_PADDING_PIXELS;
        let range_pixels = self.width(range) * AXIS_PIXELS;

        ZOOM_LEVELS
            .into_iter()
            .find(|zoom| range_pixels * f64::from(*zoom) >= needed_pixels)
    }

    /// The tick marks of the time axis when it is stretched by the factor `zoom`, each as its position in
    /// percent and its label. They are a round number of seconds apart.
    pub(super) fn ticks(self, zoom: u32) -> Vec<(String, String)> {
        let max_tick_count = TICKS_WITHOUT_ZOOM * f64::from(zoom);
        let step = round_up_step(self.length_in_seconds / max_tick_count);
        // Leave out a tick that is very close to the right edge, where its label would be cut off.
        let max_seconds = self.length_in_seconds - step * RIGHT_MARGIN_IN_STEPS;

        let mut ticks = Vec::new();
        let mut seconds = 0.0;
        while seconds <= max_seconds {
            let position = format_percent(seconds / self.length_in_seconds);
            let label = format_tick(seconds, step);
            ticks.push((position, label));
            seconds += step;
        }
        ticks
    }

    fn width(self, range: TimeRange) -> f64 {
        self.position(range.end) - self.position(range.start)
    }

    fn seconds_since_start(self, time: Stamp) -> f64 {
        time.since(self.range.start).as_secs_f64()
    }
}

/// Rounds the distance between two ticks up to a round number of seconds, or to whole hours.
fn round_up_step(seconds: f64) -> f64 {
    const STEPS: [f64; 14] = [
        0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 15.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1_800.0,
    ];
    const HOUR: f64 = 3_600.0;

    STEPS
        .into_iter()
        .find(|step| *step >= seconds)
        .unwrap_or_else(|| (seconds / HOUR).ceil() * HOUR)
}

/// The label of the tick at `seconds`, such as `0.5s`, `90s` or `2m30`. `step` is the distance
/// between ticks; tenths are only shown if it is below a second.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "seconds of a run"
)]
fn format_tick(seconds: f64, step: f64) -> String {
    const SHOW_MINUTES_FROM: u64 = 120;

    if step < 1.0 {
        return format!("{seconds:.1}s");
    }

    let whole_seconds = seconds.round() as u64;
    if whole_seconds < SHOW_MINUTES_FROM {
        format!("{whole_seconds}s")
    } else {
        format!("{}m{:02}", whole_seconds / 60, whole_seconds % 60)
    }
}

fn format_percent(fraction: f64) -> String {
    format!("{:.3}", fraction * 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::state::fixture::fixture_time;

    #[test]
    fn an_axis_has_about_ten_marks_for_each_zoom_level() {
        for ms in [900, 7_000, 66_000, 180_000, 3_600_000, 40_000_000] {
            let scale = Scale::new(fixture_time(0), fixture_time(ms));
            for zoom in ZOOM_LEVELS {
                let count = scale.ticks(zoom).len();
                assert!(
                    count >= 4 && count <= 11 * zoom as usize,
                    "{ms} ms, {zoom}: {count}"
                );
            }
        }
    }

    fn range(start_ms: u64, end_ms: u64) -> TimeRange {
        TimeRange::new(fixture_time(start_ms), fixture_time(end_ms))
    }

    #[test]
    fn what_lies_outside_is_at_the_edge_and_nothing_is_without_width() {
        let scale = Scale::new(fixture_time(1_000), fixture_time(11_000));

        assert_eq!(scale.x_percent(fixture_time(0)), "0.000");
        assert_eq!(scale.width_percent(range(0, 6_000)), "50.000");
        assert_eq!(scale.x_percent(fixture_time(20_000)), "100.000");
        assert_eq!(scale.width_percent(range(20_000, 20_000)), "0.040");
    }

    #[test]
    fn text_in_a_shorter_range_needs_more_zoom() {
        let scale = Scale::new(fixture_time(1_000), fixture_time(11_000));

        assert_eq!(scale.zoom_to_fit("a word", range(1_000, 11_000)), Some(1));
        assert_eq!(scale.zoom_to_fit("a word", range(1_000, 1_200)), Some(4));
        assert_eq!(scale.zoom_to_fit("a word", range(1_000, 1_001)), None);
    }
}
