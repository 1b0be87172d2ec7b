//! Which nodes one term of a selector selects.

use joinder_model::event::Role;
use joinder_model::state::ClusterState;
use joinder_model::workflow::{Selector, SelectorTerm};

/// Whether one term of a selector selects a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TermMatch {
    Selected,
    NotSelected,
    /// The term is `leader`, `followers` or `learner`: only the running members can tell.
    DependsOnEtcd,
}

/// Decides whether one term of a selector, such as `cp2` or `workers`, selects the node of this name and role. `is_first` says whether
/// that is the node on which the cluster begins.
pub(crate) fn match_term(term: &SelectorTerm, name: &str, role: Role, is_first: bool) -> TermMatch {
    let is_selected = match term {
        // These name nodes of Kubernetes, so that `join` or `upgrade` do not reach for an external etcd.
        SelectorTerm::All | SelectorTerm::First | SelectorTerm::Secondaries
            if role == Role::EtcdHost =>
        {
            false
        }
        SelectorTerm::LoadBalancer => false,
        SelectorTerm::All => true,
        SelectorTerm::First => is_first,
        SelectorTerm::ControlPlanes => role == Role::ControlPlane,
        // all control planes or etcd nodes except the first
        SelectorTerm::Secondaries => role.has_member() && !is_first,
        SelectorTerm::Workers => role == Role::Worker,
        SelectorTerm::ControlPlane(number) => {
            role == Role::ControlPlane && has_number(name, role, *number)
        }
        SelectorTerm::Worker(number) => role == Role::Worker && has_number(name, role, *number),
        SelectorTerm::Etcd(number) => {
            matches!(role, Role::Etcd | Role::EtcdHost) && has_number(name, role, *number)
        }
        SelectorTerm::Name(selected_name) => name == selected_name,
        SelectorTerm::Leader | SelectorTerm::Followers | SelectorTerm::Learner => {
            return TermMatch::DependsOnEtcd;
        }
    };

    if is_selected {
        TermMatch::Selected
    } else {
        TermMatch::NotSelected
    }
}

/// Whether one term of a selector selects the node of this name and role; `None` for a term such as `leader`, which only the running
/// etcd members can decide. `is_first` says whether that is the node on which the cluster begins.
pub fn term_selects(term: &SelectorTerm, name: &str, role: Role, is_first: bool) -> Option<bool> {
    match match_term(term, name, role, is_first) {
        TermMatch::Selected => Some(true),
        TermMatch::NotSelected => Some(false),
        TermMatch::DependsOnEtcd => None,
    }
}

/// Whether a container's name ends with this role and number, as `joinder-worker-2` does, and kind's `kind-worker2` and `kind-worker`.
fn has_number(name: &str, role: Role, number: u8) -> bool {
    let Some((_, rest)) = name.rsplit_once(&format!("-{}", role.as_str())) else {
        return false;
    };
    rest.trim_start_matches('-') == number.to_string() || (rest.is_empty() && number == 1)
}

/// Whether a selector means this node. It also works in a replay, and in a cluster that commands create.
pub fn selects_by_events(selector: &Selector, name: &str, state: &ClusterState) -> bool {
    let role = state.nodes.get(name).and_then(|node| node.role);
    let role = role.unwrap_or(Role::ControlPlane);
    let is_first = [SelectorTerm::ControlPlane(1), SelectorTerm::Etcd(1)]
        .iter()
        .any(|term| term_selects(term, name, role, false) == Some(true));
    let is_leader = state.leader_at(state.now).as_deref() == Some(name);

    selector.0.iter().any(|term| match term {
        SelectorTerm::Leader => is_leader,
        SelectorTerm::Followers => !is_leader && state.voter_nodes().contains(name),
        SelectorTerm::Learner => state
            .last_status(name)
            .is_some_and(|status| status.is_learner),
        _ => term_selects(term, name, role, is_first) == Some(true),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_count_within_a_role_and_only_whole_ones_match() {
        for (term, name, role, is_first, expected) in [
            (
                SelectorTerm::ControlPlane(1),
                "a-control-plane-1",
                Role::ControlPlane,
                true,
                Some(true),
            ),
            (
                SelectorTerm::ControlPlane(1),
                "a-control-plane-11",
                Role::ControlPlane,
                false,
                Some(false),
            ),
            (
                SelectorTerm::Worker(1),
                "a-control-plane-1",
                Role::ControlPlane,
                true,
                Some(false),
            ),
            (
                SelectorTerm::Worker(2),
                "a-worker-2",
                Role::Worker,
                false,
                Some(true),
            ),
            (
                SelectorTerm::Secondaries,
                "a-control-plane-1",
                Role::ControlPlane,
                true,
                Some(false),
            ),
            (
                SelectorTerm::Secondaries,
                "a-control-plane-2",
                Role::ControlPlane,
                false,
                Some(true),
            ),
            (
                SelectorTerm::Etcd(2),
                "a-etcd-2",
                Role::Etcd,
                false,
                Some(true),
            ),
            (
                SelectorTerm::ControlPlanes,
                "a-etcd-2",
                Role::Etcd,
                false,
                Some(false),
            ),
            (
                SelectorTerm::Secondaries,
                "a-etcd-2",
                Role::Etcd,
                false,
                Some(true),
            ),
            (
                SelectorTerm::Leader,
                "a-control-plane-1",
                Role::ControlPlane,
                true,
                None,
            ),
        ] {
            assert_eq!(
                term_selects(&term, name, role, is_first),
                expected,
                "{term} {name}"
            );
        }
    }
}
