//! The other control planes reach a control plane that has joined at the URLs that it advertises.

use std::net::IpAddr;

use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict};
use crate::event::NotCollected;
use crate::event::inspection::ProbeResults;

pub(super) const INFO: InvariantInfo = InvariantInfo {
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
    /// Evaluates the connections that the other control planes have tried to the URLs that the joined node
    /// advertises. A URL that leads to another node is a flaw. A URL that got no answer is only `NoAnswer`, because
    /// a fault or a busy machine may explain it.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        let attempts = connection_attempts(join.probes()?)?;

        let mut flaws = Vec::new();
        let mut unanswered = Vec::new();
        for ConnectionAttempt {
            caller,
            url,
            reached,
        } in attempts
        {
            match reached {
                Ok(address) => {
                    if let Some(node) = find_wrong_node(*address, caller, join) {
                        flaws.push(format!("its URL {url} leads to {node}"));
                    }
                }
                Err(error) => {
                    unanswered.push(format!("{caller} cannot reach it at {url}: {error}"));
                }
            }
        }

        if flaws.is_empty() && !unanswered.is_empty() {
            return Err(NoVerdict::NoAnswer(unanswered));
        }
        Ok(flaws)
    }
}

/// Another control plane's attempt to connect to a URL that the joined node advertises.
struct ConnectionAttempt<'a> {
    caller: &'a str,
    url: &'a str,
    /// The address at which a server answered.
    reached: &'a Result<IpAddr, NotCollected>,
}

/// Lists the attempts of all other control planes. Fails if there was nothing to try, if the URLs could not be
/// read, or if a control plane could not be asked.
fn connection_attempts(probes: &ProbeResults) -> Result<Vec<ConnectionAttempt<'_>>, NoVerdict> {
    let advertised_urls = probes.advertised.as_ref()?;
    if advertised_urls.is_empty() || probes.neighbours.is_empty() {
        let reason = "there was no URL to try, or no other working control plane";
        return Err(NotCollected::from_error(reason).into());
    }

    let mut attempts = Vec::new();
    for (caller, report) in &probes.neighbours {
        for (url, reached) in &report.as_ref()?.reached {
            attempts.push(ConnectionAttempt {
                caller,
                url,
                reached,
            });
        }
    }
    Ok(attempts)
}

/// Returns the control plane that `caller` really reaches at `address`, if that is not the joined
/// node. A loopback or unspecified address leads to the caller itself.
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
        if is_other_control_plane && node.address == Some(address) {
            return Some(name);
        }
    }
    None
}
