//! The Node object of a control plane that has joined is marked as a control plane, like the first one's.

use std::collections::BTreeSet;

use super::comparison::{ControlPlanePair, describe_set_difference};
use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict};
use crate::event::inspection::NodeObject;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a joined control plane has the same labels and taints as the first one",
    evidence: "the Node objects",
    tolerance: "the host name; what `node-labels`, `taints` or `skipPhases` ask for; taints for a node's condition; labels of other programs",
    inconclusive_if: "a Node object could not be read",
    origin: "without them, ordinary pods run next to etcd, and `kubeadm upgrade` does not find the node",
    needs_inspection: true,
    ..InvariantInfo::DEFAULTS
};

const CONTROL_PLANE_LABEL: &str = "node-role.kubernetes.io/control-plane";
const CONTROL_PLANE_TAINT: &str = "node-role.kubernetes.io/control-plane:NoSchedule";
/// The labels that the phase `mark-control-plane` sets.
const MARKING_LABELS: [&str; 2] = [
    CONTROL_PLANE_LABEL,
    "node.kubernetes.io/exclude-from-external-load-balancers",
];
const HOST_NAME_LABEL: &str = "kubernetes.io/hostname";
/// Kubernetes sets and removes these taints by itself, as for a node that is not Ready yet.
const CONDITION_TAINTS: [&str; 2] = ["node.kubernetes.io/", "node.cloudprovider.kubernetes.io/"];

pub(super) type SameLabels = AfterJoin<LabelsAndTaints>;

pub(super) struct LabelsAndTaints;

impl JoinCheck for LabelsAndTaints {
    /// Checks the labels and taints of the joined control plane's Node object. Those that kubeadm's
    /// phase `mark-control-plane` sets are only required if neither node has skipped that phase.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        let nodes = join.pair_with_first_control_plane()?;
        let first = nodes.first.node_object.as_ref()?;
        let joined = nodes.joined.node_object.as_ref()?;
        let should_be_marked = !nodes.skipped_phases().any(marks_control_plane);

        let mut flaws = Vec::new();
        for difference in compare_labels(first, joined, nodes, should_be_marked) {
            flaws.push(format!("its Node {difference} among its labels"));
        }
        if should_be_marked {
            for difference in compare_taints(joined, nodes) {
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

/// Describes how the labels of the joined node differ from those of the first control plane. The
/// host name and the labels from the kubelet's `--node-labels` are not compared. `should_be_marked`
/// says whether kubeadm's phase `mark-control-plane` ran on both nodes; if not, its labels are not
/// compared either.
fn compare_labels(
    first: &NodeObject,
    joined: &NodeObject,
    nodes: ControlPlanePair<'_>,
    should_be_marked: bool,
) -> Vec<String> {
    // Labels that only the joined node has are from other programs, unless they are roles.
    let roles = joined
        .labels
        .keys()
        .filter(|key| key.starts_with("node-role.kubernetes.io/"));
    let mut compared_keys: BTreeSet<&str> = first
        .labels
        .keys()
        .chain(roles)
        .map(String::as_str)
        .collect();

    compared_keys.remove(HOST_NAME_LABEL);
    for key in configured_label_keys(nodes) {
        compared_keys.remove(key);
    }
    if !should_be_marked {
        compared_keys.retain(|key| !MARKING_LABELS.contains(key));
    }

    let mut expected = labels_with_keys(first, &compared_keys);
    // The role label is required even if the first control plane lacks it too.
    if should_be_marked {
        expected.insert(CONTROL_PLANE_LABEL.to_owned());
    }
    describe_set_difference(&labels_with_keys(joined, &compared_keys), &expected)
}

/// The keys in the `--node-labels` of either node's kubelet.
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
/// asks for, by default the control-plane taint. Taints that Kubernetes sets for a node's condition
/// are ignored.
fn compare_taints(joined: &NodeObject, nodes: ControlPlanePair<'_>) -> Vec<String> {
    let settings = &nodes.joined.kubeadm_inputs.node;
    let mut expected = match &settings.taints {
        Some(taints) => taints.clone(),
        None => BTreeSet::from([CONTROL_PLANE_TAINT.to_owned()]),
    };

    // The kubelet's taints are allowed, but not required.
    if let Some(taints) = settings.kubelet_args.get("register-with-taints") {
        for flag_value in taints.split(',') {
            // The flag's `key=:effect` is `key:effect` in the Node object.
            let taint = flag_value.replace("=:", ":");
            if joined.taints.contains(&taint) {
                expected.insert(taint);
            }
        }
    }

    describe_set_difference(
        &without_condition_taints(&joined.taints),
        &without_condition_taints(&expected),
    )
}

fn without_condition_taints(taints: &BTreeSet<String>) -> BTreeSet<String> {
    taints
        .iter()
        .filter(|taint| !is_condition_taint(taint))
        .cloned()
        .collect()
}

fn is_condition_taint(taint: &str) -> bool {
    CONDITION_TAINTS
        .iter()
        .any(|prefix| taint.starts_with(prefix))
}
