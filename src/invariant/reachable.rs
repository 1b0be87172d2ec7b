//! The other control planes reach a control plane that has joined at the URLs that it advertises.

use std::net::IpAddr;

use super::{About, AfterJoin, InspectedJoin, JoinCheck, Unjudged};
use crate::event::NotCollected;

pub(super) const ABOUT: About = About {
    title: "reachable",
    wanted: "the other control planes reach a joined one at the URLs that it advertises",
    evidence: "a TLS handshake from each working control plane with the URLs in etcd's member list, in the pods' annotations, and of the API server",
    tolerance: "10 s; no answer while a fault stops processes or disturbs the network",
    inconclusive: "the URLs could not be read, another control plane could not be asked, or there was no answer on a busy machine",
    origin: "later joins, upgrades and resets use these URLs",
    needs_inspection: true,
    ..About::USUAL
};

pub(super) type Reachable = AfterJoin<AdvertisedUrls>;

pub(super) struct AdvertisedUrls;

impl JoinCheck for AdvertisedUrls {
    fn flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        let probes = join.probes()?;
        if probes.advertised.as_ref()?.is_empty() || probes.neighbours.is_empty() {
            return Err(Unjudged::NotCollected(NotCollected::because(
                "there was no URL to try, or no other working control plane",
            )));
        }

        let mut misleading = Vec::new();
        let mut unanswered = Vec::new();
        for (other, neighbour) in &probes.neighbours {
            for (url, reached) in &neighbour.as_ref()?.reached {
                match reached {
                    Ok(address) => {
                        misleading.extend(
                            wrong_node(*address, other, join)
                                .map(|node| format!("its URL {url} leads to {node}")),
                        );
                    }
                    Err(why) => unanswered.push(format!("{other} cannot reach it at {url}: {why}")),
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

/// The control plane that answers `asking` at this address, if that is another one than the joined node.
fn wrong_node<'a>(address: IpAddr, asking: &'a str, join: &InspectedJoin<'a>) -> Option<&'a str> {
    if address.is_loopback() || address.is_unspecified() {
        return Some(asking);
    }
    let others = join
        .view
        .cluster
        .nodes
        .iter()
        .filter(|(name, node)| *name != join.node && node.has_member && !node.gone);
    others
        .filter(|(_, node)| node.address.map(IpAddr::V4) == Some(address))
        .map(|(name, _)| name.as_str())
        .next()
}
