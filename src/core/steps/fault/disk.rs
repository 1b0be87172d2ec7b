//! What the faults of disks share.

use super::fault_context::FaultContext;
use super::fault_errors::{InjectError, NotApplicable};
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::Node;

/// The folder of etcd's data. A node that joins has no manifest yet, but all members use the same folder.
pub(super) async fn etcd_data_dir(context: &FaultContext) -> Result<String, InjectError> {
    let cluster = &context.shared.cluster;
    let running = cluster.running_and_absent_nodes().await.running;
    let node = running.first().unwrap_or(cluster.first_node());
    let layout = node.layout().await?;
    Ok(layout.etcd_data_dir().to_owned())
}

/// Where the node's disk with this folder is mounted. The fault does not apply if there is no such disk.
pub(super) async fn require_disk(node: &Node, folder: &str) -> Result<String, InjectError> {
    node.find_disk(folder)
        .await
        .map_err(not_applicable_if_refused)
}

pub(super) fn not_applicable_if_refused(error: AgentError) -> InjectError {
    match error {
        AgentError::Refused { .. } => NotApplicable::Script(error).into(),
        _ => error.into(),
    }
}
