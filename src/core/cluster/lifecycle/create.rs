//! Creates a cluster. [`create_with_nodes`] lists the actions in their order.

use std::sync::Arc;

use super::create_error::CreateError;
use super::create_options::CreateOptions;
use super::name_clash::{NameReservation, check_names_are_free};
use super::provision::{Provisioner, wait_for_node_tasks};
use super::version_skew;
use crate::etcd::etcd_only;
use crate::etcd::external_etcd::ExternalEtcd;
use crate::layout::addresses::ClusterNetwork;
use crate::layout::configured_endpoint::effective_endpoint;
use crate::layout::pod_subnet::PodRanges;
use crate::layout::topology::{PlannedNode, Topology};
use crate::networking::host_port::free_ports;
use crate::networking::load_balancer::LoadBalancer;
use crate::networking::network;
use crate::node;
use crate::node::{Node, NodeError};
use crate::running_cluster::{Cluster, Secrets, etcd_tag};
use joinder_agent::pki::{Authority, PkiError};
use joinder_containers::engine::label;
use joinder_model::event::Operation;
use joinder_system::clock::Stamp;

/// Creates the network and the containers of a cluster. kubeadm does not run yet.
///
/// # Errors
/// The first error, after all other work has ended, so that nothing is created after the return.
pub async fn create(options: &CreateOptions<'_>) -> Result<Cluster, CreateError> {
    let topology = options.topology;
    let began = Stamp::now();

    let cluster = create_with_nodes(options, &topology.nodes)
        .await
        .inspect_err(|error| error.abort_if_environment_is_unusable(options.stop))?;
    options
        .events
        .publish_operation(Operation::CreateNodes, &topology.name, began);
    Ok(cluster)
}

/// A cluster whose first node can be used already, and whose other nodes are still to be created.
pub struct PartialCluster {
    pub cluster: Cluster,
    began: Stamp,
}

impl PartialCluster {
    /// Creates the network and the containers of a cluster like [`create`], but only the first of its nodes.
    pub async fn create(options: &CreateOptions<'_>) -> Result<Self, CreateError> {
        let began = Stamp::now();
        let only_first_node = &options.topology.nodes[..1];
        let cluster = create_with_nodes(options, only_first_node)
            .await
            .inspect_err(|error| error.abort_if_environment_is_unusable(options.stop))?;
        Ok(Self { cluster, began })
    }

    /// Creates all nodes but the first, which exists already, and returns the complete cluster.
    ///
    /// # Errors
    /// As [`create`].
    pub async fn complete(&self, options: &CreateOptions<'_>) -> Result<Cluster, CreateError> {
        let topology = options.topology;
        let mut cluster = self.cluster.clone();

        let provisioner =
            Provisioner::new(options, &self.cluster.network, &self.cluster.pod_ranges);
        let all_but_first_node = &topology.nodes[1..];
        let new_nodes = provisioner
            .create_nodes(all_but_first_node)
            .await
            .inspect_err(|error| error.abort_if_environment_is_unusable(options.stop))?;
        cluster.nodes.extend(new_nodes);

        options
            .events
            .publish_operation(Operation::CreateNodes, &topology.name, self.began);
        Ok(cluster)
    }
}

/// Creates a cluster's network and containers. Only `nodes` are created, which may be a subset of the planned nodes, but
/// they already get routes to the pods of all planned nodes.
async fn create_with_nodes(
    options: &CreateOptions<'_>,
    nodes: &[PlannedNode],
) -> Result<Cluster, CreateError> {
    let topology = options.topology;

    let network = create_network_if_names_are_free(options).await?;
    check_agent_can_run(options).await?;

    let secrets = Secrets::random().map_err(CreateError::Random)?;
    let etcd_authority = create_etcd_authority(topology)?;
    let no_existing_ranges = PodRanges::new();
    let pod_ranges = topology.pod_ranges(Some(network.subnet), &no_existing_ranges)?;

    let provisioner =
        Provisioner::new(options, &network, &pod_ranges).with_etcd_authority(etcd_authority);
    let containers = create_containers(nodes, &provisioner).await?;
    let kubernetes = find_kubernetes_version(options, &containers.nodes[0]).await?;

    Ok(assemble_cluster(
        options, network, containers, kubernetes, secrets, pod_ranges,
    ))
}

