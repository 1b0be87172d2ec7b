//! Joins one node after the other.

use std::sync::Arc;
use std::time::Duration;

use super::Joiner;
use crate::step::StepError;
use joinder_cluster::node::Node;

/// Joins one node after the other, and waits for `delay` before each. A failed join does not stop the later ones. Returns the
/// failures.
pub(super) async fn join_nodes(
    joiner: &Joiner,
    nodes: &[Arc<Node>],
    delay: Duration,
) -> Vec<StepError> {
    let mut failures = Vec::new();
    for node in nodes {
        if let Err(failure) = joiner.join_after(delay, node).await {
            failures.push(failure);
        }
        if joiner.soft_stop().is_cancelled() {
            break;
        }
    }
    failures
}
