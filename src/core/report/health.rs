//! Answers the question of a job's owner: was it the cluster? Nothing here changes a verdict. Pure.

use std::fmt::Write;
use std::time::Duration;

use joinder_model::event::{ProcessEnd, Verdict};
use joinder_model::state::{
    Case, ChangeKind, ClusterChange, ContainerEnd, SlowPeriod, Slowness, WatchRecord,
};
use joinder_model::text::style::{count_of, make_printable, truncate_to_width};
use joinder_system::clock::{Stamp, human_duration};

pub(crate) const RESTARTS_FILE: &str = "restarts.log";
pub(crate) const RESTARTS_SIGNATURE: &str =
    "# joinder has kept the last lines of the containers that ended";

const MAX_LINES: usize = 5;
const MAX_MESSAGE_WIDTH: usize = 200;
/// A member that restarts is back within this time.
const MIN_OUTAGE: Duration = Duration::from_secs(5);
/// A node that the engine stops shuts its containers down first.
const SHUTDOWN_TIME: Duration = Duration::from_secs(10);

/// One sentence for each line; none if the case watches no cluster.
pub(crate) fn describe_health(case: &Case) -> Vec<String> {
    let Some(watch) = &case.watch else {
        return Vec::new();
    };
    let is_old_record = watch.plan.job.is_none() || case.health.is_old_record;
    let first_cluster = match watch.clusters.first() {
        _ if is_old_record => return Vec::new(),
        Some(cluster) => cluster,
        None if case.wraps_command() => return vec!["unknown: no cluster was watched".to_owned()],
        None => return Vec::new(),
    };

    let since = first_cluster.time;
    let mut lines = Health { case, since }.list_troubles();
    if !case.health.nodes_without_api_server.is_empty() {
        let nodes = list_nodes(case, &case.health.nodes_without_api_server);
        lines.push(format!("no kube-apiserver has run on {nodes}"));
    }
    let failed: Vec<String> = case
        .invariants_with(Verdict::Fail)
        .map(|check| check.judgement.name.to_string())
        .collect();
    if !failed.is_empty() {
        lines.push(format!("these checks failed: {}", failed.join(", ")));
    }

    if let Some(doubt) = describe_doubt(case, watch) {
        lines.push(format!("unknown: {doubt}"));
    }
    if lines.is_empty() {
        lines.push("healthy".to_owned());
    }
    lines
}

fn describe_doubt(case: &Case, watch: &WatchRecord) -> Option<String> {
    if watch.failure.is_some() {
        return Some("not all nodes were watched".to_owned());
    }
    let Some(nodes) = case.health.list_unmeasured_voters() else {
        return Some("no member of etcd has responded".to_owned());
    };
    (!nodes.is_empty()).then(|| format!("etcd on {} has given no metrics", list_nodes(case, nodes)))
}

fn list_nodes<'a>(case: &Case, nodes: impl IntoIterator<Item = &'a String>) -> String {
    let names: Vec<&str> = nodes
        .into_iter()
        .map(|node| case.short_node_name(node))
        .collect();
    names.join(", ")
}

/// The contents of [`RESTARTS_FILE`].
pub(crate) fn render_last_lines(case: &Case) -> Option<String> {
    let since = case.watch.as_ref()?.clusters.first()?.time;
    let health = Health { case, since };

    let mut text = String::new();
    for end in health.list_ends() {
        let _ = writeln!(text, "\n== {}", health.describe_end(end, 1));
        for line in &end.container.last_lines {
            let _ = writeln!(text, "{}", make_printable(line));
        }
    }
    (!text.is_empty()).then(|| format!("{RESTARTS_SIGNATURE}.\n{text}"))
}

struct Health<'a> {
    case: &'a Case,
    /// What is earlier belongs to a cluster that the job has replaced.
    since: Stamp,
}

impl<'a> Health<'a> {
    /// The earliest first. If they are too many, the latest are the most likely reason for a failure.
    fn list_troubles(&self) -> Vec<String> {
        let mut troubles = self.describe_slow_periods();
        troubles.extend(self.describe_outages());
        troubles.extend(self.describe_ends());
        troubles.extend(self.describe_leader_changes());
        troubles.sort();

        let earlier_count = troubles.len().saturating_sub(MAX_LINES);
        let mut lines: Vec<String> = troubles
            .into_iter()
            .skip(earlier_count)
            .map(|(_time, line)| line)
            .collect();
        if earlier_count > 0 {
            lines.push(format!("and {}", count_of(earlier_count, "earlier event")));
        }
        lines
    }

