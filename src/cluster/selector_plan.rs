//! Evaluates selectors before the run.

use std::collections::BTreeSet;

use super::node::Role;
use super::selector_match::means;
use super::topology::{NodePlace, Topology};
use crate::workflow::{Findings, Path, Pick, Selector};

/// The first control plane, on which `init` starts the first member.
// RENAME: FIRST_CONTROL_PLANE
pub(crate) const FIRST: (Role, u8) = (Role::ControlPlane, 1);

impl Topology {
    /// Is it etcd without Kubernetes?
    // RENAME: is_etcd_only
    pub(crate) fn is_etcd_alone(&self) -> bool {
        self.etcd.is_some()
    }

    /// All nodes, by role and number.
    // RENAME: numbered_nodes
    pub(crate) fn numbered(&self) -> BTreeSet<(Role, u8)> {
        self.nodes
            .iter()
            .map(|node| (node.role, node.number()))
            .collect()
    }

    /// The selectors of all nodes, for help texts.
    // RENAME: describe_nodes
    pub(crate) fn words(&self) -> String {
        let names: Vec<String> = self.numbered().into_iter().map(short).collect();
        names.join(", ")
    }

    // RENAME: select
    pub(crate) fn selected(&self, selector: &Selector) -> PlannedSelection {
        let mut nodes = BTreeSet::new();
        for node in &self.nodes {
            if selector.0.iter().any(|term| certainly_selects(term, node)) {
                nodes.insert((node.role, node.number()));
            }
        }

        PlannedSelection {
            nodes,
            unknown: selector.0.iter().any(Pick::depends_on_etcd),
        }
    }
}

fn certainly_selects(term: &Pick, node: &NodePlace) -> bool {
    let is_first = node.number() == 1 && node.role.has_member();
    means(term, &node.name, node.role, is_first) == Some(true)
}

/// The nodes that a selector selects, by role and number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PlannedSelection {
    pub(crate) nodes: BTreeSet<(Role, u8)>,
    /// May it select others, which only etcd knows?
    // RENAME: depends_on_etcd
    pub(crate) unknown: bool,
}

impl PlannedSelection {
    // RENAME: worker_count
    pub(crate) fn workers(&self) -> usize {
        self.nodes
            .iter()
            .filter(|(role, _)| *role == Role::Worker)
            .count()
    }

    fn is_certainly_empty(&self) -> bool {
        self.nodes.is_empty() && !self.unknown
    }
}

/// May a selector select no node?
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
// RENAME: EmptySelection
pub(crate) enum Empty {
    /// Only if `allowEmpty`, which has this value, is true.
    // RENAME: AllowedIf
    Allowed(bool),
    Never,
}

/// A node's name in selectors.
// RENAME: selector_name
pub(crate) fn short((role, number): (Role, u8)) -> String {
    match role {
        Role::ControlPlane => format!("cp{number}"),
        Role::Worker => format!("worker{number}"),
        Role::Etcd => format!("etcd{number}"),
    }
}

/// The nodes that a selector selects. Reports each term that selects no node.
// RENAME: check_selector
pub(crate) fn look_up(
    selector: &Selector,
    topology: &Topology,
    empty: Empty,
    path: &Path,
    findings: &mut Findings<'_>,
) -> PlannedSelection {
    let selection = topology.selected(selector);
    let hint = match empty {
        Empty::Allowed(true) => return selection,
        Empty::Allowed(false) => "; set `allowEmpty: true` if selecting no node is fine",
        Empty::Never => "",
    };

    if selector.0.is_empty() {
        findings.wrong(path, "an empty list selects no node");
    }
    for term in &selector.0 {
        let only_this_term = Selector(vec![term.clone()]);
        if topology.selected(&only_this_term).is_certainly_empty() {
            let help = format!("the cluster has {} at this point{hint}", topology.words());
            findings.wrong_with(path, format!("`{term}` selects no node"), help);
        }
    }
    selection
}
