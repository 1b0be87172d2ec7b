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

/// Joins all nodes, at most `max_in_flight` in parallel, each after `delay` and its jitter. Returns the failures in the order of the nodes.
pub(super) async fn join_nodes(
    joiner: &Arc<Joiner>,
    nodes: &[Arc<Node>],
    max_in_flight: Option<usize>,
    delay: Duration,
    mut jitter: Option<Jitter>,
) -> Vec<StepError> {
    let slot_count = max_in_flight.unwrap_or(nodes.len()).min(nodes.len()).max(1);
    let slots = Arc::new(Semaphore::new(slot_count));
    // The barrier makes the first joins start at the same moment.
    let barrier = Arc::new(Barrier::new(slot_count));

    let mut joins = JoinSet::new();
    for (position, node) in nodes.iter().enumerate() {
        let delay = delay + jitter.as_mut().map_or(Duration::ZERO, Jitter::next_delay);
        let is_among_first = position < slot_count;
        // The first joins get their slots here: if one had to wait for its slot, the others would wait at the barrier.
        let reserved_slot = if is_among_first {
            slots.clone().try_acquire_owned().ok()
        } else {
            None
        };

        let joiner = joiner.clone();
        let node = node.clone();
        let slots = slots.clone();
        let barrier = barrier.clone();
        joins.spawn(async move {
            let _slot = match reserved_slot {
                Some(slot) => Some(slot),
                None => slots.acquire_owned().await.ok(),
            };
            if is_among_first {
                barrier.wait().await;
            }
            (node.index, joiner.join_after(delay, &node).await)
        });
    }

    let mut results = joins.join_all().await;
    results.sort_by_key(|(node_index, _)| *node_index);
    results
        .into_iter()
        .filter_map(|(_, result)| result.err())
        .collect()
}
