//! Where the time went: a row for each node and one for the cluster, a column for each part of the work.

use std::time::Duration;

use joinder_model::event::{MemberMilestone, Operation};
use joinder_model::state::{Case, ClusterState, NodeState};
use joinder_model::text::style::make_printable;
use joinder_system::clock::human_duration;

struct Column {
    title: &'static str,
    metric: Metric,
}

const COLUMNS: [Column; 7] = [
    Column {
        title: "create",
        metric: Metric::Operation {
            node_operation: Operation::CreateNode,
            cluster_operation: Operation::CreateNodes,
        },
    },
    Column {
        title: "boot",
        metric: Metric::Operation {
            node_operation: Operation::Boot,
            cluster_operation: Operation::Boot,
        },
    },
    Column {
        title: "init",
        metric: Metric::Operation {
            node_operation: Operation::Init,
            cluster_operation: Operation::Init,
        },
    },
    Column {
        title: "join",
        metric: Metric::Operation {
            node_operation: Operation::Join,
            cluster_operation: Operation::AllJoins,
        },
    },
    Column {
        title: "ready",
        metric: Metric::Operation {
            node_operation: Operation::WaitForReady,
            cluster_operation: Operation::WaitForReady,
        },
    },
    Column {
        title: "→started",
        metric: Metric::Member {
            from: MemberMilestone::Announced,
            to: MemberMilestone::Started,
        },
    },
    Column {
        title: "→promoted",
        metric: Metric::Member {
            from: MemberMilestone::Started,
            to: MemberMilestone::Promoted,
        },
    },
];

/// What a column measures.
#[derive(Clone, Copy)]
enum Metric {
    /// The duration of an operation: `node_operation` in the rows of nodes, `cluster_operation` in the last row.
    Operation {
        node_operation: Operation,
        cluster_operation: Operation,
    },
    /// The time that a node's etcd member took from one milestone to another.
    Member {
        from: MemberMilestone,
        to: MemberMilestone,
    },
}

impl Metric {
    /// The time that one column of the table of times shows for a node: how long an operation took
    /// on it, or how long its etcd member took from one milestone, such as being added, to another.
    /// `None` if that was not measured.
    fn time_of_node(
        self,
        cluster: &ClusterState,
        name: &str,
        node: &NodeState,
    ) -> Option<Duration> {
        match self {
            // An installer that starts over has replaced the cluster of its first init.
            Self::Operation {
                node_operation: Operation::Init,
                ..
            } => {
                let mut operations = node.operations.iter();
                let last_init = operations.rfind(|record| record.operation == Operation::Init)?;
                Some(last_init.duration)
            }
            Self::Operation { node_operation, .. } => node.total_duration(node_operation),
            Self::Member { from, to } => {
                let milestones = cluster.milestones_on_node(name)?;
                let start = milestones.get(&from)?.time;
                let end = milestones.get(&to)?.time;
                Some(end.since(start))
            }
        }
    }

    fn time_of_cluster(self, case: &Case) -> Option<Duration> {
        match self {
            Self::Operation {
                cluster_operation, ..
            } => case.operation_durations.get(&cluster_operation).copied(),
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

impl TimesRow {
    /// A row with the time that `measure` finds for each column.
    fn new(name: String, measure: impl Fn(Metric) -> Option<Duration>) -> Self {
        let mut times = Vec::new();
        for column in COLUMNS {
            if let Some(time) = measure(column.metric) {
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

struct TimeCell {
    /// The title of its column.
    column: &'static str,
    time: Duration,
}

impl NodeTimes {
    /// Collects the times of each node, and of the whole cluster in a last row. Rows without any
    /// time are left out.
    pub(super) fn new(cluster: &ClusterState, case: &Case) -> Self {
        let mut rows = Vec::new();
        for (name, node) in cluster.sorted_nodes() {
            // Without Kubernetes, `init` is recorded under the cluster's name.
            if case
                .cluster_name
                .as_ref()
                .is_some_and(|cluster_name| cluster_name == name)
            {
                continue;
            }
            let label = make_printable(case.short_node_name(name));
            rows.push(TimesRow::new(label, |metric| {
                metric.time_of_node(cluster, name, node)
            }));
        }
        rows.push(TimesRow::new("all".to_owned(), |metric| {
            metric.time_of_cluster(case)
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
