//! Finds the new containers of a job's clusters, and has each node visited.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::cluster::{WatchSettings, WatchedCluster};
use super::job_clusters::{JobClusters, NodeStart};
use super::notices::publish_notice;
use super::visitor::visit_node;
use crate::inventory::EXTERNAL_ETCD_ROLE;
use crate::node::Role;
use joinder_containers::engine::label::{self, Membership};
use joinder_containers::engine::{Container, ContainerEngine, EngineError};
use joinder_model::event::WatchNotice;
use joinder_model::state::Bus;
use joinder_system::process::JobProcesses;
use joinder_system::stop::Stop;

/// kind runs kubeadm a few seconds after it has started a node.
const SEARCH_INTERVAL: Duration = Duration::from_millis(250);

pub struct ClusterWatcher<'a> {
    settings: &'a WatchSettings<'a>,
    engine: &'a Arc<dyn ContainerEngine>,
    events: &'a Bus,
    job: Rc<JobClusters>,
    /// The containers that are older than the watch, or have been found already.
    known_ids: BTreeSet<String>,
    ids_being_visited: BTreeSet<String>,
    /// The cluster whose nodes are being visited.
    current_cluster: Option<String>,
    /// The job's clusters that began during the current one or an earlier one, for as long as they exist.
    overlapping_clusters: BTreeSet<String>,
    last_list_error: Option<EngineError>,
}

struct NewNode {
    container: Container,
    role: Role,
}

impl<'a> ClusterWatcher<'a> {
    /// Must be called before the first command, because the containers that exist now are left alone.
    pub async fn new(
        settings: &'a WatchSettings<'a>,
        processes: JobProcesses,
        engine: &'a Arc<dyn ContainerEngine>,
        events: &'a Bus,
    ) -> Result<Self, EngineError> {
        let existing = engine.list_containers(&[]).await?;
        Ok(Self {
            settings,
            engine,
            events,
            job: Rc::new(JobClusters::new(settings.plan.cluster.clone(), processes)),
            known_ids: existing.into_iter().map(|container| container.id).collect(),
            ids_being_visited: BTreeSet::new(),
            current_cluster: None,
            overlapping_clusters: BTreeSet::new(),
            last_list_error: None,
        })
    }

    /// Watches one cluster after the other until `end` is cancelled, and then leaves the nodes.
    pub async fn watch_until(mut self, end: &CancellationToken, engine_address: &str, stop: &Stop) {
        let job = self.job.clone();
        let has_attached = tokio::select! {
            has_attached = self.watch_clusters(end, stop) => has_attached,
            never = job.follow_processes() => never,
        };

        if !has_attached {
            let reason = self.explain_missing_cluster(engine_address);
            publish_notice(self.events, WatchNotice::Failed { reason });
        }
    }

    /// Returns whether joinder has attached to any node.
    async fn watch_clusters(&mut self, end: &CancellationToken, stop: &Stop) -> bool {
        let mut has_attached = false;
        while let Some(first_nodes) = end.run_until_cancelled(self.wait_for_new_nodes(None)).await {
            let name = self.current_cluster.clone().unwrap_or_default();
            let cluster = WatchedCluster::new(name, self.settings, self.events, stop);
            tokio::select! {
                () = self.visit_nodes(first_nodes, &cluster, end) => {}
                () = cluster.read_back_writes_regularly() => {}
            }

            has_attached |= cluster.has_begun();
            cluster.finish().await;
            self.current_cluster = None;
        }
        has_attached
    }

    fn explain_missing_cluster(&self, engine: &str) -> String {
        if let Some(error) = &self.last_list_error {
            return format!("the engine at {engine} has stopped responding: {error}");
        }
        match (&self.settings.plan.cluster, self.job.last_start()) {
            (Some(name), Some(NodeStart { cluster, .. })) if *name != cluster => {
                format!(
                    "the job has named its cluster {cluster:?}, not {name:?}; leave the name out, and joinder finds it"
                )
            }
            (_, Some(NodeStart { cluster, client })) => format!(
                "the job has called {client} to create the cluster {cluster:?}, but no node of it ran on the engine at {engine}; if the job uses a different engine, set DOCKER_HOST to its socket"
            ),
            (Some(name), None) => {
                format!(
                    "no new node of a cluster named {name:?} has appeared on the engine at {engine}"
                )
            }
            (None, None) if self.settings.plan.requires_cluster() => format!(
                "no process of the job has created a cluster on the engine at {engine}; if a container or a daemon does that for the job, pass the cluster's name with --name. A `joinder run` inside the job judges its clusters itself, and needs no wrapping"
            ),
            (None, None) => "no command has created a cluster".to_owned(),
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
            let list_time = Instant::now();
            let Some(containers) = self.list_containers().await else {
                continue;
            };
            // A new node may have the name of a deleted one, or begin another cluster, so deletions come first.
            let is_listed = |id: &String| containers.iter().any(|container| container.id == *id);
            if !self.ids_being_visited.iter().all(is_listed) {
                continue;
            }

            self.forget_deleted_overlaps(&containers);
            let has_cluster_begun = cluster.is_some_and(WatchedCluster::has_begun);
            let nodes: Vec<NewNode> = containers
                .into_iter()
                .filter_map(|container| self.take_if_new_node(container, has_cluster_begun))
                .collect();
            self.job.drop_claims_older_than(list_time);
            if !nodes.is_empty() {
                return nodes;
            }
        }
    }

    /// A command may restart the engine, so an error ends nothing.
    async fn list_containers(&mut self) -> Option<Vec<Container>> {
        self.last_list_error = None;
        let result = self.engine.list_containers(&[]).await;
        result
            .map_err(|error| self.last_list_error = Some(error))
            .ok()
    }

    fn forget_deleted_overlaps(&mut self, containers: &[Container]) {
        self.overlapping_clusters.retain(|name| {
            let mut memberships = containers
                .iter()
                .filter_map(|it| label::find_membership(&it.labels));
            memberships.any(|membership| membership.cluster == name)
        });
    }

    fn take_if_new_node(
        &mut self,
        container: Container,
        has_cluster_begun: bool,
    ) -> Option<NewNode> {
        let Membership { cluster, role } = label::find_membership(&container.labels)?;
        let role = match role {
            // The record of a cluster begins with a node of Kubernetes, which tells its image and version.
            EXTERNAL_ETCD_ROLE => has_cluster_begun.then_some(Role::Etcd)?,
            name => Role::from_name(name)?,
        };
        let is_new = container.is_running() && !self.known_ids.contains(&container.id);
        if !is_new || !self.adopt_cluster(&container, cluster) {
            return None;
        }

        self.known_ids.insert(container.id.clone());
        self.ids_being_visited.insert(container.id.clone());
        Some(NewNode { container, role })
    }

    /// Returns whether the cluster of a new container is the current one, which it becomes if it is the job's and there is no other.
    fn adopt_cluster(&mut self, container: &Container, cluster: &str) -> bool {
        if self.current_cluster.as_deref() == Some(cluster) {
            return true;
        }
        if self.overlapping_clusters.contains(cluster) || !self.job.owns(container, cluster) {
            return false;
        }

        let cluster = cluster.to_owned();
        if self.current_cluster.is_some() {
            self.overlapping_clusters.insert(cluster.clone());
            publish_notice(self.events, WatchNotice::Overlapping { cluster });
            return false;
        }
        self.current_cluster = Some(cluster);
        true
    }
}
