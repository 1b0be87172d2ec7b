//! `create`: creates the nodes.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Result, RunStep, Shape, TaskContext, World};
use crate::cluster::{self, Cluster};
use crate::sys::stop::Stop;
use crate::workflow::{Findings, Path};

/// Creates the nodes, without Kubernetes.
///
/// `init` also creates the nodes, so this step is only needed to change them before `init`.
///
/// ```yaml
/// - {name: create, create: {}}
/// - {name: marker, exec: {nodes: all, command: [touch, /etc/marker]}}
/// - {name: init, init: {}}
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Create {}

impl RunStep for Create {
    const CHANGES_NODES: bool = true;

    fn describe(&self) -> String {
        "create the nodes".into()
    }

    fn check(&self, _: &Path, cluster: &mut Shape, _: &mut Findings<'_>) {
        cluster.created = true;
    }

    async fn run_alone(&self, world: &mut World, task: &TaskContext<'_>) -> Result<()> {
        create(world, task.stop).await.map(drop)
    }
}

/// Creates the nodes; does nothing when they exist.
///
/// # Errors
/// If a node does not start; nodes that were created are kept for `delete`.
pub async fn create(world: &mut World, stop: &Stop) -> Result<Arc<Cluster>> {
    if let Some(cluster) = &world.cluster {
        return Ok(cluster.clone());
    }
    let cluster = Arc::new(cluster::create(&world.creation(&world.topology, stop)).await?);
    // The image has no version label, so a node is asked. The version is kept after the cluster is deleted.
    if !cluster.is_etcd_alone() {
        world
            .images
            .kubernetes
            .get_or_insert_with(|| cluster.kubernetes.clone());
    }
    world.cluster = Some(cluster.clone());
    Ok(cluster)
}
