//! What a step is.

use std::time::Duration;

use async_trait::async_trait;

use super::{CaseContext, ImageNeed, PlannedCluster, Prerequisite, Result, StepError};
use crate::fault::StepActivity;
use joinder_cluster::Topology;
use joinder_model::workflow::{Findings, KeyPath};
use joinder_system::stop::Stop;
use joinder_system::wait::FOREVER;

/// A step. Its type has the keys that a workflow gives it; `restart.rs` is a good one to copy.
///
/// Its futures are boxed, so that they are compiled here, and not again in each crate that awaits them.
#[async_trait(?Send)]
pub trait RunStep {
    /// Does it create or remove nodes, or change their version? Then it implements `run_alone` instead of `run`, and cannot be in a `group`.
    const CHANGES_NODES: bool = false;

    /// What must exist before it can run. Most steps that create or remove nodes need nothing.
    fn prerequisite(&self) -> Prerequisite {
        if Self::CHANGES_NODES {
            Prerequisite::Nothing
        } else {
            Prerequisite::Nodes
        }
    }

    /// The images that it needs in addition to those of the cluster's nodes. They are provided before the first node starts.
    fn image_needs(&self, _topology: &Topology) -> Vec<ImageNeed<'_>> {
        Vec::new()
    }

    /// What it does, in one line for `--dry-run`, logs and reports.
    fn describe(&self) -> String;

    /// How long it takes at least: a shorter `timeout` is a mistake.
    fn min_duration(&self, _cluster: &PlannedCluster) -> Duration {
        Duration::ZERO
    }

    /// Finds mistakes that would otherwise only show in a running cluster. `path` is the step's place in the file. `cluster` is the state
    /// after the earlier tasks; the method updates it for the later ones.
    fn check(&self, _path: &KeyPath, _cluster: &mut PlannedCluster, _findings: &mut Findings<'_>) {}

    /// The phases of kubeadm and its calls to etcd that occur during the step, and so can trigger a fault. `None` if the step cannot
    /// have faults at all.
    ///
    /// By default, a step that creates or removes nodes cannot have faults, and any other one runs no kubeadm.
    fn kubeadm_activity(&self, _topology: &Topology) -> Option<StepActivity> {
        if Self::CHANGES_NODES {
            None
        } else {
            Some(StepActivity::default())
        }
    }

    /// Runs the step while other tasks may run.
    async fn run(&self, _context: &CaseContext, _task: &TaskContext<'_>) -> Result<()> {
        Err(StepError::NotAllowedInGroup)
    }

    /// Runs the step while no other task runs.
    async fn run_alone(&self, context: &mut CaseContext, task: &TaskContext<'_>) -> Result<()> {
        self.run(context, task).await
    }
}

/// The task that a step runs for.
#[derive(Clone, Copy, Debug)]
pub struct TaskContext<'a> {
    /// Its index in the workflow.
    pub index: usize,
    /// The time limit of the step.
    pub timeout: Duration,
    pub stop: &'a Stop,
}

impl<'a> TaskContext<'a> {
    /// For a step outside a workflow.
    pub fn without_task(stop: &'a Stop) -> Self {
        Self {
            index: 0,
            timeout: FOREVER,
            stop,
        }
    }
}
