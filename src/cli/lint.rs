//! `joinder lint`: reports all mistakes in workflow files, and runs nothing.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::args::VarArgs;
use super::{CommandResult, stderr, stdout};
use crate::runner::{WorkflowFile, base_plan_options, load_workflows};
use crate::text::make_printable;

/// Plans all cases of the workflows, which fails with their mistakes if there are any. Otherwise prints their warnings, and a
/// summary line for each file.
pub(super) fn lint(paths: &[PathBuf], vars: &VarArgs) -> CommandResult {
    let files = load_workflows(paths, &base_plan_options(&vars.vars))?;
    for file in &files {
        print_warnings(file);
    }

    let summaries: String = files.iter().map(summarize_file).collect();
    let print_result = stdout::print_text(&summaries);
    if files.len() > 1 {
        let cases = files.iter().map(|file| file.contents.plans.len()).sum();
        stderr::print(&format!(
            "{} files, {}: no mistakes",
            files.len(),
            pluralize(cases, "case")
        ));
    }
    print_result
}

/// Prints the warnings of a file's cases, each only once, and each with the line or the file that it is about.
fn print_warnings(file: &WorkflowFile) {
    let mut warnings = BTreeSet::new();
    for plan in &file.contents.plans {
        warnings.extend(plan.line_warnings.iter().cloned());
        for warning in &plan.topology.warnings {
            warnings.insert(format!("{}: {warning}", file.path.display()));
        }
    }

    for warning in warnings {
        stderr::warn(make_printable(&warning));
    }
}

fn summarize_file(file: &WorkflowFile) -> String {
    let plans = &file.contents.plans;
    let tasks = plans.first().map_or(0, |plan| plan.all_tasks().count());
    format!(
        "{}: {}, {}\n",
        file.path.display(),
        pluralize(plans.len(), "case"),
        pluralize(tasks, "task")
    )
}

fn pluralize(count: usize, noun: &str) -> String {
    if count == 1 {
        format!("1 {noun}")
    } else {
        format!("{count} {noun}s")
    }
}
