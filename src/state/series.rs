//! A value over time, in limited memory: older points are merged, and keep their extremes.

use crate::sys::clock::Stamp;

/// Maximum number of points.
const MOST: usize = 512;

/// The range of a value between two times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Point {
    from: Stamp,
    to: Stamp,
    /// The largest value.
    most: u64,
    /// Total growth up to `to`, across restarts.
    grown: u64,
}

/// A level, or a counter that restarts at 0 with its owner.
#[derive(Clone, Debug, Default)]
pub(super) struct Series {
    points: Vec<Point>,
    last: Option<u64>,
}

impl Series {
    /// Adds a value; an unchanged value only extends the last point.
    pub(super) fn push(&mut self, at: Stamp, value: u64) {
        let grown_before = self.points.last().map_or(0, |point| point.grown);
        // a counter's first value counts as growth; a smaller value than before means that its owner has restarted
        let step = self
            .last
            .filter(|last| *last <= value)
            .map_or(value, |last| value - last);
        if self.last == Some(value)
            && let Some(point) = self.points.last_mut()
        {
            point.to = at;
            return;
        }
        self.last = Some(value);
        self.points.push(Point {
            from: at,
            to: at,
            most: value,
            grown: grown_before.saturating_add(step),
        });
        if self.points.len() > MOST {
            self.thin();
        }
    }

    /// Merges pairs of points in the older half.
    fn thin(&mut self) {
        let newer = self.points.split_off(MOST / 2);
        let older = std::mem::replace(&mut self.points, Vec::with_capacity(MOST));
        self.points.extend(older.chunks(2).filter_map(|pair| {
            let (first, last) = (pair.first()?, pair.last()?);
            Some(Point {
                from: first.from,
                to: last.to,
                most: first.most.max(last.most),
                grown: last.grown,
            })
        }));
        self.points.extend(newer);
    }

    /// The largest value in that time, including the value at its begin.
    pub(super) fn most(&self, from: Stamp, to: Stamp) -> Option<u64> {
        self.within(from, to).map(|point| point.most).max()
    }

    /// The growth in that time.
    pub(super) fn grown(&self, from: Stamp, to: Stamp) -> Option<u64> {
        let last = self.within(from, to).last()?.grown;
        let before = self
            .points
            .iter()
            .rev()
            .find(|point| point.from < from)
            .map_or(0, |point| point.grown);
        // if times are out of order the last one may be from before
        Some(last.saturating_sub(before))
    }

    /// The last value before that time.
    pub(super) fn before(&self, at: Stamp) -> Option<u64> {
        self.points
            .iter()
            .rev()
            .find(|point| point.from < at)
            .map(|point| point.most)
    }

    /// The values, each at the first and the last time it was seen.
    pub(super) fn levels(&self) -> Vec<(Stamp, f64)> {
        let both = |point: &Point| {
            [
                (point.from, float(point.most)),
                (point.to, float(point.most)),
            ]
        };
        let mut all: Vec<(Stamp, f64)> = self.points.iter().flat_map(both).collect();
        all.dedup();
        all
    }

    /// The growth per second, from point to point.
    pub(super) fn rates(&self) -> Vec<(Stamp, f64)> {
        let rate = |pair: &[Point]| {
            let seconds = pair[1].to.since(pair[0].to).as_secs_f64();
            (seconds > 0.0).then(|| {
                (
                    pair[1].to,
                    float(pair[1].grown.saturating_sub(pair[0].grown)) / seconds,
                )
            })
        };
        self.points.windows(2).filter_map(rate).collect()
    }

    fn within(&self, from: Stamp, to: Stamp) -> impl Iterator<Item = &Point> {
        self.points
            .iter()
            .filter(move |point| point.to >= from && point.from <= to)
    }
}

#[expect(clippy::cast_precision_loss, reason = "only used for drawing")]
fn float(value: u64) -> f64 {
    value as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(s: u64) -> Stamp {
        Stamp {
            mono: s * 1_000_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    fn series(values: &[(u64, u64)]) -> Series {
        let mut series = Series::default();
        for (s, value) in values {
            series.push(at(*s), *value);
        }
        series
    }

    #[test]
    fn a_level_has_its_most_and_a_counter_its_growth_within_a_time() {
        let level = series(&[(1, 10), (2, 30), (3, 20), (4, 20), (5, 5)]);
        assert_eq!(level.points.len(), 4, "a repeated value adds no point");
        assert_eq!(level.most(at(3), at(4)), Some(20));
        assert_eq!(level.most(at(0), at(9)), Some(30));
        assert_eq!(level.most(at(6), at(9)), None);
        assert_eq!(level.before(at(3)), Some(30));
        let counter = series(&[(1, 100), (2, 150), (3, 170), (4, 30), (5, 50)]);
        assert_eq!(
            counter.grown(at(2), at(3)),
            Some(70),
            "since the sample before"
        );
        assert_eq!(counter.grown(at(4), at(5)), Some(50), "it restarted");
        assert_eq!(counter.grown(at(0), at(9)), Some(220));
    }

    #[test]
    fn an_hour_fits_and_keeps_its_extremes() {
        let mut long = Series::default();
        for s in 0..3_600 {
            long.push(at(s), if s == 77 { 1_000_000 } else { s });
        }
        assert!(long.points.len() <= MOST, "{}", long.points.len());
        assert_eq!(long.most(at(0), at(3_600)), Some(1_000_000));
        assert_eq!(
            long.most(at(3_500), at(3_599)),
            Some(3_599),
            "recent values keep their resolution"
        );
        assert_eq!(long.most(at(3_590), at(3_595)), Some(3_595));
    }
}
