//! Which nodes still have to join when a task is tried again.

use std::sync::Arc;

use crate::step::{CaseContext, Result};
use joinder_cluster::node::{Node, path};

/// Leaves out those that have joined in an earlier attempt, unless the user has reset them since. No event shows such a reset.
pub(super) async fn without_joined_nodes(
    context: &CaseContext,
    nodes: Vec<Arc<Node>>,
) -> Result<Vec<Arc<Node>>> {
    let mut remaining = Vec::new();
    for node in nodes {
        let is_set_up = (context.events).read_state(|run| run.cluster.is_set_up(&node.name));
        let has_joined = is_set_up == Some(true)
            && (node.read_file_if_exists(path::KUBELET_CONF).await?).is_some();
        if !has_joined {
            remaining.push(node);
        }
    }
    Ok(remaining)
}
