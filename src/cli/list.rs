//! `joinder run --list`: the cases, one per line.

use serde_json::{Value, json};

use super::{Ended, Output, stdout};
use crate::plan::Plan;

pub(super) fn list(plans: &[&Plan], output: Output) -> Ended {
    let rows = plans.iter().map(|plan| {
        [
            plan.case.clone(),
            plan.file.clone(),
            choice(plan),
            plan.all_tasks().count().to_string(),
        ]
    });
    stdout::rows(
        output,
        ["CASE", "FILE", "CHOICE", "TASKS"],
        rows.collect(),
        &plans.iter().map(|plan| case(plan)).collect(),
    )
}

/// The matrix values, as `--case` accepts them.
pub(super) fn choice(plan: &Plan) -> String {
    plan.choice
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect::<Vec<_>>()
        .join(",")
}

fn case(plan: &Plan) -> Value {
    let choice: serde_json::Map<String, Value> = plan
        .choice
        .iter()
        .map(|(name, value)| (name.clone(), json!(value)))
        .collect();
    let tasks: Vec<Value> = plan
        .all_tasks()
        .map(|task| json!({"index": task.index, "name": task.name, "step": task.step.key()}))
        .collect();
    json!({"case": plan.case, "file": plan.file, "summary": plan.summary, "choice": choice, "tasks": tasks})
}
