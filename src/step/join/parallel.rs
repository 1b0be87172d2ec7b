//! Joins all nodes in parallel.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Barrier, Semaphore};
use tokio::task::JoinSet;

use super::Joiner;
use crate::cluster::node::Node;
use crate::step::StepError;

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

/// Joins the nodes concurrently, at most `max_in_flight` at a time (`None`: all). When it is a node's turn, it first waits for
/// `delay` plus a random jitter. Returns the failures in the order of the nodes.
pub(super) async fn join_nodes(
    joiner: &Arc<Joiner>,
    nodes: &[Arc<Node>],
    max_in_flight: Option<usize>,
    delay: Duration,
    mut jitter: Option<Jitter>,
) -> Vec<StepError> {
    let batch_size = max_in_flight.unwrap_or(nodes.len()).min(nodes.len()).max(1);
    let permits = Arc::new(Semaphore::new(batch_size));
    // Makes the joins of the first batch start at the same moment.
    let start_barrier = Arc::new(Barrier::new(batch_size));

    let mut joins = JoinSet::new();
    for (position, node) in nodes.iter().enumerate() {
        let node_delay = match &mut jitter {
            Some(jitter) => delay + jitter.next_delay(),
            None => delay,
        };
        // The first batch takes its permits before any task starts. Otherwise a later node could take one, and the rest of the
        // batch would wait at the barrier for a node that has no permit.
        let is_in_first_batch = position < batch_size;
        let reserved_permit = if is_in_first_batch {
            permits.clone().try_acquire_owned().ok()
        } else {
            None
        };

        let joiner = joiner.clone();
        let node = node.clone();
        let permits = permits.clone();
        let start_barrier = start_barrier.clone();
        joins.spawn(async move {
            let _permit = match reserved_permit {
                Some(permit) => Some(permit),
                None => permits.acquire_owned().await.ok(),
            };
            if is_in_first_batch {
                start_barrier.wait().await;
            }
            (node.index, joiner.join_after(node_delay, &node).await)
        });
    }

    let mut results = joins.join_all().await;
    results.sort_by_key(|(node_index, _)| *node_index);
    results
        .into_iter()
        .filter_map(|(_, result)| result.err())
        .collect()
}
