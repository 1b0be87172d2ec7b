//! Resource use as lines on the timeline's axis: one plot per component and metric, one line per node.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

use serde::Serialize;

use super::time_axis::Scale;
use crate::resolution::{Point, Resolution};
use joinder_model::state::{Case, ClusterState, Measure, MeasuredSeries, RunState};

/// The more lines a plot has, the coarser each is, to keep the page small.
const INTERVALS_PER_PLOT: u32 = 2_000;
const MIN_INTERVALS_PER_LINE: u32 = 40;
const MAX_INTERVALS_PER_LINE: u32 = 300;
/// Values have two decimals. An axis needs a length even if all of them are zero.
const SMALLEST_VALUE: f64 = 0.01;

/// A line is interrupted after this many of its usual intervals without a point.
const INTERVALS_PER_INTERRUPTION: u32 = 4;
/// A shorter pause never interrupts a line.
const MIN_INTERRUPTION: Duration = Duration::from_secs(5);
const LINE_COLOURS: usize = 8;
/// These matter most to a join, so their plots come first.
const MAIN_COMPONENTS: [&str; 4] = ["etcd", "kube-apiserver", "kubelet", "node"];

/// The serialized names are those that `plots.html` reads.
#[derive(Serialize)]
pub(super) struct Plot {
    component: String,
    title: &'static str,
    unit: &'static str,
    /// The value at its upper edge.
    top: String,
    lines: Vec<PlotLine>,
}

#[derive(Serialize)]
struct PlotLine {
    node: String,
    class: String,
    /// Lists of seconds and values; between two of them, nothing was recorded.
    pieces: Vec<String>,
    peak: String,
}

/// What a plot shows. Plots are sorted by these fields.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct PlotKey<'a> {
    rank: usize,
    component: &'a str,
    measure: Measure,
}

impl<'a> PlotKey<'a> {
    fn new(component: &'a str, measure: Measure) -> Self {
        Self {
            rank: component_rank(component),
            component,
            measure,
        }
    }
}

/// The values of one node in one plot.
struct NodeSeries<'a> {
    /// Chooses the node's colour, which is thus the same in all plots.
    node_index: usize,
    node_name: &'a str,
    measured: MeasuredSeries<'a>,
}

/// The plots of resource use: one for each component and metric, such as etcd's memory, with a line
/// for each node. The components that matter most to a join come first.
pub(super) fn plots(run: &RunState, case: &Case, scale: Scale) -> Vec<Plot> {
    let resolution = Resolution::for_case(case, scale.end());
    group_series_by_plot(run, case)
        .into_iter()
        .map(|(key, series)| Plot::new(&key, &series, &resolution, scale))
        .collect()
}

/// Collects what was measured on the nodes of all clusters, grouped by component and metric.
fn group_series_by_plot<'a>(
    run: &'a RunState,
    case: &Case,
) -> BTreeMap<PlotKey<'a>, Vec<NodeSeries<'a>>> {
    let nodes = run.clusters().flat_map(|cluster| {
        let nodes = cluster.sorted_nodes().into_iter();
        nodes.map(move |(node, _state)| (cluster, node))
    });

    let mut series_by_plot: BTreeMap<PlotKey<'_>, Vec<NodeSeries<'_>>> = BTreeMap::new();
    for (node_index, (cluster, node)) in nodes.enumerate() {
        for measured in cluster.measurements.over_time(node) {
            if !is_plotted(cluster, node, &measured) {
                continue;
            }

            let key = PlotKey::new(measured.component, measured.measure);
            series_by_plot.entry(key).or_default().push(NodeSeries {
                node_index,
                node_name: case.short_node_name(node),
                measured,
            });
        }
    }
    series_by_plot
}

/// Whether a series that was measured on `node` gets a line in a plot.
fn is_plotted(cluster: &ClusterState, node: &str, series: &MeasuredSeries<'_>) -> bool {
    match series.measure {
        Measure::PeakMemory => false,
        // The kubelet evicts by the working set, so resident memory is only a substitute for it. The summary names that of etcd.
        Measure::Rss => {
            series.component == "etcd" || !has_working_set(cluster, node, series.component)
        }
        _ => true,
    }
}

fn has_working_set(cluster: &ClusterState, node: &str, component: &str) -> bool {
    cluster
        .measurements
        .over_time(node)
        .any(|series| series.component == component && series.measure == Measure::WorkingSet)
}

