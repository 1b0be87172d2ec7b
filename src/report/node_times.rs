//! Where the time went: a row for each node and one for the cluster, a column for each part of the work.

use std::time::Duration;

use crate::event::{MemberMilestone, Operation};
use crate::state::{Case, ClusterState, NodeState};
use crate::sys::clock::human_duration;
use crate::text::style::make_printable;

struct Column {
    title: &'static str,
    timing: Timing,
}

const COLUMNS: [Column; 7] = [
    Column {
        title: "create",
        timing: Timing::Operation {
            on_node: Operation::CreateNode,
            on_cluster: Operation::CreateNodes,
        },
    },
    Column {
        title: "boot",
        timing: Timing::Operation {
            on_node: Operation::Boot,
            on_cluster: Operation::Boot,
        },
    },
    Column {
        title: "init",
        timing: Timing::Operation {
            on_node: Operation::Init,
            on_cluster: Operation::Init,
        },
    },
    Column {
        title: "join",
        timing: Timing::Operation {
            on_node: Operation::Join,
            on_cluster: Operation::AllJoins,
        },
    },
    Column {
        title: "ready",
        timing: Timing::Operation {
            on_node: Operation::WaitForReady,
            on_cluster: Operation::WaitForReady,
        },
    },
    Column {
        title: "→started",
        timing: Timing::Member {
            from: MemberMilestone::Announced,
            to: MemberMilestone::Started,
        },
    },
    Column {
        title: "→promoted",
        timing: Timing::Member {
            from: MemberMilestone::Started,
            to: MemberMilestone::Promoted,
        },
    },
];

/// What a column measures.
#[derive(Clone, Copy)]
enum Timing {
    /// The duration of an operation: `on_node` in the rows of nodes, `on_cluster` in the last row.
    Operation {
        on_node: Operation,
        on_cluster: Operation,
    },
    /// The time that a node's etcd member took from one milestone to another.
    Member {
        from: MemberMilestone,
        to: MemberMilestone,
    },
}

impl Timing {
    /// The time that one column of the table of times shows for a node: how long an operation took
    /// on it, or how long its etcd member took from one milestone, such as being added, to another.
    /// `None` if that was not measured.
    fn for_node(self, cluster: &ClusterState, name: &str, node: &NodeState) -> Option<Duration> {
        match self {
            Self::Operation { on_node, .. } => node.total_duration(on_node),
            Self::Member { from, to } => {
                let milestones = cluster.milestones_on_node(name)?;
                let start = milestones.get(&from)?.time;
                let end = milestones.get(&to)?.time;
                Some(end.since(start))
            }
        }
    }

    fn for_cluster(self, case: &Case) -> Option<Duration> {
        match self {
            Self::Operation { on_cluster, .. } => {
                case.operation_durations.get(&on_cluster).copied()
            }
            Self::Member { .. } => None,
        }
    }
}

/// Has only the rows in which something was measured.
pub(super) struct NodeTimes {
    rows: Vec<TimesRow>,
}

struct TimesRow {
    name: String,
    /// Only those that were measured, in the order of their columns.
    times: Vec<TimeCell>,
}

struct TimeCell {
    /// The title of its column.
    column: &'static str,
    time: Duration,
}

pub(super) struct Measurement<'a> {
    pub(super) node: &'a str,
    pub(super) column: &'static str,
    pub(super) time: Duration,
}

impl NodeTimes {
    /// Collects the times of each node, and of the whole cluster in a last row. Rows without any
    /// time are left out.
    pub(super) fn new(cluster: &ClusterState, case: &Case) -> Self {
        let mut rows = Vec::new();
        for (name, node) in cluster.sorted_nodes() {
            let label = make_printable(case.short_node_name(name));
            rows.push(TimesRow::new(label, |timing| {
                timing.for_node(cluster, name, node)
            }));
        }
        rows.push(TimesRow::new("all".to_owned(), |timing| {
            timing.for_cluster(case)
        }));

        rows.retain(|row| !row.times.is_empty());
        Self { rows }
    }

    /// The table as text: first the headers, then the rows. Columns without any value are left out,
    /// and the table is empty if nothing was measured.
    pub(super) fn to_cells(&self) -> Vec<Vec<String>> {
        if self.rows.is_empty() {
            return Vec::new();
        }

        let titles = self.titles_of_used_columns();
        let mut headers = vec!["node".to_owned()];
        headers.extend(titles.iter().map(ToString::to_string));

        let mut table = vec![headers];
        table.extend(self.rows.iter().map(|row| row.to_cells(&titles)));
        table
    }

    /// All times that were measured, row by row.
    pub(super) fn measurements(&self) -> Vec<Measurement<'_>> {
        let mut measurements = Vec::new();
        for row in &self.rows {
            for cell in &row.times {
                measurements.push(Measurement {
                    node: &row.name,
                    column: cell.column,
                    time: cell.time,
                });
            }
        }
        measurements
    }

    fn titles_of_used_columns(&self) -> Vec<&'static str> {
        COLUMNS
            .iter()
            .map(|column| column.title)
            .filter(|title| self.has_value_in(title))
            .collect()
    }

    fn has_value_in(&self, column: &str) -> bool {
        self.rows.iter().any(|row| row.time_in(column).is_some())
    }
}

impl TimesRow {
    /// A row with the time that `measure` finds for each column.
    fn new(name: String, measure: impl Fn(Timing) -> Option<Duration>) -> Self {
        let mut times = Vec::new();
        for column in COLUMNS {
            if let Some(time) = measure(column.timing) {
                times.push(TimeCell {
                    column: column.title,
                    time,
                });
            }
        }
        Self { name, times }
    }

    fn time_in(&self, column: &str) -> Option<Duration> {
        let cell = self.times.iter().find(|cell| cell.column == column)?;
        Some(cell.time)
    }

    /// The row's name, followed by its time in each of these columns, or `-` if it has no time there.
    fn to_cells(&self, columns: &[&str]) -> Vec<String> {
        let mut cells = vec![self.name.clone()];
        for column in columns {
            match self.time_in(column) {
                Some(time) => cells.push(human_duration(time)),
                None => cells.push("-".to_owned()),
            }
        }
        cells
    }
}
