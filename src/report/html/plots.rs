//! Resource use as lines on the timeline's axis: one plot per component and metric, one line per node.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

use serde::Serialize;

use super::time_axis::Scale;
use joinder_model::state::{Case, ClusterState, Measure, MeasuredSeries};
use joinder_system::clock::Stamp;
use joinder_system::size::human_size;

/// The size of a plot's coordinate system.
const PLOT_WIDTH: f64 = 1_000.0;
const PLOT_HEIGHT: f64 = 100.0;
/// The top of a plot, relative to its highest value.
const HEADROOM: f64 = 1.05;

const POINTS_PER_PLOT: usize = 10_000;
const MIN_POINTS_PER_LINE: usize = 40;
const MAX_POINTS_PER_LINE: usize = 300;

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
    #[serde(rename = "figure")]
    title: &'static str,
    /// The value at its upper edge.
    top: String,
    lines: Vec<PlotLine>,
}

#[derive(Serialize)]
struct PlotLine {
    node: String,
    class: String,
    /// Lists of coordinates; between two of them, nothing was recorded.
    #[serde(rename = "pieces")]
    segments: Vec<String>,
    peak: String,
}

#[derive(Clone, Copy)]
struct Point {
    time: Stamp,
    value: f64,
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
pub(super) fn plots(cluster: &ClusterState, case: &Case, scale: Scale) -> Vec<Plot> {
    group_series_by_plot(cluster, case)
        .into_iter()
        .map(|(key, series)| Plot::new(key.component, key.measure, &series, scale))
        .collect()
}

/// Collects what was measured on all nodes, grouped by component and metric.
fn group_series_by_plot<'a>(
    cluster: &'a ClusterState,
    case: &Case,
) -> BTreeMap<PlotKey<'a>, Vec<NodeSeries<'a>>> {
    let mut series_by_plot: BTreeMap<PlotKey<'_>, Vec<NodeSeries<'_>>> = BTreeMap::new();
    for (node_index, (node, _state)) in cluster.sorted_nodes().into_iter().enumerate() {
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

/// The measured values in the unit in which they are plotted.
fn to_points(series: &MeasuredSeries<'_>, max_points: usize) -> Vec<Point> {
    let mut points = Vec::new();
    for (time, recorded_value) in series.points(max_points) {
        let value = to_display_unit(series.measure, recorded_value);
        points.push(Point { time, value });
    }
    points
}

/// Whether a series that was measured on `node` gets a line in a plot.
fn is_plotted(cluster: &ClusterState, node: &str, series: &MeasuredSeries<'_>) -> bool {
    match series.measure {
        Measure::PeakMemory => false,
        // The kubelet evicts by the working set, so resident memory is only a substitute for it.
        Measure::Rss => !has_working_set(cluster, node, series.component),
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
    fn new(component: &str, measure: Measure, all_series: &[NodeSeries<'_>], scale: Scale) -> Self {
        let max_points = max_points_per_line(all_series.len());
        let points_by_line: Vec<Vec<Point>> = all_series
            .iter()
            .map(|series| to_points(&series.measured, max_points))
            .collect();
        let axis_top = choose_axis_top(&points_by_line);

        let mut lines = Vec::new();
        for (series, points) in all_series.iter().zip(&points_by_line) {
            lines.push(PlotLine {
                node: series.node_name.to_owned(),
                class: series.colour_class(),
                segments: line_segments(points, axis_top, scale),
                peak: format_value(measure, highest_value(points)),
            });
        }

        Self {
            component: component.to_owned(),
            title: measure_title(measure),
            top: format_value(measure, axis_top),
            lines,
        }
    }
}

/// The value at the upper edge of a plot, slightly above its highest one.
fn choose_axis_top(points_by_line: &[Vec<Point>]) -> f64 {
    let peak = highest_value(&points_by_line.concat());
    // The axis needs a positive length even if all values are zero.
    if peak > 0.0 { peak * HEADROOM } else { 1.0 }
}

fn highest_value(points: &[Point]) -> f64 {
    points.iter().map(|point| point.value).fold(0.0, f64::max)
}

/// The more lines a plot has, the fewer points each gets, to keep the page small.
fn max_points_per_line(line_count: usize) -> usize {
    let even_share = POINTS_PER_PLOT / line_count.max(1);
    even_share.clamp(MIN_POINTS_PER_LINE, MAX_POINTS_PER_LINE)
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

/// Splits a line wherever samples are missing for unusually long, and returns the SVG coordinates
/// of each piece. `top` is the value at the plot's upper edge.
fn line_segments(points: &[Point], top: f64, scale: Scale) -> Vec<String> {
    let unusual_pause = median_interval(points) * INTERVALS_PER_INTERRUPTION;
    let interruption = unusual_pause.max(MIN_INTERRUPTION);
    points
        .chunk_by(|point, next| next.time.since(point.time) < interruption)
        .map(|segment| format_coordinates(segment, top, scale))
        .collect()
}

/// The usual time between two neighbouring points; zero if there are fewer than two points.
fn median_interval(points: &[Point]) -> Duration {
    let mut intervals = Vec::new();
    for (point, next) in points.iter().zip(points.iter().skip(1)) {
        intervals.push(next.time.since(point.time));
    }
    intervals.sort();

    let middle = intervals.len() / 2;
    intervals.get(middle).copied().unwrap_or_default()
}

/// The `points` attribute of an SVG polyline. `top` is the value at the plot's upper edge, where y
/// is 0.
fn format_coordinates(points: &[Point], top: f64, scale: Scale) -> String {
    let mut text = String::new();
    for point in points {
        let x = scale.position(point.time) * PLOT_WIDTH;
        let y = PLOT_HEIGHT - point.value / top * PLOT_HEIGHT;
        let _ = write!(text, "{x:.1},{y:.1} ");
    }
    text
}

/// Times are recorded in microseconds, and plotted in seconds.
fn to_display_unit(measure: Measure, value: f64) -> f64 {
    match measure {
        Measure::Cpu | Measure::FsyncP99 => value / 1e6,
        _ => value,
    }
}

fn measure_title(measure: Measure) -> &'static str {
    match measure {
        Measure::Cpu => "CPUs in use",
        Measure::WorkingSet => "memory (working set)",
        Measure::Rss | Measure::PeakMemory => "memory (resident)",
        Measure::PeerBytes => "peer traffic, sent and received",
        Measure::DbSize => "database size",
        Measure::FsyncP99 => "WAL fsync, 99th percentile",
    }
}

fn format_value(measure: Measure, value: f64) -> String {
    match measure {
        Measure::Cpu => format!("{value:.2} CPUs"),
        Measure::PeerBytes => format!("{}/s", human_size(whole_bytes(value))),
        Measure::FsyncP99 => format!("{:.1} ms", value * 1_000.0),
        _ => human_size(whole_bytes(value)),
    }
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "sizes are not negative, and a fraction of a byte is not shown"
)]
fn whole_bytes(value: f64) -> u64 {
    value as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::state::fixture::fixture_time;

    fn count_segments(seconds: &[u64]) -> usize {
        let points: Vec<Point> = seconds
            .iter()
            .map(|second| Point {
                time: fixture_time(second * 1_000),
                value: 1.0,
            })
            .collect();
        line_segments(
            &points,
            1.0,
            Scale::new(fixture_time(0), fixture_time(100_000)),
        )
        .len()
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
