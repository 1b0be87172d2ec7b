//! `scale`: adds nodes and joins them, or removes the last ones.

use std::cmp::Reverse;
use std::sync::Arc;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::join::renew_secrets_if_unknown;
use super::reset::remove_from_cluster;
use super::{
    CaseContext, Join, Order, PlannedCluster, Prerequisite, Result, RunStep, StepError, TaskContext,
};
use crate::fault::StepActivity;
use joinder_cluster::node::{Node, Role};
use joinder_cluster::{Cluster, PlannedNode, ResizedTopology, Topology, remove_node};
use joinder_model::workflow::{Findings, KeyPath};
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;

/// Changes the number of nodes: removes the last ones, or adds new ones and joins them.
///
/// ```yaml
/// - name: grow
///   scale: {controlPlanes: 5, order: serial}
///   expect:
///     members: {voters: 5}
/// - {name: shrink, scale: {controlPlanes: 3, workers: 0}}
/// ```
///
/// Nodes with the highest numbers leave first, workers before control-plane nodes: each is reset, then its container is removed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Scale {
    /// The number of control-plane nodes. Default: unchanged.
    pub control_planes: Option<u8>,
    /// The number of workers. Default: unchanged.
    pub workers: Option<u8>,
    /// The order in which nodes join.
    #[serde(default)]
    pub order: Order,
}

impl Scale {
    /// The nodes after scaling, and which of them are new.
    pub fn resized(&self, topology: &Topology) -> Result<ResizedTopology> {
        let control_planes = self
            .control_planes
            .unwrap_or_else(|| topology.count_nodes(Role::ControlPlane));
        let workers = self
            .workers
            .unwrap_or_else(|| topology.count_nodes(Role::Worker));

        topology
            .resized(control_planes, workers)
            .map_err(|error| StepError::failed("cannot scale", error))
    }
}

#[async_trait(?Send)]
impl RunStep for Scale {
    const CHANGES_NODES: bool = true;

    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::UnmanagedKubernetes
    }

    fn describe(&self) -> String {
        let mut sizes = Vec::new();
        if let Some(count) = self.control_planes {
            sizes.push(format!("{count} control-plane nodes"));
        }
        if let Some(count) = self.workers {
            sizes.push(format!("{count} workers"));
        }

        let order = if self.order == Order::default() {
            String::new()
        } else {
            format!(", {}", self.order.as_str())
        };
        format!("scale to {}{order}", sizes.join(" and "))
    }

    fn kubeadm_activity(&self, _: &Topology) -> Option<StepActivity> {
        Some(StepActivity {
            reports_phases: true,
            ..StepActivity::default()
        })
    }

    /// Reports a size that is invalid or unchanged, and updates the planned `cluster` to its nodes after this step.
    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        let resized = match self.resized(&cluster.topology) {
            Ok(ResizedTopology { topology, .. }) => topology,
            Err(error) => {
                findings.report(path, error.to_string());
                return;
            }
        };
        if resized.nodes == cluster.topology.nodes {
            findings.report(path, "the cluster has this size already");
            return;
        }

        let nodes_before = cluster.topology.numbered_nodes();
        let nodes_after = resized.numbered_nodes();
        cluster.topology = resized;
        cluster.joined.retain(|node| nodes_after.contains(node));
        let new_nodes = nodes_after.difference(&nodes_before).copied().collect();
        cluster.record_joins(&new_nodes);
    }

    /// Resets and deletes the nodes that are too many, and then creates and joins the new ones. `context` matches the real
    /// cluster even after a failure: removed nodes are gone from it, and created ones are in it, joined or not.
    async fn run_alone(&self, context: &mut CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        let ResizedTopology {
            topology: resized,
            new_nodes,
        } = self.resized(&context.topology)?;

        for node in leaving_nodes(&cluster, &resized) {
            if task.stop.soft.is_cancelled() {
                return Err(StepError::Stopped);
            }
            reset_and_delete_node(context, &node, task.stop).await?;
        }

        if let Some(began) = context.first_attempt.filter(|_| new_nodes.is_empty()) {
            let nodes = nodes_created_since(context, began)?;
            return join_in_order(context, &nodes, self.order, task.stop).await;
        }
        if new_nodes.is_empty() {
            return Ok(());
        }
        // If another process of joinder has created the cluster, this one lacks the token and the certificate key for
        // joins.
        renew_secrets_if_unknown(context, task.stop).await?;
        add_and_join_nodes(context, resized, &new_nodes, self.order, task.stop).await
    }
}

