//! Finds the existing clusters, only by labels.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;

use super::etcd::external_etcd::ExternalEtcd;
use super::layout::addresses::{ClusterNetwork, Host, NetworkOptions};
use super::layout::configured_endpoint::effective_endpoint;
use super::layout::topology::{KubeadmSettings, Topology};
use super::networking::load_balancer::LoadBalancer;
use super::node::{Node, NodeError, NodeIdentity, path};
use super::running_cluster::{AbsentNode, Cluster, NodesByState, Secrets, etcd_tag};
use joinder_containers::engine::api::Subnet;
use joinder_containers::engine::label::{self, Labels};
use joinder_containers::engine::{Container, ContainerEngine, EngineError};
use joinder_model::event::Role;
use joinder_model::workflow::{ClusterSpec, Endpoint, IpVersion};

/// The role label of a load balancer, as in kind and kinder.
pub(super) const LOAD_BALANCER_ROLE: &str = "external-load-balancer";

/// The role label of an external etcd, as in kinder.
pub(super) const EXTERNAL_ETCD_ROLE: &str = "external-etcd";

/// The host port of a cluster whose endpoint is not published on the host.
const NO_HOST_PORT: u16 = 0;

/// How an existing cluster is reached.
struct ClusterAccess {
    network: ClusterNetwork,
    /// The port on the host that leads to an API server.
    host_port: u16,
}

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

    /// Adds a container as a node, the load balancer or the external etcd, according to its role label. Helper containers
    /// with other roles are ignored.
    fn add_container(&mut self, container: Container) {
        let role = label_or_empty(&container.labels, label::ROLE);
        let is_node = Role::from_name(&role).is_some();

        if is_node {
            self.nodes.push(container);
        } else if role == LOAD_BALANCER_ROLE {
            self.load_balancer = Some(container);
        } else if role == EXTERNAL_ETCD_ROLE {
            self.external_etcd = Some(container);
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

    /// Returns the workflow settings that this cluster was created from, which its nodes keep in a label.
    pub fn spec(&self) -> ClusterSpec {
        if let Some(first_node) = self.nodes.first()
            && let Some(spec) = stored_spec(first_node)
        {
            return spec;
        }

        // the nodes of joinder 0.2.0 have no such label
        ClusterSpec {
            load_balancer: Some(self.load_balancer.is_some()),
            ..ClusterSpec::default()
        }
    }

    /// Finds the cluster's network, and the port on the host that leads to an API server.
    async fn find_access(
        &self,
        first_node: &Node,
        engine: &dyn ContainerEngine,
    ) -> Result<ClusterAccess, EngineError> {
        // Unlike a listed container, an inspected one has its address and ports.
        let node = engine.inspect_container(&first_node.name).await?;
        let load_balancer = self.inspect_reachable_load_balancer(engine).await?;

        let mut options = NetworkOptions::from_spec(&self.spec());
        // if the cluster's load balancer is gone or has no address, the first node takes its place
        if load_balancer.is_none() && options.endpoint.has_load_balancer() {
            options.endpoint = Endpoint::FirstNode;
            options.endpoint_port = options.api_port;
        }
        let network = ClusterNetwork {
            name: self.name.clone(),
            // a node that has just stopped has no address, so the subnet is unknown then
            subnet: Subnet::containing(node.address.unwrap_or(Ipv4Addr::UNSPECIFIED)),
            options,
        };

        let published_port = match &load_balancer {
            Some(container) => container.ports.get(&options.endpoint_port),
            None => node.ports.get(&options.api_port),
        };
        Ok(ClusterAccess {
            network,
            host_port: published_port.copied().unwrap_or(NO_HOST_PORT),
        })
    }

    /// Returns `None` if the cluster has no load balancer, or if its container has no address.
    async fn inspect_reachable_load_balancer(
        &self,
        engine: &dyn ContainerEngine,
    ) -> Result<Option<Container>, EngineError> {
        let Some(listed) = &self.load_balancer else {
            return Ok(None);
        };

        let inspected = engine.inspect_container(&listed.name).await?;
        if inspected.address.is_none() {
            return Ok(None);
        }
        Ok(Some(inspected))
    }

    /// The tag of etcd's image, from a label of the node image. Returns `None` if that image was removed or has no such label.
    async fn find_etcd_tag(
        &self,
        engine: &dyn ContainerEngine,
    ) -> Result<Option<String>, EngineError> {
        let Some(node_image) = engine.inspect_image(&self.nodes[0].image).await? else {
            return Ok(None);
        };
        let etcd_version = node_image.labels.get(label::ETCD);
        Ok(etcd_version.map(|version| etcd_tag(version)))
    }
}

pub(super) fn external_etcd_url(network: &ClusterNetwork) -> String {
    let address = Host::EXTERNAL_ETCD.address(network.subnet, IpVersion::V4);
    format!("http://{address}:{}", path::ETCD_CLIENT_PORT)
}

/// Reads the workflow's cluster settings from a node container's label. Returns `None` if that is missing or invalid.
pub(super) fn stored_spec(node: &Container) -> Option<ClusterSpec> {
    serde_json::from_str(node.labels.get(label::SPEC)?).ok()
}

/// Returns the address by which the cluster knows a container, or `None` if the container has no address.
///
/// This is its IPv4 address, unless it is a node of a cluster that prefers IPv6. The IPv6 address is derived from the
/// IPv4 one.
pub fn advertised_address(container: &Container) -> Option<IpAddr> {
    let ipv4_address = container.address?;
    let family = stored_spec(container).and_then(|spec| spec.ip_family);

    let subnet = Subnet::containing(ipv4_address);
    let ip_version = family.unwrap_or_default().primary();
    Some(Host::with_address(ipv4_address).address(subnet, ip_version))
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

/// Finds all clusters by the labels of their containers. They are sorted by name, and their nodes by index.
pub async fn list_clusters(
    engine: &dyn ContainerEngine,
) -> Result<Vec<ExistingCluster>, EngineError> {
    let cluster_filter = [label::CLUSTER.to_owned()];
    let containers = engine.list_containers(&cluster_filter).await?;

    let mut clusters_by_name = BTreeMap::new();
    for container in containers {
        let name = label_or_empty(&container.labels, label::CLUSTER);
        let cluster = clusters_by_name
            .entry(name)
            .or_insert_with(|| ExistingCluster::from_labels(&container.labels));
        cluster.add_container(container);
    }

    for cluster in clusters_by_name.values_mut() {
        cluster.nodes.sort_by_key(node_index);
    }
    Ok(clusters_by_name.into_values().collect())
}

/// The cluster of this name.
///
/// # Errors
/// [`InventoryError::NoSuchCluster`] with the names of the existing clusters.
pub async fn find_cluster(
    engine: &dyn ContainerEngine,
    name: &str,
) -> Result<ExistingCluster, InventoryError> {
    let mut others = Vec::new();
    for cluster in list_clusters(engine).await? {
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

/// Connects to the running nodes of an existing cluster, which another process may have created. The other nodes are listed in
/// [`Cluster::absent`]. What the containers do not show, such as the cluster's secrets, stays empty.
///
/// # Errors
/// [`InventoryError::Down`] if no control plane or etcd node runs.
pub async fn attach(
    engine: &Arc<dyn ContainerEngine>,
    name: &str,
    timeout_per_node: Duration,
) -> Result<Cluster, InventoryError> {
    let existing = find_cluster(engine.as_ref(), name).await?;

    let NodesByState { running, absent } =
        attach_nodes(engine, &existing.nodes, timeout_per_node).await?;
    // workers are sorted last, so the first running node is only a worker if no other kind of node runs
    let Some(first_node) = running
        .first()
        .filter(|node| matches!(node.role, Role::ControlPlane | Role::Etcd))
    else {
        return Err(InventoryError::Down {
            name: name.to_owned(),
            states: existing.describe_node_states(),
        });
    };

    let spec = existing.spec();
    let ClusterAccess { network, host_port } =
        existing.find_access(first_node, engine.as_ref()).await?;
    let endpoint = effective_endpoint(&spec, &network, first_node.index);
    let kubernetes = read_kubernetes_version_or_empty(first_node).await;
    let etcd_tag = existing.find_etcd_tag(engine.as_ref()).await?;
    let external_etcd = if existing.external_etcd.is_some() {
        Some(ExternalEtcd::Container {
            url: external_etcd_url(&network),
        })
    } else {
        let planned = Topology::from_spec(&spec, Some(name)).ok();
        planned.and_then(|topology| ExternalEtcd::from_topology(&topology, &network))
    };
    let load_balancer = existing
        .load_balancer
        .map(|container| Arc::new(LoadBalancer::existing(container.name, engine.clone())));

    Ok(Cluster {
        name: existing.name,
        nodes: running,
        absent,
        network,
        endpoint,
        host_port,
        kubeadm_settings: KubeadmSettings::from_spec(&spec),
        node_settings: spec.nodes,
        kubernetes,
        etcd_tag,
        load_balancer,
        external_etcd,
        // Only the process that created the cluster knew the rest. A later join makes new secrets with kubeadm.
        secrets: Secrets::default(),
        skew: BTreeMap::new(),
        etcd_starts: Arc::default(),
        pod_ranges: BTreeMap::new(),
    })
}

/// The Kubernetes version of the node's image. It is empty if it cannot be read, or if the node runs etcd without Kubernetes.
async fn read_kubernetes_version_or_empty(node: &Node) -> String {
    if node.role == Role::Etcd {
        return String::new();
    }
    node.read_kubernetes_version().await.unwrap_or_default()
}

/// Connects to the agent in each of these node containers. A container that does not run, or has no address, is listed as absent.
async fn attach_nodes(
    engine: &Arc<dyn ContainerEngine>,
    containers: &[Container],
    limit: Duration,
) -> Result<NodesByState, InventoryError> {
    let mut running = Vec::new();
    let mut absent = Vec::new();
    for container in containers {
        if !container.is_running() {
            absent.push(absent_node(container, &container.state));
            continue;
        }

        match attach_node(engine, container, limit).await? {
            Some(node) => running.push(Arc::new(node)),
            None => absent.push(absent_node(container, "without an address")),
        }
    }
    Ok(NodesByState { running, absent })
}

/// Connects to the agent in a running node container. The container is inspected first, because the engine's list lacks its address.
/// Returns `None` if it has no address.
pub(super) async fn attach_node(
    engine: &Arc<dyn ContainerEngine>,
    listed: &Container,
    connect_timeout: Duration,
) -> Result<Option<Node>, InventoryError> {
    let inspected = engine.inspect_container(&listed.name).await?;
    let Some(address) = advertised_address(&inspected) else {
        return Ok(None);
    };

    let role = node_role(listed);
    let cluster_has_disks = stored_spec(&inspected).is_some_and(|spec| spec.disks);
    let identity = NodeIdentity {
        role,
        // With `disks: true`, only control planes mount separate disks for etcd's data and `/etc/kubernetes`.
        has_disks: cluster_has_disks && role == Role::ControlPlane,
        index: node_index(&inspected),
        name: inspected.name,
        address,
    };
    let node = Node::attach(identity, engine, connect_timeout).await?;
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

/// The role in a node container's label. A container without a valid one counts as a control plane.
pub(super) fn node_role(container: &Container) -> Role {
    container
        .labels
        .get(label::ROLE)
        .and_then(|role| Role::from_name(role))
        .unwrap_or(Role::ControlPlane)
}

/// The index in a node container's label. A container without a valid one gets the highest index, so that it sorts last.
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
