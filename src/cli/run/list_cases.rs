//! `joinder run --list`: the cases, one per line. `--dry-run` prints the same JSON and YAML.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use joinder_checks::plan::{Plan, Task};
use joinder_frontend::stdout::Printout;
use joinder_frontend::{CommandResult, OutputFormat};
use joinder_run::runner::{assignments, list_examples};

pub(crate) fn list_cases(plans: &[&Plan], format: OutputFormat) -> CommandResult {
    let examples = list_examples()
        .into_iter()
        .map(|example| example.name)
        .collect();
    let rows = plans.iter().map(|plan| case_row(plan, &examples)).collect();
    let data = plans.iter().copied().map(case_json).collect();

    Printout::table(["CASE", "FILE", "CHOICE", "TASKS"], rows, data).print(format)
}

/// Formats the case's matrix values as `--case` accepts them, as in `order=parallel,n=3`.
fn format_matrix_values(plan: &Plan) -> String {
    assignments(&plan.matrix_values).join(",")
}

/// The name of a case. That of an example begins with its group, as on the command line.
fn full_name(plan: &Plan, examples: &BTreeSet<String>) -> String {
    match plan.file.split_once('/') {
        Some((group, _)) if examples.contains(&plan.file) => format!("{group}/{}", plan.case),
        _ => plan.case.clone(),
    }
}

fn case_row(plan: &Plan, examples: &BTreeSet<String>) -> [String; 4] {
    let task_count = plan.all_tasks().count();
    [
        full_name(plan, examples),
        plan.file.clone(),
        format_matrix_values(plan),
        task_count.to_string(),
    ]
}

fn case_json(plan: &Plan) -> Value {
    let choice: Map<String, Value> = plan
        .matrix_values
        .iter()
        .map(|(axis, value)| (axis.clone(), json!(value)))
        .collect();
    let tasks: Vec<Value> = plan.all_tasks().map(task_json).collect();
    let nodes: Vec<&String> = plan.topology.nodes.iter().map(|node| &node.name).collect();
    let warnings: Vec<&String> = plan.warnings().collect();

    json!({
        "case": plan.case,
        "file": plan.file,
        "summary": plan.summary,
        "choice": choice,
        "nodes": nodes,
        "tasks": tasks,
        "warnings": warnings,
    })
}

fn task_json(task: &Task) -> Value {
    let faults: Vec<Value> = task
        .faults
        .iter()
        .map(|fault| json!({"id": fault.id, "summary": fault.describe()}))
        .collect();

    json!({
        "index": task.index,
        "name": task.name,
        "step": task.step.key(),
        "summary": task.step.describe(),
        "timeout": task.timeout.to_string(),
        "faults": faults,
        "expect": task.expect.describe(),
    })
}
