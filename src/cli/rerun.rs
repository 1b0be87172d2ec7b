//! `--rerun-failed`: finds the failed cases of an earlier run, and plans them again.

use std::path::Path;

use anyhow::anyhow;

use super::args::RunArgs;
use super::{Exit, Failure, stderr};
use crate::plan::{Plan, PlanOptions};
use crate::record::{self, FailedCase};
use crate::runner::{SeededCase, load_workflows};
use crate::sys::secret::{MASK, mask};
use crate::text::make_printable;
use crate::workflow::{CaseFilter, find_example};

/// The cases of the run in `dir` that failed or were inconclusive, with their seeds, planned again from their files.
pub(super) fn plan_failed_cases(
    dir: &Path,
    request: &PlanOptions,
    args: &RunArgs,
) -> Result<Vec<SeededCase>, Failure> {
    let (failed_cases, warnings) = record::read_failed_cases(dir)
        .map_err(|error| Exit::BadFile.because(anyhow!("--rerun-failed: {error}")))?;
    for warning in warnings {
        stderr::warn(format!("--rerun-failed {}: {warning}", dir.display()));
    }
    // all cases of a run have the same flags
    if let Some(case) = failed_cases.first() {
        warn_of_missing_flags(&case.repeat_command, args);
    }

    let mut cases = Vec::new();
    for (index, case) in failed_cases.iter().enumerate() {
        // Cases that differ only in masked values are all planned with the first of them.
        let is_planned = has_masked_choice(case)
            && failed_cases[..index]
                .iter()
                .any(|earlier| looks_the_same(earlier, case));
        if !is_planned {
            cases.extend(plan_again(case, dir, request)?);
        }
    }
    Ok(cases)
}

fn warn_of_missing_flags(earlier_command: &str, args: &RunArgs) {
    let mut missing = Vec::new();
    for (flag, value) in args.node_flags() {
        if value.is_none() && earlier_command.split(' ').any(|word| word == flag) {
            missing.push(flag);
        }
    }
    if missing.is_empty() {
        return;
    }

    missing.sort_unstable();
    stderr::warn(format!(
        "that run used {}, this one does not, so that failures may not occur again. Its command was\n  {}",
        missing.join(" and "),
        make_printable(earlier_command)
    ));
}

fn has_masked_choice(case: &FailedCase) -> bool {
    case.matrix_values
        .iter()
        .any(|(_axis, value)| value.contains(MASK))
}

fn looks_the_same(case: &FailedCase, other: &FailedCase) -> bool {
    case.file == other.file && case.matrix_values == other.matrix_values && case.seed == other.seed
}

/// All cases of its file that the recorded case may have been.
fn plan_again(
    case: &FailedCase,
    dir: &Path,
    request: &PlanOptions,
) -> Result<Vec<SeededCase>, Failure> {
    if case.file.is_empty() {
        return Err(cannot_plan(case, dir, "it did not come from a file"));
    }
    let path = Path::new(&case.file);
    if !path.is_file() && find_example(path).is_err() {
        return Err(cannot_plan(
            case,
            dir,
            &format!("{} is not a file", case.file),
        ));
    }

    let request = PlanOptions {
        vars: merge_variables(case, dir, &request.vars)?,
        cases: visible_choice(case),
        ..request.clone()
    };
    let files = load_workflows(&[path.to_owned()], &request)?;

    let plans = files.into_iter().flat_map(|file| file.contents.plans);
    let cases: Vec<SeededCase> = plans
        .filter(|plan| has_choice(plan, &case.matrix_values))
        .map(|plan| SeededCase::new(plan, case.seed))
        .collect();
    if cases.is_empty() {
        return Err(cannot_plan(
            case,
            dir,
            &format!("{} no longer has this case", case.file),
        ));
    }
    Ok(cases)
}

fn cannot_plan(case: &FailedCase, dir: &Path, reason: &str) -> Failure {
    let problem = make_printable(&format!("case {}: {reason}", case.name));
    Exit::BadFile.because(anyhow!("--rerun-failed {}: {problem}", dir.display()))
}

/// The recorded variables, overridden by those on this command line.
fn merge_variables(
    case: &FailedCase,
    dir: &Path,
    given: &[(String, String)],
) -> Result<Vec<(String, String)>, Failure> {
    let mut variables = Vec::new();
    for (name, value) in &case.vars {
        if given.iter().any(|(given_name, _)| given_name == name) {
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

/// Selects by the matrix values that were not masked; empty, which selects all cases, if all were masked.
fn visible_choice(case: &FailedCase) -> Vec<CaseFilter> {
    let mut visible = case.matrix_values.clone();
    visible.retain(|(_axis, value)| !value.contains(MASK));

    if visible.is_empty() {
        Vec::new()
    } else {
        vec![CaseFilter::from_pairs(&visible)]
    }
}

/// Whether a case's matrix values are the recorded ones, as far as masks let one see.
fn has_choice(plan: &Plan, recorded: &[(String, String)]) -> bool {
    let masked: Vec<(String, String)> = plan
        .matrix_values
        .iter()
        .map(|(axis, value)| (axis.clone(), mask(value).into_owned()))
        .collect();
    plan.matrix_values == recorded || masked == recorded
}
