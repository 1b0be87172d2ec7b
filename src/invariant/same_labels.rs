//! The Node object of a control plane that has joined is marked as a control plane, like the first one's.

use std::collections::BTreeSet;

use super::comparison::{Comparison, describe_set};
use super::{About, AfterJoin, InspectedJoin, JoinCheck, Unjudged};
use crate::event::inspection::NodeObject;

pub(super) const ABOUT: About = About {
    title: "same-labels",
    wanted: "a joined control plane has the same labels and taints as the first one",
    evidence: "the Node objects",
    tolerance: "the host name; what `node-labels`, `taints` or `skipPhases` ask for; taints for a node's condition; labels of other programs",
    inconclusive: "a Node object could not be read",
    origin: "without them, ordinary pods run next to etcd, and `kubeadm upgrade` does not find the node",
    needs_inspection: true,
    ..About::USUAL
};

const CONTROL_PLANE_LABEL: &str = "node-role.kubernetes.io/control-plane";
const CONTROL_PLANE_TAINT: &str = "node-role.kubernetes.io/control-plane:NoSchedule";
/// The labels that the phase `mark-control-plane` sets.
const MARKS: [&str; 2] = [
    CONTROL_PLANE_LABEL,
    "node.kubernetes.io/exclude-from-external-load-balancers",
];
const HOST_NAME_LABEL: &str = "kubernetes.io/hostname";
/// Kubernetes sets and removes these taints by itself, as for a node that is not Ready yet.
const CONDITION_TAINTS: [&str; 2] = ["node.kubernetes.io/", "node.cloudprovider.kubernetes.io/"];

pub(super) type SameLabels = AfterJoin<LabelsAndTaints>;

pub(super) struct LabelsAndTaints;

impl JoinCheck for LabelsAndTaints {
    fn flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        let nodes = join.comparison()?;
        let first = nodes.first.node_object.as_ref()?;
        let joined = nodes.joined.node_object.as_ref()?;
        let is_marked = !nodes
            .skipped_phases()
            .any(|phase| phase.ends_with("mark-control-plane") || phase == "control-plane-join");

        let labels = compare_labels(first, joined, nodes, is_marked)
            .into_iter()
            .map(|how| format!("its Node {how} among its labels"));
        let taints = if is_marked {
            compare_taints(joined, nodes)
        } else {
            Vec::new()
        };
        Ok(labels
            .chain(
                taints
                    .into_iter()
                    .map(|how| format!("its Node {how} among its taints")),
            )
            .collect())
    }
}

fn compare_labels(
    first: &NodeObject,
    joined: &NodeObject,
    nodes: Comparison<'_>,
    is_marked: bool,
) -> Vec<String> {
    let asked = [nodes.first, nodes.joined]
        .into_iter()
        .filter_map(|node| node.inputs.node.kubelet_args.get("node-labels"));
    let asked: BTreeSet<&str> = asked
        .flat_map(|labels| labels.split(','))
        .filter_map(|label| label.split('=').next())
        .collect();
    let is_compared = |key: &str| {
        let is_from_kubeadm =
            first.labels.contains_key(key) || key.starts_with("node-role.kubernetes.io/");
        is_from_kubeadm
            && key != HOST_NAME_LABEL
            && !asked.contains(key)
            && (is_marked || !MARKS.contains(&key))
    };
    let compared = |node: &NodeObject| {
        node.labels
            .iter()
            .filter(|(key, _)| is_compared(key))
            .map(|(key, value)| label(key, value))
            .collect()
    };

    let mut expected: BTreeSet<String> = compared(first);
    // also if `init` has the same flaw
    expected.extend(is_marked.then(|| CONTROL_PLANE_LABEL.to_owned()));
    describe_set(&compared(joined), &expected)
}

fn label(key: &str, value: &str) -> String {
    if value.is_empty() {
        key.to_owned()
    } else {
        format!("{key}={value}")
    }
}

/// Each node's own configuration says which taints it gets.
fn compare_taints(joined: &NodeObject, nodes: Comparison<'_>) -> Vec<String> {
    let settings = &nodes.joined.inputs.node;
    let mut expected = settings
        .taints
        .clone()
        .unwrap_or_else(|| [CONTROL_PLANE_TAINT.to_owned()].into());
    let by_kubelet = settings
        .kubelet_args
        .get("register-with-taints")
        .into_iter()
        .flat_map(|taints| taints.split(','));
    expected.extend(
        by_kubelet
            .map(|taint| taint.replace("=:", ":"))
            .filter(|taint| joined.taints.contains(taint)),
    );

    let lasting = |taints: &BTreeSet<String>| {
        taints
            .iter()
            .filter(|taint| {
                !CONDITION_TAINTS
                    .iter()
                    .any(|prefix| taint.starts_with(prefix))
            })
            .cloned()
            .collect()
    };
    describe_set(&lasting(&joined.taints), &lasting(&expected))
}
