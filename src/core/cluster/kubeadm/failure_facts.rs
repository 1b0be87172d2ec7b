//! Asks the nodes for facts after a kubeadm command has failed, before a fault is healed or anything is cleaned up.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::stored_settings::read_stored_settings;
use crate::Cluster;
use crate::node::{Node, path};
use joinder_agent::{Call, CallResult};
use joinder_model::event::failure::{ConnectionTarget, FailureFacts, Listener, NodeFacts};
use joinder_model::event::upstream::kubeadm;
use joinder_model::event::{Collected, NotCollected};
use joinder_system::clock::Stamp;
use joinder_system::repeated_lines::FoldedLine;
use joinder_system::wait::timeout;

/// A node needs about 2 s to collect its facts. A paused node never answers.
const AGENT_TIMEOUT: Duration = Duration::from_secs(8);

/// Asks a cluster's control planes for facts that can tell why kubeadm has failed on any of its nodes.
pub struct FailureInspector {
    control_planes: Vec<Arc<Node>>,
    endpoint: String,
    /// The ports of the control planes.
    targets: Vec<ConnectionTarget>,
}

impl FailureInspector {
    /// Prepares to ask the cluster's control planes about a failure. The ports of their API servers and of etcd become
    /// the targets to which each asked node will try to connect.
    pub fn of_cluster(cluster: &Cluster) -> Self {
        let control_planes = cluster.control_planes().cloned().collect();
        let api_port = cluster.network.options.api_port;
        Self::new(control_planes, api_port, cluster.endpoint.clone())
    }

    /// `endpoint` is empty if it is unknown.
    pub(crate) fn new(control_planes: Vec<Arc<Node>>, api_port: u16, endpoint: String) -> Self {
        let mut targets = Vec::new();
        for node in &control_planes {
            for (listener, port) in [
                (Listener::ApiServer, api_port),
                (Listener::EtcdClients, path::ETCD_CLIENT_PORT),
                (Listener::EtcdPeers, path::ETCD_PEER_PORT),
            ] {
                targets.push(ConnectionTarget {
                    node: Some(node.name.clone()),
                    listener,
                    host: node.address.to_string(),
                    port,
                });
            }
        }

        Self {
            control_planes,
            endpoint,
            targets,
        }
    }

    /// Collects the facts that may explain why kubeadm has failed on `failed_node`. That node and all control planes are
    /// asked in parallel. `kubeadm_start` is the time at which the failed command began.
    pub(super) async fn collect_facts(
        &self,
        failed_node: &Node,
        kubeadm_start: Stamp,
        kubeadm_output: Vec<FoldedLine>,
        kubeadm_error: Option<String>,
    ) -> FailureFacts {
        let endpoint = self.endpoint_called_by_kubeadm(kubeadm_error.as_deref());
        // Each node tests whether it can connect to these.
        let mut connection_targets = self.targets.clone();
        connection_targets.extend(ConnectionTarget::parse(&endpoint, Listener::ApiServer));

        let nodes = self.nodes_to_ask(failed_node);
        let requests = nodes.iter().map(async |node| {
            let facts = collect_node_facts(node, kubeadm_start, &connection_targets).await;
            (node.name.clone(), facts)
        });
        let read_stored = timeout(AGENT_TIMEOUT, read_stored_settings(&self.control_planes));
        let (facts_by_node, stored) = tokio::join!(join_all(requests), Box::pin(read_stored));

        FailureFacts {
            endpoint,
            kubeadm_output,
            kubeadm_error,
            nodes: facts_by_node.into_iter().collect(),
            stored: stored.ok().flatten(),
        }
    }

    /// The API server's address in kubeadm's error, or the cluster's endpoint if the error has no address. They can
    /// differ, because the user's configuration may send kubeadm elsewhere.
    fn endpoint_called_by_kubeadm(&self, kubeadm_error: Option<&str>) -> String {
        match kubeadm_error.and_then(kubeadm::called_api_server) {
            Some(address) => address.to_string(),
            None => self.endpoint.clone(),
        }
    }

    /// The failed node and all control planes, each of them once.
    fn nodes_to_ask<'a>(&'a self, failed_node: &'a Node) -> Vec<&'a Node> {
        let mut nodes: Vec<&Node> = self.control_planes.iter().map(Arc::as_ref).collect();
        nodes.retain(|node| node.name != failed_node.name);
        nodes.push(failed_node);
        nodes
    }
}

/// Asks joinder's agent in a node for the facts that may explain the failure of a kubeadm command, including which of
/// `targets` the node can connect to.
async fn collect_node_facts(
    node: &Node,
    kubeadm_start: Stamp,
    targets: &[ConnectionTarget],
) -> Collected<NodeFacts> {
    let call = Call::CollectFailureFacts {
        kubeadm_start: kubeadm_start.wall,
        targets: targets.to_vec(),
        etcd: node.etcd_access(),
    };

    match node.agent().request(call, AGENT_TIMEOUT).await {
        Ok(CallResult::FailureFacts { facts }) => Ok(*facts),
        Ok(_) => Err(NotCollected(
            "its agent gave an unexpected reply".to_owned(),
        )),
        Err(error) => Err(NotCollected::from_error(error)),
    }
}
