//! Joins all nodes in parallel.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Barrier, OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;

use super::Joiner;
use crate::step::StepError;
use joinder_cluster::node::Node;

/// Random delays that a seed makes repeatable.
pub(super) struct Jitter {
    max: Duration,
    rng: fastrand::Rng,
}

impl Jitter {
    pub(super) fn new(max: Duration, seed: u64) -> Self {
        Self {
            max,
            rng: fastrand::Rng::with_seed(seed),
        }
    }

    fn next_delay(&mut self) -> Duration {
        self.max.mul_f64(self.rng.f64())
    }
}

/// How a node gets its turn to join. It holds a permit during the join, which limits how many nodes join at the same time.
enum Turn {
    /// The node has its permit already, and starts at the same moment as the rest of the first batch.
    FirstBatch {
        permit: OwnedSemaphorePermit,
        start_barrier: Arc<Barrier>,
    },
    /// The node waits until another one has finished and has returned its permit.
    Queued { permits: Arc<Semaphore> },
}

impl Turn {
    /// Waits until the node may start to join, and returns the permit that it must hold until it has finished.
    async fn wait(self) -> Option<OwnedSemaphorePermit> {
        match self {
            Self::FirstBatch {
                permit,
                start_barrier,
            } => {
                // The joins are meant to race with each other, so no task may get a head start.
                start_barrier.wait().await;
                Some(permit)
            }
            // This only fails if the semaphore is closed, which never happens.
            Self::Queued { permits } => permits.acquire_owned().await.ok(),
        }
    }
}

/// Makes a turn for each of `node_count` nodes, so that at most `max_in_flight` (`None`: all) join at the same time.
fn assign_turns(node_count: usize, max_in_flight: Option<usize>) -> Vec<Turn> {
    let limit = max_in_flight.unwrap_or(node_count);
    // Without a permit, no node could ever start.
    let batch_size = limit.min(node_count).max(1);
    let permits = Arc::new(Semaphore::new(batch_size));
    let start_barrier = Arc::new(Barrier::new(batch_size));

    let mut turns = Vec::new();
    for _ in 0..node_count {
        let turn = match permits.clone().try_acquire_owned() {
            Ok(permit) => Turn::FirstBatch {
                permit,
                start_barrier: start_barrier.clone(),
            },
            // The first batch has taken all permits.
            Err(_) => Turn::Queued {
                permits: permits.clone(),
            },
        };
        turns.push(turn);
    }
    turns
}

/// Joins the nodes concurrently, at most `max_in_flight` at a time (`None`: all). When it is a node's turn, it first waits for
/// `delay` plus a random jitter. Returns the failures in the order of the nodes.
pub(super) async fn join_nodes(
    joiner: &Arc<Joiner>,
    nodes: &[Arc<Node>],
    max_in_flight: Option<usize>,
    delay: Duration,
    mut jitter: Option<Jitter>,
) -> Vec<StepError> {
    let turns = assign_turns(nodes.len(), max_in_flight);

    let mut joins = JoinSet::new();
    for (node, turn) in nodes.iter().zip(turns) {
        let node_delay = match &mut jitter {
            Some(jitter) => delay + jitter.next_delay(),
            None => delay,
        };

        let joiner = joiner.clone();
        let node = node.clone();
        joins.spawn(async move {
            let _permit = turn.wait().await;
            let result = joiner.join_after(node_delay, &node).await;
            NodeResult {
                node_index: node.index,
                result,
            }
        });
    }

    failures_in_node_order(joins.join_all().await)
}

struct NodeResult {
    node_index: u8,
    result: Result<(), StepError>,
}

fn failures_in_node_order(mut joins: Vec<NodeResult>) -> Vec<StepError> {
    joins.sort_by_key(|join| join.node_index);
    joins
        .into_iter()
        .filter_map(|join| join.result.err())
        .collect()
}
