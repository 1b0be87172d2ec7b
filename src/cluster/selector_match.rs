//! Which nodes one term of a selector selects.

use super::node::Role;
use crate::workflow::Pick;

/// Does a term select the node of this name and role? `is_first`: it is the first control plane. `None`: only etcd knows.
// RENAME: term_selects
pub fn means(term: &Pick, name: &str, role: Role, is_first: bool) -> Option<bool> {
    let is_selected = match term {
        Pick::All => true,
        Pick::First => is_first,
        Pick::ControlPlanes => role == Role::ControlPlane,
        Pick::Secondaries => role.has_member() && !is_first,
        Pick::Workers => role == Role::Worker,
        Pick::ControlPlane(number) => role == Role::ControlPlane && has_number(name, role, *number),
        Pick::Worker(number) => role == Role::Worker && has_number(name, role, *number),
        Pick::Etcd(number) => role == Role::Etcd && has_number(name, role, *number),
        Pick::Name(selected_name) => name == selected_name,
        Pick::Leader | Pick::Followers | Pick::Learner => return None,
    };
    Some(is_selected)
}

fn has_number(name: &str, role: Role, number: u8) -> bool {
    name.ends_with(&format!("-{}-{number}", role.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_count_within_a_role_and_only_whole_ones_match() {
        for (term, name, role, is_first, expected) in [
            (
                Pick::ControlPlane(1),
                "a-control-plane-1",
                Role::ControlPlane,
                true,
                Some(true),
            ),
            (
                Pick::ControlPlane(1),
                "a-control-plane-11",
                Role::ControlPlane,
                false,
                Some(false),
            ),
            (
                Pick::Worker(1),
                "a-control-plane-1",
                Role::ControlPlane,
                true,
                Some(false),
            ),
            (
                Pick::Worker(2),
                "a-worker-2",
                Role::Worker,
                false,
                Some(true),
            ),
            (
                Pick::Secondaries,
                "a-control-plane-1",
                Role::ControlPlane,
                true,
                Some(false),
            ),
            (
                Pick::Secondaries,
                "a-control-plane-2",
                Role::ControlPlane,
                false,
                Some(true),
            ),
            (Pick::Etcd(2), "a-etcd-2", Role::Etcd, false, Some(true)),
            (
                Pick::ControlPlanes,
                "a-etcd-2",
                Role::Etcd,
                false,
                Some(false),
            ),
            (Pick::Secondaries, "a-etcd-2", Role::Etcd, false, Some(true)),
            (
                Pick::Leader,
                "a-control-plane-1",
                Role::ControlPlane,
                true,
                None,
            ),
        ] {
            assert_eq!(
                means(&term, name, role, is_first),
                expected,
                "{term} {name}"
            );
        }
    }
}
