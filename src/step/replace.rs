//! `replace`: puts a new node in the place of a control plane that is gone for good.

use schemars::JsonSchema;
use serde::Deserialize;

use super::repair::repair_node;
use super::scale::{add_and_join_nodes, delete_container};
use super::{
    CaseContext, Order, PlannedCluster, Prerequisite, Result, RunStep, StepError, TaskContext,
};
use crate::cluster::node::Node;
use crate::cluster::{
    EmptySelection, FIRST_CONTROL_PLANE, PlannedNode, Topology, check_selector, select_nodes,
};
use crate::engine::EngineErrorKind;
use crate::fault::FaultPoints;
use crate::workflow::{Findings, KeyPath, Selector};

/// Replaces control planes that are gone for good by new nodes with the same names and addresses.
///
/// ```yaml
/// - {name: a machine burns, fault: {id: gone, do: {kill: {what: node, nodes: cp3}}}}
/// - {name: replace, replace: {nodes: cp3}, expect: {members: {voters: 3}}}
/// ```
///
/// Removes the members from etcd and the Node objects, creates new nodes, and joins them one after the other. The order matters: etcd
/// accepts no new member while an old one is missing. Refuses to replace a node that still runs, and to remove a member if the others that
/// answer are not a quorum.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Replace {
    /// Which control planes.
    pub nodes: Selector,
}

impl RunStep for Replace {
    const CHANGES_NODES: bool = true;

    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::UnmanagedKubernetes
    }

    fn describe(&self) -> String {
        format!("replace {} by new nodes", self.nodes)
    }

    fn fault_points(&self, _: &Topology) -> Option<FaultPoints> {
        Some(FaultPoints {
            phases: true,
            ..FaultPoints::default()
        })
    }

    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        let path = path.key("nodes");
        let selected = check_selector(
            &self.nodes,
            &cluster.topology,
            EmptySelection::Never,
            &path,
            findings,
        );

        if selected.worker_count() > 0 {
            findings.report_with_help(
                &path,
                "only control planes can be replaced",
                "remove workers with `scale`, and add new ones",
            );
        }
        if selected.nodes.contains(&FIRST_CONTROL_PLANE) && !cluster.topology.has_load_balancer {
            findings.report_with_help(
                &path,
                "without a load balancer, the cluster's address is that of cp1",
                "set `loadBalancer: true` in `cluster`",
            );
        }

        cluster.record_joins(&selected.nodes);
    }

    async fn run_alone(&self, context: &mut CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        let nodes = select_nodes(&cluster, &self.nodes, false).await?;
        for node in &nodes {
            check_not_running(node).await?;
        }

        for node in &nodes {
            repair_node(context, &cluster, node, task.stop).await?;
        }

        // copied first, because deleting a container removes its node from the topology
        let topology = context.topology.clone();
        let mut replacements: Vec<PlannedNode> = topology.nodes.clone();
        replacements.retain(|planned| nodes.iter().any(|node| node.name == planned.name));
        for node in &nodes {
            delete_container(context, node).await?;
        }

        add_and_join_nodes(context, topology, &replacements, Order::Serial, task.stop).await
    }
}

async fn check_not_running(node: &Node) -> Result<()> {
    match node.container_problem().await {
        Ok(None) => Err(StepError::Failed(format!(
            "{} still runs: `reset` it, and let it `join` again",
            node.name
        ))),
        Ok(Some(_stopped)) => Ok(()),
        Err(error) if error.has_kind(EngineErrorKind::NotFound) => Ok(()),
        Err(error) => Err(error.into()),
    }
}
