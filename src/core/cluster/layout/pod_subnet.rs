//! Divides the pods' subnet into one range for each node. No I/O.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use thiserror::Error;

use super::addresses::subnet_range;
use joinder_containers::engine::api::Subnet;
use joinder_model::workflow::{IpFamily, IpVersion};

/// A node's range needs an address for the gateway and one for a pod.
const MIN_HOST_BITS: u8 = 2;
/// kubeadm's limit for the difference between the prefixes of subnet and range (`PodSubnetNodeMaskMaxDiff`).
const MAX_PREFIX_DIFFERENCE: u8 = 16;
/// Addresses that Linux does not route: this host, loopback, link-local, multicast and reserved ones.
const UNROUTABLE: [IpNet; 6] = [
    ipv4_net(Ipv4Addr::UNSPECIFIED, 8),
    ipv4_net(Ipv4Addr::new(127, 0, 0, 0), 8),
    ipv4_net(Ipv4Addr::new(169, 254, 0, 0), 16),
    ipv4_net(Ipv4Addr::new(224, 0, 0, 0), 3),
    ipv6_net(Ipv6Addr::UNSPECIFIED, 8),
    ipv6_net(Ipv6Addr::new(0xfe00, 0, 0, 0, 0, 0, 0, 0), 7),
];

const fn ipv4_net(address: Ipv4Addr, prefix_len: u8) -> IpNet {
    IpNet::V4(Ipv4Net::new_assert(address, prefix_len))
}

const fn ipv6_net(address: Ipv6Addr, prefix_len: u8) -> IpNet {
    IpNet::V6(Ipv6Net::new_assert(address, prefix_len))
}

/// The ranges of each node's pods, by the node's index: one for each of the cluster's versions of IP, in their order.
pub type PodRanges = BTreeMap<u8, Vec<IpNet>>;
type RangeByNodeIndex = BTreeMap<u8, IpNet>;

/// The subnets for each of a cluster's versions of IP, in their order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodSubnets(pub Vec<PodSubnet>);

impl Default for PodSubnets {
    fn default() -> Self {
        Self::default_for(IpFamily::default())
    }
}

impl PodSubnets {
    pub fn default_for(family: IpFamily) -> Self {
        let versions = family.versions().iter().copied();
        Self(versions.map(PodSubnet::default_for).collect())
    }

    /// Returns the subnets of the pods, separated by commas as in kubeadm's `podSubnet`.
    pub fn list_pods(&self) -> String {
        join_ranges(self.0.iter().map(|subnet| subnet.pods))
    }

    /// Returns the subnets of the Services, separated by commas as in kubeadm's `serviceSubnet`.
    pub fn list_services(&self) -> String {
        join_ranges(self.0.iter().map(|subnet| subnet.services))
    }

    /// Gives each node its address ranges for pods: one for IPv4, one for IPv6, or both. Nodes in `existing` keep their
    /// ranges, and no new range overlaps with `node_network`, the subnet of the node containers.
    pub fn assign(
        &self,
        node_indexes: &[u8],
        node_network: Option<Subnet>,
        existing: &PodRanges,
    ) -> Result<PodRanges, PodSubnetError> {
        let Self(subnets) = self;

        let mut assigned = PodRanges::new();
        // `subnets` and each node's ranges are in the same order, such as IPv4 and then IPv6
        for (version_position, subnet) in subnets.iter().enumerate() {
            let old_ranges = ranges_of_version(existing, version_position);
            let new_ranges = subnet.assign(node_indexes, node_network, &old_ranges)?;
            for (node_index, range) in new_ranges {
                assigned.entry(node_index).or_default().push(range);
            }
        }
        Ok(assigned)
    }
}

/// Each node's range of one version of IP. `version_position` is 0 for the cluster's first version, and 1 for its
/// second.
fn ranges_of_version(all_ranges: &PodRanges, version_position: usize) -> RangeByNodeIndex {
    let mut ranges = RangeByNodeIndex::new();
    for (node_index, ranges_of_node) in all_ranges {
        if let Some(range) = ranges_of_node.get(version_position) {
            ranges.insert(*node_index, *range);
        }
    }
    ranges
}

