//! The description of a run of one case, from which it is planned, executed and repeated.

use std::path::PathBuf;

use anyhow::bail;

use super::cluster_options::{ClusterOptions, Flag};
use super::load_workflows::load_workflows;
use joinder_checks::plan::Plan;
use joinder_model::workflow::CaseFilter;
use joinder_system::secret::mask;
use joinder_system::shell;

#[derive(Clone, Debug, Default)]
pub struct RunSpec {
    /// A file, or the name of an example.
    pub workflow: PathBuf,
    pub vars: Vec<(String, String)>,
    /// Select the case of a workflow with a matrix.
    pub matrix_values: Vec<(String, String)>,
    /// `None` leaves it to the executor.
    pub seed: Option<u64>,
    pub cluster: ClusterOptions,
}

impl RunSpec {
    /// Plans the case, as the command of [`Self::arguments`] would.
    pub fn plan(&self) -> anyhow::Result<Plan> {
        let mut options = self.cluster.plan_options(&self.vars)?;
        if !self.matrix_values.is_empty() {
            options.cases = vec![CaseFilter::from_pairs(&self.matrix_values)];
        }

        let files = load_workflows(std::slice::from_ref(&self.workflow), &options)?;
        let mut plans = files.into_iter().flat_map(|file| file.contents.plans);
        match (plans.next(), plans.next()) {
            (Some(plan), None) => Ok(plan),
            _ => bail!("`{}` does not select a single case", self.command()),
        }
    }

    /// The arguments with which joinder runs this case.
    pub fn arguments(&self) -> Vec<String> {
        let matrix_values = assignments(&self.matrix_values);
        let case = (!matrix_values.is_empty()).then(|| matrix_values.join(","));
        let mut flags = vec![
            Flag::with_values("--var", assignments(&self.vars)),
            Flag::with_values("--case", case),
            Flag::with_values("--seed", self.seed),
        ];
        flags.extend(self.cluster.flags());

        let mut arguments = vec!["run".to_owned(), self.workflow.display().to_string()];
        arguments.extend(flags.into_iter().flat_map(|flag| flag.words));
        arguments
    }

    /// The command line that repeats this case, with secrets masked.
    pub fn command(&self) -> String {
        let masked: Vec<String> = self
            .arguments()
            .iter()
            .map(|word| mask(word).into_owned())
            .collect();
        format!("joinder {}", shell::command_line(&masked))
    }
}

/// Writes each pair as `NAME=VALUE`.
pub fn assignments(pairs: &[(String, String)]) -> Vec<String> {
    pairs
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect()
}
