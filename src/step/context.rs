//! The environment of the steps.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use super::{Result, StepError};
use crate::cluster::node::{Node, Overrides};
use crate::cluster::observe::Observer;
use crate::cluster::{Cluster, Creation, Images, NewControlPlane, Topology};
use crate::engine::Runtime;
use crate::engine::label::Lifetime;
use crate::event::Work;
use crate::fault::Faults;
use crate::kubeadm::config::Shared;
use crate::kubeadm::overrides::KubeadmOverrides;
use crate::kubeadm::version_rules::Policy;
use crate::kubeadm::{Kubeadm, KubeadmError};
use crate::state::Bus;
use crate::sys::clock::Stamp;
use crate::sys::redact::Redactor;
use crate::sys::stop::Stop;
use crate::sys::wait::{Attempt, Patience, patience, wait};
use crate::workflow::Load;

/// Interval between two checks while waiting.
const EVERY: Duration = Duration::from_millis(500);

/// A run's settings, and the cluster created so far.
pub struct World {
    /// The planned nodes.
    pub topology: Topology,
    /// The images of the nodes.
    pub images: Images,
    /// The user's own binaries.
    pub overrides: Overrides,
    /// The run's ID.
    pub run: String,
    /// The seed for random choices that have no seed of their own.
    pub seed: u64,
    /// Should the cluster be removed when this process ends?
    pub lifetime: Lifetime,
    /// Time limit for removing the cluster.
    pub removal: Duration,
    /// Folder for the nodes' logs when a task fails: `nodes` in the case's artifacts.
    pub logs: Option<PathBuf>,
    /// Where the cluster's kubeconfig is stored while the cluster exists.
    pub kubeconfig: Option<PathBuf>,
    /// Environment of local programs, in addition to joinder's own.
    pub env: Vec<(String, String)>,
    /// The load that joinder's clients create once etcd runs; `None` if disabled.
    pub load: Option<Load>,
    /// The engine.
    pub runtime: Arc<dyn Runtime>,
    /// Receives all events.
    pub events: Bus,
    /// The cluster, once it is created.
    pub cluster: Option<Arc<Cluster>>,
    /// The cluster in which Cluster API runs, once a step has created it.
    pub management: Option<Arc<Cluster>>,
    /// The samplers, from the start of kubeadm init.
    pub observer: Option<Observer>,
    /// Whether each control plane is inspected after kubeadm has set it up, because invariants need that.
    pub inspects_nodes: bool,
    /// Faults that outlast one step, and the proxies that record kubeadm's calls to etcd.
    pub faults: Faults,
    /// Changes to how kubeadm is run.
    pub kubeadm_overrides: KubeadmOverrides,
}

impl World {
    /// The cluster.
    ///
    /// # Errors
    /// [`StepError::NoCluster`].
    pub fn cluster(&self) -> Result<Arc<Cluster>> {
        self.cluster.clone().ok_or(StepError::NoCluster)
    }

    /// The folder of the case's artifacts.
    pub fn artifacts(&self) -> Option<&Path> {
        self.logs.as_deref().and_then(Path::parent)
    }

    /// Removes the cluster's secrets from texts.
    pub fn redactor(&self) -> Redactor {
        self.cluster
            .as_deref()
            .map(Cluster::redactor)
            .unwrap_or_default()
    }

    /// The Kubernetes version, if it is known before the nodes are created.
    pub fn kubernetes(&self) -> Option<&str> {
        let made = self
            .cluster
            .as_ref()
            .map(|cluster| cluster.kubernetes.as_str())
            .or(self.images.kubernetes.as_deref());
        // empty for clusters with only etcd
        made.filter(|version| !version.is_empty())
    }

