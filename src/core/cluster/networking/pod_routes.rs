//! Gives the nodes of a cluster their pods' ranges, and the routes to each other's.

use futures_util::future::try_join_all;
use ipnet::IpNet;

use crate::layout::addresses::Host;
use crate::layout::pod_subnet::{PodRanges, PodSubnetError, PodSubnets};
use crate::node::{NodeError, PodNetwork, PodRoute};
use crate::running_cluster::Cluster;
use joinder_containers::engine::api::Subnet;
use joinder_model::workflow::IpVersion;

/// The pod network as the node with `own_index` needs it: the ranges of its own pods, and routes to the pods of each other node.
pub(crate) fn pod_network(own_index: u8, subnet: Subnet, ranges: &PodRanges) -> PodNetwork {
    let mut routes = Vec::new();
    for (&index, ranges_of_node) in ranges {
        if index != own_index {
            routes.extend(routes_via(Host::node(index), subnet, ranges_of_node));
        }
    }

    PodNetwork {
        ranges: ranges.get(&own_index).cloned().unwrap_or_default(),
        routes,
    }
}

/// A route to each of these ranges of pods, through the node's address of the same version of IP.
fn routes_via(node: Host, subnet: Subnet, ranges: &[IpNet]) -> impl Iterator<Item = PodRoute> {
    ranges.iter().map(move |&range| PodRoute {
        range,
        via: node.address(subnet, IpVersion::of(range.addr())),
    })
}

impl Cluster {
    /// Divides `subnet` into an address range for the pods of each node, including the nodes that do not run.
    ///
    /// # Errors
    /// If the subnet is unusable, or too small.
    pub fn pod_ranges_from(&self, subnet: &PodSubnets) -> Result<PodRanges, PodSubnetError> {
        let mut indexes: Vec<u8> = self.nodes.iter().map(|node| node.index).collect();
        indexes.extend(self.absent.iter().map(|node| node.index));
        indexes.sort_unstable();

        let no_existing_ranges = PodRanges::new();
        subnet.assign(&indexes, Some(self.subnet()), &no_existing_ranges)
    }

    /// Reads the address ranges of each node's pods from the node, and records them in `self`. This is needed for a
    /// cluster that another process has created.
    pub async fn read_pod_ranges(&mut self) -> Result<(), NodeError> {
        for node in &self.nodes {
            if let Some(ranges) = node.pod_ranges().await? {
                self.pod_ranges.insert(node.index, ranges);
            }
        }
        Ok(())
    }

    /// Configures each node, in parallel, with the address range of its own pods and with routes to the pods of the other nodes.
    pub async fn route_pods(&self, ranges: &PodRanges) -> Result<(), NodeError> {
        let mut updates = Vec::new();
        for node in &self.nodes {
            let network = pod_network(node.index, self.subnet(), ranges);
            updates.push(async move { node.set_pod_network(&network).await });
        }
        try_join_all(updates).await?;
        Ok(())
    }
}
