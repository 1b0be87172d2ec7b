//! Where the time went: a row for each node and one for the cluster, a column for each part of the work.

use std::time::Duration;

use crate::event::{MemberMilestone, Operation};
use crate::state::{Case, ClusterState, NodeState};
use crate::sys::clock::human_duration;
use crate::text::style::make_printable;

const COLUMNS: [(&str, Timing); 7] = [
    (
        "create",
        Timing::Work {
            on_node: Operation::CreateNode,
            on_cluster: Operation::CreateNodes,
        },
    ),
    (
        "boot",
        Timing::Work {
            on_node: Operation::Boot,
            on_cluster: Operation::Boot,
        },
    ),
    (
        "init",
        Timing::Work {
            on_node: Operation::Init,
            on_cluster: Operation::Init,
        },
    ),
    (
        "join",
        Timing::Work {
            on_node: Operation::Join,
            on_cluster: Operation::Joins,
        },
    ),
    (
        "ready",
        Timing::Work {
            on_node: Operation::Ready,
            on_cluster: Operation::Ready,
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
    Work {
        on_node: Operation,
        on_cluster: Operation,
    },
    Member {
        from: MemberMilestone,
        to: MemberMilestone,
    },
}

impl Timing {
    fn for_node(self, cluster: &ClusterState, name: &str, node: &NodeState) -> Option<Duration> {
        match self {
            Self::Work { on_node, .. } => node.total_duration(on_node),
            Self::Member { from, to } => {
                let milestones = cluster.milestones_on_node(name)?;
                Some(milestones.get(&to)?.time.since(milestones.get(&from)?.time))
            }
        }
    }

    fn for_cluster(self, case: &Case) -> Option<Duration> {
        match self {
            Self::Work { on_cluster, .. } => case.operation_durations.get(&on_cluster).copied(),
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

    /// The headers, then the rows, without columns that have no value; empty if nothing was measured.
    pub(super) fn to_cells(&self) -> Vec<Vec<String>> {
        if self.rows.is_empty() {
            return Vec::new();
        }

        let columns: Vec<usize> = (0..COLUMNS.len())
            .filter(|&column| self.has_value_in(column))
            .collect();
        let mut headers = vec!["node".to_owned()];
        headers.extend(columns.iter().map(|&column| COLUMNS[column].0.to_owned()));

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

    /// Row by row.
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
