//! A running cluster, and why one could not be created.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex};

use thiserror::Error;

use super::load_balancer::LoadBalancer;
use super::pod_subnet::{PodRanges, PodSubnetError};
use super::topology::Settings;
use crate::agent::pki::PkiError;
use crate::cluster::node::{Node, NodeError, Role};
use crate::engine::RuntimeError;
use crate::sys::{lock, random};

/// A running cluster.
#[derive(Clone)]
pub struct Cluster {
    /// Its name.
    pub name: String,
    /// Its nodes in the order of their indexes; the first one is a control plane.
    pub nodes: Vec<Arc<Node>>,
    /// `IP:PORT` that leads to an API server: the load balancer's, or the first control plane's.
    pub endpoint: String,
    /// The same endpoint on the host's 127.0.0.1.
    pub host_port: u16,
    /// The nodes' Kubernetes version.
    pub kubernetes: String,
    /// Tag of etcd's image; `None`: kubeadm's default.
    pub etcd_tag: Option<String>,
    /// The kubeadm versions of nodes that differ from it.
    pub skew: BTreeMap<String, String>,
    /// Settings for kubeadm.
    pub kubeadm: Settings,
    /// Its secrets.
    pub secrets: Secrets,
    /// How each node's etcd was last started, if the cluster is etcd alone.
    pub starts: Arc<Mutex<BTreeMap<String, Start>>>,
    /// Its nodes that were not running when joinder connected to it.
    pub absent: Vec<Absent>,
    /// The range of each node's pods; empty if joinder has only connected to the cluster.
    pub(super) pod_ranges: PodRanges,
    pub(super) load_balancer: Option<Arc<LoadBalancer>>,
    /// URL of an external etcd.
    pub external_etcd: Option<String>,
}

/// A cluster's secrets; each cluster gets new ones.
#[derive(Clone, Debug, Default)]
pub struct Secrets {
    /// Bootstrap token.
    pub token: String,
    /// Key of the uploaded certificates.
    pub certificate_key: String,
}

impl Secrets {
    pub(super) fn random() -> std::io::Result<Self> {
        Ok(Self {
            token: format!("{}.{}", random::word(6)?, random::word(16)?),
            certificate_key: random::hex(32)?,
        })
    }
}

/// The member list that a node's etcd starts with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Start {
    /// `NAME=URL`, one for each member.
    pub cluster: Vec<String>,
    /// Is it one of the members that the cluster begins with?
    pub founds: bool,
    /// How often the node was made a member before. Each time it gets a new data folder, so that old data cannot interfere.
    pub before: u32,
}

/// A node that does not run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Absent {
    /// Its name.
    pub name: String,
    /// Its role.
    pub role: Role,
    /// Its index in the cluster.
    pub index: u8,
    /// The state of its container, in the engine's words.
    pub state: String,
}

impl fmt::Display for Absent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} does not run: it is {}", self.name, self.state)
    }
}

impl Cluster {
    /// The first control plane, or the first node if the cluster is etcd alone.
    ///
    /// # Panics
    /// Never: a cluster has at least one node.
    pub fn first(&self) -> &Arc<Node> {
        &self.nodes[0]
    }

    /// The version of kubeadm on a node.
    pub fn kubeadm_on(&self, node: &str) -> &str {
        self.skew.get(node).unwrap_or(&self.kubernetes)
    }

    /// Is it etcd alone, without Kubernetes?
    pub fn is_etcd_alone(&self) -> bool {
        self.first().role == Role::Etcd
    }

    /// The nodes that can have an etcd member, in the order of their indexes.
    pub fn with_member(&self) -> impl Iterator<Item = &Arc<Node>> {
        self.nodes.iter().filter(|node| node.role.has_member())
    }

    /// The nodes whose containers run, and the nodes with a member whose containers do not.
    pub async fn running(&self) -> (Vec<Arc<Node>>, Vec<Absent>) {
        let (mut running, mut absent) = (Vec::new(), self.absent.clone());
        for node in &self.nodes {
            match node.trouble().await {
                Ok(Some(state)) if node.role.has_member() => {
                    absent.push(Absent {
                        name: node.name.clone(),
                        role: node.role,
                        index: node.index,
                        state,
                    });
                }
                _ => running.push(node.clone()),
            }
        }
        (running, absent)
    }

    /// The control planes in the order of their indexes.
    pub fn control_planes(&self) -> impl Iterator<Item = &Arc<Node>> {
        self.nodes
            .iter()
            .filter(|node| node.role == Role::ControlPlane)
    }

    /// Sets the member list for the next start of the node's etcd, which also gets a new data folder.
    pub fn begin_member(&self, node: &str, cluster: Vec<String>, founds: bool) {
        let mut starts = lock(&self.starts);
        let before = starts.get(node).map_or(0, |start| start.before + 1);
        starts.insert(
            node.to_owned(),
            Start {
                cluster,
                founds,
                before,
            },
        );
    }

    /// The member list that the node's etcd starts with; `None` if the node was never a member.
    pub fn start_of(&self, node: &str) -> Option<Start> {
        lock(&self.starts).get(node).cloned()
    }
}

/// The tag of etcd's image, as kubeadm names it.
pub(crate) fn etcd_tag(version: &str) -> String {
    format!("{version}-0")
}

/// Why a cluster could not be created. What was already made still exists: [`super::remove`] removes it by its run label.
#[derive(Debug, Error)]
pub enum CreateError {
    /// A cluster, container or network has a name that this one needs.
    #[error("{0}")]
    Taken(String),
    /// The engine reported an error.
    #[error(transparent)]
    Engine(#[from] RuntimeError),
    /// A node did not start.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// The pods' subnet has no range for each node.
    #[error(transparent)]
    PodSubnet(#[from] PodSubnetError),
    /// Certificates could not be made.
    #[error(transparent)]
    Pki(#[from] PkiError),
    /// Ids and secrets could not be made.
    #[error("cannot read random bytes: {0}")]
    Random(#[from] std::io::Error),
    /// It was stopped.
    #[error("creating the cluster was stopped")]
    Stopped,
}
