//! Where the time went: a row for each node and one for the cluster, a column for each part of the work.

use std::time::Duration;

use crate::event::{Moment, Work};
use crate::state::{Case, ClusterState, NodeState};
use crate::sys::clock::human;
use crate::text::style::plain;

const COLUMNS: [(&str, Timing); 7] = [
    (
        "create",
        Timing::Work {
            on_node: Work::CreateNode,
            on_cluster: Work::CreateNodes,
        },
    ),
    (
        "boot",
        Timing::Work {
            on_node: Work::Boot,
            on_cluster: Work::Boot,
        },
    ),
    (
        "init",
        Timing::Work {
            on_node: Work::Init,
            on_cluster: Work::Init,
        },
    ),
    (
        "join",
        Timing::Work {
            on_node: Work::Join,
            on_cluster: Work::Joins,
        },
    ),
    (
        "ready",
        Timing::Work {
            on_node: Work::Ready,
            on_cluster: Work::Ready,
        },
    ),
    (
        "→started",
        Timing::Member {
            from: Moment::Announced,
            to: Moment::Started,
        },
    ),
    (
        "→promoted",
        Timing::Member {
            from: Moment::Started,
            to: Moment::Promoted,
        },
    ),
];

/// What a column measures.
#[derive(Clone, Copy)]
enum Timing {
    Work { on_node: Work, on_cluster: Work },
    Member { from: Moment, to: Moment },
}

impl Timing {
    fn for_node(self, cluster: &ClusterState, name: &str, node: &NodeState) -> Option<Duration> {
        match self {
            Self::Work { on_node, .. } => node.took(on_node),
            Self::Member { from, to } => {
                let milestones = cluster.moments(name)?;
                Some(milestones.get(&to)?.at.since(milestones.get(&from)?.at))
            }
        }
    }

    fn for_cluster(self, case: &Case) -> Option<Duration> {
        match self {
            Self::Work { on_cluster, .. } => case.works.get(&on_cluster).copied(),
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
        for (name, node) in cluster.sorted() {
            rows.push(TimesRow {
                name: plain(case.short(name)),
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
                cells.push(row.times[column].map_or("-".into(), human));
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
