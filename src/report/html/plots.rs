//! Resource use as lines on the timeline's axis: one plot per component and metric, one line per node.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

use serde_json::{Value, json};

use super::scale::Scale;
use crate::state::{Case, ClusterState, Measure};
use crate::sys::clock::Stamp;

/// Width of a plot's coordinate system.
const WIDE: f64 = 1_000.0;
const HIGH: f64 = 100.0;
/// Maximum points of all lines in a plot; maximum and minimum of one line.
const ALL_POINTS: usize = 10_000;
const MOST_POINTS: usize = 300;
const LEAST_POINTS: usize = 40;
/// A line is interrupted after this time without a point, or after four times the usual interval.
const HOLE: Duration = Duration::from_secs(5);
/// Number of line colours.
const COLOURS: usize = 8;

pub(super) fn plots(cluster: &ClusterState, case: &Case, scale: Scale) -> Vec<Value> {
    let mut found: BTreeMap<_, Vec<Curve<'_>>> = BTreeMap::new();
    // nodes have the same order and colours as in the timeline
    for (at, (name, _)) in cluster.sorted().into_iter().enumerate() {
        for (component, measure, points) in cluster.measures.over_time(name) {
            let has_working_set = || {
                cluster
                    .measures
                    .over_time(name)
                    .any(|(c, m, _)| c == component && m == Measure::WorkingSet)
            };
            // the kubelet evicts by the working set; resident memory is only shown if the kernel does not report it
            if measure == Measure::Peak || (measure == Measure::Rss && has_working_set()) {
                continue;
            }
            let points = points
                .into_iter()
                .map(|(at, value)| (at, value / unit(measure)))
                .collect();
            found
                .entry((place(component), component.to_owned(), measure))
                .or_default()
                .push(Curve { at, name, points });
        }
    }
    found
        .into_iter()
        .map(|((_, component, measure), all)| plot(&component, measure, &all, case, scale))
        .collect()
}

/// The measurements of the node with index `at`.
struct Curve<'a> {
    at: usize,
    name: &'a str,
    points: Vec<(Stamp, f64)>,
}

impl Curve<'_> {
    fn peak(&self) -> f64 {
        self.points.iter().map(|point| point.1).fold(0.0, f64::max)
    }
}

fn plot(component: &str, measure: Measure, all: &[Curve<'_>], case: &Case, scale: Scale) -> Value {
    let peak = all.iter().map(Curve::peak).fold(0.0, f64::max);
    let top = if peak > 0.0 { peak * 1.05 } else { 1.0 };
    let line = |curve: &Curve<'_>| {
        json!({
            "node": case.short(curve.name),
            "class": if curve.at < COLOURS { format!("n{}", curve.at) } else { "nx".into() },
            // its segments, interrupted where nothing was recorded
            "pieces": pieces(&thin(&curve.points, (ALL_POINTS / all.len().max(1)).clamp(LEAST_POINTS, MOST_POINTS)), top, scale),
            "peak": words(measure, curve.peak()),
        })
    };
    let lines: Value = all.iter().map(line).collect();
    json!({"component": component, "figure": title(measure), "top": words(measure, top), "lines": lines})
}

/// Reduces the points to at most `most`. The highest of merged points is kept, so that no peak is lost.
fn thin(points: &[(Stamp, f64)], most: usize) -> Vec<(Stamp, f64)> {
    let highest = |chunk: &[(Stamp, f64)]| {
        (
            chunk[0].0,
            chunk.iter().map(|point| point.1).fold(f64::MIN, f64::max),
        )
    };
    points
        .chunks(points.len().div_ceil(most).max(1))
        .map(highest)
        .collect()
}

fn pieces(points: &[(Stamp, f64)], top: f64, scale: Scale) -> Vec<String> {
    let mut apart: Vec<Duration> = points
        .windows(2)
        .map(|two| two[1].0.since(two[0].0))
        .collect();
    apart.sort();
    let usual = apart.get(apart.len() / 2).copied().unwrap_or_default();
    let hole = HOLE.max(usual * 4);
    let piece = |points: &[(Stamp, f64)]| {
        let mut text = String::new();
        for (at, value) in points {
            let _ = write!(
                text,
                "{:.1},{:.1} ",
                scale.part(*at) * WIDE,
                HIGH - value / top * HIGH
            );
        }
        text
    };
    points
        .chunk_by(|one, next| next.0.since(one.0) < hole)
        .map(piece)
        .collect()
}

/// Sort order: the components that matter most to a join first.
fn place(component: &str) -> usize {
    ["etcd", "kube-apiserver", "kubelet", "node"]
        .iter()
        .position(|known| *known == component)
        .unwrap_or(9)
}

/// Factor from the recorded to the displayed unit.
fn unit(measure: Measure) -> f64 {
    if matches!(measure, Measure::Cpu | Measure::FsyncP99) {
        1e6
    } else {
        1.0
    }
}

fn title(measure: Measure) -> &'static str {
    match measure {
        Measure::Cpu => "CPUs in use",
        Measure::WorkingSet => "memory (working set)",
        Measure::Rss | Measure::Peak => "memory (resident)",
        Measure::PeerBytes => "peer traffic, sent and received",
        Measure::DbSize => "database size",
        Measure::FsyncP99 => "WAL fsync, 99th percentile",
    }
}

fn words(measure: Measure, value: f64) -> String {
    match measure {
        Measure::Cpu => format!("{value:.2} CPUs"),
        Measure::PeerBytes => format!("{}/s", bytes(value)),
        Measure::FsyncP99 => format!("{:.1} ms", value * 1_000.0),
        _ => bytes(value),
    }
}

fn bytes(value: f64) -> String {
    let units = ["B", "KiB", "MiB", "GiB", "TiB"];
    let (mut value, mut at) = (value, 0);
    while value >= 1_024.0 && at + 1 < units.len() {
        value /= 1_024.0;
        at += 1;
    }
    if at == 0 {
        format!("{value:.0} B")
    } else {
        format!("{value:.1} {}", units[at])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::stamp;

    #[test]
    fn where_nothing_was_seen_there_is_no_line() {
        let scale = Scale::new(stamp(0), stamp(100_000));
        let at = |seconds: &[u64]| {
            seconds
                .iter()
                .map(|s| (stamp(s * 1_000), 1.0))
                .collect::<Vec<_>>()
        };
        assert_eq!(pieces(&at(&[1, 2, 3, 40, 41]), 1.0, scale).len(), 2);
        assert_eq!(
            pieces(&at(&[10, 20, 30, 40]), 1.0, scale).len(),
            1,
            "looks that are rare"
        );
        assert_eq!(pieces(&[], 1.0, scale).len(), 0);
    }
}
