//! Evaluates selectors before the run.

use std::collections::BTreeSet;

use super::selector_term::{TermMatch, match_term};
use crate::layout::topology::{NumberedNode, PlannedNode, Topology};
use joinder_model::event::Role;
use joinder_model::workflow::{Findings, KeyPath, Selector, SelectorTerm};

/// The first control plane, on which `init` starts the first member.
pub const FIRST_CONTROL_PLANE: NumberedNode = NumberedNode {
    role: Role::ControlPlane,
    number: 1,
};

impl Topology {
    /// Is it etcd without Kubernetes?
    pub fn is_etcd_only(&self) -> bool {
        self.etcd_only.is_some()
    }

    /// All nodes, by role and number.
    pub fn numbered_nodes(&self) -> BTreeSet<NumberedNode> {
        self.nodes.iter().map(PlannedNode::numbered).collect()
    }

    /// The selectors of all nodes, for help texts.
    pub fn describe_nodes(&self) -> String {
        let names: Vec<String> = self
            .numbered_nodes()
            .iter()
            .map(ToString::to_string)
            .collect();
        names.join(", ")
    }

    /// Returns the planned nodes that a selector selects, before the cluster runs.
    ///
    /// Terms such as `leader` cannot be evaluated yet. They select no node, and set `depends_on_etcd` in the result.
    pub fn select(&self, selector: &Selector) -> PlannedSelection {
        let Selector(terms) = selector;

        let mut nodes = BTreeSet::new();
        for node in &self.nodes {
            if terms.iter().any(|term| certainly_selects(term, node)) {
                nodes.insert(node.numbered());
            }
        }

        PlannedSelection {
            nodes,
            depends_on_etcd: terms.iter().any(SelectorTerm::depends_on_etcd),
        }
    }
}

/// Whether the term selects the node whatever etcd's members report later.
fn certainly_selects(term: &SelectorTerm, node: &PlannedNode) -> bool {
    let is_first = node.number() == 1 && node.role.has_member();
    match_term(term, &node.name, node.role, is_first) == TermMatch::Selected
}

/// The nodes that a selector selects, by role and number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PlannedSelection {
    pub nodes: BTreeSet<NumberedNode>,
    /// Whether the selector has a term such as `leader`, which may select more nodes once etcd runs.
    pub depends_on_etcd: bool,
}

impl PlannedSelection {
    pub fn worker_count(&self) -> usize {
        self.nodes
            .iter()
            .filter(|node| node.role == Role::Worker)
            .count()
    }

    /// The selected nodes; `None` if some are only known once etcd runs.
    pub fn certain_nodes(self) -> Option<BTreeSet<NumberedNode>> {
        if self.depends_on_etcd {
            None
        } else {
            Some(self.nodes)
        }
    }

    fn is_certainly_empty(&self) -> bool {
        self.nodes.is_empty() && !self.depends_on_etcd
    }
}

/// May a selector select no node?
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EmptySelection {
    /// Only if `allowEmpty`, which has this value, is true.
    AllowedIf(bool),
    Never,
}

impl EmptySelection {
    fn is_allowed(self) -> bool {
        self == Self::AllowedIf(true)
    }

    /// Returns the end of a help text, which says how to allow an empty selection. It is empty if the step has no such option.
    fn how_to_allow(self) -> &'static str {
        match self {
            Self::AllowedIf(_) => "; set `allowEmpty: true` if selecting no node is fine",
            Self::Never => "",
        }
    }
}

/// Returns the planned nodes that a selector such as `[cp2, workers]` selects, and checks it before the run.
///
/// A term that selects no node is reported as a mistake at `path` in the workflow file, unless the step has
/// `allowEmpty: true`.
pub fn check_selector(
    selector: &Selector,
    topology: &Topology,
    empty_selection: EmptySelection,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) -> PlannedSelection {
    let selection = topology.select(selector);
    if empty_selection.is_allowed() {
        return selection;
    }

    let Selector(terms) = selector;
    if terms.is_empty() {
        findings.report(path, "an empty list selects no node");
    }
    for term in terms {
        let only_this_term = Selector(vec![term.clone()]);
        if only_this_term.has_load_balancer() && !topology.has_load_balancer() {
            findings.report_with_help(
                path,
                "this cluster has no load balancer",
                "set `endpoint: load-balancer` in `cluster`",
            );
        } else if only_this_term.has_load_balancer() {
            let help = "name it in `pause` with `what: node`, or in `to` of `partition`, `bandwidth` or `slowNetwork`";
            findings.report_with_help(path, "the load balancer cannot be selected here", help);
        } else if topology.select(&only_this_term).is_certainly_empty() {
            let mut help = format!(
                "the cluster has {} at this point",
                topology.describe_nodes()
            );
            // One missing node in a list of others is probably a typo, which `allowEmpty` would hide.
            if selection.is_certainly_empty() || !term.is_one_node() {
                help += empty_selection.how_to_allow();
            }
            findings.report_with_help(path, format!("`{term}` selects no node"), help);
        }
    }
    selection
}
