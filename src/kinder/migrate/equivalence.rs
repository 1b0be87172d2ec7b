//! Checks that a migrated text means what the file means, as far as plans show it: a step is not compared with the command that it replaces.

use std::path::Path;

use crate::plan::{Plan, PlanOptions, PlannedFile, Step, Task, plan_text};
use crate::step::Cmd;
use crate::workflow::file::Problem;
use crate::workflow::{ARTIFACTS_PLACEHOLDER, Problems};

/// The variable that names the artifacts folder.
const ARTIFACTS_VARIABLE: &str = "ARTIFACTS";

/// Plans `text`, and compares it with the plan of the file at `path`.
///
/// # Errors
/// What is wrong with the text, or the first difference.
pub(super) fn check_same_meaning(
    old: &PlannedFile,
    text: &str,
    path: &Path,
    request: &PlanOptions,
) -> Result<(), Problems> {
    let name = format!("{} in version 2", path.display());
    let new = plan_text(Path::new(&name), text, request, None)?;

    let in_plans = old
        .plans
        .iter()
        .zip(&new.plans)
        .find_map(|(old, new)| plan_difference(old, new));
    let difference = match in_plans {
        Some(difference) => difference,
        None if old.vars != new.vars => "its vars".to_owned(),
        None => return Ok(()),
    };
    Err(Problem::without_position(format!("{name}: {difference} would change")).into())
}

/// Names the first thing that differs, for the user.
fn plan_difference(old: &Plan, new: &Plan) -> Option<String> {
    let differences = [
        ("its summary", old.summary != new.summary),
        (
            "the number of its tasks",
            old.tasks.len() != new.tasks.len(),
        ),
        ("its environment", environment(old) != environment(new)),
    ];
    if let Some(difference) = first_difference(&differences) {
        return Some(difference.to_owned());
    }

    // a file that sets the artifacts folder itself has that text in its commands
    let artifacts = new
        .env
        .iter()
        .find(|(name, _)| name == ARTIFACTS_VARIABLE)
        .map_or(ARTIFACTS_PLACEHOLDER, |(_, folder)| folder);
    for (old, new) in old.tasks.iter().zip(&new.tasks) {
        if let Some(difference) = task_difference(old, new, artifacts) {
            return Some(format!("task {:?}: {difference}", new.name));
        }
    }
    None
}

fn environment(plan: &Plan) -> Vec<&(String, String)> {
    plan.env
        .iter()
        .filter(|(name, _)| name != ARTIFACTS_VARIABLE)
        .collect()
}

fn task_difference(old: &Task, new: &Task, artifacts: &str) -> Option<&'static str> {
    let in_keys = first_difference(&[
        (
            "its description",
            old.description.trim_end() != new.description.trim_end(),
        ),
        ("its timeout", old.timeout != new.timeout),
        ("`force`", old.force != new.force),
        ("`ignoreError`", old.ignore_error != new.ignore_error),
    ]);
    match (&old.step, &new.step) {
        (Step::Cmd(old), Step::Cmd(new)) => {
            in_keys.or_else(|| command_difference(old, new, artifacts))
        }
        _ => in_keys,
    }
}

fn command_difference(old: &Cmd, new: &Cmd, artifacts: &str) -> Option<&'static str> {
    let old_args: Vec<String> = old
        .args
        .iter()
        .map(|arg| arg.replace(ARTIFACTS_PLACEHOLDER, artifacts))
        .collect();
    first_difference(&[
        (
            "its command",
            old.program.replace(ARTIFACTS_PLACEHOLDER, artifacts) != new.program,
        ),
        ("its arguments", old_args != new.args),
        ("its folder", old.dir != new.dir),
    ])
}

/// The first description whose condition holds.
fn first_difference(differences: &[(&'static str, bool)]) -> Option<&'static str> {
    differences
        .iter()
        .find(|(_, differs)| *differs)
        .map(|(difference, _)| *difference)
}
