//! The other control planes reach a control plane that has joined at the URLs that it advertises.

use std::net::IpAddr;

use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, Unjudged};
use crate::event::NotCollected;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    title: "reachable",
    requirement: "the other control planes reach a joined one at the URLs that it advertises",
    evidence: "a TLS handshake from each working control plane with the URLs in etcd's member list, in the pods' annotations, and of the API server",
    tolerance: "10 s; no answer while a fault stops processes or disturbs the network",
    inconclusive_if: "the URLs could not be read, another control plane could not be asked, or there was no answer on a busy machine",
    origin: "later joins, upgrades and resets use these URLs",
    needs_inspection: true,
    ..InvariantInfo::DEFAULTS
};

pub(super) type Reachable = AfterJoin<AdvertisedUrls>;

pub(super) struct AdvertisedUrls;

impl JoinCheck for AdvertisedUrls {
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        let probes = join.probes()?;
        if probes.advertised.as_ref()?.is_empty() || probes.neighbours.is_empty() {
            let reason = "there was no URL to try, or no other working control plane";
            return Err(NotCollected::from_error(reason).into());
        }

        let mut misleading = Vec::new();
        let mut unanswered = Vec::new();
        for (other, neighbour) in &probes.neighbours {
            for (url, result) in &neighbour.as_ref()?.reached {
                match result {
                    Ok(address) => {
                        if let Some(node) = find_wrong_node(*address, other, join) {
                            misleading.push(format!("its URL {url} leads to {node}"));
                        }
                    }
                    Err(error) => {
                        unanswered.push(format!("{other} cannot reach it at {url}: {error}"));
                    }
                }
            }
        }

        if misleading.is_empty() && !unanswered.is_empty() {
            Err(Unjudged::NoAnswer(unanswered))
        } else {
            Ok(misleading)
        }
    }
}

/// The control plane that answers `caller` at this address, if that is another one than the joined node.
fn find_wrong_node<'a>(
    address: IpAddr,
    caller: &'a str,
    join: &InspectedJoin<'a>,
) -> Option<&'a str> {
    if address.is_loopback() || address.is_unspecified() {
        return Some(caller);
    }

    for (name, node) in &join.context.state.nodes {
        let is_other_control_plane = name != join.node && node.has_member && !node.is_removed;
        if is_other_control_plane && node.address.map(IpAddr::V4) == Some(address) {
            return Some(name);
        }
    }
    None
}