/// The nodes that `resized` lacks, in the order in which they leave: workers before control planes, highest number
/// first.
fn leaving_nodes(cluster: &Cluster, resized: &Topology) -> Vec<Arc<Node>> {
    let mut leaving = cluster.nodes.clone();
    leaving.retain(|node| !is_among(node, &resized.nodes));
    leaving.sort_by_key(|node| (node.role == Role::ControlPlane, Reverse(node.index)));
    leaving
}

fn is_among(node: &Node, planned_nodes: &[PlannedNode]) -> bool {
    planned_nodes
        .iter()
        .any(|planned| planned.name == node.name)
}

async fn reset_and_delete_node(context: &mut CaseContext, node: &Node, stop: &Stop) -> Result<()> {
    let cluster = context.cluster()?;
    remove_from_cluster(context, &cluster, node, stop).await?;
    delete_container(context, node).await?;

    context.events.note(format!(
        "{} has left the cluster, and its container was removed",
        node.name
    ));
    Ok(())
}

/// Deletes a node's container, and removes the node from `context`.
pub(super) async fn delete_container(context: &mut CaseContext, node: &Node) -> Result<()> {
    if let Some(observer) = &mut context.observer {
        observer.remove_node(&node.name);
    }

    let remaining = context.cluster()?.without_node(&node.name);
    if remaining.nodes.is_empty() {
        // The last node stays in the topology, from which a later task can create a cluster again.
        context.cluster = None;
    } else {
        context.cluster = Some(Arc::new(remaining));
        context
            .topology
            .nodes
            .retain(|planned| planned.name != node.name);
    }

    remove_node(context.engine.as_ref(), &node.name).await?;
    node.mark_as_removed();
    Ok(())
}

/// Creates the containers of `new_nodes`, and joins them. `order` says whether that is serial, parallel or staged.
/// `topology` is the whole cluster with the new nodes.
pub(super) async fn add_and_join_nodes(
    context: &mut CaseContext,
    topology: Topology,
    new_nodes: &[PlannedNode],
    order: Order,
    stop: &Stop,
) -> Result<()> {
    let nodes = add_nodes(context, topology, new_nodes, stop).await?;
    join_in_order(context, &nodes, order, stop).await
}

fn nodes_created_since(context: &CaseContext, time: Stamp) -> Result<Vec<Arc<Node>>> {
    let mut nodes = context.cluster()?.nodes.clone();
    context.events.read_state(|run| {
        let states = &run.cluster.nodes;
        nodes.retain(|node| {
            states
                .get(&node.name)
                .is_some_and(|it| it.created >= Some(time))
        });
    });
    Ok(nodes)
}

async fn join_in_order(
    context: &CaseContext,
    nodes: &[Arc<Node>],
    order: Order,
    stop: &Stop,
) -> Result<()> {
    let join = Join {
        order,
        ..Join::default()
    };
    join.join_nodes(context, &context.cluster()?, nodes, stop)
        .await
}

/// Creates the containers of `new_nodes`, adds them to `context`, starts watching them, and returns them. `topology` is the whole
/// cluster with the new nodes.
pub(super) async fn add_nodes(
    context: &mut CaseContext,
    topology: Topology,
    new_nodes: &[PlannedNode],
    stop: &Stop,
) -> Result<Vec<Arc<Node>>> {
    let options = context.create_options(&topology, stop);
    let grown = context.cluster()?.add_nodes(&options, new_nodes).await?;

    let mut created = grown.nodes.clone();
    created.retain(|node| is_among(node, new_nodes));
    context.cluster = Some(Arc::new(grown));
    context.topology = topology;

    if let Some(observer) = &mut context.observer {
        for node in &created {
            observer.add_node(node);
        }
    }
    Ok(created)
}
