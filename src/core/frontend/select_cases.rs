//! `--case` and `--skip`: which cases of the given files run.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::args::SelectArgs;
use super::exit::UsageError;
use joinder_checks::plan::Plan;
use joinder_model::workflow::{AxisValue, CaseFilter};
use joinder_run::planner::PlanOptions;
use joinder_run::runner::{WorkflowFile, load_workflows, suggest_name};

/// Plans the cases of the workflows that `--case` and `--skip` select. Fails if a `--case` names an axis or
/// a value that no matrix has, or if no case matches.
pub fn load_selected_cases(
    paths: &[PathBuf],
    plan_options: &PlanOptions,
    selection: &SelectArgs,
) -> anyhow::Result<Vec<Plan>> {
    // `plan_options` has `--case` and `--skip` too, so only the selected cases are planned.
    let files = load_workflows(paths, plan_options)?;
    check_filters(&selection.cases, &files)?;
    let unmatched_skip = selection
        .skip
        .iter()
        .find(|text| !files.iter().any(|file| has_file_or_case_with(file, text)));
    let has_skipped_case = files
        .iter()
        .any(|file| !file.contents.skipped_cases.is_empty());

    let mut plans: Vec<Plan> = files
        .into_iter()
        .flat_map(|file| file.contents.plans)
        .collect();
    if plans.is_empty() && !has_skipped_case && !selection.cases.is_empty() {
        let filters: Vec<String> = selection.cases.iter().map(ToString::to_string).collect();
        let message = format!("no case matches --case '{}'", filters.join("' --case '"));
        return Err(UsageError(message).into());
    }
    if let Some(text) = unmatched_skip {
        let message = format!("--skip {text:?} matches no case; --list shows their names");
        return Err(UsageError(message).into());
    }

    // kinder's files have no matrix, and are planned whole.
    plans.retain(|plan| !plan_options.skips(&plan.file) && !plan_options.skips(&plan.case));
    if plans.is_empty() {
        return Err(UsageError("--skip leaves no case to run".to_owned()).into());
    }
    Ok(plans)
}

fn has_file_or_case_with(file: &WorkflowFile, text: &str) -> bool {
    let planned_cases = file.contents.plans.iter().map(|plan| &plan.case);
    let mut cases = planned_cases.chain(&file.contents.skipped_cases);
    file.path.to_string_lossy().contains(text) || cases.any(|name| name.contains(text))
}

/// Checks that each `AXIS=VALUE` in the filters of `--case` occurs in the matrix of some file.
fn check_filters(filters: &[CaseFilter], files: &[WorkflowFile]) -> Result<(), UsageError> {
    let known_values = matrix_values(files);
    for filter in filters {
        for AxisValue { axis, value } in filter.split_pairs(&known_values) {
            check_matrix_value(axis, value, files)?;
        }
    }
    Ok(())
}

/// All pairs of an axis and one of its values, from the matrices of all files.
fn matrix_values(files: &[WorkflowFile]) -> Vec<AxisValue<'_>> {
    let mut pairs = Vec::new();
    for (axis, values) in files.iter().flat_map(|file| &file.contents.axes) {
        for value in values {
            pairs.push(AxisValue { axis, value });
        }
    }
    pairs
}

/// Checks that the matrix of some file has this axis with this value. Otherwise the error says what is possible.
fn check_matrix_value(axis: &str, value: &str, files: &[WorkflowFile]) -> Result<(), UsageError> {
    let known_values = values_of_axis(axis, files);
    if known_values.contains(value) {
        return Ok(());
    }

    let is_known_axis = !known_values.is_empty();
    let message = if is_known_axis {
        let sorted_values: Vec<&str> = known_values.into_iter().collect();
        format!(
            "--case {axis}={value}: {axis} can be {}",
            sorted_values.join(", ")
        )
    } else if value.is_empty() {
        // A word without `=`, such as the `b` in `--case x=a,b`, arrives as an axis without a value.
        format!("--case: {axis:?} is not AXIS=VALUE; for several values of one axis, repeat --case")
    } else {
        let hint = suggest_name(axis, &axis_names(files));
        format!("--case {axis}={value}: no matrix has the axis {axis:?}{hint}")
    };
    Err(UsageError(message))
}

fn values_of_axis<'a>(axis: &str, files: &'a [WorkflowFile]) -> BTreeSet<&'a str> {
    files
        .iter()
        .filter_map(|file| file.contents.axes.get(axis))
        .flatten()
        .map(String::as_str)
        .collect()
}

fn axis_names(files: &[WorkflowFile]) -> BTreeSet<&str> {
    files
        .iter()
        .flat_map(|file| file.contents.axes.keys())
        .map(String::as_str)
        .collect()
}
