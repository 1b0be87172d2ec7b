//! Each control-plane node runs kubeadm's static pods as their manifests describe them.
//!
//! Reason: the other nodes hide a component that is missing, and one that has ignored its manifest changes at its next start.

use std::time::Duration;

use futures_util::future::join_all;

use super::prober::{probe_from, require_all, retry};
use super::{InvariantInfo, Policy, ProbeRule, ReadyCluster};
use joinder_agent::Probe;
use joinder_cluster::node::{Node, Role};
use joinder_model::event::{FindingKind, Harm, ProbeFailure, ProbeResult};
use joinder_model::state::Bus;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "each control-plane node runs kubeadm's static pods as their manifests describe them",
    evidence: "the image and the command of each running container, as the node's runtime has them",
    tolerance: "90 s; a container that has exited is left to `no-crash-loop`; a component whose phase the configuration skips; a node whose outage is intended",
    inconclusive_if: "a node could not be asked, or it failed on a busy machine",
    advice: "look at the kubelet's log on that node, and for a second file in /etc/kubernetes/manifests that defines the same pod",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::of_ready_probe(FindingKind::Unavailability);

/// The kubelet reads the manifests every 20 s, and an API server may take a minute to shut down.
const TIMEOUT: Duration = Duration::from_secs(90);
/// Each with the phase of `kubeadm init` that writes its manifest.
const COMPONENTS: [(&str, &str); 4] = [
    ("etcd", "etcd/local"),
    ("kube-apiserver", "control-plane/apiserver"),
    (
        "kube-controller-manager",
        "control-plane/controller-manager",
    ),
    ("kube-scheduler", "control-plane/scheduler"),
];

pub(super) type StaticPods = ProbeRule;

pub(super) async fn probe(cluster: &ReadyCluster, events: &Bus) -> ProbeResult {
    let is_kept_down = |node: &Node| {
        events.read_state(|state| (state.cluster.intents).is_in_force(Harm::ApiOutage, &node.name))
    };
    let nodes = cluster
        .nodes
        .iter()
        .filter(|it| it.role == Role::ControlPlane && !is_kept_down(it));
    let checks = nodes.map(|node| retry(TIMEOUT, async || check_node(node, cluster, events).await));
    require_all(join_all(checks).await)?;
    Ok("each of them runs as its manifest says".to_owned())
}

async fn check_node(node: &Node, cluster: &ReadyCluster, events: &Bus) -> Result<(), ProbeFailure> {
    let config = &cluster.config.documents;
    let has_stacked_member = cluster.cluster.has_member(node)
        && config.cluster_setting("/etcd/external").is_none()
        && events.read_state(|state| state.cluster.voter_nodes().contains(&node.name));

    let mut names = Vec::new();
    for (name, phase) in COMPONENTS {
        if !config.skips_init_phase(phase) && (name != "etcd" || has_stacked_member) {
            names.push(name.to_owned());
        }
    }
    probe_from(
        node,
        Probe::StaticPods { names },
        "does not run its manifests",
    )
    .await
}
