//! Evaluates selectors before the run.

use std::collections::BTreeSet;

use super::{NodePlace, Topology, means};
use crate::cluster::node::Role;
use crate::workflow::{Findings, Path, Pick, Selector};

/// The first control plane, on which `init` starts the first member.
pub(crate) const FIRST: (Role, u8) = (Role::ControlPlane, 1);

impl Topology {
    /// Is it etcd without Kubernetes?
    pub(crate) fn is_etcd_alone(&self) -> bool {
        self.etcd.is_some()
    }

    /// All nodes, by role and number.
    pub(crate) fn numbered(&self) -> BTreeSet<(Role, u8)> {
        self.nodes
            .iter()
            .map(|node| (node.role, node.number()))
            .collect()
    }

    /// The selectors of all nodes, for help texts.
    pub(crate) fn words(&self) -> String {
        self.numbered()
            .into_iter()
            .map(short)
            .collect::<Vec<_>>()
            .join(", ")
    }

    /// The nodes that a selector selects.
    pub(crate) fn selected(&self, selector: &Selector) -> Meant {
        let selects = |node: &&NodePlace| {
            let first = node.number() == 1 && node.role.has_member();
            selector
                .0
                .iter()
                .any(|pick| means(pick, &node.name, node.role, first) == Some(true))
        };
        Meant {
            nodes: self
                .nodes
                .iter()
                .filter(selects)
                .map(|node| (node.role, node.number()))
                .collect(),
            unknown: selector.0.iter().any(Pick::depends_on_etcd),
        }
    }
}

/// The nodes that a selector selects, by role and number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Meant {
    pub(crate) nodes: BTreeSet<(Role, u8)>,
    /// May it select others, which only etcd knows?
    pub(crate) unknown: bool,
}

impl Meant {
    pub(crate) fn workers(&self) -> usize {
        self.nodes
            .iter()
            .filter(|(role, _)| *role == Role::Worker)
            .count()
    }
}

/// May a selector select no node?
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Empty {
    /// Only if `allowEmpty`, which has this value, is true.
    Allowed(bool),
    /// Never.
    Never,
}

/// A node's name in selectors.
pub(crate) fn short((role, n): (Role, u8)) -> String {
    match role {
        Role::ControlPlane => format!("cp{n}"),
        Role::Worker => format!("worker{n}"),
        Role::Etcd => format!("etcd{n}"),
    }
}

/// The nodes that a selector selects. Reports each word that selects no node.
pub(crate) fn look_up(
    selector: &Selector,
    nodes: &Topology,
    empty: Empty,
    path: &Path,
    findings: &mut Findings<'_>,
) -> Meant {
    if empty != Empty::Allowed(true) {
        if selector.0.is_empty() {
            findings.wrong(path, "an empty list selects no node");
        }
        let allow = if empty == Empty::Never {
            ""
        } else {
            "; set `allowEmpty: true` if selecting no node is fine"
        };
        for pick in &selector.0 {
            if nodes.selected(&Selector(vec![pick.clone()])) == Meant::default() {
                let help = format!("the cluster has {} at this point{allow}", nodes.words());
                findings.wrong_with(path, format!("`{pick}` selects no node"), help);
            }
        }
    }
    nodes.selected(selector)
}
