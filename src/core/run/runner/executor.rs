//! How a command that chooses its cases one by one has them run.

use std::ops::ControlFlow;
use std::path::Path;

use async_trait::async_trait;

use super::run_spec::RunSpec;
use joinder_model::event::EventRecord;

/// Gets each event of a run. `Break` ends the tasks that are left; it still gets the events of the clean-up.
pub type OnEvent<'a> = &'a mut dyn FnMut(&EventRecord) -> ControlFlow<()>;

/// Runs a case as `joinder run` does, but shows nothing.
#[async_trait(?Send)]
pub trait Executor {
    /// Runs the case on a new cluster, appends its result to the executor's ledger, and removes the cluster.
    ///
    /// # Errors
    /// If the case could not be run or recorded. A case that fails is no error.
    async fn execute(
        &self,
        spec: &RunSpec,
        artifacts: &Path,
        on_event: OnEvent<'_>,
    ) -> anyhow::Result<()>;
}
