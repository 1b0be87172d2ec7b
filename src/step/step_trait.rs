//! What a step is.

use std::time::Duration;

use super::{Needs, Result, Shape, StepError, World};
use crate::cluster::Topology;
use crate::fault::FaultPoints;
use crate::sys::stop::Stop;
use crate::sys::wait::FOREVER;
use crate::workflow::{Findings, Path};

/// A step. Its type has the keys that a workflow gives it; `restart.rs` is a good one to copy.
pub(crate) trait RunStep {
    /// Does it create or remove nodes, or change their version? Then it implements `run_alone` instead of `run`, and cannot be in a `group`.
    const CHANGES_NODES: bool = false;

    /// What must exist before it can run. Most steps that create or remove nodes need nothing.
    fn needs(&self) -> Needs {
        if Self::CHANGES_NODES {
            Needs::Nothing
        } else {
            Needs::Nodes
        }
    }

    /// What it does, in one line for `--dry-run`, logs and reports.
    fn describe(&self) -> String;

    /// How long it takes at least: a shorter `timeout` is a mistake.
    fn least_time(&self, _cluster: &Shape) -> Duration {
        Duration::ZERO
    }

    /// Finds mistakes that would otherwise only show in a running cluster. `at` is the step's place in the file. `cluster` is the state
    /// after the earlier tasks; the method updates it for the later ones.
    fn check(&self, _at: &Path, _cluster: &mut Shape, _findings: &mut Findings<'_>) {}

    /// What faults can wait for during the step; `None` if it does not support faults, as most steps that create or remove nodes.
    fn fault_points(&self, _nodes: &Topology) -> Option<FaultPoints> {
        (!Self::CHANGES_NODES).then(FaultPoints::default)
    }

    /// Runs the step.
    async fn run(&self, _world: &World, _task: &TaskContext<'_>) -> Result<()> {
        Err(StepError::NotInGroup)
    }

    /// Runs the step while no other task runs.
    async fn run_alone(&self, world: &mut World, task: &TaskContext<'_>) -> Result<()> {
        self.run(world, task).await
    }
}

/// The task that a step runs for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TaskContext<'a> {
    /// Its index in the workflow.
    pub(crate) index: usize,
    /// The time limit of the step.
    pub(crate) timeout: Duration,
    /// Stops the step.
    pub(crate) stop: &'a Stop,
}

impl<'a> TaskContext<'a> {
    /// For a step outside a workflow.
    pub(crate) fn without_task(stop: &'a Stop) -> Self {
        Self {
            index: 0,
            timeout: FOREVER,
            stop,
        }
    }
}
