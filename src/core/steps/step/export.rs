//! `export`: writes the nodes' logs.

use std::path::PathBuf;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{CaseContext, Result, RunStep, StepError, TaskContext};
use crate::fault::StepActivity;
use joinder_cluster::Topology;

/// Writes the nodes' journals, the logs of their pods and their manifests to a directory, without secrets.
///
/// A log that cannot be read causes a warning. After a failed task, this happens automatically.
///
/// ```yaml
/// - {name: logs, force: true, ignoreError: true, export: {to: ./logs}}
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Export {
    /// The directory on this machine. Default: `nodes` in the case's artifacts.
    pub to: Option<PathBuf>,
}

#[async_trait(?Send)]
impl RunStep for Export {
    fn describe(&self) -> String {
        match &self.to {
            Some(dir) => format!("write the nodes' logs to {}", dir.display()),
            None => "write the nodes' logs to the artifacts".to_owned(),
        }
    }

    fn kubeadm_activity(&self, _: &Topology) -> Option<StepActivity> {
        None
    }

    /// Writes the nodes' logs into `to`, or else into the case's artifacts. Logs that cannot be read only cause a warning.
    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        let dir = self
            .to
            .as_ref()
            .or(context.node_logs_dir.as_ref())
            .ok_or(StepError::NoLogFolder)?;

        let unreadable_logs = tokio::select! {
            unreadable_logs = cluster.export_logs(dir) => unreadable_logs,
            () = task.stop.soft.cancelled() => return Err(StepError::Stopped),
        };

        context
            .events
            .note(format!("logs of the nodes are in {}", dir.display()));
        if !unreadable_logs.is_empty() {
            context.events.warn(format!(
                "some logs could not be read: {}",
                unreadable_logs.join("; ")
            ));
        }
        Ok(())
    }
}
