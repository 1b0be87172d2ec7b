//! `replace`: puts a new node in the place of a control plane that is gone for good.

use schemars::JsonSchema;
use serde::Deserialize;

use super::scale::{add, delete_container};
use super::{Needs, Order, Result, RunStep, Shape, StepError, TaskContext, World, repair};
use crate::cluster::node::NodeError;
use crate::cluster::{Empty, FIRST, NodePlace, Topology, look_up, select};
use crate::engine::Fault;
use crate::fault::FaultPoints;
use crate::workflow::{Findings, Path, Selector};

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

    fn needs(&self) -> Needs {
        Needs::OwnControlPlanes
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

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        let at = at.key("nodes");
        let selected = look_up(&self.nodes, &cluster.topology, Empty::Never, &at, findings);
        if selected.workers() > 0 {
            findings.wrong_with(
                &at,
                "only control planes can be replaced",
                "remove workers with `scale`, and add new ones",
            );
        }
        if selected.nodes.contains(&FIRST) && !cluster.topology.load_balancer {
            findings.wrong_with(
                &at,
                "without a load balancer, the cluster's address is that of cp1",
                "set `loadBalancer: true` in `cluster`",
            );
        }
        cluster.join(&selected.nodes);
    }

    async fn run_alone(&self, world: &mut World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = world.cluster()?;
        let nodes = select(&cluster, &self.nodes, false).await?;
        for node in &nodes {
            match node.trouble().await {
                Ok(None) => {
                    return Err(StepError::Failed(format!(
                        "{} still runs: `reset` it, and let it `join` again",
                        node.name
                    )));
                }
                Ok(Some(_)) => {}
                Err(e) if e.is(Fault::NotFound) => {}
                Err(e) => return Err(NodeError::from(e).into()),
            }
        }
        for node in &nodes {
            repair::one(world, &cluster, node, task.stop).await?;
        }
        let topology = world.topology.clone();
        let is_new = |place: &&NodePlace| nodes.iter().any(|node| node.name == place.name);
        let new: Vec<NodePlace> = topology.nodes.iter().filter(is_new).cloned().collect();
        for node in &nodes {
            delete_container(world, node).await?;
        }
        add(world, topology, &new, Order::Serial, task.stop).await
    }
}
