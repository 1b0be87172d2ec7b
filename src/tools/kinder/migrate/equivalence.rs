//! Checks that a migrated text means what the file means, as far as plans show it: a step is not compared with the command that it replaces.

use std::path::Path;

use joinder_checks::plan::{Plan, Step, Task};
use joinder_model::workflow::file::Problem;
use joinder_model::workflow::{ARTIFACTS_PLACEHOLDER, Problems};
use joinder_run::planner::{PlanOptions, PlannedFile, plan_text};
use joinder_steps::step::Cmd;

/// The variable that names the artifacts folder.
const ARTIFACTS_VARIABLE: &str = "ARTIFACTS";

/// Checks that `new_text`, the migration of the file at `path` to version 2, gives the same plans as that file did.
///
/// # Errors
/// What is wrong with the text, or the first difference.
pub(super) fn check_same_meaning(
    old: &PlannedFile,
    new_text: &str,
    path: &Path,
    options: &PlanOptions,
) -> Result<(), Problems> {
    let name = format!("{} in version 2", path.display());
    // Without a planner for version 1, only version 2 is accepted.
    let version_1_planner = None;
    let new = plan_text(Path::new(&name), new_text, options, version_1_planner)?;

    match file_difference(old, &new) {
        Some(difference) => {
            Err(Problem::without_position(format!("{name}: {difference} would change")).into())
        }
        None => Ok(()),
    }
}

/// Describes the first difference between two planned files. Returns `None` if they are the same.
fn file_difference(old: &PlannedFile, new: &PlannedFile) -> Option<String> {
    // Neither file has a matrix, so each has at most one plan.
    for (old_plan, new_plan) in old.plans.iter().zip(&new.plans) {
        if let Some(difference) = plan_difference(old_plan, new_plan) {
            return Some(difference);
        }
    }
    if old.vars != new.vars {
        return Some("its vars".to_owned());
    }
    None
}

/// Describes the first difference between two plans. Returns `None` if they are the same.
fn plan_difference(old: &Plan, new: &Plan) -> Option<String> {
    if old.summary != new.summary {
        return Some("its summary".to_owned());
    }
    if old.tasks.len() != new.tasks.len() {
        return Some("the number of its tasks".to_owned());
    }
    if environment_without_artifacts(old) != environment_without_artifacts(new) {
        return Some("its environment".to_owned());
    }

    for (old_task, new_task) in old.tasks.iter().zip(&new.tasks) {
        if let Some(difference) = task_difference(old_task, new_task, artifacts_folder(new)) {
            return Some(format!("task {:?}: {difference}", new_task.name));
        }
    }
    None
}

/// Returns the text by which a plan's commands refer to the artifacts folder. This is the value of `ARTIFACTS` if the
/// file sets that variable itself, and otherwise a placeholder.
fn artifacts_folder(plan: &Plan) -> &str {
    match plan.env.iter().find(|(name, _)| name == ARTIFACTS_VARIABLE) {
        Some((_, folder)) => folder,
        None => ARTIFACTS_PLACEHOLDER,
    }
}

fn environment_without_artifacts(plan: &Plan) -> Vec<&(String, String)> {
    plan.env
        .iter()
        .filter(|(name, _)| name != ARTIFACTS_VARIABLE)
        .collect()
}

/// Describes the first difference between a task before and after the migration. Returns `None` if there is no
/// difference. If the task's command was replaced by a built-in step, the command and the step are not compared.
fn task_difference(old: &Task, new: &Task, artifacts_folder: &str) -> Option<&'static str> {
    if old.description.trim_end() != new.description.trim_end() {
        Some("its description")
    } else if old.timeout != new.timeout {
        Some("its timeout")
    } else if old.force != new.force {
        Some("`force`")
    } else if old.ignore_error != new.ignore_error {
        Some("`ignoreError`")
    } else if let (Step::Cmd(old_command), Step::Cmd(new_command)) = (&old.step, &new.step) {
        command_difference(old_command, new_command, artifacts_folder)
    } else {
        None
    }
}

/// Describes the first difference between a command before and after the migration. Returns `None` if there is no
/// difference.
///
/// The old command has a placeholder for the artifacts folder, which is replaced by `artifacts_folder` before
/// comparing.
fn command_difference(old: &Cmd, new: &Cmd, artifacts_folder: &str) -> Option<&'static str> {
    let old_program = old.program.replace(ARTIFACTS_PLACEHOLDER, artifacts_folder);
    let old_args: Vec<String> = old
        .args
        .iter()
        .map(|arg| arg.replace(ARTIFACTS_PLACEHOLDER, artifacts_folder))
        .collect();

    if old_program != new.program {
        Some("its command")
    } else if old_args != new.args {
        Some("its arguments")
    } else if old.dir != new.dir {
        Some("its directory")
    } else {
        None
    }
}
