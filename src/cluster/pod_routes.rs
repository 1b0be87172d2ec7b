//! Gives the nodes of a cluster their pods' ranges, and the routes to each other's.

use std::net::Ipv4Addr;

use futures_util::future::try_join_all;

use super::node::{NodeError, PodNetwork, PodRoute};
use super::pod_subnet::{PodRanges, PodSubnet, PodSubnetError};
use super::running::Cluster;

/// The address of the node with this index.
pub(super) struct NodeAddress {
    pub(super) index: u8,
    pub(super) address: Ipv4Addr,
}

/// The pod network as the node with `own_index` needs it: the range of its own pods, and a route to the pods of each other node.
pub(super) fn pod_network(own_index: u8, nodes: &[NodeAddress], ranges: &PodRanges) -> PodNetwork {
    let mut routes = Vec::new();
    for node in nodes {
        if node.index != own_index
            && let Some(&range) = ranges.get(&node.index)
        {
            routes.push(PodRoute {
                range,
                via: node.address,
            });
        }
    }

    PodNetwork {
        range: ranges.get(&own_index).copied().unwrap_or_default(),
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

    /// Configures each node, in parallel, with the address range of its own pods and with routes to the pods of the other nodes.
    pub async fn route_pods(&self, ranges: &PodRanges) -> Result<(), NodeError> {
        let addresses: Vec<NodeAddress> = self
            .nodes
            .iter()
            .map(|node| NodeAddress {
                index: node.index,
                address: node.address,
            })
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
