//! Finds the existing clusters, only by labels.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;

use super::load_balancer::LoadBalancer;
use super::node::{Node, NodeError, NodeIdentity, Role, path};
use super::running::{AbsentNode, Cluster, Secrets, etcd_tag};
use super::topology::KubeadmSettings;
use crate::engine::label::{self, Labels};
use crate::engine::{Container, ContainerEngine, EngineError};

/// The role label of a load balancer, as in kind and kinder.
pub(super) const LOAD_BALANCER_ROLE: &str = "external-load-balancer";

/// The role label of an external etcd, as in kinder.
pub(super) const EXTERNAL_ETCD_ROLE: &str = "external-etcd";

/// The containers of an existing cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExistingCluster {
    pub name: String,
    /// The run that made it.
    pub run_id: String,
    /// The process that it is removed with, if any.
    pub owner: Option<String>,
    /// By index, control planes first.
    pub nodes: Vec<Container>,
    pub load_balancer: Option<Container>,
    pub external_etcd: Option<Container>,
}

impl ExistingCluster {
    /// The cluster that a container with these labels belongs to, still without containers.
    fn from_labels(labels: &Labels) -> Self {
        Self {
            name: label_or_empty(labels, label::CLUSTER),
            run_id: label_or_empty(labels, label::RUN),
            owner: labels.get(label::OWNER).cloned(),
            nodes: Vec::new(),
            load_balancer: None,
            external_etcd: None,
        }
    }

    fn add_container(&mut self, container: Container) {
        match label_or_empty(&container.labels, label::ROLE).as_str() {
            role if Role::from_name(role).is_some() => self.nodes.push(container),
            LOAD_BALANCER_ROLE => self.load_balancer = Some(container),
            EXTERNAL_ETCD_ROLE => self.external_etcd = Some(container),
            _ => {}
        }
    }

    fn describe_node_states(&self) -> String {
        let states: Vec<String> = self
            .nodes
            .iter()
            .map(|node| format!("{} {}", node.name, node.state))
            .collect();
        states.join(", ")
    }

    /// The container at the cluster's endpoint, with its address and ports: the load balancer if it has an address, or else the
    /// first node.
    async fn find_endpoint_container(
        &self,
        first_node: &Node,
        runtime: &dyn ContainerEngine,
    ) -> Result<Container, EngineError> {
        let node_container = runtime.inspect_container(&first_node.name).await?;

        if let Some(listed) = &self.load_balancer {
            let load_balancer = runtime.inspect_container(&listed.name).await?;
            if load_balancer.address.is_some() {
                return Ok(load_balancer);
            }
        }
        Ok(node_container)
    }

    async fn find_etcd_tag(
        &self,
        runtime: &dyn ContainerEngine,
    ) -> Result<Option<String>, EngineError> {
        let Some(image) = runtime.inspect_image(&self.nodes[0].image).await? else {
            return Ok(None);
        };
        Ok(image
            .labels
            .get(label::ETCD)
            .map(|version| etcd_tag(version)))
    }

    async fn find_external_etcd_url(
        &self,
        runtime: &dyn ContainerEngine,
    ) -> Result<Option<String>, EngineError> {
        let Some(listed) = &self.external_etcd else {
            return Ok(None);
        };
        let address = runtime.inspect_container(&listed.name).await?.address;
        Ok(address.map(external_etcd_url))
    }
}

pub(super) fn external_etcd_url(address: Ipv4Addr) -> String {
    format!("http://{address}:{}", path::ETCD_CLIENT_PORT)
}

