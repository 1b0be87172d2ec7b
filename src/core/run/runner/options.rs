//! What the user can choose about a run.

use std::num::NonZeroU32;
use std::path::PathBuf;

use super::cluster_options::ClusterOptions;
use crate::planner::PlanOptions;
use joinder_checks::judge::InconclusivePolicy;
use joinder_model::ledger::file::LedgerSchedule;
use joinder_report::DisplayOptions;

#[derive(Debug)]
pub struct RunOptions {
    /// What the cases were planned with.
    pub plan_options: PlanOptions,
    pub cluster: ClusterOptions,
    pub rounds: RoundOptions,
    pub inconclusive: InconclusivePolicy,
    /// The folder for the artifacts, if the user has named one.
    pub artifacts: Option<PathBuf>,
    pub layout: FolderLayout,
    /// Keep the clusters, also after a failure.
    pub retain: bool,
    /// Wait for the user at a failure.
    pub pauses: bool,
    pub display: DisplayOptions,
    /// Show nothing: the caller follows the events itself.
    pub is_quiet: bool,
}

/// Whose rules apply to the artifacts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FolderLayout {
    Joinder,
    Kinder,
    /// They are in a folder of joinder's inside the `$ARTIFACTS` of a wrapped command.
    InsideJob,
}

#[derive(Clone, Debug, Default)]
pub struct RoundOptions {
    pub repeat: Option<NonZeroU32>,
    /// End the run after the first case that fails.
    pub until_fail: bool,
    /// What the ledger records of the other rounds.
    pub schedule: LedgerSchedule,
    /// The ledger, if the user has named one.
    pub ledger: Option<PathBuf>,
}
