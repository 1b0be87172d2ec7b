//! `powerOff`: a power failure, which loses what was not synced.

use std::sync::Arc;

use async_trait::async_trait;
use futures_util::future::try_join_all;
use schemars::JsonSchema;
use serde::Deserialize;

use super::kill::kill_nodes;
use crate::fault::disk::{etcd_data_dir, require_disk};
use crate::fault::fault_context::node_names;
use crate::fault::{
    Component, FaultAction, FaultContext, Guard, InjectError, NodeErrors, Target,
    heal_after_failure, join_results,
};
use joinder_cluster::node::{Node, Role};
use joinder_model::workflow::Selector;

/// Cuts the power of nodes, and starts them when the fault ends. What they have not synced to etcd's data or to `/etc/kubernetes` is lost.
///
/// ```yaml
/// - name: power failure
///   wait: {time: 3s}
///   faults:
///   - {id: dark, on: {after: 1s}, do: {powerOff: {}}}
/// ```
///
/// Control-plane nodes get [disks of their own](fault-injection.md#disks) for this. Other directories, and workers, lose nothing.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PowerOff {
    /// The target nodes. Default: all.
    pub nodes: Option<Selector>,
}

impl PowerOff {
    fn selector(&self) -> Selector {
        self.nodes.clone().unwrap_or_else(Selector::all)
    }
}

#[async_trait]
impl FaultAction for PowerOff {
    fn describe(&self) -> String {
        match &self.nodes {
            Some(nodes) => format!("cut the power of {nodes}"),
            None => "cut the power of all nodes".to_owned(),
        }
    }

    fn targets(&self) -> Vec<Target> {
        vec![Target::component(Component::Node, &self.selector())]
    }

    fn needs_disks(&self) -> bool {
        true
    }

    fn turns_nodes_off(&self) -> bool {
        true
    }

    /// Discards what the selected control planes have not synced to their disks, and then kills all selected nodes.
    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        let nodes = match &self.nodes {
            Some(selector) => context.select_nodes(selector).await?,
            // Unlike the selector `all`, this includes the nodes of an external etcd.
            None => context.shared.cluster.nodes.clone(),
        };
        let mut control_planes = nodes.clone();
        control_planes.retain(|node| matches!(node.role, Role::ControlPlane | Role::EtcdHost));

        // Writes can only be discarded on a separate disk, so fail before any change if a node has no such disk for
        // etcd.
        let data_dir = etcd_data_dir(context).await?;
        let disk_checks = control_planes
            .iter()
            .map(|node| require_disk(node, &data_dir));
        try_join_all(disk_checks).await?;

        context.intend(&nodes, Component::Node.harm_of_stop());
        // Discarding stops the nodes' processes, so the nodes must be killed even if it fails.
        let discards = control_planes
            .iter()
            .map(|node| node.discard_unsynced_writes());
        let discard_result = join_results(discards).await;
        let guard = NodesWithoutPower {
            killed: kill_nodes(nodes, context).await?,
            nodes_with_lost_writes: control_planes,
        };

        match discard_result {
            Ok(_) => Ok(Box::new(guard)),
            Err(errors) => Err(heal_after_failure(&guard, errors.into()).await),
        }
    }
}

struct NodesWithoutPower {
    killed: Box<dyn Guard>,
    nodes_with_lost_writes: Vec<Arc<Node>>,
}

#[async_trait]
impl Guard for NodesWithoutPower {
    /// Describes the evidence that the power was cut: the containers have exited, and some nodes have lost their
    /// unsynced writes. Returns `None` if the exits cannot be shown.
    async fn proof(&self) -> Option<String> {
        let exit_reports = self.killed.proof().await?;
        if self.nodes_with_lost_writes.is_empty() {
            return Some(exit_reports);
        }

        let names = node_names(&self.nodes_with_lost_writes).join(", ");
        Some(format!(
            "{names}: only what had reached the disks is kept; {exit_reports}"
        ))
    }

    async fn heal(&self) -> Result<(), NodeErrors> {
        self.killed.heal().await
    }
}