pub(crate) fn join_ranges(ranges: impl Iterator<Item = IpNet>) -> String {
    let texts: Vec<String> = ranges.map(|range| range.to_string()).collect();
    texts.join(",")
}

/// The settings of kubeadm's `ClusterConfiguration` that decide the pods' addresses of one version of IP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PodSubnet {
    /// `networking.podSubnet`.
    pub pods: IpNet,
    /// `networking.serviceSubnet`.
    pub services: IpNet,
    /// The prefix length of each node's range: the controller manager's `node-cidr-mask-size`.
    pub node_prefix: u8,
}

/// Why pods cannot get their addresses as the configuration says.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum PodSubnetError {
    /// The value is not a list of subnets.
    #[error("networking.{key}: {given} is not a subnet; write it as in 10.244.0.0/16")]
    NotASubnet {
        /// `podSubnet` or `serviceSubnet`.
        key: &'static str,
        /// The value, as JSON.
        given: String,
    },
    /// It lacks a version of IP that the nodes have.
    #[error(
        "networking.{key}: {given} has no {} subnet, which the nodes need; add one, or change the cluster's ipFamily",
        .version.name()
    )]
    MissingVersion {
        version: IpVersion,
        /// `podSubnet` or `serviceSubnet`.
        key: &'static str,
        /// The value, as JSON.
        given: String,
    },
    /// It holds addresses that cannot be routed.
    #[error(
        "networking.podSubnet: {pods} overlaps with {reserved}, which cannot be routed; use a private subnet such as 10.244.0.0/16"
    )]
    Unroutable { pods: IpNet, reserved: IpNet },
    /// The size of a node's range is no number, or leaves no address for a pod.
    #[error(
        "node-cidr-mask-size: {given} is not a prefix length from 1 to {max}; leave it out to get the default"
    )]
    BadNodePrefix { given: String, max: u8 },
    /// kubeadm refuses a subnet with that many ranges.
    #[error(
        "networking.podSubnet: kubeadm refuses to divide {} into ranges of /{}; use a subnet of /{} or smaller",
        .0.pods, .0.node_prefix, .0.node_prefix - MAX_PREFIX_DIFFERENCE
    )]
    TooLarge(PodSubnet),
    /// There are fewer ranges than nodes.
    #[error(
        "networking.podSubnet: {} is too small: each node needs a /{} of it, and it has {ranges} for {nodes}; use a larger subnet, or raise the controller manager's node-cidr-mask-size",
        .subnet.pods, .subnet.node_prefix
    )]
    TooSmall {
        subnet: PodSubnet,
        /// How many ranges it has.
        ranges: usize,
        /// How many nodes need one.
        nodes: usize,
    },
    /// There would be enough ranges, but they overlap with other addresses of the cluster.
    #[error(
        "networking.podSubnet: {pods} overlaps with {purpose} {other}, and too little of it is left for the nodes; change one of them"
    )]
    Overlap {
        pods: IpNet,
        /// What the other subnet is for.
        purpose: &'static str,
        other: IpNet,
    },
}

impl PodSubnet {
    /// The subnets of a cluster whose configuration sets no others. `node_prefix` is the prefix length of each node's
    /// share of `pods`.
    pub(crate) fn default_for(version: IpVersion) -> Self {
        match version {
            IpVersion::V4 => Self {
                pods: ipv4_net(Ipv4Addr::new(10, 244, 0, 0), 16),
                services: ipv4_net(Ipv4Addr::new(10, 96, 0, 0), 12),
                node_prefix: 24,
            },
            // fd00:10:244::/56 and fd00:10:96::/112, which repeat the digits of the IPv4 subnets
            IpVersion::V6 => Self {
                pods: ipv6_net(Ipv6Addr::new(0xfd00, 0x10, 0x244, 0, 0, 0, 0, 0), 56),
                services: ipv6_net(Ipv6Addr::new(0xfd00, 0x10, 0x96, 0, 0, 0, 0, 0), 112),
                node_prefix: 64,
            },
        }
    }

    pub(crate) fn max_node_prefix(&self) -> u8 {
        self.pods.max_prefix_len() - MIN_HOST_BITS
    }

