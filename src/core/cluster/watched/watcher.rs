//! Finds the containers of a job's clusters, and has each node visited.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::cluster::{WatchSettings, WatchedCluster};
use super::job_clusters::{JobClusters, NodeStart, is_judged_by_another_run};
use super::notices::publish_notice;
use super::visitor::{is_external_etcd, visit_node};
use crate::inventory::EXTERNAL_ETCD_ROLE;
use joinder_containers::engine::label::{self, Membership};
use joinder_containers::engine::{Container, ContainerEngine, EngineError, EngineErrorKind};
use joinder_model::event::{Role, WatchNotice};
use joinder_model::state::{Bus, RunState};
use joinder_system::process::JobProcesses;
use joinder_system::stop::Stop;

/// kind runs kubeadm a few seconds after it has started a node.
const SEARCH_INTERVAL: Duration = Duration::from_millis(250);
/// While a cluster runs, new nodes are rare. A job's claim on one outlasts the longer interval.
const SLOWDOWN_WHILE_CLUSTER_RUNS: u32 = 4;
const FIRST_SAMPLE_POLL_INTERVAL: Duration = Duration::from_millis(50);

pub struct ClusterWatcher<'a> {
    settings: &'a WatchSettings<'a>,
    engine: &'a Arc<dyn ContainerEngine>,
    events: &'a Bus,
    job: Rc<JobClusters>,
    /// The nodes of the named cluster that are older than the watch.
    existing_nodes: Vec<Container>,
    /// The other containers that are older than the watch, and those that have been found already.
    known_ids: BTreeSet<String>,
    ids_being_visited: BTreeSet<String>,
    /// The cluster whose nodes are being visited.
    current_cluster: Option<String>,
    /// The job's clusters that began during the current one or an earlier one, for as long as they exist.
    overlapping_clusters: BTreeSet<String>,
    has_skipped_any: bool,
}

struct NewNode {
    container: Container,
    role: Role,
}

impl<'a> ClusterWatcher<'a> {
    /// Must be called before the first command. Of the clusters that exist now, only a named one is watched.
    pub async fn new(
        settings: &'a WatchSettings<'a>,
        processes: JobProcesses,
        engine: &'a Arc<dyn ContainerEngine>,
        events: &'a Bus,
    ) -> Result<Self, EngineError> {
        let mut watcher = Self {
            settings,
            engine,
            events,
            job: Rc::new(JobClusters::new(settings.plan.cluster.clone(), processes)),
            existing_nodes: Vec::new(),
            known_ids: BTreeSet::new(),
            ids_being_visited: BTreeSet::new(),
            current_cluster: None,
            overlapping_clusters: BTreeSet::new(),
            has_skipped_any: false,
        };

        match engine.list_containers(&[]).await {
            Ok(containers) => containers
                .into_iter()
                .for_each(|it| watcher.note_existing(it)),
            // The job may start it.
            Err(error) if error.has_kind(EngineErrorKind::Unreachable) => {}
            Err(error) => return Err(error),
        }
        Ok(watcher)
    }

    fn note_existing(&mut self, container: Container) {
        let Some((cluster, _role)) = find_cluster_and_role(&container) else {
            return;
        };
        if self.settings.plan.cluster.as_deref() == Some(cluster) {
            self.existing_nodes.push(container);
        } else {
            self.skip(&container, cluster, true);
        }
    }

    /// Leaves a container alone for good, and says so unless its cluster is known not to be the job's.
    fn skip(&mut self, container: &Container, cluster: &str, existed: bool) {
        self.known_ids.insert(container.id.clone());
        if self.settings.plan.cluster.is_none()
            && container.is_running()
            && !is_judged_by_another_run(container)
        {
            self.has_skipped_any = true;
            let cluster = cluster.to_owned();
            publish_notice(self.events, WatchNotice::Skipped { cluster, existed });
        }
    }

    /// The job has ended before it was clear whose they are.
    async fn skip_latest_nodes(&mut self) {
        for container in self.engine.list_containers(&[]).await.unwrap_or_default() {
            if !self.known_ids.contains(&container.id)
                && let Some((cluster, _role)) = find_cluster_and_role(&container)
            {
                self.skip(&container, cluster, false);
            }
        }
    }

