//! `--rerun-failed`: finds the failed cases of an earlier run, and plans them again.

mod recorded_flags;
mod shell_words;

use std::path::Path;

use anyhow::anyhow;

use joinder_checks::plan::Plan;
use joinder_frontend::{Exit, Failure, stderr};
use joinder_model::text::make_printable;
use joinder_model::workflow::CaseFilter;
use joinder_run::planner::PlanOptions;
use joinder_run::runner;
use joinder_run::runner::{FailedCase, FailedCases, SeededCase, find_example, load_workflows};
use joinder_system::secret::{MASK, mask};

pub(crate) use recorded_flags::add_recorded_flags;

/// For `--rerun-failed`: plans the `failed_cases` of the earlier run in `dir` again from their workflow files, with their
/// seeds. `plan_options` are those of this command line.
pub(crate) fn plan_failed_cases(
    failed_cases: &[FailedCase],
    dir: &Path,
    plan_options: &PlanOptions,
) -> Result<Vec<SeededCase>, Failure> {
    let mut cases = Vec::new();
    for of_one_file in
        failed_cases.chunk_by(|left, right| left.file == right.file && left.vars == right.vars)
    {
        let plans = plan_again(of_one_file, dir, plan_options)?;
        for (index, case) in of_one_file.iter().enumerate() {
            if !is_planned_with_earlier_case(case, &of_one_file[..index]) {
                cases.extend(select_plans(case, &plans, dir)?);
            }
        }
    }
    Ok(cases)
}

/// Reads which cases of the run in `dir` have not passed, and prints the warnings about its record.
pub(crate) fn read_failed_cases(dir: &Path) -> Result<FailedCases, Failure> {
    let failed = runner::read_failed_cases(dir)
        .map_err(|error| Exit::BadFile.because(anyhow!("--rerun-failed: {error}")))?;
    for warning in &failed.warnings {
        stderr::warn(format!("--rerun-failed {}: {warning}", dir.display()));
    }
    if failed.lacks_cases {
        stderr::warn(
            "cases that never started cannot be repeated, so this run cannot pass; repeat the original command to run them",
        );
    }
    Ok(failed)
}

/// Whether `case` was already planned along with one of `earlier_cases`. Cases that differ only in a secret matrix
/// value look the same in the record, where the secret is masked, so planning the first of them gives them all.
fn is_planned_with_earlier_case(case: &FailedCase, earlier_cases: &[FailedCase]) -> bool {
    has_masked_matrix_value(case)
        && earlier_cases
            .iter()
            .any(|earlier| looks_the_same(earlier, case))
}

fn has_masked_matrix_value(case: &FailedCase) -> bool {
    case.matrix_values
        .iter()
        .any(|(_axis, value)| value.contains(MASK))
}

fn looks_the_same(case: &FailedCase, other: &FailedCase) -> bool {
    case.file == other.file && case.matrix_values == other.matrix_values && case.seed == other.seed
}

/// Plans failed cases again from the workflow file and the variables that they share. `dir` is the earlier run's folder, for errors.
fn plan_again(
    cases: &[FailedCase],
    dir: &Path,
    plan_options: &PlanOptions,
) -> Result<Vec<Plan>, Failure> {
    let path = find_workflow_file(&cases[0], dir)?;
    let filters: Option<Vec<CaseFilter>> = cases.iter().map(filter_by_unmasked_values).collect();
    let options = PlanOptions {
        vars: merge_variables(&cases[0], dir, &plan_options.vars)?,
        cases: filters.unwrap_or_default(),
        ..plan_options.clone()
    };
    let files = load_workflows(&[path.to_owned()], &options)?;
    Ok(files
        .into_iter()
        .flat_map(|file| file.contents.plans)
        .collect())
}

/// The case with its recorded seed. If the record has masked a secret among its matrix values, returns all cases that fit.
fn select_plans(case: &FailedCase, plans: &[Plan], dir: &Path) -> Result<Vec<SeededCase>, Failure> {
    let cases: Vec<SeededCase> = plans
        .iter()
        .filter(|plan| has_matrix_values(plan, &case.matrix_values))
        .map(|plan| SeededCase::new(plan.clone(), case.seed))
        .collect();
    if cases.is_empty() {
        let reason = format!("{} no longer has this case", case.file);
        return Err(cannot_plan(case, dir, &reason));
    }
    Ok(cases)
}

/// Returns the path of the recorded case's workflow. Fails unless that is still a file, or the name of an example.
fn find_workflow_file<'a>(case: &'a FailedCase, dir: &Path) -> Result<&'a Path, Failure> {
    if case.file.is_empty() {
        return Err(cannot_plan(case, dir, "it did not come from a file"));
    }

    let path = Path::new(&case.file);
    if !path.is_file() && find_example(path).is_err() {
        let mut reason = format!("{} is not a file", case.file);
        if path.is_relative() {
            reason.push_str("; run this command in the working directory of that run");
        }
        return Err(cannot_plan(case, dir, &reason));
    }
    Ok(path)
}

fn cannot_plan(case: &FailedCase, dir: &Path, reason: &str) -> Failure {
    let problem = make_printable(&format!("case {}: {reason}", case.name));
    Exit::BadFile.because(anyhow!("--rerun-failed {}: {problem}", dir.display()))
}

/// The variables that were recorded with the case, overridden by those `given` on this command line. Fails if a recorded value is
/// a masked secret that is not given again.
fn merge_variables(
    case: &FailedCase,
    dir: &Path,
    given: &[(String, String)],
) -> Result<Vec<(String, String)>, Failure> {
    let mut variables = Vec::new();
    for (name, value) in &case.vars {
        let is_overridden = given.iter().any(|(given_name, _value)| given_name == name);
        if is_overridden {
            continue;
        }
        if value.contains(MASK) {
            return Err(Exit::BadCommandLine.because(anyhow!(
                "--rerun-failed {}: the value of {name} is a secret, and was not recorded; give it again with --var {name}=VALUE",
                dir.display()
            )));
        }
        variables.push((name.clone(), value.clone()));
    }

    variables.extend_from_slice(given);
    Ok(variables)
}

/// Builds a `--case` filter that selects the recorded case by its matrix values. Values that contain a masked secret
/// cannot be compared, and are left out. If no value remains, returns no filter, which selects all cases.
fn filter_by_unmasked_values(case: &FailedCase) -> Option<CaseFilter> {
    let mut visible = case.matrix_values.clone();
    visible.retain(|(_axis, value)| !value.contains(MASK));

    (!visible.is_empty()).then(|| CaseFilter::from_pairs(&visible))
}

/// Whether a planned case has the recorded matrix values, either exactly or after its secrets are masked as in the record.
fn has_matrix_values(plan: &Plan, recorded: &[(String, String)]) -> bool {
    let masked: Vec<(String, String)> = plan
        .matrix_values
        .iter()
        .map(|(axis, value)| (axis.clone(), mask(value).into_owned()))
        .collect();
    plan.matrix_values == recorded || masked == recorded
}
