//! What is explored: one task of a workflow, and the tasks that lead to it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::error::ExploreError;
use crate::cluster::{FIRST_CONTROL_PLANE, Topology};
use crate::plan::{Language, Plan, Step};
use crate::runner::suggest_name;
use crate::workflow::Selector;

/// A task that runs kubeadm. The parts of its workflow are kept as they are written, to make other workflows from them.
#[derive(Clone, Debug)]
pub struct Subject {
    /// Tells it from the other subjects of its search.
    pub(super) name: String,
    /// All keys of the workflow but its tasks.
    pub(super) settings: Value,
    /// The tasks before it.
    pub(super) setup: Vec<Value>,
    /// Without its expectations.
    pub(super) task: Value,
    pub(super) task_name: String,
    pub(super) step: Step,
    /// A step that brings the cluster back to where it was before the task, if there is one.
    pub(super) undo: Option<Value>,
    pub(super) has_load: bool,
    pub(super) cluster_name: String,
    /// `cp2` for each container's name.
    pub(super) short_names: BTreeMap<String, String>,
}

impl Subject {
    /// # Errors
    /// If the plan has no such task, or the task cannot run kubeadm with faults.
    pub fn new(plan: &Plan, task_name: &str) -> Result<Self, ExploreError> {
        let position = find_task(plan, task_name)?;
        let step = plan.tasks[position].step.clone();

        let mut settings = plan.workflow.clone();
        let mut setup: Vec<Value> = Vec::new();
        if let Some(keys) = settings.as_object_mut() {
            keys.remove("knownBad");
            keys.remove("summary");
            if let Some(Value::Array(tasks)) = keys.remove("tasks") {
                setup = tasks;
            }
        }
        // `--name` is not part of a plan's workflow.
        settings["cluster"]["name"] = json!(plan.topology.name);
        if !plan.env.is_empty() {
            let variables = plan
                .env
                .iter()
                .map(|(name, value)| (name.clone(), json!(value)));
            settings["env"] = Value::Object(variables.collect::<Map<_, _>>());
        }

        // The planner has renamed imported tasks whose names were taken.
        for (written, planned) in setup.iter_mut().zip(&plan.tasks) {
            written["name"] = json!(planned.name);
        }
        setup.truncate(position + 1);
        let mut task = setup.pop().unwrap_or_default();
        if let Some(keys) = task.as_object_mut() {
            for key in ["expect", "ignoreError", "force", "description"] {
                keys.remove(key);
            }
        }

        let nodes = plan.topology.nodes.iter();
        Ok(Self {
            name: plan.case.clone(),
            undo: undo_step(&step, &plan.topology),
            settings,
            setup,
            task,
            task_name: task_name.to_owned(),
            step,
            has_load: !plan.load.off,
            cluster_name: plan.topology.name.clone(),
            short_names: nodes
                .map(|node| (node.name.clone(), node.numbered().to_string()))
                .collect(),
        })
    }

    /// Everything that the results depend on, as text.
    pub(crate) fn fingerprint(&self) -> String {
        json!([self.settings, self.setup, self.task]).to_string()
    }

    pub(crate) fn is_upgrade(&self) -> bool {
        matches!(self.step, Step::Upgrade(_))
    }

    /// Whether joinder knows how to go on after kubeadm was killed in the task.
    pub(super) fn can_be_repeated(&self) -> bool {
        matches!(
            self.step,
            Step::Join(_) | Step::Reset(_) | Step::Upgrade(_) | Step::Certs(_)
        )
    }
}

/// Returns the position of the named task among those that are not in a group. Fails if the plan has no such task, or
/// if the task cannot be explored.
fn find_task(plan: &Plan, name: &str) -> Result<usize, ExploreError> {
    let unsuitable = |reason| ExploreError::UnsuitableTask {
        task: name.to_owned(),
        reason,
    };
    if plan.language != Language::V2 {
        return Err(unsuitable(
            "its file is in kinder's language; convert it with `joinder migrate`",
        ));
    }

    let Some(position) = plan.tasks.iter().position(|task| task.name == name) else {
        if plan.all_tasks().any(|task| task.name == name) {
            return Err(unsuitable("it is in a group; name the group"));
        }
        let names: BTreeSet<&str> = plan.tasks.iter().map(|task| task.name.as_str()).collect();
        return Err(ExploreError::UnknownTask {
            file: plan.file.clone(),
            task: name.to_owned(),
            hint: suggest_name(name, &names),
        });
    };

    let runs_kubeadm = matches!(
        plan.tasks[position].step,
        Step::Init(_)
            | Step::Join(_)
            | Step::Reset(_)
            | Step::Upgrade(_)
            | Step::Certs(_)
            | Step::Exec(_)
            | Step::Group(_)
    );
    if !runs_kubeadm || plan.topology.is_etcd_only() {
        return Err(unsuitable(
            "name one that runs kubeadm with init, join, reset, upgrade, certs or exec, or a group of them",
        ));
    }
    Ok(position)
}

/// Returns the step that undoes `step`, so that trials can share a cluster: a reset of the nodes that have joined, or a
/// join of those that were reset. Returns `None` for other steps, and if the nodes do not allow this.
fn undo_step(step: &Step, topology: &Topology) -> Option<Value> {
    let (opposite, selected) = match step {
        Step::Join(join) => {
            let mut selected = topology.select(&join.nodes.clone().unwrap_or_else(Selector::all));
            selected.nodes.remove(&FIRST_CONTROL_PLANE);
            ("reset", selected)
        }
        Step::Reset(reset) => ("join", topology.select(&reset.nodes)),
        _ => return None,
    };

    // The first control plane cannot join, and it is not known in advance which node `leader` is.
    let nodes = selected
        .certain_nodes()
        .filter(|nodes| !nodes.is_empty() && !nodes.contains(&FIRST_CONTROL_PLANE))?;
    let names: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    Some(json!({opposite: {"nodes": names}}))
}
