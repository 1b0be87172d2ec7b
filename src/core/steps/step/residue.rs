//! Finds a node's member, and the remains of a failed join.

use std::net::IpAddr;

use joinder_model::event::Member;
use joinder_model::workflow::Residue;

/// What the member list has of the node with this name and address: nothing, a learner or a voter.
pub fn find_join_residue(members: &[Member], node_name: &str, address: Option<IpAddr>) -> Residue {
    residue_of(find_member(members, node_name, address))
}

pub(super) fn residue_of(member: Option<&Member>) -> Residue {
    match member {
        None => Residue::None,
        Some(member) if !member.is_learner => Residue::Voter,
        Some(member) if member.has_started() => Residue::NamedLearner,
        Some(_) => Residue::UnnamedLearner,
    }
}

/// Finds the member of the node with this name and address. Peer URLs are compared first, because a member can have any
/// name, or no name.
pub(super) fn find_member<'a>(
    members: &'a [Member],
    node_name: &str,
    address: Option<IpAddr>,
) -> Option<&'a Member> {
    let by_peer_url = members
        .iter()
        .find(|member| has_peer_url_of_node(member, node_name, address));
    by_peer_url.or_else(|| members.iter().find(|member| member.name == node_name))
}

/// Whether the host in one of the member's peer URLs is the node's address or its name.
fn has_peer_url_of_node(member: &Member, node_name: &str, address: Option<IpAddr>) -> bool {
    if let Some(address) = address
        && member.has_address(address)
    {
        return true;
    }

    let name_as_host = format!("//{node_name}:");
    member
        .peer_urls
        .iter()
        .any(|url| url.contains(&name_as_host))
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::MemberId;

    fn member(name: &str, address: &str, learner: bool) -> Member {
        Member {
            id: MemberId(1),
            name: name.into(),
            peer_urls: vec![format!("https://{address}:2380")],
            is_learner: learner,
        }
    }

    #[test]
    fn a_member_is_known_by_name_or_by_address() {
        let first = member("cp-1", "10.0.0.2", false);
        assert_eq!(
            find_join_residue(
                std::slice::from_ref(&first),
                "cp-2",
                "10.0.0.3".parse().ok()
            ),
            Residue::None
        );

        for (second, expected) in [
            (member("", "10.0.0.3", true), Residue::UnnamedLearner),
            (member("", "10.0.0.33", true), Residue::None),
            (member("cp-2", "10.0.0.3", true), Residue::NamedLearner),
            (member("cp-2", "10.0.0.3", false), Residue::Voter),
        ] {
            let members = [first.clone(), second];
            assert_eq!(
                find_join_residue(&members, "cp-2", "10.0.0.3".parse().ok()),
                expected,
                "{members:?}"
            );
        }
    }
}
