//! `breaks`: the harm that a task does on purpose.

use schemars::JsonSchema;
use serde::Deserialize;

use joinder_cluster::{EmptySelection, Topology, check_selector, term_selects};
use joinder_model::event::{Harm, Incident, Role};
use joinder_model::state::ClusterState;
use joinder_model::workflow::{Findings, KeyPath, Selector, SelectorTerm};

/// Harm that a task does on purpose. Without this, `exec`, `cmd`, `install` and `ignoreError` intend none.
///
/// ```yaml
/// - name: cp2 dies
///   exec: {nodes: cp2, script: 'crictl stop --timeout 0 $(crictl ps --name ^etcd$ -q)'}
///   breaks: {nodes: cp2, harm: [crash]}
/// ```
///
/// It covers only these kinds on these nodes, and only what begins before the task ends, so let a script wait for its effect. A failure that it
/// could cover prints the line to add. It does not require the harm to happen.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Breaks {
    /// The nodes that are harmed; for `lost-writes`, those whose members have acknowledged the writes.
    pub nodes: Selector,
    /// The [kinds of harm](invariants.md#kinds-of-harm).
    pub harm: Vec<Harm>,
}

impl Breaks {
    /// `topology` is `None` if the nodes are only known during the run.
    pub fn check(&self, topology: Option<&Topology>, path: &KeyPath, findings: &mut Findings<'_>) {
        if self.harm.is_empty() {
            findings.report_with_help(
                &path.key("harm"),
                "an empty list declares nothing",
                "name a kind of harm, such as `crash` or `outage`, or remove `breaks`",
            );
        }
        if let Some(topology) = topology {
            let path = path.key("nodes");
            check_selector(
                &self.nodes,
                topology,
                EmptySelection::Never,
                &path,
                findings,
            );
        }
    }

    /// The line that covers an incident in addition to what `existing` declares.
    pub fn suggest(
        existing: Option<&Self>,
        incidents: &[Incident],
        state: &ClusterState,
    ) -> String {
        let mut nodes = existing.map_or(Vec::new(), |breaks| breaks.nodes.0.clone());
        let mut harm = existing.map_or(Vec::new(), |breaks| breaks.harm.clone());
        for incident in incidents {
            push_if_new(&mut harm, incident.harm);
            for term in name_nodes_of(incident, state) {
                push_if_new(&mut nodes, term);
            }
        }

        let nodes = match &nodes[..] {
            [node] => node.to_string(),
            _ => to_list(nodes.iter().map(ToString::to_string)),
        };
        let harm = to_list(harm.iter().map(|kind| kind.as_str().to_owned()));
        format!("breaks: {{nodes: {nodes}, harm: {harm}}}")
    }
}

fn push_if_new<T: PartialEq>(list: &mut Vec<T>, item: T) {
    if !list.contains(&item) {
        list.push(item);
    }
}

fn to_list(words: impl Iterator<Item = String>) -> String {
    format!("[{}]", words.collect::<Vec<_>>().join(", "))
}

/// Any node can stand for an incident without one.
fn name_nodes_of(incident: &Incident, state: &ClusterState) -> Vec<SelectorTerm> {
    let mut nodes = incident.nodes.clone();
    if nodes.is_empty() {
        nodes.extend(state.voter_nodes());
    }
    nodes.iter().map(|node| name_node(node, state)).collect()
}

/// `cp2` if that selects the node, and otherwise its full name.
fn name_node(name: &str, state: &ClusterState) -> SelectorTerm {
    let role = state.nodes.get(name).and_then(|node| node.role);
    let digits = &name[name.trim_end_matches(|c: char| c.is_ascii_digit()).len()..];
    let number = digits.parse().unwrap_or(1);

    let role = role.unwrap_or(Role::ControlPlane);
    let term = match role {
        Role::ControlPlane => SelectorTerm::ControlPlane(number),
        Role::Worker => SelectorTerm::Worker(number),
        Role::Etcd | Role::EtcdHost => SelectorTerm::Etcd(number),
    };
    if term_selects(&term, name, role, false) == Some(true) {
        term
    } else {
        SelectorTerm::Name(name.to_owned())
    }
}