/// Why a cluster cannot be used.
#[derive(Debug, Error)]
pub enum InventoryError {
    #[error("no cluster {name:?}; {}", describe_existing(.others))]
    NoSuchCluster {
        name: String,
        /// The names of the existing clusters.
        others: Vec<String>,
    },
    #[error("cluster {name:?} has no running control plane or etcd node: {states}")]
    Down { name: String, states: String },
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Node(#[from] NodeError),
}

fn describe_existing(clusters: &[String]) -> String {
    if clusters.is_empty() {
        "there are no clusters".to_owned()
    } else {
        format!("there are: {}", clusters.join(", "))
    }
}

/// All clusters, sorted by name.
pub async fn list_clusters(
    runtime: &dyn ContainerEngine,
) -> Result<Vec<ExistingCluster>, EngineError> {
    let mut by_name = BTreeMap::new();
    for container in runtime
        .list_containers(&[label::CLUSTER.to_owned()])
        .await?
    {
        let name = label_or_empty(&container.labels, label::CLUSTER);
        let cluster = by_name
            .entry(name)
            .or_insert_with(|| ExistingCluster::from_labels(&container.labels));
        cluster.add_container(container);
    }

    for cluster in by_name.values_mut() {
        cluster.nodes.sort_by_key(node_index);
    }
    Ok(by_name.into_values().collect())
}

/// The cluster of this name.
///
/// # Errors
/// [`InventoryError::NoSuch`] with the names of the existing clusters.
pub async fn find_cluster(
    runtime: &dyn ContainerEngine,
    name: &str,
) -> Result<ExistingCluster, InventoryError> {
    let mut others = Vec::new();
    for cluster in list_clusters(runtime).await? {
        if cluster.name == name {
            return Ok(cluster);
        }
        others.push(cluster.name);
    }

    Err(InventoryError::NoSuchCluster {
        name: name.to_owned(),
        others,
    })
}

/// Connects to the running nodes of an existing cluster; the others are listed in [`Cluster::absent`].
pub async fn attach(
    runtime: &Arc<dyn ContainerEngine>,
    name: &str,
    limit: Duration,
) -> Result<Cluster, InventoryError> {
    let existing = find_cluster(runtime.as_ref(), name).await?;

    let AttachedNodes { nodes, absent } = attach_nodes(runtime, &existing.nodes, limit).await?;
    let Some(first_node) = nodes.first().filter(|node| node.role.has_member()) else {
        return Err(InventoryError::Down {
            name: name.to_owned(),
            states: existing.describe_node_states(),
        });
    };

    let endpoint = existing
        .find_endpoint_container(first_node, runtime.as_ref())
        .await?;
    let endpoint_address = endpoint.address.unwrap_or(first_node.address);
    let kubernetes = match first_node.role {
        Role::Etcd => String::new(),
        Role::ControlPlane | Role::Worker => first_node
            .read_kubernetes_version()
            .await
            .unwrap_or_default(),
    };
    let etcd_tag = existing.find_etcd_tag(runtime.as_ref()).await?;
    let external_etcd = existing.find_external_etcd_url(runtime.as_ref()).await?;
    let load_balancer = existing
        .load_balancer
        .map(|container| Arc::new(LoadBalancer::existing(container.name, runtime.clone())));

    Ok(Cluster {
        name: existing.name,
        nodes,
        endpoint: format!("{endpoint_address}:{}", path::API_PORT),
        host_port: endpoint.ports.get(&path::API_PORT).copied().unwrap_or(0),
        kubernetes,
        skew: BTreeMap::new(),
        etcd_tag,
        kubeadm_settings: KubeadmSettings::default(),
        // they are not stored: a later join makes new ones with kubeadm
        secrets: Secrets::default(),
        etcd_starts: Arc::default(),
        absent,
        pod_ranges: BTreeMap::new(),
        load_balancer,
        external_etcd,
    })
}

#[derive(Default)]
struct AttachedNodes {
    nodes: Vec<Arc<Node>>,
    absent: Vec<AbsentNode>,
}

async fn attach_nodes(
    runtime: &Arc<dyn ContainerEngine>,
    containers: &[Container],
    limit: Duration,
) -> Result<AttachedNodes, InventoryError> {
    let mut attached = AttachedNodes::default();
    for container in containers {
        if container.state != "running" {
            attached
                .absent
                .push(absent_node(container, &container.state));
            continue;
        }

        match attach_node(runtime, container, limit).await? {
            Some(node) => attached.nodes.push(Arc::new(node)),
            None => attached
                .absent
                .push(absent_node(container, "without an address")),
        }
    }
    Ok(attached)
}

/// Connects to a running node container; `None` if it has no address.
pub(super) async fn attach_node(
    runtime: &Arc<dyn ContainerEngine>,
    listed: &Container,
    limit: Duration,
) -> Result<Option<Node>, InventoryError> {
    let inspected = runtime.inspect_container(&listed.name).await?;
    let Some(address) = inspected.address else {
        return Ok(None);
    };

    let identity = NodeIdentity {
        role: node_role(listed),
        index: node_index(&inspected),
        name: inspected.name,
        address,
    };
    let node = Node::attach(identity, runtime, limit).await?;
    Ok(Some(node))
}

fn absent_node(container: &Container, state: &str) -> AbsentNode {
    AbsentNode {
        name: container.name.clone(),
        role: node_role(container),
        index: node_index(container),
        state: state.to_owned(),
    }
}

/// The role in its label; default: control plane.
pub(super) fn node_role(container: &Container) -> Role {
    container
        .labels
        .get(label::ROLE)
        .and_then(|role| Role::from_name(role))
        .unwrap_or(Role::ControlPlane)
}

/// The index in its label; without one, it sorts last.
pub(super) fn node_index(container: &Container) -> u8 {
    container
        .labels
        .get(label::INDEX)
        .and_then(|index| index.parse().ok())
        .unwrap_or(u8::MAX)
}

fn label_or_empty(labels: &Labels, key: &str) -> String {
    labels.get(key).cloned().unwrap_or_default()
}
