//! One test of a comparison.

use std::time::Duration;

use super::candidate::Side;
use joinder_run::planner::VERSION_VAR;
use joinder_run::runner::{ClusterOptions, RunSpec};

/// A built-in workflow with one set of values from its matrix. It is run with both versions.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub(crate) struct Test {
    /// The name of its built-in workflow, `join/parallel`.
    pub workflow: String,
    /// Its matrix values and variables as in a ledger, `boundary=added`.
    pub case: String,
    /// What it shows, in one line.
    pub summary: String,
    pub(super) matrix_values: Vec<(String, String)>,
    pub(super) vars: Vec<(String, String)>,
    /// Whether its cluster starts with the old version, and is upgraded to the new one or joined by it. Its rounds count for the new side only.
    pub(super) upgrades_old_to_new: bool,
    /// It installs a release by the step `upgrade`.
    pub(super) has_upgrade_step: bool,
    pub(super) shortens_upgrades: bool,
    /// If so, that variable has to be set too: an image alone would not change the version that the test upgrades to.
    pub(super) has_kubernetes_variable: bool,
    pub(super) compared: Compared,
    /// Rounds with each version, to compare their times; 0 unless it is the test for that.
    pub(super) timed_rounds: usize,
    pub(super) control_plane_count: usize,
    /// How long one round is expected to take.
    pub(super) round_time: Duration,
    /// Set if another part runs it with the other version.
    pub(super) only_side: Option<Side>,
}

/// What is compared between the two versions in a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Compared {
    /// The old version only runs if the new one fails.
    Failures,
    /// Also a pass, to notice a fix or another time.
    Results,
    /// Also what each step that expects `changes` has written.
    Steps,
}

impl Test {
    /// Its workflow and case: `bugs/killed-at-boundary boundary=added`.
    pub(crate) fn name(&self) -> String {
        let name = format!("{} {}", self.workflow, self.case);
        name.trim_end().to_owned()
    }

    /// Whether the old version has rounds of its own. In the upgrade test it has not: each round starts with the old
    /// version, upgrades to the new one, and counts for the new one.
    pub(super) fn runs_separately_with_old_version(&self) -> bool {
        !self.upgrades_old_to_new
    }

    pub(super) fn needs_old_result(&self) -> bool {
        self.compared != Compared::Failures
    }

    /// Whether this is the test whose times are compared.
    pub(super) fn is_timed(&self) -> bool {
        self.timed_rounds > 0
    }

    /// Whether this part of the comparison is responsible for running the test with this side's version.
    pub(super) fn is_assigned_to_this_machine(&self, side: Side) -> bool {
        self.only_side.is_none_or(|own_side| own_side == side)
    }

    /// How long all rounds of this test are expected to take in this part of the comparison, not counting repetitions
    /// that confirm a failure.
    pub(super) fn expected_time(&self) -> Duration {
        let runs_both_versions = self.needs_old_result() && self.only_side.is_none();
        let side_count = if runs_both_versions { 2 } else { 1 };
        let rounds_per_side = u32::try_from(self.timed_rounds.max(1)).unwrap_or(u32::MAX);
        self.round_time * side_count * rounds_per_side
    }

    /// Describes a run of this test whose cluster starts with a `version` of Kubernetes.
    pub(super) fn describe_run(&self, version: &str, mut cluster: ClusterOptions) -> RunSpec {
        let mut vars = self.vars.clone();
        if self.has_kubernetes_variable {
            vars.push((VERSION_VAR.to_owned(), version.to_owned()));
        } else if cluster.config.is_some() || self.has_upgrade_step {
            // Otherwise the test would be planned for the version in that file, or in its workflow.
            cluster.kubernetes = Some(version.to_owned());
        }
        if !self.has_upgrade_step && !self.upgrades_old_to_new {
            cluster.upgrade_image = None;
        }
        cluster.fast_upgrades = self.shortens_upgrades;
        // One test joins all nodes of the file, or the user has accepted that none does.
        cluster.ignore_extra_nodes = cluster.config.is_some();

        RunSpec {
            workflow: self.workflow.clone().into(),
            vars,
            matrix_values: self.matrix_values.clone(),
            seed: None,
            cluster,
        }
    }
}