fn component_rank(component: &str) -> usize {
    MAIN_COMPONENTS
        .iter()
        .position(|main| *main == component)
        .unwrap_or(MAIN_COMPONENTS.len())
}

impl Plot {
    /// Draws one metric of a component, with a line for each node.
    fn new(
        key: &PlotKey<'_>,
        all_series: &[NodeSeries<'_>],
        resolution: &Resolution,
        scale: Scale,
    ) -> Self {
        let (unit, unit_size) = unit_of(key.measure);
        let line_count = u32::try_from(all_series.len()).unwrap_or(u32::MAX);
        let interval_count =
            (INTERVALS_PER_PLOT / line_count).clamp(MIN_INTERVALS_PER_LINE, MAX_INTERVALS_PER_LINE);

        let mut top = SMALLEST_VALUE;
        let mut lines = Vec::new();
        for series in all_series {
            let mut points = series.measured.points();
            for (_, value) in &mut points {
                *value /= unit_size;
            }
            let peak = points.iter().map(|(_, value)| *value).fold(0.0, f64::max);
            top = top.max(peak);

            let pieces = split_at_interruptions(&points)
                .map(|piece| format_points(&resolution.thin_out(piece, interval_count), scale));
            lines.push(PlotLine {
                node: series.node_name.to_owned(),
                class: series.colour_class(),
                pieces: pieces.collect(),
                peak: format!("{peak:.2}"),
            });
        }

        Self {
            component: key.component.to_owned(),
            title: measure_title(key.measure),
            unit,
            top: format!("{top:.2}"),
            lines,
        }
    }
}

impl NodeSeries<'_> {
    fn colour_class(&self) -> String {
        if self.node_index < LINE_COLOURS {
            format!("n{}", self.node_index)
        } else {
            "nx".into()
        }
    }
}

/// Splits a line wherever samples are missing for unusually long.
fn split_at_interruptions(points: &[Point]) -> impl Iterator<Item = &[Point]> {
    let unusual_pause = median_interval(points) * INTERVALS_PER_INTERRUPTION;
    let interruption = unusual_pause.max(MIN_INTERRUPTION);
    points.chunk_by(move |(time, _), (next_time, _)| next_time.since(*time) < interruption)
}

/// The usual time between two neighbouring points; zero if there are fewer than two points.
fn median_interval(points: &[Point]) -> Duration {
    let mut intervals = Vec::new();
    for [(time, _), (next_time, _)] in points.array_windows() {
        intervals.push(next_time.since(*time));
    }
    intervals.sort_unstable();

    let middle = intervals.len() / 2;
    intervals.get(middle).copied().unwrap_or_default()
}

/// The `points` attribute of an SVG polyline.
fn format_points(points: &[Point], scale: Scale) -> String {
    let mut text = String::new();
    for (time, value) in points {
        let _ = write!(text, "{:.2},{value:.2} ", scale.seconds_since_start(*time));
    }
    text
}

/// Its name, and its size in what is recorded: bytes or microseconds.
fn unit_of(measure: Measure) -> (&'static str, f64) {
    match measure {
        Measure::Cpu => ("%", 1e4),
        Measure::FsyncP99 => ("ms", 1e3),
        Measure::PeerBytes => ("KiB/s", 1_024.0),
        Measure::WorkingSet | Measure::Rss | Measure::PeakMemory | Measure::DbSize => {
            ("MiB", 1_024.0 * 1_024.0)
        }
    }
}

fn measure_title(measure: Measure) -> &'static str {
    match measure {
        Measure::Cpu => "CPU, in percent of one",
        Measure::WorkingSet => "memory (working set)",
        Measure::Rss | Measure::PeakMemory => "memory (RSS)",
        Measure::PeerBytes => "peer traffic, sent and received",
        Measure::DbSize => "database size",
        Measure::FsyncP99 => "WAL fsync, 99th percentile",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::state::fixture::fixture_time;

    fn count_segments(seconds: &[u64]) -> usize {
        let points: Vec<Point> = seconds
            .iter()
            .map(|second| (fixture_time(second * 1_000), 1.0))
            .collect();
        split_at_interruptions(&points).count()
    }

    #[test]
    fn where_nothing_was_recorded_there_is_no_line() {
        assert_eq!(count_segments(&[1, 2, 3, 40, 41]), 2);
        assert_eq!(
            count_segments(&[10, 20, 30, 40]),
            1,
            "samples that are rare"
        );
        assert_eq!(count_segments(&[]), 0);
    }
}
