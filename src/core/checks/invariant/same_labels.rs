//! The Node object of a control plane that has joined is marked as a control plane, like the first one's.
//!
//! Reason: without them, ordinary pods run next to etcd, and `kubeadm upgrade` does not find the node.

use std::collections::BTreeSet;

use serde_json::Value;

use super::comparison::{ControlPlanePair, describe_set_difference};
use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict, Policy};
use joinder_model::event::inspection::{KubeadmInputs, NodeObject};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a joined control-plane node has the same labels and taints as the first one",
    evidence: "the Node objects",
    tolerance: "[what may differ](#what-may-differ)",
    inconclusive_if: "a Node object could not be read",
    advice: "compare both Nodes with `kubectl describe node`, and the `nodeRegistration` of the join",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::OF_COMPARISON;

const CONTROL_PLANE_LABEL: &str = "node-role.kubernetes.io/control-plane";
const CONTROL_PLANE_TAINT: &str = "node-role.kubernetes.io/control-plane:NoSchedule";
/// The labels that the phase `mark-control-plane` sets; the second one only before Kubernetes 1.24.
const MARKING_LABELS: [&str; 3] = [
    CONTROL_PLANE_LABEL,
    "node-role.kubernetes.io/master",
    "node.kubernetes.io/exclude-from-external-load-balancers",
];
/// The labels that each kubelet sets by itself, apart from its host name.
const KUBELET_LABELS: [&str; 2] = ["kubernetes.io/arch", "kubernetes.io/os"];
/// Any other taint that the configuration does not name is from Kubernetes, from an add-on, or from the kubelet's unit.
const ROLE_PREFIX: &str = "node-role.kubernetes.io/";
/// Parts of the taints that a controller removes as soon as the node is ready for it.
const STARTUP_TAINTS: [&str; 4] = [
    "node.kubernetes.io/",
    "/agent-not-ready",
    "/uninitialized",
    "/unregistered",
];

pub(super) type SameLabels = AfterJoin<LabelsAndTaints>;

pub(super) struct LabelsAndTaints;

impl JoinCheck for LabelsAndTaints {
    /// Checks the labels and taints of the joined control plane's Node object.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        let nodes = join.pair_with_first_control_plane()?;
        let first_object = nodes.first.node_object.as_ref()?;
        let joined_object = nodes.joined.node_object.as_ref()?;

        let mut flaws = Vec::new();
        for difference in compare_labels(first_object, joined_object, nodes) {
            flaws.push(format!("its Node {difference} among its labels"));
        }
        // kubeadm sets the taints in its phase `mark-control-plane`, which can be skipped.
        if were_both_marked_as_control_plane(nodes) {
            for difference in compare_taints(joined_object, nodes) {
                flaws.push(format!("its Node {difference} among its taints"));
            }
        }
        Ok(flaws)
    }
}

/// Whether this phase of kubeadm is `mark-control-plane`, which sets the labels and taints of a control plane, or is
/// the phase of `kubeadm join` that contains it.
fn marks_control_plane(phase: &str) -> bool {
    phase.ends_with("mark-control-plane") || phase == "control-plane-join"
}

fn were_both_marked_as_control_plane(nodes: ControlPlanePair<'_>) -> bool {
    !nodes.skipped_phases().any(marks_control_plane)
}

/// Describes how the labels of the joined node differ from those of the first control plane.
fn compare_labels(
    first_object: &NodeObject,
    joined_object: &NodeObject,
    nodes: ControlPlanePair<'_>,
) -> Vec<String> {
    let keys = comparable_label_keys(nodes);
    let actual = labels_with_keys(joined_object, &keys);

    let mut expected = labels_with_keys(first_object, &keys);
    if were_both_marked_as_control_plane(nodes) {
        // The role label is required even if the first control plane lacks it too.
        expected.insert(CONTROL_PLANE_LABEL.to_owned());
    }
    describe_set_difference(&actual, &expected)
}

/// Returns the keys of the labels that must be the same on both nodes. An installer or an add-on may set any other one.
fn comparable_label_keys(nodes: ControlPlanePair<'_>) -> BTreeSet<&str> {
    let mut keys = BTreeSet::from(KUBELET_LABELS);
    if were_both_marked_as_control_plane(nodes) {
        keys.extend(MARKING_LABELS);
    }
    for key in configured_label_keys(nodes) {
        keys.remove(key);
    }
    keys
}

/// Returns the keys in the `--node-labels` of either node's kubelet: `zone` and `rack` for `zone=a,rack=7`.
fn configured_label_keys(nodes: ControlPlanePair<'_>) -> impl Iterator<Item = &str> {
    [nodes.first, nodes.joined]
        .into_iter()
        .filter_map(|node| node.kubeadm_inputs.node.kubelet_args.get("node-labels"))
        .flat_map(|labels| labels.split(','))
        .filter_map(|label| label.split('=').next())
}

/// The node's labels that have one of these keys, as text.
fn labels_with_keys(node: &NodeObject, keys: &BTreeSet<&str>) -> BTreeSet<String> {
    node.labels
        .iter()
        .filter(|(key, _)| keys.contains(key.as_str()))
        .map(|(key, value)| describe_label(key, value))
        .collect()
}

fn describe_label(key: &str, value: &str) -> String {
    if value.is_empty() {
        key.to_owned()
    } else {
        format!("{key}={value}")
    }
}

/// Describes how the taints of the joined node differ from those that its own kubeadm configuration
/// asks for, by default the control-plane taint.
fn compare_taints(joined_object: &NodeObject, nodes: ControlPlanePair<'_>) -> Vec<String> {
    let inputs = &nodes.joined.kubeadm_inputs;
    let mut expected = match &inputs.node.taints {
        Some(taints) => taints.clone(),
        None => BTreeSet::from([CONTROL_PLANE_TAINT.to_owned()]),
    };
    expected.retain(|taint| !STARTUP_TAINTS.iter().any(|part| taint.contains(part)));

    let of_kubelet = taints_of_kubelet(inputs);
    let mut actual = joined_object.taints.clone();
    actual.retain(|taint| {
        expected.contains(taint) || (taint.starts_with(ROLE_PREFIX) && !of_kubelet.contains(taint))
    });
    describe_set_difference(&actual, &expected)
}

/// Returns the taints with which the kubelet registers, as the Node object has them. Its flag overrides its
/// configuration.
fn taints_of_kubelet(inputs: &KubeadmInputs) -> Vec<String> {
    if let Some(taints) = inputs.node.kubelet_args.get("register-with-taints") {
        return taints
            .split(',')
            .map(|taint| taint.replace("=:", ":"))
            .collect();
    }

    let configuration = inputs.kubelet.as_ref().unwrap_or(&Value::Null);
    let taints = configuration["registerWithTaints"].as_array();
    taints.into_iter().flatten().map(describe_taint).collect()
}

fn describe_taint(taint: &Value) -> String {
    let [key, value, effect] =
        ["key", "value", "effect"].map(|field| taint[field].as_str().unwrap_or_default());
    format!("{}:{effect}", describe_label(key, value))
}
