//! Finds a node's member, and the remains of a failed join.

use std::net::IpAddr;

use crate::event::Member;
use crate::workflow::Residue;

/// What the member list has of the node with this name and address: nothing, a learner or a voter.
pub(crate) fn find_join_residue(
    members: &[Member],
    node: &str,
    address: Option<IpAddr>,
) -> Residue {
    residue_of(find_member(members, node, address))
}

pub(super) fn residue_of(member: Option<&Member>) -> Residue {
    match member {
        None => Residue::None,
        Some(member) if !member.is_learner => Residue::Voter,
        Some(member) if member.has_started() => Residue::NamedLearner,
        Some(_) => Residue::UnnamedLearner,
    }
}

/// Finds the member of the node with this name and address. It first looks for a peer URL with the address or the name as its
/// host, because a member can have any name, or no name. Then it looks for a member with the node's name.
pub(super) fn find_member<'a>(
    members: &'a [Member],
    node: &str,
    address: Option<IpAddr>,
) -> Option<&'a Member> {
    let is_at_address =
        |member: &Member| address.is_some_and(|address| member.has_address(address));
    members
        .iter()
        .find(|member| is_at_address(member) || has_peer_host(member, node))
        .or_else(|| members.iter().find(|member| member.name == node))
}

fn has_peer_host(member: &Member, host: &str) -> bool {
    let host_in_url = format!("//{host}:");
    member
        .peer_urls
        .iter()
        .any(|url| url.contains(&host_in_url))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::MemberId;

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
