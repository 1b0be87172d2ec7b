//! Where the time went: a row for each node and one for the cluster, a column for each part of the work.

use std::time::Duration;

use crate::event::{MemberMilestone, Operation};
use crate::state::{Case, ClusterState, NodeState};
use crate::sys::clock::human_duration;
use crate::text::style::make_printable;

const COLUMNS: [(&str, Timing); 7] = [
    (
        "create",
        Timing::Operation {
            on_node: Operation::CreateNode,
            on_cluster: Operation::CreateNodes,
        },
    ),
    (
        "boot",
        Timing::Operation {
            on_node: Operation::Boot,
            on_cluster: Operation::Boot,
        },
    ),
    (
        "init",
        Timing::Operation {
            on_node: Operation::Init,
            on_cluster: Operation::Init,
        },
    ),
    (
        "join",
        Timing::Operation {
            on_node: Operation::Join,
            on_cluster: Operation::AllJoins,
        },
    ),
    (
        "ready",
        Timing::Operation {
            on_node: Operation::WaitForReady,
            on_cluster: Operation::WaitForReady,
        },
    ),
    (
        "→started",
        Timing::Member {
            from: MemberMilestone::Announced,
            to: MemberMilestone::Started,
        },
    ),
    (
        "→promoted",
        Timing::Member {
            from: MemberMilestone::Started,
            to: MemberMilestone::Promoted,
        },
    ),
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
    times: [Option<Duration>; COLUMNS.len()],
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
            rows.push(TimesRow {
                name: make_printable(case.short_node_name(name)),
                times: COLUMNS.map(|(_, timing)| timing.for_node(cluster, name, node)),
            });
        }
        rows.push(TimesRow {
            name: "all".to_owned(),
            times: COLUMNS.map(|(_, timing)| timing.for_cluster(case)),
        });

        rows.retain(|row| row.times.iter().any(Option::is_some));
        Self { rows }
    }

    /// The table as text: first the headers, then the rows. Columns without any value are left out,
    /// and the table is empty if nothing was measured.
    pub(super) fn to_cells(&self) -> Vec<Vec<String>> {
        if self.rows.is_empty() {
            return Vec::new();
        }

        let columns: Vec<usize> = (0..COLUMNS.len())
            .filter(|&column| self.has_value_in(column))
            .collect();
        let mut headers = vec!["node".to_owned()];
        for &column in &columns {
            let (title, _) = COLUMNS[column];
            headers.push(title.to_owned());
        }

        let mut table = vec![headers];
        for row in &self.rows {
            let mut cells = vec![row.name.clone()];
            for &column in &columns {
                cells.push(row.times[column].map_or("-".into(), human_duration));
            }
            table.push(cells);
        }
        table
    }

    /// All times that were measured, row by row.
    pub(super) fn measurements(&self) -> Vec<Measurement<'_>> {
        let mut measurements = Vec::new();
        for row in &self.rows {
            for ((column, _), time) in COLUMNS.into_iter().zip(row.times) {
                if let Some(time) = time {
                    measurements.push(Measurement {
                        node: &row.name,
                        column,
                        time,
                    });
                }
            }
        }
        measurements
    }

    fn has_value_in(&self, column: usize) -> bool {
        self.rows.iter().any(|row| row.times[column].is_some())
    }
}
