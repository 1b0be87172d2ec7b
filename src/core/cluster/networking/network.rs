//! The cluster's own network: the next free /24.

use std::net::Ipv4Addr;
use std::ops::RangeInclusive;

use sha2::{Digest, Sha256};

use crate::layout::addresses::{ClusterNetwork, second_network_name};
use crate::layout::topology::Topology;
use joinder_containers::engine::api::Subnet;
use joinder_containers::engine::label::{Labels, OWNER};
use joinder_containers::engine::{
    ContainerEngine, EngineError, EngineErrorKind, Network, NetworkSpec,
};

/// Subnets are taken from this range. It does not overlap with the engine's own pools (172.17–31, 192.168), Kubernetes' services
/// (10.96/12) and joinder's pods (10.244/16).
pub const NETWORK_RANGE: &str = "10.213.0.0/16";

/// Setting this bit makes a subnet's number at least 16.
const AVOID_LOWEST_SUBNETS: u8 = 0x10;

/// The subnet of [`NETWORK_RANGE`] with this third byte.
fn nth_subnet(number: u8) -> Subnet {
    Subnet([10, 213, number])
}

/// All 256 subnets of [`NETWORK_RANGE`], beginning with the one whose third byte is `first_number`.
fn subnets_starting_at(first_number: u8) -> impl Iterator<Item = Subnet> {
    (first_number..=u8::MAX)
        .chain(0..first_number)
        .map(nth_subnet)
}

/// Counts the /24 subnets of [`NETWORK_RANGE`] that none of these networks overlaps.
pub fn count_free_subnets(networks: &[Network]) -> usize {
    (0..=u8::MAX)
        .map(nth_subnet)
        .filter(|subnet| is_free(*subnet, networks))
        .count()
}

pub fn is_free(subnet: Subnet, networks: &[Network]) -> bool {
    !networks.iter().any(|network| overlaps(network, subnet))
}

/// Whether the network has any address in this subnet.
pub(crate) fn overlaps(network: &Network, subnet: Subnet) -> bool {
    let Some(network_range) = network.subnet.as_deref().and_then(parse_address_range) else {
        return false;
    };
    let (network_start, network_end) = network_range.into_inner();
    let subnet_start = u32::from(subnet.ipv4_range().network());
    let subnet_end = u32::from(subnet.ipv4_range().broadcast());

    network_start <= subnet_end && subnet_start <= network_end
}

/// The addresses of a CIDR block such as `10.213.0.0/16`, as numbers; `None` if the text is not an IPv4 block.
pub fn parse_address_range(cidr: &str) -> Option<RangeInclusive<u32>> {
    let (address, prefix_len) = cidr.trim().split_once('/')?;
    let address: Ipv4Addr = address.parse().ok()?;
    let prefix_len: u32 = prefix_len.parse().ok()?;
    if prefix_len > 32 {
        return None;
    }

    // a /32 has no host bits, but a shift by 32 overflows
    let host_mask = u32::MAX.checked_shr(prefix_len).unwrap_or(0);
    let first = u32::from(address) & !host_mask;
    let last = first | host_mask;
    Some(first..=last)
}

/// Chooses a subnet for a cluster whose addresses must be known before it is created.
///
/// The subnet is derived from the cluster's name, so that it is the same each time. If one of the existing `networks`
/// overlaps with it, the next free one is chosen.
pub fn preferred_subnet(name: &str, networks: &[Network]) -> Subnet {
    let first_number = subnet_number_of_name(name);
    subnets_starting_at(first_number)
        .find(|subnet| is_free(*subnet, networks))
        .unwrap_or(nth_subnet(first_number))
}

/// Creates the cluster's network, in the requested subnet or else in the next free one. If the nodes have a second
/// interface, another network is created for it.
///
/// # Errors
/// [`EngineErrorKind::SubnetTaken`] if the requested subnet is taken, naming the network that has it, or if no subnet is free.
pub(crate) async fn create(
    engine: &dyn ContainerEngine,
    topology: &Topology,
    labels: Labels,
) -> Result<ClusterNetwork, EngineError> {
    let spec = NetworkSpec {
        name: topology.name.clone(),
        // only a placeholder: the functions below put in the subnet that they try
        subnet: topology.subnet.unwrap_or(nth_subnet(0)),
        has_ipv6: topology.network.ip_family.has_ipv6(),
        // Nodes of etcd alone lack the privileges for a firewall, and need neither a default route nor published ports.
        is_internal: topology.spec.is_offline() && topology.is_etcd_only(),
        labels,
    };
    let subnet = match topology.subnet {
        Some(subnet) => create_in_subnet(engine, &spec, subnet).await?,
        None => create_in_free_subnet(engine, &spec).await?,
    };

    let network = topology.network_in(subnet);
    if let Some(second_subnet) = network.second_subnet() {
        let name = second_network_name(&topology.name);
        create_in_subnet(engine, &NetworkSpec { name, ..spec }, second_subnet).await?;
    }
    Ok(network)
}

