//! Gives the nodes of a cluster their pods' ranges, and the routes to each other's.

use std::net::Ipv4Addr;

use futures_util::future::try_join_all;

use super::node::{NodeError, PodNetwork};
use super::pod_subnet::{PodRanges, PodSubnet, PodSubnetError};
use super::running::Cluster;
use crate::engine::api::Subnet;

/// The pods' network of the node with this index, among nodes with these indexes and addresses.
pub(super) fn pod_network(index: u8, nodes: &[(u8, Ipv4Addr)], ranges: &PodRanges) -> PodNetwork {
    let others = nodes.iter().filter(|(other, _)| *other != index);
    let routes = others
        .filter_map(|(other, address)| Some((*ranges.get(other)?, *address)))
        .collect();

    PodNetwork {
        range: ranges.get(&index).copied().unwrap_or_default(),
        routes,
    }
}

impl Cluster {
    /// The ranges that its nodes get from this subnet, including nodes that do not run.
    ///
    /// # Errors
    /// If the subnet is unusable, or too small.
    pub fn pod_ranges_from(&self, subnet: &PodSubnet) -> Result<PodRanges, PodSubnetError> {
        let mut indexes: Vec<u8> = self
            .nodes
            .iter()
            .map(|node| node.index)
            .chain(self.absent.iter().map(|node| node.index))
            .collect();
        indexes.sort_unstable();

        subnet.assign(
            &indexes,
            Some(Subnet::of(self.first().address)),
            &PodRanges::new(),
        )
    }

    /// Sets the range and the routes on every node.
    ///
    /// # Errors
    /// The engine's or an agent's.
    pub async fn route_pods(&self, ranges: &PodRanges) -> Result<(), NodeError> {
        let nodes: Vec<_> = self
            .nodes
            .iter()
            .map(|node| (node.index, node.address))
            .collect();
        let networks: Vec<_> = self
            .nodes
            .iter()
            .map(|node| pod_network(node.index, &nodes, ranges))
            .collect();

        try_join_all(
            self.nodes
                .iter()
                .zip(&networks)
                .map(|(node, network)| node.set_pod_network(network)),
        )
        .await
        .map(drop)
    }
}