    /// Completes once [`Self::watch_until`] has sampled the nodes that are older than the watch, or has failed to.
    pub fn wait_for_existing_nodes(&self) -> impl Future<Output = ()> + use<'a> {
        let events = self.events;
        let running = self.existing_nodes.iter().filter(|node| node.is_running());
        let names: Vec<String> = running.map(|node| node.name.clone()).collect();

        async move {
            while !events.read_state(|run| has_sampled_or_failed(run, &names)) {
                sleep(FIRST_SAMPLE_POLL_INTERVAL).await;
            }
        }
    }

    /// Watches one cluster after the other until `end` is cancelled, and then leaves the nodes.
    pub async fn watch_until(mut self, end: &CancellationToken, stop: &Stop) {
        let (job, events) = (self.job.clone(), self.events);
        let has_attached = tokio::select! {
            has_attached = self.watch_clusters(end, stop) => has_attached,
            never = job.follow_processes(|| choose_slowdown(events)) => never,
        };
        if has_attached {
            return;
        }

        self.skip_latest_nodes().await;
        let reason = match self.engine.info().await {
            Ok(engine) => self.explain_missing_cluster(&engine.address),
            Err(error) => {
                publish_notice(self.events, WatchNotice::NoEngine);
                error.to_string().replace('\n', "; ")
            }
        };
        publish_notice(self.events, WatchNotice::Failed { reason });
    }

    /// Returns whether joinder has attached to any node.
    async fn watch_clusters(&mut self, end: &CancellationToken, stop: &Stop) -> bool {
        let mut has_attached = false;
        while let Some(first_nodes) = end.run_until_cancelled(self.wait_for_new_nodes(None)).await {
            let name = self.current_cluster.clone().unwrap_or_default();
            let existed = first_nodes
                .iter()
                .any(|node| self.has_existed(&node.container));
            let cluster = WatchedCluster::new(name, existed, self.settings, self.events, stop);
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

    fn has_existed(&self, container: &Container) -> bool {
        self.existing_nodes
            .iter()
            .any(|node| node.id == container.id)
    }

    fn explain_missing_cluster(&self, engine: &str) -> String {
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
                format!("no node of a cluster named {name:?} has run on the engine at {engine}")
            }
            (None, None) if self.settings.plan.requires_cluster() && !self.has_skipped_any => {
                format!(
                    "no process of the job has created a cluster on the engine at {engine}; if a container or a daemon does that for the job, pass the cluster's name with --name. A `joinder run` inside the job judges its clusters itself, and needs no wrapping"
                )
            }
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
            sleep(SEARCH_INTERVAL * choose_slowdown(self.events)).await;
            let list_time = Instant::now();
            // A command may start or restart the engine.
            let Ok(containers) = self.engine.list_containers(&[]).await else {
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
        let (cluster, role) = find_cluster_and_role(&container)?;
        // The record of a cluster begins with a node of Kubernetes, which tells its image and version.
        if is_external_etcd(&container) && !has_cluster_begun {
            return None;
        }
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
        if self.overlapping_clusters.contains(cluster) {
            return false;
        }
        if !self.job.owns(container, cluster) {
            if !self.job.may_yet_claim(container) {
                self.skip(container, cluster, false);
            }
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

/// The factor for the intervals of both searches, which cause much of joinder's CPU time.
fn choose_slowdown(events: &Bus) -> u32 {
    let is_running = events.read_state(|RunState { cluster, .. }| {
        !cluster.members.is_empty() && !cluster.nodes.keys().any(|node| cluster.is_node_gone(node))
    });
    if is_running {
        SLOWDOWN_WHILE_CLUSTER_RUNS
    } else {
        1
    }
}

/// `None` unless it is a node.
fn find_cluster_and_role(container: &Container) -> Option<(&str, Role)> {
    let Membership { cluster, role } = label::find_membership(&container.labels)?;
    match role {
        EXTERNAL_ETCD_ROLE => Some((cluster, Role::Etcd)),
        name => Some((cluster, Role::from_name(name)?)),
    }
}

fn has_sampled_or_failed(run: &RunState, nodes: &[String]) -> bool {
    let is_sampled = |name: &String| {
        let node = run.cluster.nodes.get(name);
        node.is_some_and(|node| !node.has_member || run.cluster.last_sample(name).is_some())
    };
    let watch = run
        .current_case
        .as_ref()
        .and_then(|case| case.watch.as_ref());
    nodes.iter().all(is_sampled) || watch.is_some_and(|watch| watch.failure.is_some())
}