    /// Divides the pod subnet into ranges, and gives one to each node with one of these indexes. Nodes in `existing`
    /// keep their ranges. No new range overlaps with the Services or with `node_network`, the subnet of the node
    /// containers.
    ///
    /// # Errors
    /// If the subnet is unusable, or has too few ranges.
    fn assign(
        &self,
        node_indexes: &[u8],
        node_network: Option<Subnet>,
        existing: &RangeByNodeIndex,
    ) -> Result<RangeByNodeIndex, PodSubnetError> {
        self.validate()?;
        let all_ranges = self.split_for_nodes(node_indexes.len())?;

        // existing nodes keep their ranges, and those of removed nodes become free
        let mut assigned = existing.clone();
        assigned.retain(|index, _| node_indexes.contains(index));
        for &index in node_indexes {
            if assigned.contains_key(&index) {
                continue;
            }

            // Node N gets range N if that is free, so that a pod's address shows its node.
            let first_free_range = wrapping_around_from(&all_ranges, usize::from(index))
                .find(|range| self.is_free(*range, node_network, &assigned));
            let Some(range) = first_free_range else {
                return Err(self.overlap_error(node_network));
            };
            assigned.insert(index, range);
        }
        Ok(assigned)
    }

    /// Divides the pod subnet into ranges of one node's size, and checks that there are enough for `node_count` nodes.
    fn split_for_nodes(&self, node_count: usize) -> Result<Vec<IpNet>, PodSubnetError> {
        let ranges = match self.pods.subnets(self.node_prefix) {
            Ok(ranges) => ranges.collect(),
            Err(_smaller_than_one_range) => Vec::new(),
        };

        if ranges.len() < node_count {
            return Err(PodSubnetError::TooSmall {
                subnet: *self,
                ranges: ranges.len(),
                nodes: node_count,
            });
        }
        Ok(ranges)
    }

    /// Checks that the pod subnet can be routed, and that it can be divided among the nodes. A /16 with a `node_prefix`
    /// of 24, for example, gives each node a /24.
    fn validate(&self) -> Result<(), PodSubnetError> {
        for reserved in UNROUTABLE {
            if overlaps(reserved, self.pods) {
                return Err(PodSubnetError::Unroutable {
                    pods: self.pods,
                    reserved,
                });
            }
        }

        // a prefix longer than `max` leaves no address for a pod
        let max = self.max_node_prefix();
        if !(1..=max).contains(&self.node_prefix) {
            let given = self.node_prefix.to_string();
            return Err(PodSubnetError::BadNodePrefix { given, max });
        }

        // kubeadm refuses a subnet that is too large compared with a node's range
        let has_too_many_ranges = self.node_prefix > self.pods.prefix_len() + MAX_PREFIX_DIFFERENCE;
        if has_too_many_ranges {
            return Err(PodSubnetError::TooLarge(*self));
        }
        Ok(())
    }

    fn is_free(&self, range: IpNet, network: Option<Subnet>, assigned: &RangeByNodeIndex) -> bool {
        !overlaps(self.services, range)
            && overlapping_network(network, range).is_none()
            && !assigned.values().any(|used| *used == range)
    }

    /// The error for a pod subnet that has no range left for a node. It names what is in the way: the subnet of the
    /// Services, or else the network of the node containers.
    fn overlap_error(&self, node_network: Option<Subnet>) -> PodSubnetError {
        let services_error = PodSubnetError::Overlap {
            pods: self.pods,
            purpose: "serviceSubnet",
            other: self.services,
        };
        if overlaps(self.services, self.pods) {
            return services_error;
        }

        match overlapping_network(node_network, self.pods) {
            Some(node_addresses) => PodSubnetError::Overlap {
                pods: self.pods,
                purpose: "the nodes' network",
                other: node_addresses,
            },
            None => services_error,
        }
    }
}

/// Each of the ranges once, beginning with the one at position `start` and wrapping around at the end of the list, which must not be empty.
fn wrapping_around_from(ranges: &[IpNet], start: usize) -> impl Iterator<Item = IpNet> {
    let (before_start, from_start) = ranges.split_at(start % ranges.len());
    from_start.iter().chain(before_start).copied()
}

