//! Evaluates selectors before the run.

use std::collections::BTreeSet;

use super::node::Role;
use super::selector_match::term_selects;
use super::topology::{PlannedNode, Topology};
use crate::workflow::{Findings, KeyPath, Selector, SelectorTerm};

/// The first control plane, on which `init` starts the first member.
pub(crate) const FIRST_CONTROL_PLANE: (Role, u8) = (Role::ControlPlane, 1);

impl Topology {
    /// Is it etcd without Kubernetes?
    pub(crate) fn is_etcd_only(&self) -> bool {
        self.etcd_only.is_some()
    }

    /// All nodes, by role and number.
    pub(crate) fn numbered_nodes(&self) -> BTreeSet<(Role, u8)> {
        self.nodes
            .iter()
            .map(|node| (node.role, node.number()))
            .collect()
    }

    /// The selectors of all nodes, for help texts.
    pub(crate) fn describe_nodes(&self) -> String {
        let names: Vec<String> = self
            .numbered_nodes()
            .into_iter()
            .map(selector_name)
            .collect();
        names.join(", ")
    }

    pub(crate) fn select(&self, selector: &Selector) -> PlannedSelection {
        let mut nodes = BTreeSet::new();
        for node in &self.nodes {
            if selector.0.iter().any(|term| certainly_selects(term, node)) {
                nodes.insert((node.role, node.number()));
            }
        }

        PlannedSelection {
            nodes,
            depends_on_etcd: selector.0.iter().any(SelectorTerm::depends_on_etcd),
        }
    }
}

fn certainly_selects(term: &SelectorTerm, node: &PlannedNode) -> bool {
    let is_first = node.number() == 1 && node.role.has_member();
    term_selects(term, &node.name, node.role, is_first) == Some(true)
}

/// The nodes that a selector selects, by role and number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PlannedSelection {
    pub(crate) nodes: BTreeSet<(Role, u8)>,
    /// May it select others, which only etcd knows?
    pub(crate) depends_on_etcd: bool,
}

impl PlannedSelection {
    pub(crate) fn worker_count(&self) -> usize {
        self.nodes
            .iter()
            .filter(|(role, _)| *role == Role::Worker)
            .count()
    }

    fn is_certainly_empty(&self) -> bool {
        self.nodes.is_empty() && !self.depends_on_etcd
    }
}

/// May a selector select no node?
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EmptySelection {
    /// Only if `allowEmpty`, which has this value, is true.
    AllowedIf(bool),
    Never,
}

/// A node's name in selectors.
pub(crate) fn selector_name((role, number): (Role, u8)) -> String {
    match role {
        Role::ControlPlane => format!("cp{number}"),
        Role::Worker => format!("worker{number}"),
        Role::Etcd => format!("etcd{number}"),
    }
}

/// The nodes that a selector selects. Reports each term that selects no node.
pub(crate) fn check_selector(
    selector: &Selector,
    topology: &Topology,
    empty: EmptySelection,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) -> PlannedSelection {
    let selection = topology.select(selector);
    let hint = match empty {
        EmptySelection::AllowedIf(true) => return selection,
        EmptySelection::AllowedIf(false) => "; set `allowEmpty: true` if selecting no node is fine",
        EmptySelection::Never => "",
    };

    if selector.0.is_empty() {
        findings.report(path, "an empty list selects no node");
    }
    for term in &selector.0 {
        let only_this_term = Selector(vec![term.clone()]);
        if topology.select(&only_this_term).is_certainly_empty() {
            let help = format!(
                "the cluster has {} at this point{hint}",
                topology.describe_nodes()
            );
            findings.report_with_help(path, format!("`{term}` selects no node"), help);
        }
    }
    selection
}
