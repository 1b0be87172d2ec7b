//! Adds nodes to a running cluster, and removes nodes from it.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::task::JoinSet;

use super::create::{Creation, Maker, free_ports, of_their_own};
use super::pod_subnet::{PodRanges, PodSubnet};
use super::running::{Cluster, CreateError, Secrets, etcd_tag};
use super::topology::{NodePlace, Settings, Topology};
use crate::cluster::node::{Node, Role, path};
use crate::engine::api::Subnet;

impl Cluster {
    /// Makes nodes at these places of the creation's topology, in parallel; returns the cluster with them.
    ///
    /// # Errors
    /// The first error, after all other work has ended. Nodes that were made still exist, with the run's label.
    pub async fn grow(
        &self,
        creation: &Creation<'_>,
        places: &[NodePlace],
    ) -> Result<Self, CreateError> {
        let labels = creation.labels();
        let subnet = Subnet::of(self.first().address);
        let pod_ranges = creation
            .topology
            .pod_ranges(Some(subnet), &self.pod_ranges)?;
        let maker = Maker {
            creation,
            labels: &labels,
            subnet,
            pod_ranges: &pod_ranges,
            authority: None,
            role: None,
        };
        let ports = free_ports(places.len()).await?;
        let mut making = JoinSet::new();
        for (place, port) in places.iter().zip(ports) {
            making.spawn(maker.node(place, port)?);
        }
        let made = making
            .join_all()
            .await
            .into_iter()
            .collect::<Result<Vec<_>, _>>()?;
        let mut grown = self.clone();
        grown
            .nodes
            .extend(made.into_iter().map(|(node, _)| Arc::new(node)));
        grown.skew.extend(of_their_own(places));
        grown.nodes.sort_by_key(|node| node.index);
        grown.route_pods(&pod_ranges).await?;
        grown.pod_ranges = pod_ranges;
        Ok(grown)
    }

    /// Makes a cluster of one node in the same network. It is removed with this one, but is no part of it.
    ///
    /// # Errors
    /// As [`Cluster::grow`].
    pub async fn neighbour(
        &self,
        creation: &Creation<'_>,
        role: &'static str,
    ) -> Result<Self, CreateError> {
        let name = format!("{}-{role}", self.name);
        let index = u8::try_from(Topology::MOST_NODES).unwrap_or(u8::MAX);
        let place = NodePlace {
            name: name.clone(),
            role: Role::ControlPlane,
            index,
            version: None,
        };
        let labels = creation.labels();
        let subnet = Subnet::of(self.first().address);
        let pod_ranges = PodSubnet::default().assign(&[index], Some(subnet), &PodRanges::new())?;
        let maker = Maker {
            creation,
            labels: &labels,
            subnet,
            pod_ranges: &pod_ranges,
            authority: None,
            role: Some(role),
        };
        let (node, host_port) = maker.node(&place, free_ports(1).await?[0])?.await?;
        let kubernetes = node.read(path::VERSION).await?;
        Ok(Self {
            name,
            endpoint: format!("{}:{}", node.address, path::API_PORT),
            host_port,
            kubernetes: String::from_utf8_lossy(&kubernetes).trim().to_owned(),
            etcd_tag: creation.images.etcd.as_deref().map(etcd_tag),
            nodes: vec![Arc::new(node)],
            skew: BTreeMap::new(),
            kubeadm: Settings::default(),
            secrets: Secrets::random()?,
            starts: Arc::default(),
            absent: Vec::new(),
            pod_ranges,
            load_balancer: None,
            external_etcd: None,
        })
    }

    /// The cluster without this node; the caller removes the container.
    #[must_use]
    pub fn without(&self, node: &str) -> Self {
        let mut rest = self.clone();
        rest.nodes.retain(|other| other.name != node);
        rest.skew.remove(node);
        rest
    }

    /// The cluster after these nodes have got kubeadm of this version, and kubeadm's configuration names these versions.
    #[must_use]
    pub fn upgraded(&self, nodes: &[Arc<Node>], kubernetes: &str, etcd: Option<&str>) -> Self {
        let others = self
            .nodes
            .iter()
            .filter(|node| !nodes.iter().any(|upgraded| upgraded.name == node.name));
        let own = others.map(|node| (node.name.clone(), self.kubeadm_on(&node.name).to_owned()));
        let skew = own.filter(|(_, version)| version != kubernetes).collect();
        Self {
            skew,
            kubernetes: kubernetes.to_owned(),
            etcd_tag: etcd.map(etcd_tag),
            ..self.clone()
        }
    }
}
