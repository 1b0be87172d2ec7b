//! Runs the workflows that a search generates.

use std::path::Path;

use async_trait::async_trait;

use super::error::ExploreError;
use joinder_run::runner::{ClusterOptions, Executor, OnEvent, RunSpec};

/// Runs workflows with one build: the explored one, or the release that it is compared with.
pub struct CaseRunner<'a> {
    executor: &'a dyn Executor,
    cluster: ClusterOptions,
}

impl<'a> CaseRunner<'a> {
    /// `cluster` has the options with which the explored workflow was planned.
    pub fn new(executor: &'a dyn Executor, cluster: &ClusterOptions) -> Self {
        Self {
            executor,
            cluster: cluster.without_planned_options(),
        }
    }

    pub(super) async fn run(
        &self,
        workflow: &Path,
        artifacts: &Path,
        on_event: OnEvent<'_>,
    ) -> Result<(), ExploreError> {
        self.executor
            .execute(&self.describe_run(workflow), artifacts, on_event)
            .await
            .map_err(ExploreError::Run)
    }

    /// The command with which a user runs a workflow file in the same way.
    pub(super) fn command_for(&self, workflow: &Path) -> String {
        self.describe_run(workflow).command()
    }

    fn describe_run(&self, workflow: &Path) -> RunSpec {
        RunSpec {
            workflow: workflow.to_owned(),
            cluster: self.cluster.clone(),
            ..RunSpec::default()
        }
    }
}

/// For a search that only merges what pods have run.
pub(crate) struct NoExecutor;

#[async_trait(?Send)]
impl Executor for NoExecutor {
    async fn execute(&self, _: &RunSpec, _: &Path, _: OnEvent<'_>) -> anyhow::Result<()> {
        anyhow::bail!("only the pods of this search run cases")
    }
}
