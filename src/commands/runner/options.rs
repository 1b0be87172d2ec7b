//! What the user can choose about a run.

use std::num::NonZeroU32;
use std::path::PathBuf;

use super::cluster_options::ClusterOptions;
use super::conclusion::InconclusivePolicy;
use joinder_model::ledger::file::LedgerSchedule;
use joinder_report::DisplayOptions;
use joinder_tasks::plan::PlanOptions;

#[derive(Debug)]
pub(crate) struct RunOptions {
    /// What the cases were planned with.
    pub(crate) plan_options: PlanOptions,
    pub(crate) cluster: ClusterOptions,
    pub(crate) rounds: RoundOptions,
    pub(crate) inconclusive: InconclusivePolicy,
    /// The folder for the artifacts, if the user has named one.
    pub(crate) artifacts: Option<PathBuf>,
    pub(crate) layout: FolderLayout,
    /// Keep the clusters, also after a failure.
    pub(crate) retain: bool,
    /// Wait for the user at a failure.
    pub(crate) pauses: bool,
    pub(crate) display: DisplayOptions,
    /// Show nothing: the caller follows the events itself.
    pub(crate) is_quiet: bool,
}

/// Whose rules apply to the artifacts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FolderLayout {
    Joinder,
    Kinder,
    /// They are in a folder of joinder's inside the `$ARTIFACTS` of a wrapped command.
    InsideJob,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct RoundOptions {
    pub(crate) repeat: Option<NonZeroU32>,
    /// End the run after the first case that fails.
    pub(crate) until_fail: bool,
    /// What the ledger records of the other rounds.
    pub(crate) schedule: LedgerSchedule,
    /// The ledger, if the user has named one.
    pub(crate) ledger: Option<PathBuf>,
}