    fn describe_slow_periods(&self) -> Vec<(Stamp, String)> {
        let periods = || {
            self.case
                .health
                .slow_periods()
                .filter(|it| it.time.end >= self.since)
        };
        let has_slow_disk = |period: &SlowPeriod| {
            periods().any(|other| {
                matches!(other.slowness, Slowness::Disk { .. })
                    && other.node == period.node
                    && other.time.intersection(period.time).is_some()
            })
        };

        let mut lines = Vec::new();
        for period in periods() {
            let node = self.case.short_node_name(&period.node);
            let [from, to] =
                [period.time.start, period.time.end].map(|time| self.format_time(time));
            let line = match period.slowness {
                Slowness::Disk { fsync } => format!(
                    "etcd's disk was slow on {node} from {from} to {to}: an fsync took up to {}",
                    human_duration(fsync)
                ),
                _ if has_slow_disk(period) => continue,
                Slowness::Stall => {
                    format!("etcd's writes were stalled on {node} from {from} to {to}")
                }
                Slowness::Requests { count } => format!(
                    "etcd's requests were slow on {node} from {from} to {to}: {count} took too long"
                ),
            };
            lines.push((period.time.start, line));
        }
        lines
    }

    fn describe_outages(&self) -> Vec<(Stamp, String)> {
        let end_of_case = self
            .case
            .began
            .after(self.case.duration.unwrap_or_default());

        let mut lines = Vec::new();
        for start in self.changes() {
            let end_kind = match start.kind {
                ChangeKind::NodeStopped => ChangeKind::NodeRunsAgain,
                ChangeKind::EtcdStoppedResponding => ChangeKind::EtcdRespondsAgain,
                _ => continue,
            };
            let end = self.changes().find(|end| {
                end.time >= start.time
                    && (end.kind == ChangeKind::ClusterDeleted
                        || (end.kind == end_kind && end.node == start.node))
            });
            let end = end.map_or(end_of_case, |end| end.time);

            let node = self
                .case
                .short_node_name(start.node.as_deref().unwrap_or_default());
            let [from, to] = [start.time, end].map(|time| self.format_time(time));
            if start.kind == ChangeKind::NodeStopped {
                lines.push((
                    start.time,
                    format!("the node {node} was down from {from} to {to}"),
                ));
            } else if end.since(start.time) >= MIN_OUTAGE
                || self.is_part_of_node_stop(start.node.as_deref(), start.time)
            {
                lines.push((
                    start.time,
                    format!("etcd did not respond on {node} from {from} to {to}"),
                ));
            }
        }
        lines
    }

    /// A container that ends again and again has one line, about its first end.
    fn describe_ends(&self) -> Vec<(Stamp, String)> {
        let mut ends: Vec<&ContainerEnd> = self.list_ends().collect();
        ends.sort_by_key(|end| (&end.node, &end.container.name, end.time));

        let by_container = ends.chunk_by(|left, right| {
            left.node == right.node && left.container.name == right.container.name
        });
        by_container
            .map(|ends| (ends[0].time, self.describe_end(ends[0], ends.len())))
            .collect()
    }

    fn list_ends(&self) -> impl Iterator<Item = &'a ContainerEnd> {
        self.case.health.ends.iter().filter(|end| {
            end.time >= self.since
                && !(end.container.end == ProcessEnd::Orderly
                    && self.is_part_of_node_stop(Some(&end.node), end.time))
        })
    }

    fn describe_end(&self, end: &ContainerEnd, count: usize) -> String {
        let (node, container) = (self.case.short_node_name(&end.node), &end.container);
        let mut line = format!(
            "{} on {node} {} at {}",
            container.name,
            container.end,
            self.format_time(end.time)
        );
        if count > 1 {
            let _ = write!(line, ", and ended {}", count_of(count - 1, "more time"));
        }
        if let ProcessEnd::Failed {
            message: Some(message),
            ..
        } = &container.end
        {
            let _ = write!(line, ": {}", truncate_to_width(message, MAX_MESSAGE_WIDTH));
        }
        line
    }

    fn describe_leader_changes(&self) -> Option<(Stamp, String)> {
        let changes = self
            .changes()
            .filter(|change| change.kind == ChangeKind::NewLeader);
        let times: Vec<Stamp> = changes.map(|change| change.time).collect();
        let line = match times[..] {
            [] => return None,
            [only] => format!("etcd's leader changed at {}", self.format_time(only)),
            [first, .., last] => format!(
                "etcd's leader changed {} times from {} to {}",
                times.len(),
                self.format_time(first),
                self.format_time(last)
            ),
        };
        Some((times[0], line))
    }

    fn is_part_of_node_stop(&self, node: Option<&str>, time: Stamp) -> bool {
        self.changes().any(|change| {
            let is_stop = change.kind == ChangeKind::NodeStopped && change.node.as_deref() == node;
            is_stop
                && change.time.since(time) <= SHUTDOWN_TIME
                && time.since(change.time) <= SHUTDOWN_TIME
        })
    }

    fn changes(&self) -> impl Iterator<Item = &'a ClusterChange> {
        let changes = self.case.history.changes.iter();
        changes.filter(|change| change.time >= self.since)
    }

    fn format_time(&self, time: Stamp) -> String {
        format!("{:.1}s", time.since(self.case.time_origin).as_secs_f64())
    }
}
