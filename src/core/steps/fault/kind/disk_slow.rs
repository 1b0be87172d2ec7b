//! `diskSlow`: etcd's disk writes slowly, or not at all.

use std::sync::Arc;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::disk::{etcd_data_dir, not_applicable_if_refused, require_disk};
use crate::fault::scripts::run_proof;
use crate::fault::{
    FaultAction, FaultContext, Guard, InjectError, NodeErrors, Target, heal_after_failure,
    join_proofs, join_results,
};
use joinder_cluster::node::{Node, path};
use joinder_model::event::Harm;
use joinder_model::workflow::{Selector, Size};

/// The lowest limit that the kernel accepts, in bytes per second. One block takes half an hour.
const STALLED_RATE: u64 = 2;
/// A script that runs its arguments as a command.
const RUN_ARGUMENTS: &str = r#"exec "$@""#;

/// Limits how fast etcd can write to its disk, until the fault ends.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: slow, on: {phase: etcd}, do: {diskSlow: {nodes: cp2, rate: 1MiB}}}
/// ```
///
/// Control-plane nodes get [disks of their own](fault-injection.md#disks) for this. The limit also applies to an etcd that starts later.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DiskSlow {
    /// The target nodes.
    pub nodes: Selector,
    /// Bytes per second. With `0B` the disk stalls, and the member counts as down on purpose.
    pub rate: Size,
}

#[async_trait]
impl FaultAction for DiskSlow {
    fn describe(&self) -> String {
        let Self { nodes, rate } = self;
        if self.stalls() {
            format!("stall the disk for etcd's data on {nodes}")
        } else {
            format!("limit the disk for etcd's data on {nodes} to {rate} per second")
        }
    }

    fn targets(&self) -> Vec<Target> {
        vec![Target::file("etcd data", &self.nodes)]
    }

    fn needs_disks(&self) -> bool {
        true
    }

    /// Limits the speed of etcd's disk on each selected node. If that fails on one node, all limits are lifted again.
    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        let nodes = context.select_nodes(&self.nodes).await?;
        let data_dir = etcd_data_dir(context).await?;
        let disk = require_disk_on_each(&nodes, &data_dir).await?;

        context.intend(&nodes, &[Harm::Lag]);
        if self.stalls() {
            context.intend(&nodes, &Harm::OF_STOP);
        }
        let guard = LimitedDisks {
            nodes,
            disk,
            // A rate of 0 asks for a stalled disk, but the kernel accepts no limit below `STALLED_RATE`.
            rate: self.rate.bytes().max(STALLED_RATE),
        };
        for node in &guard.nodes {
            if let Err(error) = node.limit_disk(&guard.disk, guard.rate).await {
                let inject_error = not_applicable_if_refused(error);
                return Err(heal_after_failure(&guard, inject_error).await);
            }
        }
        Ok(Box::new(guard))
    }
}

impl DiskSlow {
    fn stalls(&self) -> bool {
        self.rate == Size(0)
    }
}

/// Checks that each node has a disk of its own with this folder. Returns its mount point, which is the same in all
/// nodes.
async fn require_disk_on_each(nodes: &[Arc<Node>], folder: &str) -> Result<String, InjectError> {
    let mut mount_point = String::new();
    for node in nodes {
        mount_point = require_disk(node, folder).await?;
    }
    Ok(mount_point)
}

struct LimitedDisks {
    nodes: Vec<Arc<Node>>,
    /// Its mount point, which is the same in all nodes.
    disk: String,
    rate: u64,
}

#[async_trait]
impl Guard for LimitedDisks {
    async fn proof(&self) -> Option<String> {
        let rate = self.rate.to_string();
        let command = [path::LIMIT_DISK_SCRIPT, "prove", &self.disk, &rate];
        let proofs = self
            .nodes
            .iter()
            .map(|node| run_proof(node, RUN_ARGUMENTS, &command));
        join_proofs(proofs).await
    }

    async fn heal(&self) -> Result<(), NodeErrors> {
        join_results(self.nodes.iter().map(|node| node.lift_disk_limit())).await?;
        Ok(())
    }
}
