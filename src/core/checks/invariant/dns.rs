//! The cluster's DNS resolves the name of a Service for each node.
//!
//! Reason: a node is Ready without CoreDNS.

use std::time::Duration;

use serde_json::Value;

use super::prober::retry;
use super::{InvariantInfo, Policy, ProbeRule, ReadyCluster};
use joinder_agent::Probe;
use joinder_model::event::{FindingKind, ProbeFailure, ProbeResult};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "the cluster's DNS resolves a Service's name for each node",
    evidence: "a query from each node to the Service `kube-dns`, which must return the cluster IP of `kubernetes.default`",
    tolerance: "2 min",
    inconclusive_if: "a node or the API could not be asked, or it failed on a busy machine",
    advice: "look at the pods of CoreDNS, and at the Service kube-dns",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::of_ready_probe(FindingKind::Flaw);

/// CoreDNS only starts when a node is Ready, and then waits for kube-proxy.
const TIMEOUT: Duration = Duration::from_mins(2);
/// The name of CoreDNS's Service, and the label of its pods.
const DNS_APP: &str = "kube-dns";
const DEFAULT_DOMAIN: &str = "cluster.local";
/// Taints that are no excuse for a pending CoreDNS: it has to tolerate them, or they pass by themselves.
const ORDINARY_TAINTS: [&str; 5] = [
    "CriticalAddonsOnly",
    "node-role.kubernetes.io/control-plane",
    "node-role.kubernetes.io/master",
    "node.kubernetes.io/not-ready",
    "node.kubernetes.io/unreachable",
];

pub(super) type Dns = ProbeRule;

pub(super) async fn probe(cluster: &ReadyCluster) -> ProbeResult {
    let config = &cluster.config.documents;
    if !config.has_coredns() || config.skips_init_phase("control-plane/scheduler") {
        return Err(ProbeFailure::not_applicable(
            "the configuration turns CoreDNS or the scheduler off",
        ));
    }
    cluster.require_service_network().await?;

    let result = retry(TIMEOUT, async || {
        require_node_for_coredns(cluster).await?;
        resolve_from_each_node(cluster).await
    })
    .await;
    cluster.add_state_of_addon(DNS_APP, result).await
}

async fn resolve_from_each_node(cluster: &ReadyCluster) -> ProbeResult {
    let configured_domain = cluster
        .config
        .documents
        .cluster_setting("/networking/dnsDomain")
        .and_then(Value::as_str);
    let domain = configured_domain
        .filter(|domain| !domain.is_empty())
        .unwrap_or(DEFAULT_DOMAIN);
    let name = format!("kubernetes.default.svc.{}", domain.trim_end_matches('.'));

    // Not the kubelet's `clusterDNS`, which may be a cache that the user has yet to install.
    let server = cluster.read_cluster_ip("kube-system", DNS_APP).await?;
    let probe = Probe::Resolve {
        server,
        name: format!("{name}."),
        expected: cluster.read_cluster_ip("default", "kubernetes").await?,
    };
    cluster
        .probe_from_each_node(&probe, &format!("cannot use the name server {server}"))
        .await?;
    Ok(format!("each node resolves {name}"))
}

/// Not applicable if CoreDNS is pending because the user has tainted or cordoned every node.
async fn require_node_for_coredns(cluster: &ReadyCluster) -> Result<(), ProbeFailure> {
    let pods = cluster.list_addon_pods(DNS_APP).await?;
    let is_pending = !pods.is_empty() && pods.iter().all(|pod| pod["spec"]["nodeName"].is_null());

    if is_pending
        && cluster
            .list_objects("/api/v1/nodes")
            .await?
            .iter()
            .all(repels_coredns)
    {
        return Err(ProbeFailure::not_applicable(
            "each node has a taint that keeps CoreDNS away",
        ));
    }
    Ok(())
}

fn repels_coredns(node: &Value) -> bool {
    let mut taints = node["spec"]["taints"].as_array().into_iter().flatten();
    taints.any(|taint| {
        let is_ordinary = ORDINARY_TAINTS.iter().any(|key| taint["key"] == *key);
        !is_ordinary && taint["effect"] != "PreferNoSchedule"
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_taint_of_the_user_excuses_a_pending_coredns() {
        for (key, effect, repels) in [
            ("node-role.kubernetes.io/control-plane", "NoSchedule", false),
            ("node.kubernetes.io/not-ready", "NoSchedule", false),
            ("dedicated", "PreferNoSchedule", false),
            ("dedicated", "NoExecute", true),
            ("node.kubernetes.io/unschedulable", "NoSchedule", true),
        ] {
            let node = json!({"spec": {"taints": [{"key": key, "effect": effect}]}});
            assert_eq!(repels_coredns(&node), repels, "{key}:{effect}");
        }
    }
}
