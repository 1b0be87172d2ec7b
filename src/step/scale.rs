//! `scale`: adds nodes and joins them, or removes the last ones.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::Deserialize;

use super::reset::take_out;
use super::{Join, Needs, Order, Result, RunStep, Shape, StepError, TaskContext, World, join};
use crate::cluster::node::{Node, NodeError, Role};
use crate::cluster::{NodePlace, Topology, remove_node};
use crate::fault::FaultPoints;
use crate::sys::stop::Stop;
use crate::workflow::{Findings, Path};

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
/// Nodes with the highest numbers leave first, workers before control planes: each is reset, then its container is removed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Scale {
    /// The number of control planes. Default: unchanged.
    pub control_planes: Option<u8>,
    /// The number of workers. Default: unchanged.
    pub workers: Option<u8>,
    /// The order in which new nodes join, as in `join`.
    #[serde(default)]
    pub order: Order,
}

impl Scale {
    /// The nodes after scaling, and which of them are new.
    fn resized(&self, topology: &Topology) -> Result<(Topology, Vec<NodePlace>)> {
        let control_planes = self
            .control_planes
            .unwrap_or_else(|| topology.count(Role::ControlPlane));
        let workers = self.workers.unwrap_or_else(|| topology.count(Role::Worker));
        topology
            .resized(control_planes, workers)
            .map_err(|e| StepError::Failed(format!("cannot scale: {e}")))
    }
}

impl RunStep for Scale {
    const CHANGES_NODES: bool = true;

    fn needs(&self) -> Needs {
        Needs::OwnControlPlanes
    }

    fn describe(&self) -> String {
        let parts = [
            ("control planes", self.control_planes),
            ("workers", self.workers),
        ];
        let parts: Vec<String> = parts
            .into_iter()
            .filter_map(|(what, n)| n.map(|n| format!("{n} {what}")))
            .collect();
        let order = if self.order == Order::default() {
            String::new()
        } else {
            format!(", {}", self.order.as_str())
        };
        format!("scale to {}{order}", parts.join(" and "))
    }

    fn fault_points(&self, _: &Topology) -> Option<FaultPoints> {
        Some(FaultPoints {
            phases: true,
            ..FaultPoints::default()
        })
    }

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        match self.resized(&cluster.topology) {
            Err(why) => findings.wrong(at, why.to_string()),
            Ok((topology, _)) if topology.nodes == cluster.topology.nodes => {
                findings.wrong(at, "the cluster has this size already");
            }
            Ok((topology, _)) => {
                let before = cluster.topology.numbered();
                let after = topology.numbered();
                cluster.topology = topology;
                cluster.joined.retain(|node| after.contains(node));
                cluster.join(&after.difference(&before).copied().collect());
            }
        }
    }

    /// `world` always matches the cluster, even after a failure: removed nodes are gone from it, and created ones are in it, joined or not.
    async fn run_alone(&self, world: &mut World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = world.cluster()?;
        let (wanted, new) = self.resized(&world.topology)?;
        let stays = |node: &Arc<Node>| wanted.nodes.iter().any(|place| place.name == node.name);
        // Workers before control planes, highest number first.
        let mut leaving: Vec<Arc<Node>> = cluster
            .nodes
            .iter()
            .filter(|node| !stays(node))
            .cloned()
            .collect();
        leaving.sort_by_key(|node| {
            (
                node.role == Role::ControlPlane,
                std::cmp::Reverse(node.index),
            )
        });
        for node in leaving {
            if task.stop.soft.is_cancelled() {
                return Err(StepError::Stopped);
            }
            leave(world, &node, task.stop).await?;
        }
        if new.is_empty() {
            Ok(())
        } else {
            add(world, wanted, &new, self.order, task.stop).await
        }
    }
}

/// Removes a node from the cluster, and deletes its container.
async fn leave(world: &mut World, node: &Node, stop: &Stop) -> Result<()> {
    take_out(world, &world.cluster()?, node, stop).await?;
    delete_container(world, node).await?;
    world.events.note(format!(
        "{} has left the cluster, and its container was removed",
        node.name
    ));
    Ok(())
}

/// Deletes a node's container, and removes it from the world.
pub(super) async fn delete_container(world: &mut World, node: &Node) -> Result<()> {
    if let Some(observer) = &mut world.observer {
        observer.forget(&node.name);
    }
    let rest = world.cluster()?.without(&node.name);
    if rest.nodes.is_empty() {
        world.cluster = None;
    } else {
        world.cluster = Some(Arc::new(rest));
        world.topology.nodes.retain(|place| place.name != node.name);
    }
    Ok(remove_node(world.runtime.as_ref(), &node.name)
        .await
        .map_err(NodeError::from)?)
}

/// Creates new nodes, adds them to the world, and joins them.
pub(super) async fn add(
    world: &mut World,
    wanted: Topology,
    new: &[NodePlace],
    order: Order,
    stop: &Stop,
) -> Result<()> {
    let joining = create_nodes(world, wanted, new, stop).await?;
    join::these(
        world,
        &world.cluster()?,
        &joining,
        &Join {
            order,
            ..Join::default()
        },
        stop,
    )
    .await
}

/// Creates new nodes, and adds them to the world.
pub(super) async fn create_nodes(
    world: &mut World,
    wanted: Topology,
    new: &[NodePlace],
    stop: &Stop,
) -> Result<Vec<Arc<Node>>> {
    let grown = Arc::new(
        world
            .cluster()?
            .grow(&world.creation(&wanted, stop), new)
            .await?,
    );
    world.cluster = Some(grown.clone());
    world.topology = wanted;
    let created: Vec<Arc<Node>> = grown
        .nodes
        .iter()
        .filter(|node| new.iter().any(|place| place.name == node.name))
        .cloned()
        .collect();
    if let Some(observer) = &mut world.observer {
        for node in &created {
            observer.add(node);
        }
    }
    Ok(created)
}
