//! A Service answers from each node.
//!
//! Reason: a node is Ready without kube-proxy.

use std::net::SocketAddr;
use std::time::Duration;

use super::prober::retry;
use super::{InvariantInfo, Policy, ProbeRule, ReadyCluster};
use joinder_agent::Probe;
use joinder_model::event::{FindingKind, ProbeResult};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a Service responds from each node",
    evidence: "a TCP connection from each node to the cluster IP of the Service `kubernetes`",
    tolerance: "2 min",
    inconclusive_if: "a node or the API could not be asked, or it failed on a busy machine",
    advice: "look at the pod of kube-proxy on that node",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::of_ready_probe(FindingKind::Flaw);

/// On a busy machine, Services can begin to work most of a minute after a new node is Ready.
const TIMEOUT: Duration = Duration::from_mins(2);
const API_SERVICE_PORT: u16 = 443;

pub(super) type Services = ProbeRule;

pub(super) async fn probe(cluster: &ReadyCluster) -> ProbeResult {
    cluster.require_service_network().await?;

    let result = retry(TIMEOUT, async || connect_from_each_node(cluster).await).await;
    cluster.add_state_of_addon("kube-proxy", result).await
}

async fn connect_from_each_node(cluster: &ReadyCluster) -> ProbeResult {
    let cluster_ip = cluster.read_cluster_ip("default", "kubernetes").await?;
    let address = SocketAddr::new(cluster_ip, API_SERVICE_PORT);

    let failed_action = format!("cannot connect to {address}");
    cluster
        .probe_from_each_node(&Probe::Connect { address }, &failed_action)
        .await?;
    Ok(format!("each node connects to {address}"))
}
