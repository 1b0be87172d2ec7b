//! Gives the nodes of a cluster their pods' ranges, and the routes to each other's.

use std::net::Ipv4Addr;

use futures_util::future::try_join_all;

use super::node::{NodeError, PodNetwork, PodRoute};
use super::pod_subnet::{PodRanges, PodSubnet, PodSubnetError};
use super::running::Cluster;

/// The index and the address of each node.
pub(super) type NodeAddresses = Vec<(u8, Ipv4Addr)>;

/// The pods' network of the node with this index.
pub(super) fn pod_network(index: u8, nodes: &NodeAddresses, ranges: &PodRanges) -> PodNetwork {
    let mut routes = Vec::new();
    for &(other_index, address) in nodes {
        if other_index != index
            && let Some(&range) = ranges.get(&other_index)
        {
            routes.push(PodRoute {
                range,
                via: address,
            });
        }
    }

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
        let mut indexes: Vec<u8> = self.nodes.iter().map(|node| node.index).collect();
        indexes.extend(self.absent.iter().map(|node| node.index));
        indexes.sort_unstable();

        subnet.assign(&indexes, Some(self.subnet()), &PodRanges::new())
    }

    /// Sets the range and the routes on every node.
    pub async fn route_pods(&self, ranges: &PodRanges) -> Result<(), NodeError> {
        let addresses: NodeAddresses = self
            .nodes
            .iter()
            .map(|node| (node.index, node.address))
            .collect();

        let mut updates = Vec::new();
        for node in &self.nodes {
            let network = pod_network(node.index, &addresses, ranges);
            updates.push(async move { node.set_pod_network(&network).await });
        }
        try_join_all(updates).await?;
        Ok(())
    }
}
