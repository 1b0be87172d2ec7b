//! A running cluster.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::{fmt, io};

use super::etcd::external_etcd::ExternalEtcd;
use super::layout::addresses::ClusterNetwork;
use super::layout::node_settings::MergedNodeSettings;
use super::layout::pod_subnet::PodRanges;
use super::layout::topology::{KubeadmSettings, PlannedNode, Topology};
use super::networking::load_balancer::LoadBalancer;
use super::node::Node;
use joinder_containers::engine::api::Subnet;
use joinder_model::event::{Event, Role};
use joinder_model::state::Bus;
use joinder_model::workflow::NodeSettings;
use joinder_system::{lock, random};

/// A running cluster.
#[derive(Clone)]
pub struct Cluster {
    pub name: String,
    /// In the order of their indexes; the first one is a control plane.
    pub nodes: Vec<Arc<Node>>,
    pub network: ClusterNetwork,
    /// The workflow's `cluster.nodes`.
    pub(super) node_settings: Vec<NodeSettings>,
    /// `HOST:PORT` that leads to an API server.
    pub endpoint: String,
    /// The port on the host's 127.0.0.1 that leads to the load balancer, or else to the first control plane.
    pub host_port: u16,
    /// The nodes' Kubernetes version.
    pub kubernetes: String,
    /// Tag of etcd's image; `None`: kubeadm's default.
    pub etcd_tag: Option<String>,
    /// The kubeadm versions of the nodes that do not have the cluster's, by name.
    pub skew: BTreeMap<String, String>,
    pub kubeadm_settings: KubeadmSettings,
    pub secrets: Secrets,
    /// How each node's etcd was last started, if the cluster is etcd alone.
    pub(super) etcd_starts: Arc<Mutex<BTreeMap<String, EtcdStart>>>,
    /// Its nodes that were not running when joinder connected to it.
    pub absent: Vec<AbsentNode>,
    /// Empty if joinder has only connected to the cluster.
    pub(super) pod_ranges: PodRanges,
    pub load_balancer: Option<Arc<LoadBalancer>>,
    pub external_etcd: Option<ExternalEtcd>,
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
    pub fn random() -> io::Result<Self> {
        // a bootstrap token looks like `abcdef.0123456789abcdef`
        let token_id = random::word(6)?;
        let token_secret = random::word(16)?;
        Ok(Self {
            token: format!("{token_id}.{token_secret}"),
            certificate_key: random::hex(32)?,
        })
    }
}

/// etcd's `--initial-cluster-state`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InitialClusterState {
    /// The member is one of those that the cluster begins with.
    New,
    /// The member joins a cluster that already exists.
    Existing,
}

/// How a node's etcd starts, if the cluster is etcd alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdStart {
    /// `NAME=URL`, one for each member.
    pub initial_cluster: Vec<String>,
    pub cluster_state: InitialClusterState,
    /// How often the node was made a member before. Each time it gets a new data folder, so that old data cannot interfere.
    pub earlier_memberships: u32,
}

/// A node that does not run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AbsentNode {
    pub name: String,
    pub role: Role,
    pub index: u8,
    /// The state of its container, in words that can follow "is": `paused`, `exited`.
    pub state: String,
}

impl fmt::Display for AbsentNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} does not run: it is {}", self.name, self.state)
    }
}

/// The nodes of a cluster, by whether their containers run.
pub struct NodesByState {
    pub running: Vec<Arc<Node>>,
    pub absent: Vec<AbsentNode>,
}

impl Cluster {
    /// The first control plane, or the first node if the cluster is etcd alone.
    ///
    /// # Panics
    /// Never: a cluster has at least one node.
    pub fn first_node(&self) -> &Arc<Node> {
        &self.nodes[0]
    }

    /// The subnet of the nodes' network.
    pub(super) fn subnet(&self) -> Subnet {
        self.network.subnet
    }

    /// Describes this cluster as a [`Topology`] with its name, nodes and network. All other fields have their defaults.
    pub fn as_topology(&self) -> Topology {
        let nodes = self.nodes.iter().map(|node| PlannedNode::from_node(node));
        Topology {
            name: self.name.clone(),
            nodes: nodes.collect(),
            network: self.network.options,
            ..Topology::default()
        }
    }

    /// Publishes a `NodeUp` event for each node. This is needed if another process has started the nodes.
    pub fn announce_nodes(&self, events: &Bus) {
        for node in &self.nodes {
            events.publish(Event::NodeUp {
                node: node.name.clone(),
                address: node.address,
                role: Some(node.role),
            });
        }
    }

    /// Returns the workflow's settings for this particular node, merged from all entries of `cluster.nodes` that select it.
    pub fn settings_of(&self, node: &Node) -> MergedNodeSettings {
        MergedNodeSettings::for_node(&self.node_settings, &node.name, node.role)
    }

    /// Returns the version of kubeadm on a node. This is the cluster's version, unless `skew` lists another for the node.
    pub fn kubeadm_version_on(&self, node: &str) -> &str {
        self.skew.get(node).unwrap_or(&self.kubernetes)
    }

    /// Is it etcd alone, without Kubernetes?
    pub fn is_etcd_only(&self) -> bool {
        self.first_node().role == Role::Etcd
    }

    /// The nodes that can have an etcd member, in the order of their indexes.
    pub fn member_nodes(&self) -> impl Iterator<Item = &Arc<Node>> {
        self.nodes.iter().filter(|node| match self.external_etcd {
            Some(ExternalEtcd::Services { role, .. }) => node.role == role,
            _ => node.role.has_member(),
        })
    }

    /// Asks the engine which nodes still run, and lists the others as absent.
    ///
    /// This is meant for finding etcd's members, so a stopped worker still counts as running. So does a node that the
    /// engine cannot inspect.
    pub async fn running_and_absent_nodes(&self) -> NodesByState {
        let mut running = Vec::new();
        let mut absent = self.absent.clone();

        for node in &self.nodes {
            match node.container_problem().await {
                Ok(Some(problem)) if node.role.has_member() => {
                    absent.push(AbsentNode {
                        name: node.name.clone(),
                        role: node.role,
                        index: node.index,
                        state: problem.state(),
                    });
                }
                _ => running.push(node.clone()),
            }
        }
        NodesByState { running, absent }
    }

    /// The control planes in the order of their indexes.
    pub fn control_planes(&self) -> impl Iterator<Item = &Arc<Node>> {
        self.nodes
            .iter()
            .filter(|node| node.role == Role::ControlPlane)
    }

    /// Records the flags with which the node's etcd is to start as a new member, in a cluster without Kubernetes.
    /// `initial_cluster` becomes etcd's `--initial-cluster`.
    pub fn begin_membership(
        &self,
        node: &str,
        initial_cluster: Vec<String>,
        cluster_state: InitialClusterState,
    ) {
        let mut starts = lock(&self.etcd_starts);
        // A node can be removed from etcd and added again. Each such membership gets its own data folder, so they are
        // counted.
        let earlier_memberships = match starts.get(node) {
            Some(previous) => previous.earlier_memberships + 1,
            None => 0,
        };

        let start = EtcdStart {
            initial_cluster,
            cluster_state,
            earlier_memberships,
        };
        starts.insert(node.to_owned(), start);
    }

    /// How the node's etcd starts; `None` if the node was never a member.
    pub fn etcd_start(&self, node: &str) -> Option<EtcdStart> {
        lock(&self.etcd_starts).get(node).cloned()
    }
}

/// The tag of etcd's image, as kubeadm names it.
pub fn etcd_tag(version: &str) -> String {
    format!("{version}-0")
}