/// Returns the subnet of the node containers if it is known and overlaps with this range.
fn overlapping_network(node_network: Option<Subnet>, range: IpNet) -> Option<IpNet> {
    let node_addresses = subnet_range(node_network?, IpVersion::of(range.addr()));
    if overlaps(node_addresses, range) {
        Some(node_addresses)
    } else {
        None
    }
}

fn overlaps(a: IpNet, b: IpNet) -> bool {
    a.contains(&b) || b.contains(&a)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NETWORK: Option<Subnet> = Some(Subnet([10, 213, 1]));

    fn subnet(pods: &str, node_prefix: u8) -> PodSubnet {
        PodSubnet {
            pods: pods.parse().expect("a subnet"),
            node_prefix,
            ..PodSubnet::default_for(IpVersion::V4)
        }
    }

    fn describe(ranges: &RangeByNodeIndex) -> String {
        ranges
            .values()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(" ")
    }

    #[test]
    fn each_node_gets_a_range_that_nothing_else_uses() {
        for (pods, node_prefix, expected) in [
            (
                "10.244.0.0/16",
                24,
                "10.244.1.0/24 10.244.2.0/24 10.244.3.0/24 10.244.4.0/24",
            ),
            (
                "172.29.4.0/22",
                24,
                "172.29.5.0/24 172.29.6.0/24 172.29.7.0/24 172.29.4.0/24",
            ),
            (
                "192.168.7.0/24",
                26,
                "192.168.7.64/26 192.168.7.128/26 192.168.7.192/26 192.168.7.0/26",
            ),
            (
                "10.0.0.0/8",
                24,
                "10.0.1.0/24 10.0.2.0/24 10.0.3.0/24 10.0.4.0/24",
            ),
            (
                "10.96.0.0/11",
                24,
                "10.112.0.0/24 10.112.1.0/24 10.112.2.0/24 10.112.3.0/24",
            ),
            (
                "10.213.0.0/16",
                24,
                "10.213.2.0/24 10.213.3.0/24 10.213.4.0/24 10.213.5.0/24",
            ),
        ] {
            let ranges = subnet(pods, node_prefix)
                .assign(&[1, 2, 3, 4], NETWORK, &RangeByNodeIndex::new())
                .expect(pods);
            assert_eq!(describe(&ranges), expected);
        }
    }

    #[test]
    fn with_dual_stack_each_node_gets_a_range_of_each_version_in_the_clusters_order() {
        let ranges = PodSubnets::default_for(IpFamily::DualIpv6First)
            .assign(&[1, 2], NETWORK, &PodRanges::new())
            .expect("two fit");

        assert_eq!(
            format!("{:?}", ranges[&2]),
            "[fd00:10:244:2::/64, 10.244.2.0/24]"
        );
    }

    #[test]
    fn nodes_keep_their_ranges_and_a_new_one_gets_that_of_a_removed_one() {
        let subnet = subnet("172.29.0.0/23", 24);
        let before = subnet
            .assign(&[1, 2], NETWORK, &RangeByNodeIndex::new())
            .expect("two fit");

        let after = subnet.assign(&[1, 3], NETWORK, &before).expect("two fit");

        assert_eq!((after[&1], after[&3]), (before[&1], before[&2]));
    }

    #[test]
    fn an_unusable_subnet_is_refused_with_the_reason() {
        for (pods, node_prefix, expected) in [
            (
                "172.29.0.0/23",
                24,
                "too small: each node needs a /24 of it, and it has 2 for 3",
            ),
            ("172.29.0.0/25", 24, "it has 0 for 3"),
            (
                "10.100.0.0/16",
                24,
                "overlaps with serviceSubnet 10.96.0.0/12",
            ),
            (
                "10.213.1.0/24",
                26,
                "overlaps with the nodes' network 10.213.1.0/24",
            ),
            ("127.1.0.0/16", 24, "127.0.0.0/8, which cannot be routed"),
            ("0.0.0.0/0", 24, "cannot be routed"),
            ("10.0.0.0/8", 26, "use a subnet of /10 or smaller"),
            (
                "172.29.0.0/16",
                31,
                "31 is not a prefix length from 1 to 30",
            ),
        ] {
            let error = subnet(pods, node_prefix)
                .assign(&[1, 2, 3], NETWORK, &RangeByNodeIndex::new())
                .expect_err(pods)
                .to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