    /// How to create nodes of this world.
    pub(super) fn creation<'a>(&'a self, topology: &'a Topology, stop: &'a Stop) -> Creation<'a> {
        Creation {
            topology,
            images: &self.images,
            overrides: &self.overrides,
            run: &self.run,
            lifetime: self.lifetime,
            kubeconfig: self.kubeconfig.as_deref(),
            runtime: &self.runtime,
            events: &self.events,
            stop,
        }
    }

    /// Waits until a check succeeds, and reports it.
    pub(super) async fn until(
        &self,
        what: &str,
        limit: Duration,
        stop: &Stop,
        check: impl AsyncFn() -> Result<(), String>,
    ) -> Result<()> {
        let patience = Patience {
            limit,
            every: EVERY,
            stop: stop.soft.clone(),
        };
        wait(what, &patience, || async {
            check().await.map_or_else(Attempt::NotYet, Attempt::Done)
        })
        .await?;
        self.events.note(what);
        Ok(())
    }

    /// Starts watching the nodes, once.
    pub fn watch(&mut self, cluster: &Cluster) {
        if self.observer.is_none() {
            self.observer = Some(Observer::start(&cluster.nodes, &self.events));
        }
    }
}

/// What kubeadm commands in one cluster have in common.
pub(super) struct Commands {
    pub(super) shared: Shared,
    policy: Policy,
    /// For nodes with another kubeadm version.
    others: BTreeMap<String, Policy>,
    pub(super) kubeadm: Kubeadm,
    inspects_nodes: bool,
}

impl Commands {
    pub(super) fn of(world: &World, cluster: &Cluster, stop: &Stop) -> Result<Self> {
        let overrides = &world.kubeadm_overrides;
        let policy = |node: &String, version: &str| {
            overrides
                .policy(version)
                .map_err(|why| KubeadmError::Config {
                    node: node.clone(),
                    why,
                })
        };
        let others = cluster
            .skew
            .iter()
            .map(|(node, version)| Ok((node.clone(), policy(node, version)?)));
        Ok(Self {
            shared: Shared {
                kubernetes: cluster.kubernetes.clone(),
                etcd_tag: cluster.etcd_tag.clone(),
                settings: cluster.kubeadm.clone(),
                name: cluster.name.clone(),
                endpoint: cluster.endpoint.clone(),
                secrets: cluster.secrets.clone(),
                external_etcd: cluster.external_etcd.clone(),
                patience: patience(),
                kubeadm_overrides: overrides.clone(),
            },
            policy: policy(&cluster.first().name, &cluster.kubernetes)?,
            others: others.collect::<Result<_, KubeadmError>>()?,
            kubeadm: Kubeadm {
                events: world.events.clone(),
                redact: cluster.redactor(),
                stop: stop.clone(),
                level: overrides.level(),
            },
            inspects_nodes: world.inspects_nodes,
        })
    }

    /// The rules for the kubeadm version on a node.
    pub(super) fn policy(&self, node: &Node) -> &Policy {
        self.others.get(&node.name).unwrap_or(&self.policy)
    }

    /// Inspects a control plane on which kubeadm has succeeded, if invariants need that. `began`: when the `work` began.
    pub(super) async fn inspect(&self, cluster: &Cluster, node: &Node, work: Work, began: Stamp) {
        if self.inspects_nodes {
            let has_member = cluster.has_member(node)
                && self
                    .shared
                    .kubeadm_overrides
                    .cluster_setting("/etcd/external")
                    .is_none();
            NewControlPlane {
                cluster,
                node,
                work,
                began,
                has_member,
            }
            .inspect(&self.kubeadm.events, &self.kubeadm.stop)
            .await;
        }
    }

    /// Waits until the Node object has its `podCIDR`. That is not kubeadm's work, so the step does not fail without it.
    pub(super) async fn wait_for_pod_cidr(&self, node: &Node) {
        if let Some(Err(error)) = self
            .kubeadm
            .stop
            .soft
            .run_until_cancelled(node.wait_for_pod_cidr())
            .await
        {
            self.kubeadm.events.warn(format!(
                "{} has no podCIDR yet ({error}); see `journalctl -u joinder-pod-cidr` there",
                node.name
            ));
        }
    }

    /// For API servers, which become ready some seconds after kubeadm has ended.
    pub(super) fn patience(&self) -> Patience {
        Patience {
            limit: Duration::from_mins(2),
            every: Duration::from_millis(200),
            stop: self.kubeadm.stop.soft.clone(),
        }
    }
}
