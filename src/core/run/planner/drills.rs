//! Adds the tasks of `--drill`, and gives each drill its defaults.

use std::time::Duration;

use serde_json::Value;

use joinder_checks::plan::{Step, Task};
use joinder_model::workflow::DurationSpec;
use joinder_model::workflow::file::{YamlNode, YamlValue};

/// Each stage has a deadline of its own, and a cluster can have many nodes.
const DEFAULT_TIMEOUT: Duration = Duration::from_hours(1);
const KEYS_THAT_INITIALIZE: [&str; 4] = ["init", "install", "watchKubeadm", "capi"];

/// Puts a drill before the end of each cluster of a workflow, unless it has one there.
pub(super) fn add_drills(root: &mut YamlNode) {
    let Some(YamlValue::List(tasks)) = root.get_mut("tasks").map(|node| &mut node.value) else {
        return;
    };

    let mut needs_drill = false;
    let mut is_initialized = false;
    let mut index = 0;
    while index <= tasks.len() {
        match tasks.get(index).filter(|task| !ends_cluster(task)) {
            Some(task) => {
                is_initialized |= KEYS_THAT_INITIALIZE
                    .iter()
                    .any(|key| task.get(key).is_some());
                needs_drill = is_initialized && task.get("drill").is_none();
            }
            None if needs_drill => {
                let drill = generate_drill(tasks);
                tasks.insert(index, drill);
                needs_drill = false;
            }
            None => is_initialized = false,
        }
        index += 1;
    }
}

fn ends_cluster(task: &YamlNode) -> bool {
    let reset_nodes = task.get("reset").and_then(|reset| reset.get("nodes"));
    let mut reset_nodes = reset_nodes.into_iter().flat_map(YamlNode::texts);
    task.get("delete").is_some()
        || reset_nodes.any(|nodes| matches!(nodes, "all" | "control-planes"))
}

fn generate_drill(tasks: &[YamlNode]) -> YamlNode {
    let names = tasks.iter().filter_map(|task| task.get("name"));
    let used_names: Vec<&str> = names.flat_map(YamlNode::texts).collect();

    let mut name = "drill".to_owned();
    let mut number = 1;
    while used_names.contains(&name.as_str()) {
        number += 1;
        name = format!("drill {number}");
    }
    YamlNode::generated_map(vec![
        ("name", YamlNode::generated_text(&name)),
        ("drill", YamlNode::generated_map(Vec::new())),
    ])
}

/// `written` is the workflow without its defaults. It does not show that its endpoint comes from `--config`, so it gets the key.
pub(super) fn set_defaults(tasks: &mut [Task], written: &mut Value, requires_endpoint: bool) {
    for (index, task) in tasks.iter_mut().enumerate() {
        let Step::Drill(drill) = &mut task.step else {
            continue;
        };

        let written = &mut written["tasks"][index];
        if written["timeout"].is_null() {
            task.timeout = DurationSpec(DEFAULT_TIMEOUT);
        }
        if requires_endpoint {
            drill.require_endpoint = true;
            written["drill"]["requireEndpoint"] = true.into();
        }
    }
}
