//! Asks the nodes for facts after a kubeadm command has failed, before a fault is healed or anything is cleaned up.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use crate::agent::{Call, CallResult};
use crate::cluster::Cluster;
use crate::cluster::node::{Node, path};
use crate::event::failure::{ConnectionTarget, FailureFacts, Listener, NodeFacts};
use crate::event::upstream::kubeadm;
use crate::event::{Collected, NotCollected};
use crate::sys::clock::Stamp;
use crate::sys::fold::FoldedLine;

/// A node needs about 2 s. One that is paused never answers.
const AGENT_TIMEOUT: Duration = Duration::from_secs(8);

/// The control planes of a cluster, which can tell why kubeadm has failed on any of its nodes.
pub(crate) struct Witnesses {
    control_planes: Vec<Arc<Node>>,
    endpoint: String,
    /// The ports of the control planes.
    targets: Vec<ConnectionTarget>,
}

impl Witnesses {
    pub(crate) fn of_cluster(cluster: &Cluster) -> Self {
        let control_planes: Vec<Arc<Node>> = cluster.control_planes().cloned().collect();

        let mut targets = Vec::new();
        for node in &control_planes {
            for (listener, port) in [
                (Listener::ApiServer, cluster.network.options.api_port),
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
            endpoint: cluster.endpoint.clone(),
            targets,
        }
    }

    /// Asks all of them, and the `failed` node, at the same time. `began` is when the failed command did.
    pub(super) async fn collect(
        &self,
        failed: &Node,
        began: Stamp,
        kubeadm_output: Vec<FoldedLine>,
        kubeadm_error: Option<String>,
    ) -> FailureFacts {
        // A configuration can lead kubeadm to another endpoint than the cluster's own.
        let called = kubeadm_error
            .as_deref()
            .and_then(kubeadm::called_api_server);
        let endpoint = called.map_or_else(|| self.endpoint.clone(), |address| address.to_string());

        let mut targets = self.targets.clone();
        targets.extend(endpoint_target(&endpoint));

        let others = self
            .control_planes
            .iter()
            .map(Arc::as_ref)
            .filter(|node| node.name != failed.name);
        let questions = others
            .chain([failed])
            .map(async |node| (node.name.clone(), ask(node, began, &targets).await));

        FailureFacts {
            endpoint,
            kubeadm_output,
            kubeadm_error,
            nodes: join_all(questions).await.into_iter().collect(),
        }
    }
}

async fn ask(node: &Node, began: Stamp, targets: &[ConnectionTarget]) -> Collected<NodeFacts> {
    let call = Call::CollectFailureFacts {
        kubeadm_start: began.wall,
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

fn endpoint_target(endpoint: &str) -> Option<ConnectionTarget> {
    let (host, port) = endpoint.rsplit_once(':')?;

    Some(ConnectionTarget {
        node: None,
        listener: Listener::ApiServer,
        host: host.trim_matches(['[', ']']).to_owned(),
        port: port.parse().ok()?,
    })
}
