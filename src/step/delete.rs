//! `delete`: removes everything that the run created.

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Result, RunStep, Shape, StepError, TaskContext, World};
use crate::cluster;
use crate::engine::label;
use crate::event::{Event, Work};
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;
use crate::workflow::{Findings, Path};

/// Removes everything that the run has created, and checks that it is gone.
///
/// This also happens at the end of each run without this step. `joinder run --retain` skips both. If a later task creates a cluster again, it
/// has the nodes and versions that this one had last.
///
/// ```yaml
/// - {name: delete, force: true, delete: {}}
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Delete {}

impl RunStep for Delete {
    const CHANGES_NODES: bool = true;

    fn describe(&self) -> String {
        "remove everything".into()
    }

    fn check(&self, _: &Path, cluster: &mut Shape, _: &mut Findings<'_>) {
        cluster.delete();
    }

    async fn run_alone(&self, world: &mut World, task: &TaskContext<'_>) -> Result<()> {
        delete(world, task.stop).await
    }
}

/// Removes everything with the run's label, including objects that this process does not know about.
///
/// # Errors
/// [`StepError::Failed`] with what could not be removed.
pub async fn delete(world: &mut World, stop: &Stop) -> Result<()> {
    let began = Stamp::now();
    if let Some(observer) = world.observer.take() {
        observer.stop().await;
    }
    (world.cluster, world.management) = (None, None);
    let labels = [format!("{}={}", label::RUN, world.run)];
    let gone = cluster::remove(world.runtime.as_ref(), &labels, world.removal, &stop.hard).await;
    world
        .events
        .worked(Work::Delete, &world.topology.name, began);
    world.events.publish(Event::Cleaned {
        removed: gone.removed,
        left: gone.left.clone(),
    });
    if gone.left.is_empty() {
        Ok(())
    } else {
        Err(StepError::Failed(format!(
            "could not remove {}",
            gone.left.join("; ")
        )))
    }
}
