//! `replace`: puts a new node in the place of a control plane that is gone for good.

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::repair::undo_join;
use super::scale::{add_and_join_nodes, delete_container};
use super::{
    CaseContext, Order, PlannedCluster, Prerequisite, Result, RunStep, StepError, TaskContext,
    contains_node, select_at_least_one_node,
};
use crate::fault::StepActivity;
use joinder_cluster::node::Node;
use joinder_cluster::{EmptySelection, FIRST_CONTROL_PLANE, PlannedNode, Topology, check_selector};
use joinder_containers::engine::EngineErrorKind;
use joinder_model::workflow::{Findings, KeyPath, Selector};

/// Replaces control-plane nodes that are permanently lost with new nodes with the same names and addresses.
///
/// ```yaml
/// - {name: a machine burns, fault: {id: gone, do: {kill: {what: node, nodes: cp3}}}}
/// - {name: replace, replace: {nodes: cp3}, expect: {members: {voters: 3}}}
/// ```
///
/// Removes the members from etcd and the Node objects, creates new nodes, and joins them one after the other. Refuses to replace a node that
/// still runs, and to remove a member if the others that respond are not a quorum.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Replace {
    /// Which control-plane nodes.
    pub nodes: Selector,
}

#[async_trait(?Send)]
impl RunStep for Replace {
    const CHANGES_NODES: bool = true;

    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::UnmanagedKubernetes
    }

    fn describe(&self) -> String {
        format!("replace {} by new nodes", self.nodes)
    }

    fn kubeadm_activity(&self, _: &Topology) -> Option<StepActivity> {
        Some(StepActivity {
            reports_phases: true,
            ..StepActivity::default()
        })
    }

    /// Reports selected nodes that cannot be replaced, and records in the planned `cluster` that their replacements have joined.
    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        let nodes_path = path.key("nodes");
        let selected = check_selector(
            &self.nodes,
            &cluster.topology,
            EmptySelection::Never,
            &nodes_path,
            findings,
        );

        if selected.worker_count() > 0 {
            findings.report_with_help(
                &nodes_path,
                "only control-plane nodes can be replaced",
                "remove workers with `scale`, and add new ones",
            );
        }
        if selected.nodes.contains(&FIRST_CONTROL_PLANE) && !cluster.topology.has_load_balancer() {
            findings.report_with_help(
                &nodes_path,
                "without a load balancer, joinder reaches the cluster through cp1",
                "set `endpoint: load-balancer` in `cluster`",
            );
        }

        cluster.record_joins(&selected.nodes);
    }

    /// Removes the dead control planes from etcd and Kubernetes, deletes their containers, and joins new nodes with the same
    /// names.
    async fn run_alone(&self, context: &mut CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        let nodes = select_at_least_one_node(&cluster, &self.nodes).await?;
        for node in &nodes {
            check_not_running(node).await?;
        }

        for node in &nodes {
            undo_join(context, &cluster, node, task.stop).await?;
        }

        // Copy the topology now: `delete_container` removes the nodes from it, and the new nodes take the same places.
        let topology = context.topology.clone();
        let mut replacements: Vec<PlannedNode> = topology.nodes.clone();
        replacements.retain(|planned| contains_node(&nodes, &planned.name));
        for node in &nodes {
            delete_container(context, node).await?;
        }

        add_and_join_nodes(context, topology, &replacements, Order::Serial, task.stop).await
    }
}

/// Succeeds if the node's container is stopped, paused or removed, and fails if it runs.
async fn check_not_running(node: &Node) -> Result<()> {
    let is_running = match node.container_problem().await {
        Ok(None) => true,
        Ok(Some(_stopped_or_paused)) => false,
        Err(error) if error.has_kind(EngineErrorKind::NotFound) => false,
        Err(error) => return Err(error.into()),
    };

    if is_running {
        return Err(StepError::Failed(format!(
            "{} still runs: `reset` it, and let it `join` again",
            node.name
        )));
    }
    Ok(())
}
