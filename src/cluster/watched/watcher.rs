//! Finds the new containers of a cluster, and has each node visited.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::cluster::WatchedCluster;
use super::visitor::visit_node;
use crate::inventory::EXTERNAL_ETCD_ROLE;
use crate::node::Role;
use crate::observe::LoadSettings;
use joinder_containers::engine::{Container, ContainerEngine, EngineError, label};
use joinder_model::event::ClusterWatch;
use joinder_model::state::Bus;
use joinder_system::stop::Stop;

/// kind runs kubeadm a few seconds after it has started a node.
const SEARCH_INTERVAL: Duration = Duration::from_millis(250);

pub struct ClusterWatcher<'a> {
    plan: &'a ClusterWatch,
    engine: &'a Arc<dyn ContainerEngine>,
    events: &'a Bus,
    /// The containers that are older than the watch, or have been found already.
    known_ids: BTreeSet<String>,
    ids_being_visited: BTreeSet<String>,
}

struct NewNode {
    container: Container,
    role: Role,
}

impl<'a> ClusterWatcher<'a> {
    /// Must be called before the first command, because the containers that exist now are left alone.
    pub async fn new(
        plan: &'a ClusterWatch,
        engine: &'a Arc<dyn ContainerEngine>,
        events: &'a Bus,
    ) -> Result<Self, EngineError> {
        let existing = engine.list_containers(&[]).await?;
        Ok(Self {
            plan,
            engine,
            events,
            known_ids: existing.into_iter().map(|container| container.id).collect(),
            ids_being_visited: BTreeSet::new(),
        })
    }

    /// Watches one cluster of the name after the other until `end` is cancelled, and then leaves the nodes. With `load`, joinder's clients
    /// write to etcd.
    pub async fn watch_until(
        mut self,
        end: &CancellationToken,
        load: Option<LoadSettings>,
        stop: &Stop,
    ) {
        while let Some(first_nodes) = end.run_until_cancelled(self.wait_for_new_nodes(None)).await {
            let cluster = WatchedCluster::new(self.plan, self.events, load.clone(), stop);
            tokio::select! {
                () = self.visit_nodes(first_nodes, &cluster, end) => {}
                () = cluster.read_back_writes_regularly() => {}
            }
            cluster.finish().await;
        }
    }

    /// Returns when all nodes are deleted, or after `end`.
    async fn visit_nodes(
        &mut self,
        first_nodes: Vec<NewNode>,
        cluster: &WatchedCluster<'_>,
        end: &CancellationToken,
    ) {
        let engine = self.engine;
        // The nodes are left only after the last checks, which need them.
        let leave = CancellationToken::new();
        let visit = async |node: NewNode| {
            let id = node.container.id.clone();
            visit_node(node.container, node.role, engine, cluster, &leave).await;
            id
        };
        let mut visits: FuturesUnordered<_> = first_nodes.into_iter().map(&visit).collect();

        while !visits.is_empty() && !end.is_cancelled() {
            tokio::select! {
                Some(id) = visits.next() => drop(self.ids_being_visited.take(&id)),
                nodes = self.wait_for_new_nodes(Some(cluster)) => visits.extend(nodes.into_iter().map(&visit)),
                () = end.cancelled() => {}
            }
        }

        let check_and_leave = async {
            cluster.take_last_evidence().await;
            leave.cancel();
        };
        tokio::join!(check_and_leave, visits.count());
    }

    async fn wait_for_new_nodes(&mut self, cluster: Option<&WatchedCluster<'_>>) -> Vec<NewNode> {
        loop {
            sleep(SEARCH_INTERVAL).await;
            // A command may restart the engine.
            let containers = self.engine.list_containers(&[]).await.unwrap_or_default();
            // A new node may have the name of a deleted one, or begin another cluster, so deletions come first.
            let is_listed = |id: &String| containers.iter().any(|container| container.id == *id);
            if !self.ids_being_visited.iter().all(is_listed) {
                continue;
            }

            let has_cluster_begun = cluster.is_some_and(WatchedCluster::has_begun);
            let nodes: Vec<NewNode> = containers
                .into_iter()
                .filter_map(|container| self.take_if_new_node(container, has_cluster_begun))
                .collect();
            if !nodes.is_empty() {
                return nodes;
            }
        }
    }

    fn take_if_new_node(
        &mut self,
        container: Container,
        has_cluster_begun: bool,
    ) -> Option<NewNode> {
        let role = match label::role_in_cluster(&container.labels, &self.plan.cluster)? {
            // The record of a cluster begins with a node of Kubernetes, which tells its image and version.
            EXTERNAL_ETCD_ROLE => has_cluster_begun.then_some(Role::Etcd)?,
            name => Role::from_name(name)?,
        };
        if !container.is_running() || !self.known_ids.insert(container.id.clone()) {
            return None;
        }

        self.ids_being_visited.insert(container.id.clone());
        Some(NewNode { container, role })
    }
}
