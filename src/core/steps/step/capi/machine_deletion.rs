//! The key `deleteMachines`: several Machines are deleted at once, which `KubeadmControlPlane` itself never does.

use std::collections::BTreeSet;

use super::management::{ManagementCluster, ObjectKind};
use super::provider::{assigned_node_name, object_name};
use crate::step::{PlannedCluster, Result, StepError};
use joinder_cluster::{Cluster, EmptySelection, NumberedNode, check_selector, select_nodes};
use joinder_model::workflow::{Findings, KeyPath, Selector};

/// Returns the nodes whose Machines the `selector` deletes in the planned `cluster`, and reports a selection that cannot be deleted.
pub(super) fn check_deleted_nodes(
    selector: &Selector,
    path: &KeyPath,
    cluster: &PlannedCluster,
    findings: &mut Findings<'_>,
) -> BTreeSet<NumberedNode> {
    let selection = check_selector(
        selector,
        &cluster.topology,
        EmptySelection::Never,
        path,
        findings,
    );
    let Some(nodes) = selection.certain_nodes() else {
        findings.report_with_help(
            path,
            format!("`{selector}` is only known during the run, but later tasks depend on which nodes are left"),
            "name the nodes, as in `[cp1, cp2]`",
        );
        return BTreeSet::new();
    };

    if let Some(unused) = nodes.difference(&cluster.joined).next() {
        findings.report_with_help(
            path,
            format!("{unused} has no Machine at this point"),
            "let an earlier task with `capi` create it",
        );
    } else if !nodes.is_empty() && nodes == cluster.joined {
        findings.report_with_help(
            path,
            "these are all Machines, so etcd would have no member left",
            "to replace them all, use `rollout`",
        );
    }
    nodes
}

/// Deletes the Machines of the selected nodes, as `kubectl delete machines` does.
pub(super) async fn delete_machines_of(
    selector: &Selector,
    cluster: &Cluster,
    management: &ManagementCluster,
) -> Result<()> {
    let allow_empty = false;
    let nodes = select_nodes(cluster, selector, allow_empty).await?;
    let machines = management.list(ObjectKind::Machine).await?;

    let mut machine_names = Vec::new();
    for node in &nodes {
        let machine = machines
            .iter()
            .find(|machine| assigned_node_name(machine) == Some(&node.name))
            .ok_or_else(|| StepError::Failed(format!("{} has no Machine", node.name)))?;
        machine_names.push(object_name(machine));
    }
    management.delete_machines(&machine_names).await
}
