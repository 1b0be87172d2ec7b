//! Finds the versions that a case's upgrade has without flags, so that a run can notice if a flag has made them equal.

use std::collections::BTreeMap;

use super::MatrixPlanner;
use crate::planner::case_planner::Workflow;
use crate::planner::options::VERSION_VAR;
use crate::planner::upgrades;
use joinder_checks::plan::{Plan, VersionChange};
use joinder_model::workflow::expand::{Combination, RawText};
use joinder_model::workflow::file;
use joinder_steps::step::version_begins_with;

impl MatrixPlanner<'_> {
    /// The upgrade that the author of the case has meant. `None` if the user has named its new version.
    pub(super) fn find_written_upgrade(
        &self,
        plan: &Plan,
        combination: &Combination,
    ) -> Option<VersionChange> {
        let target = upgrades::find_first_target(&plan.tasks)?;
        let names_target = |value: &RawText| version_begins_with(target, &value.text);

        // `--kubernetes` alone names no new version, even if the step reads its variable.
        let mut overrides = self.var_overrides.iter();
        if overrides.any(|(name, value)| name != VERSION_VAR && names_target(value)) {
            let mut altered = self.var_overrides.clone();
            for value in altered.values_mut().filter(|value| names_target(value)) {
                "v1.0".clone_into(&mut value.text);
            }
            let is_read_by_step = self.evaluate_upgrade(plan, combination, &altered)?.to != target;
            if is_read_by_step {
                return None;
            }
        }
        self.evaluate_upgrade(plan, combination, &BTreeMap::new())
    }

    /// The first upgrade of a case, as it would be without flags, and with these `overrides` of its vars.
    fn evaluate_upgrade(
        &self,
        plan: &Plan,
        combination: &Combination,
        overrides: &BTreeMap<String, RawText>,
    ) -> Option<VersionChange> {
        // Only the versions are needed, so an error elsewhere does not matter.
        let ignored = &mut Vec::new();
        let values = self.evaluate_vars(&self.vars_of_case(combination, overrides), ignored);
        let mut root =
            self.render_case(&values, &self.cluster_inputs(&plan.matrix_values), ignored);
        self.options.labels.replace_in(&mut root, ignored);

        let workflow: Workflow = file::decode(&root, ignored).value?;
        upgrades::find_first_change(&workflow.cluster, &workflow.tasks)
    }
}
