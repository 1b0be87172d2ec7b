//! Joins all nodes in parallel.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Barrier, Semaphore};
use tokio::task::JoinSet;

use super::Joiner;
use crate::cluster::node::Node;
use crate::state::Bus;
use crate::step::StepError;

/// Joins all nodes, at most `in_flight` in parallel; returns the failures in the order of the nodes. Each starts after `delay` and a random
/// time up to `jitter`, drawn with its seed.
pub(super) async fn run(
    joiner: &Arc<Joiner>,
    nodes: &[Arc<Node>],
    in_flight: Option<usize>,
    delay: Duration,
    jitter: Option<(Duration, u64)>,
    events: &Bus,
) -> Vec<StepError> {
    let most = in_flight.unwrap_or(nodes.len()).min(nodes.len()).max(1);
    let slots = Arc::new(Semaphore::new(most));
    // The barrier makes the first joins start at the same moment.
    let barrier = Arc::new(Barrier::new(most));
    let mut random = jitter.map(|(most, seed)| {
        events.note(format!("jitter: seed {seed}"));
        (most, fastrand::Rng::with_seed(seed))
    });
    let mut joins = JoinSet::new();
    for (at, node) in nodes.iter().enumerate() {
        let delay = delay
            + random
                .as_mut()
                .map_or(Duration::ZERO, |(most, random)| most.mul_f64(random.f64()));
        let (joiner, node, slots, barrier) =
            (joiner.clone(), node.clone(), slots.clone(), barrier.clone());
        // The first joins get their slots here: if one had to wait for its slot, the others would wait at the barrier.
        let slot = if at < most {
            slots.clone().try_acquire_owned().ok()
        } else {
            None
        };
        joins.spawn(async move {
            let _slot = match slot {
                Some(slot) => Some(slot),
                None => slots.acquire_owned().await.ok(),
            };
            if at < most {
                barrier.wait().await;
            }
            (node.index, joiner.join_after(delay, &node).await)
        });
    }
    let mut ended = joins.join_all().await;
    ended.sort_by_key(|(index, _)| *index);
    ended
        .into_iter()
        .filter_map(|(_, outcome)| outcome.err())
        .collect()
}