/// Creates the network in a free /24 of [`NETWORK_RANGE`], and returns that subnet. All 256 are tried in turn until the engine accepts
/// one.
async fn create_in_free_subnet(
    engine: &dyn ContainerEngine,
    spec: &NetworkSpec,
) -> Result<Subnet, EngineError> {
    let networks = engine.list_networks(&[]).await?;
    let first_number = first_subnet_to_try(&spec.name, &spec.labels);
    let candidates =
        subnets_starting_at(first_number).filter(|subnet| !is_subnet_of_any(*subnet, &networks));

    let mut last_error = None;
    for subnet in candidates {
        match create_in_subnet(engine, spec, subnet).await {
            Ok(created) => return Ok(created),
            // another run took the subnet after the list was read, or it overlaps with a larger network
            Err(error) if error.has_kind(EngineErrorKind::SubnetTaken) => last_error = Some(error),
            Err(error) => return Err(error),
        }
    }
    Err(last_error.unwrap_or_else(|| no_free_subnet_error(&spec.name)))
}

/// Whether one of the networks has exactly this subnet.
fn is_subnet_of_any(subnet: Subnet, networks: &[Network]) -> bool {
    let cidr = Some(subnet.to_string());
    networks.iter().any(|network| network.subnet == cidr)
}

/// The third byte of the subnet at which the search for a free one begins.
///
/// A cluster with an owner label is removed when its process ends, and takes the lowest free subnet. Any other cluster may be saved and
/// started again later, and then needs the same subnet, so it gets one that depends on its name and is unlikely to be taken.
fn first_subnet_to_try(name: &str, labels: &Labels) -> u8 {
    if labels.contains_key(OWNER) {
        0
    } else {
        subnet_number_of_name(name)
    }
}

/// Derives the third byte of a subnet from a hash of the cluster's name. The lowest numbers are avoided, because
/// temporary clusters take those first.
fn subnet_number_of_name(name: &str) -> u8 {
    Sha256::digest(name)[0] | AVOID_LOWEST_SUBNETS
}

fn no_free_subnet_error(name: &str) -> EngineError {
    EngineError {
        action: "find a free subnet for network",
        target: name.to_owned(),
        message: format!(
            "all of {NETWORK_RANGE} is taken by other networks: remove some (`joinder gc`, `docker network prune`)"
        ),
        kind: EngineErrorKind::SubnetTaken,
        specific_hint: None,
    }
}

/// Creates the network in exactly this subnet, and returns the subnet. If it is taken, the error also lists the subnets that are in use.
async fn create_in_subnet(
    engine: &dyn ContainerEngine,
    spec: &NetworkSpec,
    subnet: Subnet,
) -> Result<Subnet, EngineError> {
    let spec = NetworkSpec {
        subnet,
        ..spec.clone()
    };
    match engine.create_network(&spec).await {
        Ok(()) => Ok(subnet),
        Err(mut error) if error.has_kind(EngineErrorKind::SubnetTaken) => {
            let in_use = describe_subnets_in_use(engine).await;
            error.message = format!(
                "{} (wanted {subnet}; in use: {in_use}): choose another `subnet`, or leave it out",
                error.message
            );
            Err(error)
        }
        Err(error) => Err(error),
    }
}

async fn describe_subnets_in_use(engine: &dyn ContainerEngine) -> String {
    let networks = engine.list_networks(&[]).await.unwrap_or_default();
    let mut entries = Vec::new();
    for network in networks {
        if let Some(subnet) = network.subnet {
            entries.push(format!("{} {subnet}", network.name));
        }
    }
    entries.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn network(subnet: &str) -> Network {
        Network {
            id: "1".into(),
            name: "x".into(),
            labels: Labels::new(),
            subnet: Some(subnet.to_owned()),
        }
    }

    #[test]
    fn a_subnet_is_free_where_no_network_reaches_into_it() {
        for (subnets, expected) in [
            (&[][..], 256),
            (
                &["172.17.0.0/16", "fd00::/64", "nonsense", "1.2.3.4/40"],
                256,
            ),
            (&["10.213.0.0/24", "10.213.7.128/25"], 254),
            (&["10.213.0.0/17"], 128),
            (&["10.0.0.0/8"], 0),
            (&["0.0.0.0/0"], 0),
        ] {
            let networks: Vec<Network> = subnets.iter().copied().map(network).collect();
            assert_eq!(count_free_subnets(&networks), expected, "{subnets:?}");
        }

        assert_eq!(
            parse_address_range(NETWORK_RANGE).map(|range| *range.start()),
            Some(u32::from(nth_subnet(0).address(0)))
        );
    }
}