/// Builds the description of a cluster of this `kubernetes` version whose containers have just been created.
fn assemble_cluster(
    options: &CreateOptions<'_>,
    network: ClusterNetwork,
    containers: Containers,
    kubernetes: String,
    secrets: Secrets,
    pod_ranges: PodRanges,
) -> Cluster {
    let topology = options.topology;
    let first_control_plane = &containers.nodes[0];
    let external_etcd = match containers.external_etcd_url {
        Some(url) => Some(ExternalEtcd::Container { url }),
        None => ExternalEtcd::from_topology(topology, &network),
    };
    Cluster {
        name: topology.name.clone(),
        endpoint: effective_endpoint(&topology.spec, &network, first_control_plane.index),
        host_port: containers.host_port,
        network,
        nodes: containers.nodes,
        node_settings: topology.spec.nodes.clone(),
        kubernetes,
        // the nodes whose kubeadm has another version than the cluster
        skew: version_skew::versions_by_node(&topology.nodes, options.images),
        etcd_tag: options.images.etcd.as_deref().map(etcd_tag),
        kubeadm_settings: topology.kubeadm_settings.clone(),
        secrets,
        pod_ranges,
        load_balancer: containers.load_balancer,
        external_etcd,
        // no etcd has been started yet, and all containers run
        etcd_starts: Arc::default(),
        absent: Vec::new(),
    }
}

/// Checks that the node image has the shared libraries that this program needs, because a copy of the program runs in
/// each node as its agent.
async fn check_agent_can_run(options: &CreateOptions<'_>) -> Result<(), NodeError> {
    // A static program needs no libraries, and an agent that the user supplies is not checked.
    let is_agent_replaced = options.overrides.joinder.is_some();
    if node::IS_STATIC || is_agent_replaced {
        return Ok(());
    }

    node::check_agent_starts(
        options.engine.as_ref(),
        &options.images.node,
        options.overrides,
        options.labels(),
        &options.stop.soft,
    )
    .await
}

async fn create_network_if_names_are_free(
    options: &CreateOptions<'_>,
) -> Result<ClusterNetwork, CreateError> {
    let engine = options.engine.as_ref();
    let topology = options.topology;
    let labels = label::with_role(options.labels(), "network");

    let reservation = NameReservation::acquire(&topology.name, &labels, engine).await?;
    let network = async {
        check_names_are_free(topology, engine).await?;
        Ok(network::create(engine, topology, labels).await?)
    }
    .await;
    reservation.release(engine).await?;
    network
}

/// Creates the CA for an external etcd, or for etcd without Kubernetes. Returns `None` for other clusters, where kubeadm makes etcd's certificates.
fn create_etcd_authority(topology: &Topology) -> Result<Option<Authority>, PkiError> {
    if topology.etcd_only.is_none() && topology.spec.etcd.external.is_none() {
        return Ok(None);
    }
    let authority = etcd_only::create_authority(&topology.name)?;
    Ok(Some(authority))
}

/// The running containers of a new cluster.
struct Containers {
    /// In the order of their indexes; never empty.
    nodes: Vec<Arc<Node>>,
    load_balancer: Option<Arc<LoadBalancer>>,
    external_etcd_url: Option<String>,
    /// The port on the host that leads to the load balancer, or else to the first node.
    host_port: u16,
}

/// A different port on the host for each container of a new cluster.
struct ContainerPorts {
    nodes: Vec<u16>,
    load_balancer: u16,
}

impl ContainerPorts {
    async fn find_free(node_count: usize) -> Result<Self, CreateError> {
        let mut ports = free_ports(node_count + 1).await?;
        let load_balancer = ports.remove(node_count);
        Ok(Self {
            nodes: ports,
            load_balancer,
        })
    }
}

/// Creates these nodes and, if the topology has them, the load balancer and the external etcd, all in parallel.
async fn create_containers(
    planned_nodes: &[PlannedNode],
    provisioner: &Provisioner<'_>,
) -> Result<Containers, CreateError> {
    let ports = ContainerPorts::find_free(planned_nodes.len()).await?;

    let node_tasks = provisioner.spawn_nodes(planned_nodes, &ports.nodes)?;
    let (load_balancer_result, external_etcd_result, nodes_result) = tokio::join!(
        provisioner.create_load_balancer_if_planned(ports.load_balancer),
        provisioner.create_external_etcd_if_planned(),
        wait_for_node_tasks(node_tasks)
    );
    let nodes = nodes_result?;
    let load_balancer = load_balancer_result?;
    let external_etcd_url = external_etcd_result?;

    // A valid topology has at least one node, so this error is not expected.
    let first_node = nodes.first().ok_or(CreateError::Stopped)?;
    // the host reaches the API servers through the load balancer, or else through the first node
    let host_port = match &load_balancer {
        Some(started) => started.host_port,
        None => first_node.host_port,
    };

    Ok(Containers {
        nodes: nodes.into_iter().map(|started| started.node).collect(),
        load_balancer: load_balancer.map(|started| started.load_balancer),
        external_etcd_url,
        host_port,
    })
}

/// The Kubernetes version in the node image's label or, without a label, in the first node's version file. It is empty for a cluster of
/// etcd without Kubernetes.
async fn find_kubernetes_version(
    options: &CreateOptions<'_>,
    first_node: &Node,
) -> Result<String, NodeError> {
    match &options.images.kubernetes {
        Some(version) => Ok(version.clone()),
        None if options.topology.etcd_only.is_some() => Ok(String::new()),
        None => first_node.read_kubernetes_version().await,
    }
}
