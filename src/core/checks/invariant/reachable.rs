//! The other control planes reach a control plane that has joined at the URLs that it advertises.
//!
//! Reason: later joins, upgrades and resets use these URLs.

use std::net::IpAddr;

use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict, Policy};
use joinder_model::event::inspection::ProbeResults;
use joinder_model::event::{FindingKind, NotCollected};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "the other control-plane nodes reach a joined one at the URLs that it advertises",
    evidence: "a TLS handshake from each working control-plane node with the URLs in etcd's member list, in the pods' annotations, and of the API server; before the cluster ends, with the peer URLs of their voters",
    tolerance: "10 s; no response while an `outage`, `api-outage` or `disruption` of a control-plane node is intended",
    inconclusive_if: "the URLs could not be read, another control-plane node could not be asked, or there was no response on a busy machine",
    etcd_flags: &[
        "advertise-client-urls",
        "initial-advertise-peer-urls",
        "listen-client-urls",
        "listen-peer-urls",
    ],
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::of_inspection(FindingKind::Unavailability);

pub(super) type Reachable = AfterJoin<AdvertisedUrls>;

pub(super) struct AdvertisedUrls;

impl JoinCheck for AdvertisedUrls {
    /// Checks that the other control planes reach the joined node at its URLs. A URL that leads to another node is a
    /// flaw.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        let attempts = connection_attempts(join.probes()?)?;

        let mut flaws = Vec::new();
        let mut unanswered = Vec::new();
        for ConnectionAttempt {
            caller,
            url,
            outcome,
        } in attempts
        {
            match outcome {
                Ok(address) => {
                    if let Some(node) = other_node_reached_at(*address, caller, join) {
                        flaws.push(format!("its URL {url} leads to {node}"));
                    }
                }
                Err(error) => {
                    unanswered.push(format!("{caller} cannot reach it at {url}: {error}"));
                }
            }
        }

        // A fault or a busy machine may explain a missing answer, so that is only reported if there is no certain
        // flaw.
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
    outcome: &'a Result<IpAddr, NotCollected>,
}

/// Lists the attempts of the other control planes to connect to the joined node's URLs. Fails if there was nothing to
/// try, if the URLs could not be read, or if a control plane could not be asked.
fn connection_attempts(probes: &ProbeResults) -> Result<Vec<ConnectionAttempt<'_>>, NoVerdict> {
    let advertised_urls = probes.advertised.as_ref()?;
    if advertised_urls.is_empty() || probes.neighbours.is_empty() {
        let reason = "there was no URL to try, or no other working control plane";
        return Err(NotCollected::from_error(reason).into());
    }

    let mut attempts = Vec::new();
    for (caller, report) in &probes.neighbours {
        let report = report.as_ref()?;
        for (url, outcome) in &report.reached {
            attempts.push(ConnectionAttempt {
                caller,
                url,
                outcome,
            });
        }
    }
    Ok(attempts)
}

/// If `address` leads to another control plane than the joined one, returns the name of that node. `caller` is the
/// other control plane that has connected to the address.
fn other_node_reached_at<'a>(
    address: IpAddr,
    caller: &'a str,
    join: &InspectedJoin<'a>,
) -> Option<&'a str> {
    // These addresses lead to the caller itself.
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
