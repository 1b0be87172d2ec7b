//! Adds nodes to a running cluster, and removes nodes from it.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::create_error::CreateError;
use super::create_options::CreateOptions;
use super::provision::{Provisioner, StartedNode};
use super::version_skew;
use crate::layout::addresses::{ClusterNetwork, NetworkOptions};
use crate::layout::pod_subnet::{PodRanges, PodSubnets};
use crate::layout::topology::{KubeadmSettings, PlannedNode, Topology};
use crate::networking::host_port::free_port;
use crate::node::Node;
use crate::running_cluster::{Cluster, Secrets, etcd_tag};
use joinder_model::event::Role;

impl Cluster {
    /// Creates the containers of `new_nodes` in parallel, and updates the routes to pods on all nodes. Returns a copy of the cluster that
    /// includes them. `options.topology` must already list the new nodes.
    ///
    /// # Errors
    /// The first error, after all other work has ended. Containers that were created still exist, with the run's label.
    pub async fn add_nodes(
        &self,
        options: &CreateOptions<'_>,
        new_nodes: &[PlannedNode],
    ) -> Result<Self, CreateError> {
        let subnet = self.subnet();
        // Existing nodes keep their pod ranges. The new ranges must not overlap with the containers' own subnet.
        let pod_ranges = options
            .topology
            .pod_ranges(Some(subnet), &self.pod_ranges)?;
        let provisioner = Provisioner::new(options, &self.network, &pod_ranges);
        let created_nodes = provisioner.create_nodes(new_nodes).await?;

        let mut cluster = self.clone();
        cluster.nodes.extend(created_nodes);
        cluster.nodes.sort_by_key(|node| node.index);
        // `skew` lists the nodes whose kubeadm has another version than the cluster
        cluster
            .skew
            .extend(version_skew::versions_by_node(new_nodes, options.images));

        cluster.route_pods(&pod_ranges).await?;
        cluster.pod_ranges = pod_ranges;
        Ok(cluster)
    }

    /// Creates a second cluster of one control plane in this cluster's network, such as Cluster API's management cluster.
    ///
    /// Its container has this cluster's labels, so it is removed with this cluster. But its role label is `role_label`, so it does not
    /// count as one of the nodes.
    ///
    /// # Errors
    /// As [`Cluster::add_nodes`].
    pub async fn create_neighbour(
        &self,
        options: &CreateOptions<'_>,
        role_label: &'static str,
    ) -> Result<Self, CreateError> {
        let planned = PlannedNode {
            name: format!("{}-{role_label}", self.name),
            role: Role::ControlPlane,
            // The index decides the address. This cluster's own nodes are least likely to need the last one.
            index: Topology::max_index(),
            version: None,
        };
        let subnet = self.subnet();
        // The neighbour is a separate cluster, so its pod subnets and network options are the defaults, not this
        // cluster's.
        let no_existing_ranges = PodRanges::new();
        let pod_subnets = PodSubnets::default();
        let pod_ranges = pod_subnets.assign(&[planned.index], Some(subnet), &no_existing_ranges)?;

        let provisioner = Provisioner::new(options, &self.network, &pod_ranges)
            .with_pod_subnets(&pod_subnets)
            .with_role_label(role_label);
        let host_port = free_port().await?;
        let started = provisioner.create_node(&planned, host_port).await?;

        let network = ClusterNetwork {
            options: NetworkOptions::default(),
            ..self.network.clone()
        };
        Self::with_single_node(started, network, pod_ranges, options).await
    }

    /// Builds the description of a new cluster that consists of this one control plane. The cluster has the node's
    /// name, new secrets and default settings.
    async fn with_single_node(
        started: StartedNode,
        network: ClusterNetwork,
        pod_ranges: PodRanges,
        options: &CreateOptions<'_>,
    ) -> Result<Self, CreateError> {
        let StartedNode { node, host_port } = started;
        let kubernetes = node.read_kubernetes_version().await?;

        Ok(Self {
            name: node.name.clone(),
            endpoint: network.endpoint(node.index),
            network,
            node_settings: Vec::new(),
            host_port,
            kubernetes,
            etcd_tag: options.images.etcd.as_deref().map(etcd_tag),
            nodes: vec![node],
            skew: BTreeMap::new(),
            kubeadm_settings: KubeadmSettings::default(),
            secrets: Secrets::random().map_err(CreateError::Random)?,
            etcd_starts: Arc::default(),
            absent: Vec::new(),
            pod_ranges,
            load_balancer: None,
            external_etcd: None,
        })
    }

    /// The cluster without this node; the caller removes the container.
    #[must_use]
    pub fn without_node(&self, name: &str) -> Self {
        let mut cluster = self.clone();
        cluster.nodes.retain(|node| node.name != name);
        cluster.skew.remove(name);
        cluster
    }

    /// A copy of the cluster's description that records an upgrade to these versions.
    ///
    /// Nodes that are not in `upgraded_nodes` keep their version of kubeadm. They are listed in `skew`, which has the version of each node
    /// that differs from the cluster's.
    #[must_use]
    pub fn after_upgrade(
        &self,
        upgraded_nodes: &[Arc<Node>],
        new_kubernetes_version: &str,
        new_etcd_version: Option<&str>,
    ) -> Self {
        let mut skew = BTreeMap::new();
        for node in self.nodes_except(upgraded_nodes) {
            let old_version = self.kubeadm_version_on(&node.name);
            if old_version != new_kubernetes_version {
                skew.insert(node.name.clone(), old_version.to_owned());
            }
        }

        Self {
            skew,
            kubernetes: new_kubernetes_version.to_owned(),
            etcd_tag: new_etcd_version.map(etcd_tag),
            ..self.clone()
        }
    }

    fn nodes_except(&self, excluded: &[Arc<Node>]) -> impl Iterator<Item = &Arc<Node>> {
        let excluded_names: Vec<&str> = excluded.iter().map(|node| node.name.as_str()).collect();
        self.nodes
            .iter()
            .filter(move |node| !excluded_names.contains(&node.name.as_str()))
    }
}
