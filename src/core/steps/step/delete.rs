//! `delete`: removes everything that the run created.

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{CaseContext, PlannedCluster, Result, RunStep, StepError, TaskContext};
use joinder_cluster::Cluster;
use joinder_containers::engine::label;
use joinder_model::event::{Event, Operation};
use joinder_model::workflow::{Findings, KeyPath};
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;

/// Removes everything that the run has created, and checks that it is gone.
///
/// This also happens at the end of each run without this step. `joinder run --retain` skips both. A cluster that a later task creates keeps the
/// effects of earlier `scale` and `upgrade` steps: the number of nodes, and the versions.
///
/// ```yaml
/// - {name: delete, force: true, delete: {}}
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Delete {}

#[async_trait(?Send)]
impl RunStep for Delete {
    const CHANGES_NODES: bool = true;

    fn describe(&self) -> String {
        "remove everything".into()
    }

    fn check(&self, _: &KeyPath, cluster: &mut PlannedCluster, _: &mut Findings<'_>) {
        cluster.record_deletion();
    }

    async fn run_alone(&self, context: &mut CaseContext, task: &TaskContext<'_>) -> Result<()> {
        delete_cluster(context, task.stop).await
    }
}

/// Stops watching the cluster, and removes all containers, networks and volumes with the run's label, including those that this
/// process does not know about. This is clean-up, so only a hard stop (the second Ctrl-C) ends it early.
///
/// # Errors
/// [`StepError::Failed`] with what could not be removed.
pub async fn delete_cluster(context: &mut CaseContext, stop: &Stop) -> Result<()> {
    let began = Stamp::now();
    if let Some(observer) = context.observer.take() {
        observer.stop().await;
    }
    if let Some(cluster) = context.cluster.take() {
        // A process that waits for a disk which a fault has slowed down cannot be killed.
        lift_disk_limits(&cluster).await;
    }
    // Forget the extra cluster in which Cluster API runs. Its container is removed with the others.
    context.management = None;

    let labels = [format!("{}={}", label::RUN, context.run_id)];
    let report = joinder_cluster::remove_by_labels(
        context.engine.as_ref(),
        &labels,
        context.removal_timeout,
        &stop.hard,
    )
    .await;
    context
        .events
        .publish_operation(Operation::Delete, &context.topology.name, began);
    context.events.publish(Event::Cleaned {
        removed: report.removed,
        leftovers: report.left.clone(),
    });

    if report.left.is_empty() {
        Ok(())
    } else {
        Err(StepError::Failed(format!(
            "could not remove {}",
            report.left.join("; ")
        )))
    }
}

/// Undoes the fault that slows disks down.
async fn lift_disk_limits(cluster: &Cluster) {
    for node in &cluster.nodes {
        // An error means that the node is down already.
        let _ = node.lift_disk_limit().await;
    }
}
