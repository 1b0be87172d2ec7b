//! Converts times to positions on an axis. Positions are percentages, so that zooming does not stretch the text.

use crate::sys::clock::Stamp;

/// Zoom levels of the axis.
pub(super) const ZOOMS: [u32; 5] = [1, 2, 4, 8, 16];
/// Approximate width of the axis in pixels without zoom.
const WIDTH: f64 = 1_000.0;
/// Approximate width of a letter in pixels, and the space around a word.
const LETTER: f64 = 6.4;
const AROUND: f64 = 8.0;

/// The axis of a case.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scale {
    zero: Stamp,
    last: Stamp,
    seconds: f64,
}

impl Scale {
    pub(super) fn new(zero: Stamp, last: Stamp) -> Self {
        Self {
            zero,
            last,
            seconds: last.since(zero).as_secs_f64().max(1.0),
        }
    }

    /// The same axis, but at least as long as another one.
    pub(super) fn extended_to(self, other: Self) -> Self {
        Self {
            seconds: self.seconds.max(other.seconds),
            ..self
        }
    }

    /// The end of the axis.
    pub(super) fn last(self) -> Stamp {
        self.last
    }

    pub(super) fn seconds(self) -> f64 {
        self.seconds
    }

    /// Seconds from the start.
    fn at(self, stamp: Stamp) -> f64 {
        stamp.since(self.zero).as_secs_f64()
    }

    /// `17.4s`.
    pub(super) fn time(self, stamp: Stamp) -> String {
        format!("{:.1}s", self.at(stamp))
    }

    /// Position on the axis, 0 to 1.
    pub(super) fn part(self, stamp: Stamp) -> f64 {
        (self.at(stamp) / self.seconds).clamp(0.0, 1.0)
    }

    /// Left edge and width in percent.
    pub(super) fn stretch(self, from: Stamp, to: Stamp) -> (String, String) {
        let (left, right) = (self.part(from), self.part(to));
        (percent(left), percent((right - left).max(0.000_4)))
    }

    /// The smallest zoom level at which a text fits between these times; 0 if none.
    pub(super) fn fits(self, text: &str, from: Stamp, to: Stamp) -> u32 {
        let width = (self.part(to) - self.part(from)) * WIDTH;
        let letters = u32::try_from(text.chars().count()).unwrap_or(u32::MAX);
        let wanted = f64::from(letters) * LETTER + AROUND;
        ZOOMS
            .into_iter()
            .find(|zoom| width * f64::from(*zoom) >= wanted)
            .unwrap_or(0)
    }

    /// Position and text of the tick marks at a zoom level.
    pub(super) fn ticks(self, zoom: u32) -> Vec<(String, String)> {
        let step = step(self.seconds / (10.0 * f64::from(zoom)));
        let mut ticks = Vec::new();
        let mut at = 0.0;
        // a number in the last tenth of a step would extend beyond the edge
        while at <= self.seconds - step * 0.1 {
            ticks.push((percent(at / self.seconds), seconds(at, step)));
            at += step;
        }
        ticks
    }
}

/// The next of 0.1, 0.2, 0.5, 1, 2, 5, 10, 15, 30, 60, 120, 300, … seconds.
fn step(least: f64) -> f64 {
    let steps = [
        0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 15.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1_800.0,
    ];
    steps
        .into_iter()
        .find(|step| *step >= least)
        .unwrap_or_else(|| (least / 3_600.0).ceil() * 3_600.0)
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "seconds of a run"
)]
fn seconds(at: f64, step: f64) -> String {
    if step < 1.0 {
        return format!("{at:.1}s");
    }
    let whole = at.round() as u64;
    if whole < 120 {
        format!("{whole}s")
    } else {
        format!("{}m{:02}", whole / 60, whole % 60)
    }
}

fn percent(part: f64) -> String {
    format!("{:.3}", part * 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::stamp;

    #[test]
    fn an_axis_has_about_ten_marks_for_each_stretch() {
        for ms in [900, 7_000, 66_000, 180_000, 3_600_000, 40_000_000] {
            let scale = Scale::new(stamp(0), stamp(ms));
            for zoom in ZOOMS {
                let count = scale.ticks(zoom).len();
                assert!(
                    count >= 4 && count <= 11 * zoom as usize,
                    "{ms} ms, {zoom}: {count}"
                );
            }
        }
    }

    #[test]
    fn what_lies_outside_is_at_the_edge_and_nothing_is_without_width() {
        let scale = Scale::new(stamp(1_000), stamp(11_000));
        assert_eq!(
            scale.stretch(stamp(0), stamp(6_000)),
            ("0.000".into(), "50.000".into())
        );
        assert_eq!(
            scale.stretch(stamp(20_000), stamp(20_000)),
            ("100.000".into(), "0.040".into())
        );
        assert_eq!(scale.fits("a word", stamp(1_000), stamp(11_000)), 1);
        assert_eq!(scale.fits("a word", stamp(1_000), stamp(1_200)), 4);
        assert_eq!(scale.fits("a word", stamp(1_000), stamp(1_001)), 0);
    }
}
