//! The cluster's own network: the next free /24.

use std::net::Ipv4Addr;

use sha2::{Digest, Sha256};

use crate::engine::api::Subnet;
use crate::engine::label::{Labels, OWNER};
use crate::engine::{Fault, Network, NetworkSpec, Runtime, RuntimeError};

/// Subnets are taken from this range. It does not overlap with the engine's own pools (172.17–31, 192.168), Kubernetes' services
/// (10.96/12) and joinder's pods (10.244/16).
const FIRST_TWO: [u8; 2] = [10, 213];

/// [`FIRST_TWO`] in CIDR form.
pub const RANGE: &str = "10.213.0.0/16";

/// How many subnets of [`RANGE`] are free, next to these networks.
pub fn free_subnets(networks: &[Network]) -> usize {
    let [a, b] = FIRST_TWO;
    (0..=u8::MAX)
        .filter(|c| {
            !networks
                .iter()
                .any(|network| overlaps(network, Subnet([a, b, *c])))
        })
        .count()
}

/// Does the network have addresses of this subnet?
pub(super) fn overlaps(network: &Network, subnet: Subnet) -> bool {
    let first = u32::from(subnet.host(0));
    network
        .subnet
        .as_deref()
        .and_then(span)
        .is_some_and(|(from, to)| from <= first + 255 && first <= to)
}

/// First and last address of `10.213.0.0/16`; `None` if the text is not an IPv4 range.
pub fn span(cidr: &str) -> Option<(u32, u32)> {
    let (address, bits) = cidr.trim().split_once('/')?;
    let bits: u32 = bits.parse().ok().filter(|bits| *bits <= 32)?;
    let rest = u32::MAX.checked_shr(bits).unwrap_or(0);
    let first = u32::from(address.parse::<Ipv4Addr>().ok()?) & !rest;
    Some((first, first | rest))
}

/// Creates the network, in `wanted` or in the next free subnet.
///
/// # Errors
/// [`Fault::SubnetTaken`] if `wanted` is taken, naming the network that has it, or if no subnet is free.
pub(super) async fn create(
    runtime: &dyn Runtime,
    name: &str,
    wanted: Option<Subnet>,
    labels: Labels,
) -> Result<Subnet, RuntimeError> {
    if let Some(subnet) = wanted {
        return create_at(runtime, name, subnet, labels)
            .await
            .map(|()| subnet);
    }
    let taken: Vec<String> = runtime
        .networks(&[])
        .await?
        .into_iter()
        .filter_map(|n| n.subnet)
        .collect();
    let [a, b] = FIRST_TWO;
    let mut last = None;
    // A kept cluster may be saved, and its forks need the same subnet: avoid the first ones, which other clusters take.
    let first = if labels.contains_key(OWNER) {
        0
    } else {
        Sha256::digest(name)[0] | 0x10
    };
    for c in 0..=u8::MAX {
        let subnet = Subnet([a, b, first.wrapping_add(c)]);
        if taken.contains(&subnet.to_string()) {
            continue;
        }
        match create_at(runtime, name, subnet, labels.clone()).await {
            // another run took it after the list was read, or it overlaps with a larger network
            Err(e) if e.is(Fault::SubnetTaken) => last = Some(e),
            done => return done.map(|()| subnet),
        }
    }
    Err(last.unwrap_or_else(|| RuntimeError {
        op: "find a free subnet for network",
        target: name.to_owned(),
        said: format!("all of {a}.{b}.0.0/16 is taken by other networks: remove some (`joinder gc`, `docker network prune`)"),
        fault: Fault::SubnetTaken,
    }))
}

async fn create_at(
    runtime: &dyn Runtime,
    name: &str,
    subnet: Subnet,
    labels: Labels,
) -> Result<(), RuntimeError> {
    let spec = NetworkSpec {
        name: name.to_owned(),
        subnet,
        labels,
    };
    match runtime.create_network(&spec).await {
        Err(mut e) if e.is(Fault::SubnetTaken) => {
            let all = runtime.networks(&[]).await.unwrap_or_default();
            let list: Vec<String> = all
                .into_iter()
                .filter_map(|n| Some(format!("{} {}", n.name, n.subnet?)))
                .collect();
            e.said = format!(
                "{} (wanted {subnet}; in use: {}): choose another `subnet`, or leave it out",
                e.said,
                list.join(", ")
            );
            Err(e)
        }
        done => done,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subnet_is_free_where_no_network_reaches_into_it() {
        let free = |subnets: &[&str]| {
            let network = |s: &&str| Network {
                name: "x".into(),
                labels: Labels::new(),
                subnet: Some((*s).to_owned()),
            };
            free_subnets(&subnets.iter().map(network).collect::<Vec<_>>())
        };
        for (subnets, want) in [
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
            assert_eq!(free(subnets), want, "{subnets:?}");
        }
        assert_eq!(
            span(RANGE).map(|(first, _)| first),
            Some(u32::from(Subnet([10, 213, 0]).host(0)))
        );
    }
}
