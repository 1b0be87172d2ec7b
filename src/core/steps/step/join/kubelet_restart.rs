//! Restarts the kubelet of a joining control plane in a fast cluster, as soon as its API server can answer it.
//!
//! That kubelet only talks to the API server on its own node, which cannot work before the node's etcd member does. By then the kubelet
//! has failed so often that it pauses for up to 32 s before it asks for its certificate, for 7 s before it registers its Node, and then
//! perhaps for 15 s before it creates its `CSINode`. A new process has none of these pauses, and static pods keep running.

use std::time::Duration;

use tokio::time::sleep;

use joinder_cluster::has_api_server_loaded_objects;
use joinder_cluster::node::Node;
use joinder_model::state::{Bus, NodeMilestone};
use joinder_system::clock::Stamp;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const SYSTEMCTL_TIMEOUT: Duration = Duration::from_secs(30);
/// `try-restart` does not start a kubelet that was stopped.
const RESTART_COMMAND: [&str; 4] = ["systemctl", "try-restart", "--no-block", "kubelet"];

/// Speeds up a join in a cluster with the setting `fast`. While the node's API server is down, its kubelet retries
/// with ever longer pauses. So this restarts the kubelet once, when the API server has come up. The caller cancels
/// this when kubeadm has ended.
pub(super) async fn restart_when_api_server_answers(node: &Node, events: &Bus) {
    let began = Stamp::now();
    // If the API server runs from the start, as after an earlier attempt to join, the kubelet has no failures to
    // retry.
    if has_api_server_loaded_objects(node).await {
        return;
    }
    while !has_api_server_loaded_objects(node).await {
        sleep(POLL_INTERVAL).await;
    }

    // A kubelet that has registered its Node already has little to gain from a restart.
    if has_registered_since(node, began, events) {
        return;
    }
    // A restart could undo a fault, such as a paused kubelet.
    if is_fault_active(events) {
        events.note(format!(
            "fast: the kubelet of {} is not restarted, because a fault is active",
            node.name
        ));
        return;
    }

    match node.run(&RESTART_COMMAND, SYSTEMCTL_TIMEOUT).await {
        Ok(_) => events.note(format!("fast: restarted the kubelet of {}", node.name)),
        Err(error) => events.warn(format!("fast: cannot restart a kubelet: {error}")),
    }
}

fn has_registered_since(node: &Node, since: Stamp, events: &Bus) -> bool {
    events.read_state(|state| {
        let Some(node_state) = state.cluster.nodes.get(&node.name) else {
            return false;
        };
        let mut milestones = node_state.milestones.iter();
        milestones
            .any(|reached| reached.milestone == NodeMilestone::Registered && reached.time >= since)
    })
}

fn is_fault_active(events: &Bus) -> bool {
    events.read_state(|state| state.cluster.is_silence_intended_since(Stamp::now()))
}
