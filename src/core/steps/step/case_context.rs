//! What all steps of a case share: its settings, the engine, and the cluster.

use std::path::{Path, PathBuf, absolute};
use std::sync::Arc;
use std::time::Duration;

use super::condition::to_attempt;
use super::{NotYet, Result, StepError};
use crate::fault::FaultManager;
use joinder_cluster::kubeadm::overrides::KubeadmOverrides;
use joinder_cluster::node::{FileOverrides, Node};
use joinder_cluster::observe::Observer;
use joinder_cluster::{Cluster, ClusterImages, CreateOptions, Topology};
use joinder_containers::engine::ContainerEngine;
use joinder_containers::engine::label::Lifetime;
use joinder_model::event::{Harm, IntentSource};
use joinder_model::state::Bus;
use joinder_model::workflow::Load;
use joinder_system::clock::Stamp;
use joinder_system::secret::Redactor;
use joinder_system::stop::Stop;
use joinder_system::wait::{WaitOptions, wait};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A case's settings, and the cluster created so far.
pub struct CaseContext {
    /// The planned nodes.
    pub topology: Topology,
    pub images: ClusterImages,
    /// The user's own binaries.
    pub overrides: FileOverrides,
    pub run_id: String,
    /// The seed for random choices that have no seed of their own.
    pub seed: u64,
    /// Should the cluster be removed when this process ends?
    pub lifetime: Lifetime,
    pub removal_timeout: Duration,
    /// Folder for the nodes' logs when a task fails: `nodes` in the case's artifacts.
    pub node_logs_dir: Option<PathBuf>,
    /// Where the cluster's kubeconfig is stored while the cluster exists.
    pub kubeconfig: Option<PathBuf>,
    /// Environment of local programs, in addition to joinder's own.
    pub env: Vec<(String, String)>,
    /// The load that joinder's clients create once etcd runs; `None` if disabled.
    pub load: Option<Load>,
    pub engine: Arc<dyn ContainerEngine>,
    pub events: Bus,
    /// The cluster, once it is created.
    pub cluster: Option<Arc<Cluster>>,
    /// The cluster in which Cluster API runs, once a step has created it.
    pub management: Option<Arc<Cluster>>,
    /// The samplers, from the start of kubeadm init.
    pub observer: Option<Observer>,
    /// Whether each control plane is inspected after kubeadm has set it up, because invariants need that.
    pub inspects_nodes: bool,
    /// When the first attempt began, if the running task is tried again after a pause.
    pub first_attempt: Option<Stamp>,
    /// Faults that outlast one step, and the proxies that record kubeadm's calls to etcd.
    pub faults: FaultManager,
    /// Changes to how kubeadm is run.
    pub kubeadm_overrides: KubeadmOverrides,
}

impl CaseContext {
    pub fn cluster(&self) -> Result<Arc<Cluster>> {
        self.cluster.clone().ok_or(StepError::NoCluster)
    }

    /// Only a case that creates nodes has an image.
    pub fn creates_nodes(&self) -> bool {
        !self.images.node.is_empty()
    }

    /// The absolute path of the cluster's kubeconfig, once a step has written it.
    pub(super) fn saved_kubeconfig(&self) -> Option<PathBuf> {
        let path = absolute(self.kubeconfig.as_ref()?).ok()?;
        (self.cluster.is_some() && path.is_file()).then_some(path)
    }

    pub fn artifacts_dir(&self) -> Option<&Path> {
        self.node_logs_dir.as_deref().and_then(Path::parent)
    }

    /// Removes the cluster's secrets from texts.
    pub fn redactor(&self) -> Redactor {
        self.cluster
            .as_deref()
            .map(Cluster::redactor)
            .unwrap_or_default()
    }

    /// The cluster's version of Kubernetes, or that of the node image before the nodes exist. `None` if it is not known yet, or
    /// the cluster has only etcd.
    pub fn kubernetes_version(&self) -> Option<&str> {
        let version = match &self.cluster {
            Some(cluster) => &cluster.kubernetes,
            None => self.images.kubernetes.as_ref()?,
        };

        // A cluster with only etcd has an empty version.
        if version.is_empty() {
            None
        } else {
            Some(version)
        }
    }

    /// How to create nodes of this case.
    pub(super) fn create_options<'a>(
        &'a self,
        topology: &'a Topology,
        stop: &'a Stop,
    ) -> CreateOptions<'a> {
        CreateOptions {
            topology,
            images: &self.images,
            overrides: &self.overrides,
            run_id: &self.run_id,
            lifetime: self.lifetime,
            kubeconfig: self.kubeconfig.as_deref(),
            engine: &self.engine,
            events: &self.events,
            stop,
        }
    }

    /// Calls `check` repeatedly until it succeeds, and then publishes `condition`, which says in words what was awaited, as a
    /// note. Fails when `limit` has passed or the step is stopped.
    pub(super) async fn wait_until(
        &self,
        condition: &str,
        limit: Duration,
        stop: &Stop,
        check: impl AsyncFn() -> Result<(), NotYet>,
    ) -> Result<()> {
        let wait_options = WaitOptions {
            limit,
            interval: POLL_INTERVAL,
            stop: stop.soft.clone(),
        };
        wait(condition, &wait_options, || async {
            to_attempt(check().await)
        })
        .await?;

        self.events.note(condition);
        Ok(())
    }

    /// Announces that a step is about to stop the node's etcd, and keeps it down until [`Self::release_etcd`].
    pub(super) fn intend_etcd_outage(&self, node: &Node) {
        let (nodes, harm) = (vec![node.name.clone()], Harm::OF_STOP);
        self.events
            .publish(IntentSource::Step.begin(nodes, &harm, Stamp::now()));
    }

    pub(super) fn release_etcd(&self, node: &Node) {
        self.events
            .publish(IntentSource::Step.end(Some(&node.name)));
    }

    /// Awaits `work`, which stops the node's etcd for a while.
    pub(super) async fn with_intended_etcd_outage<T>(
        &self,
        node: &Node,
        work: impl Future<Output = T>,
    ) -> T {
        self.intend_etcd_outage(node);
        let result = work.await;
        self.release_etcd(node);
        result
    }

    /// Starts watching the nodes, once.
    pub fn start_observer(&mut self, cluster: &Cluster) {
        self.observer.get_or_insert_with(|| {
            if cluster.kubeadm_settings.is_fast {
                Observer::start_for_fast_cluster(&cluster.nodes, &self.events)
            } else {
                Observer::start(&cluster.nodes, &self.events)
            }
        });
    }
}
