//! `create`: creates the nodes.

use std::sync::Arc;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::planned_cluster::Stage;
use super::{CaseContext, PlannedCluster, Result, RunStep, TaskContext};
use joinder_cluster::Cluster;
use joinder_model::workflow::{Findings, KeyPath};
use joinder_system::stop::Stop;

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

#[async_trait(?Send)]
impl RunStep for Create {
    const CHANGES_NODES: bool = true;

    fn describe(&self) -> String {
        "create the nodes".into()
    }

    fn check(&self, _: &KeyPath, cluster: &mut PlannedCluster, _: &mut Findings<'_>) {
        cluster.advance_to(Stage::Created);
    }

    async fn run_alone(&self, context: &mut CaseContext, task: &TaskContext<'_>) -> Result<()> {
        create_cluster(context, task.stop).await?;
        Ok(())
    }
}

/// Creates the nodes; does nothing when they exist.
///
/// # Errors
/// If a node does not start; nodes that were created are kept for `delete`.
pub async fn create_cluster(context: &mut CaseContext, stop: &Stop) -> Result<Arc<Cluster>> {
    if let Some(cluster) = &context.cluster {
        return Ok(cluster.clone());
    }

    let options = context.create_options(&context.topology, stop);
    let cluster = joinder_cluster::create(&options).await?;
    Ok(remember_cluster(context, cluster))
}

/// Stores a new cluster in the context, for the later steps of the case.
pub(super) fn remember_cluster(context: &mut CaseContext, cluster: Cluster) -> Arc<Cluster> {
    let cluster = Arc::new(cluster);

    // An image without a version label only shows its version once a node runs. Store it with the images, which outlast the cluster.
    if context.images.kubernetes.is_none() && !cluster.is_etcd_only() {
        context.images.kubernetes = Some(cluster.kubernetes.clone());
    }
    context.cluster = Some(cluster.clone());
    cluster
}
