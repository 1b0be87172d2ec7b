//! What follows from etcd's member list, and from the status of its members.

use std::net::{IpAddr, Ipv4Addr};

use super::fact::{Fact, FactKind};
use crate::input::etcdctl::EndpointStatus;
use joinder_model::event::{Member, MemberId};

/// VirtualBox gives it to the first interface of every machine.
const NAT_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 2, 15));

/// Finds the problems in etcd's member list. A learner counts as abandoned unless `is_joining` says that kubeadm works
/// on it, or has just failed on it.
pub(crate) fn facts_of_member_list(
    members: &[Member],
    is_joining: impl Fn(&Member) -> bool,
) -> Vec<Fact> {
    let mut facts = Vec::new();
    if members.is_empty() {
        return facts;
    }

    for member in members {
        if member.is_learner && !is_joining(member) {
            facts.push(fact_about(FactKind::AbandonedLearner, member));
        }
        if !member.is_learner && !member.has_started() {
            facts.push(fact_about(FactKind::UnstartedVoter, member));
        }
        if has_loopback_peer_url(member) {
            facts.push(fact_about(FactKind::LoopbackPeerUrl, member));
        }
        if is_behind_nat(member, members) {
            facts.push(fact_about(FactKind::NatPeerUrl, member));
        }
    }

    // `causes/parallel-joins.yaml` needs this fact: too many learners, and no abandoned one, prove parallel joins.
    let has_abandoned_learner = facts
        .iter()
        .any(|fact| fact.kind == FactKind::AbandonedLearner);
    if !has_abandoned_learner {
        let description = "the member list has no learner that was left behind";
        facts.push(Fact::new(FactKind::NoAbandonedLearner, description));
    }

    facts
}

/// Finds the problems in the output of `etcdctl endpoint status`. That output does not show whether a learner is still
/// joining, so each one counts as abandoned.
pub(crate) fn facts_of_statuses(statuses: &[EndpointStatus]) -> Vec<Fact> {
    let mut facts = Vec::new();

    for learner in statuses.iter().filter(|status| status.is_learner) {
        let description = format!(
            "the status of member {} says that it is a learner",
            learner.id
        );
        facts.push(Fact::new(FactKind::AbandonedLearner, description).with("learner", &learner.id));
    }

    let leaders: Vec<&EndpointStatus> = statuses.iter().filter(|status| status.is_leader).collect();
    if let Some(leader) = leaders.first()
        && let Some(cut_off) = statuses.iter().find(|status| status.lacks_leader)
    {
        let description = format!(
            "member {} is the leader, but {} knows no leader",
            leader.id, cut_off.id
        );
        facts.push(Fact::new(FactKind::MemberCutOff, description).with("voter", &cut_off.id));
    }
    if let Some((first, second)) = find_leaders_of_one_term(&leaders) {
        let description = format!(
            "the members {} and {} are both the leader of term {}",
            first.id, second.id, first.term
        );
        facts.push(Fact::new(FactKind::SeveralLeaders, description));
    }

    facts
}

/// Finds two members that claim to lead in the same Raft term (the period between two elections). A cluster has at most
/// one leader in a term, so such members belong to two clusters.
fn find_leaders_of_one_term<'a>(
    leaders: &[&'a EndpointStatus],
) -> Option<(&'a EndpointStatus, &'a EndpointStatus)> {
    for (index, first) in leaders.iter().enumerate() {
        let later_leaders = &leaders[index + 1..];
        if let Some(second) = later_leaders.iter().find(|other| other.term == first.term) {
            return Some((first, second));
        }
    }
    None
}

/// Returns whether a member seems to advertise the NAT address of VirtualBox, 10.0.2.15, which other machines cannot
/// reach.
fn is_behind_nat(member: &Member, members: &[Member]) -> bool {
    let has_nat_address = member
        .peer_addresses()
        .any(|address| address == NAT_ADDRESS);
    if !has_nat_address {
        return false;
    }

    // An ordinary network can have that address too. So it only counts if another member has the same address, or an
    // address outside 10.0.0.0/16.
    let mut other_addresses = members
        .iter()
        .filter(|other| other.id != member.id)
        .flat_map(Member::peer_addresses);
    other_addresses.any(|address| address == NAT_ADDRESS || !is_in_10_0_network(address))
}

/// Returns whether an address is in 10.0.0.0/16.
fn is_in_10_0_network(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => matches!(address.octets(), [10, 0, _, _]),
        IpAddr::V6(_) => false,
    }
}

fn has_loopback_peer_url(member: &Member) -> bool {
    member.peer_addresses().any(|address| address.is_loopback())
        || member
            .peer_urls
            .iter()
            .any(|url| url.contains("//localhost:"))
}

/// Makes a fact about a member, with a description such as `the member list has voter 8e9e (cp1) at https://…`.
pub(crate) fn fact_about(kind: FactKind, member: &Member) -> Fact {
    let role = if member.is_learner {
        "learner"
    } else {
        "voter"
    };
    let name_or_status = if member.has_started() {
        &member.name
    } else {
        "never started"
    };
    let url = member.peer_urls.first().map_or("no URL", String::as_str);
    let id = if member.id == MemberId::default() {
        "with a rounded or unreadable ID".to_owned()
    } else {
        member.id.to_string()
    };
    let description = format!("the member list has {role} {id} ({name_or_status}) at {url}");

    // The texts in `causes/` refer to the member's id as `{learner}` or `{voter}`, and to that of the failed node's own as `{member}`.
    let fact = Fact::new(kind, description);
    match kind {
        FactKind::OwnMember => fact.with("member", &member.id),
        _ => fact.with(role, &member.id),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn has_several_leaders(terms: &[u64]) -> bool {
        let leaders: Vec<EndpointStatus> = (1..)
            .zip(terms)
            .map(|(id, &term)| EndpointStatus {
                id: MemberId(id),
                is_leader: true,
                is_learner: false,
                term,
                lacks_leader: false,
            })
            .collect();
        let facts = facts_of_statuses(&leaders);
        facts
            .iter()
            .any(|fact| fact.kind == FactKind::SeveralLeaders)
    }

    #[test]
    fn any_two_leaders_of_one_term_are_found() {
        assert!(has_several_leaders(&[2, 3, 3]));
        assert!(!has_several_leaders(&[2, 3, 4]));
    }
}
