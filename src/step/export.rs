//! `export`: writes the nodes' logs.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Result, RunStep, StepError, TaskContext, World};
use crate::cluster::Topology;
use crate::fault::FaultPoints;

/// Writes the nodes' journals, the logs of their pods and their manifests to a folder, without secrets.
///
/// A log that cannot be read causes a warning. After a failed task, this happens automatically.
///
/// ```yaml
/// - {name: logs, force: true, ignoreError: true, export: {to: ./logs}}
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Export {
    /// The folder on this machine. Default: `nodes` in the case's artifacts.
    pub to: Option<PathBuf>,
}

impl RunStep for Export {
    fn describe(&self) -> String {
        let to = self
            .to
            .as_ref()
            .map_or_else(|| "the artifacts".to_owned(), |to| to.display().to_string());
        format!("write the nodes' logs to {to}")
    }

    fn fault_points(&self, _: &Topology) -> Option<FaultPoints> {
        None
    }

    async fn run(&self, world: &World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = world.cluster()?;
        let dir = self
            .to
            .as_ref()
            .or(world.logs.as_ref())
            .ok_or(StepError::NoFolder)?;
        let missing = tokio::select! {
            missing = cluster.export_logs(dir) => missing,
            () = task.stop.soft.cancelled() => return Err(StepError::Stopped),
        };
        world
            .events
            .note(format!("logs of the nodes are in {}", dir.display()));
        if !missing.is_empty() {
            world.events.warn(format!(
                "some logs could not be read: {}",
                missing.join("; ")
            ));
        }
        Ok(())
    }
}
