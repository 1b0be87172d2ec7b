//! What is explored: one task of a workflow, and the tasks that lead to it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::error::ExploreError;
use super::expectations::ExpectedResult;
use joinder_checks::plan::{Language, Plan, Step, Task};
use joinder_cluster::{FIRST_CONTROL_PLANE, Topology};
use joinder_model::retired_keys::with_each_retired_key;
use joinder_model::workflow::{EtcdPlacement, Selector};
use joinder_run::runner::suggest_name;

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
    pub(super) expected: ExpectedResult,
    pub(super) task_name: String,
    pub(super) step: Step,
    /// Whether the task runs the user's own command, which may retry kubeadm.
    pub(super) is_installer: bool,
    has_cluster_before: bool,
    /// A step that brings the cluster back to where it was before the task, if there is one.
    pub(super) undo_step: Option<Value>,
    pub(super) has_load: bool,
    pub(super) cluster_name: String,
    /// `cp2` for each container's name.
    pub(super) short_names: BTreeMap<String, String>,
}

impl Subject {
    /// Takes the task to explore from a plan, together with the tasks before it, which set up its cluster.
    ///
    /// # Errors
    /// If the plan has no such task, or the task cannot run kubeadm with faults.
    pub fn new(plan: &Plan, task_name: &str) -> Result<Self, ExploreError> {
        let position = find_task(plan, task_name)?;
        let step = plan.tasks[position].step.clone();

        let tasks = tasks_as_json(plan);
        let setup = tasks.iter().take(position).cloned().collect();
        let mut task = tasks.get(position).cloned().unwrap_or_default();
        let expected = ExpectedResult::new(plan, position, &task["expect"]);
        // The search decides for itself when the task runs, which attempt is judged, and how it is described.
        remove_keys(
            &mut task,
            &["expect", "ignoreError", "force", "description"],
        );

        let nodes = plan.topology.nodes.iter();
        let short_names = nodes.map(|node| (node.name.clone(), node.numbered().to_string()));
        Ok(Self {
            name: plan.case.clone(),
            undo_step: undo_step(&step, &plan.topology),
            settings: settings_as_json(plan),
            setup,
            task,
            expected,
            task_name: task_name.to_owned(),
            step,
            is_installer: plan.tasks[position].watches_kubeadm(),
            has_cluster_before: plan.tasks[..position].iter().any(initializes_cluster),
            has_load: !plan.load.off,
            cluster_name: plan.topology.name.clone(),
            short_names: short_names.collect(),
        })
    }

    /// Everything that the results depend on, as text.
    pub(crate) fn fingerprint(&self) -> String {
        self.fingerprint_with(&self.settings)
    }

    /// Those under which the same search is stored if its workflow had a key that is retired now.
    pub(crate) fn fingerprints_with_retired_keys(&self) -> Vec<String> {
        let variants = with_each_retired_key(&self.settings).into_iter();
        variants
            .map(|settings| self.fingerprint_with(&settings))
            .collect()
    }

    fn fingerprint_with(&self, settings: &Value) -> String {
        json!([settings, self.setup, self.task]).to_string()
    }

    pub(super) fn is_offline(&self) -> bool {
        self.settings["cluster"]["offline"] != false
    }

    /// Puts the nodes online, unless the workflow or a flag has decided that.
    pub(crate) fn default_to_online(&mut self) {
        let offline = &mut self.settings["cluster"]["offline"];
        if offline.is_null() {
            *offline = json!(false);
        }
    }

    pub(crate) fn describe_omitted_checks(&self) -> Vec<String> {
        self.expected.describe_omissions()
    }

    pub(super) fn is_upgrade(&self) -> bool {
        matches!(self.step, Step::Upgrade(_))
    }

    pub fn installs_release(&self) -> bool {
        matches!(&self.step, Step::Upgrade(upgrade) if upgrade.installs_release())
    }

    /// Whether the task upgrades to the version that the cluster is created with.
    pub(crate) fn upgrades_to_same_version(&self) -> bool {
        matches!(&self.step, Step::Upgrade(upgrade) if self.settings["cluster"]["kubernetes"] == upgrade.to)
    }

    /// Whether there is no cluster before the task.
    pub(super) fn is_init(&self) -> bool {
        matches!(self.step, Step::Init(_)) || (self.is_installer && !self.has_cluster_before)
    }

    /// Whether the user's workflow injects faults into the task.
    pub(super) fn has_faults(&self) -> bool {
        self.task["faults"]
            .as_array()
            .is_some_and(|faults| !faults.is_empty())
    }

    /// Returns a name such as `cp2` for the name of a node's container.
    pub(super) fn short_name(&self, container: &String) -> String {
        self.short_names.get(container).unwrap_or(container).clone()
    }

    pub(super) fn node_count(&self) -> usize {
        self.short_names.len()
    }

    pub(super) fn can_be_undone(&self) -> bool {
        self.undo_step.is_some()
    }

    /// Whether joinder or the installer knows how to go on after kubeadm was killed in the task.
    pub(super) fn can_recover_from_kill(&self) -> bool {
        // `repair` would remove the node's external member.
        let shares_nodes_with_etcd =
            self.settings["cluster"]["etcd"]["external"] == EtcdPlacement::ControlPlanes.as_str();
        if shares_nodes_with_etcd && matches!(self.step, Step::Join(_)) {
            return false;
        }

        self.is_installer
            || matches!(
                self.step,
                Step::Join(_) | Step::Reset(_) | Step::Upgrade(_) | Step::Certs(_)
            )
    }
}

/// Returns the keys of the plan's workflow that describe the cluster and its environment.
fn settings_as_json(plan: &Plan) -> Value {
    let mut settings = plan.workflow.clone();
    remove_keys(&mut settings, &["knownBad", "summary", "tasks"]);
    // `plan.workflow` lacks the environment and a name that was given with `--name`, so both are added.
    settings["cluster"]["name"] = json!(plan.topology.name);
    if !plan.env.is_empty() {
        let variables = plan
            .env
            .iter()
            .map(|(name, value)| (name.clone(), json!(value)));
        settings["env"] = Value::Object(variables.collect::<Map<_, _>>());
    }
    settings
}

/// Returns the tasks of the plan's workflow as they are written, but with the names that they have in the plan.
fn tasks_as_json(plan: &Plan) -> Vec<Value> {
    let mut tasks = plan.workflow["tasks"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    // The planner has renamed imported tasks whose names were taken.
    for (written, planned) in tasks.iter_mut().zip(&plan.tasks) {
        written["name"] = json!(planned.name);
    }
    tasks
}

pub(super) fn remove_keys(map: &mut Value, keys: &[&str]) {
    if let Some(map) = map.as_object_mut() {
        for key in keys {
            map.remove(*key);
        }
    }
}

/// Returns the position of the named task in the workflow's top-level list of tasks. Fails if it is not in that list,
/// or if it does not run kubeadm.
fn find_task(plan: &Plan, name: &str) -> Result<usize, ExploreError> {
    if plan.language != Language::V2 {
        return Err(unsuitable_task(
            name,
            "its file is in kinder's language; convert it with `joinder migrate`",
        ));
    }
    let Some(position) = plan.tasks.iter().position(|task| task.name == name) else {
        return Err(explain_missing_task(plan, name));
    };
    let cluster_has_kubeadm = !plan.topology.is_etcd_only();
    let task = &plan.tasks[position];
    let runs_kubeadm =
        cluster_has_kubeadm && (can_run_kubeadm(&task.step) || task.watches_kubeadm());
    if !runs_kubeadm {
        return Err(unsuitable_task(
            name,
            "name one that runs kubeadm with init, join, reset, upgrade, certs, install or exec, or a group of them",
        ));
    }
    Ok(position)
}

/// Returns the error for a name that none of the plan's top-level tasks has.
fn explain_missing_task(plan: &Plan, name: &str) -> ExploreError {
    // `all_tasks` also has the tasks inside groups.
    let is_in_group = plan.all_tasks().any(|task| task.name == name);
    if is_in_group {
        return unsuitable_task(name, "it is in a group; name the group");
    }
    let names: BTreeSet<&str> = plan.tasks.iter().map(|task| task.name.as_str()).collect();
    ExploreError::UnknownTask {
        file: plan.file.clone(),
        task: name.to_owned(),
        hint: suggest_name(name, &names),
    }
}

fn unsuitable_task(name: &str, reason: &'static str) -> ExploreError {
    ExploreError::UnsuitableTask {
        task: name.to_owned(),
        reason,
    }
}

fn initializes_cluster(task: &Task) -> bool {
    matches!(task.step, Step::Init(_) | Step::Capi(_)) || task.watches_kubeadm()
}

fn can_run_kubeadm(step: &Step) -> bool {
    matches!(
        step,
        Step::Init(_)
            | Step::Join(_)
            | Step::Reset(_)
            | Step::Upgrade(_)
            | Step::Certs(_)
            | Step::Exec(_)
            | Step::Group(_)
    )
}

/// Returns the step that undoes `step`, so that trials can share a cluster: a `reset` undoes a `join`, and a `join`
/// undoes a `reset`. Returns `None` if the step cannot be undone.
fn undo_step(step: &Step, topology: &Topology) -> Option<Value> {
    let (opposite_step, selected) = match step {
        Step::Join(join) => {
            let selector = join.nodes.clone().unwrap_or_else(Selector::all);
            let mut selected = topology.select(&selector);
            // The first control plane has run `init`, so it is never among the nodes that join.
            selected.nodes.remove(&FIRST_CONTROL_PLANE);
            ("reset", selected)
        }
        Step::Reset(reset) => ("join", topology.select(&reset.nodes)),
        _ => return None,
    };

    // There is no fixed list of nodes for a selector such as `leader`, which is only resolved during the run.
    let nodes = selected.certain_nodes()?;
    // The first control plane cannot join, so nothing undoes its reset.
    let resets_first_control_plane = nodes.contains(&FIRST_CONTROL_PLANE);
    if nodes.is_empty() || resets_first_control_plane {
        return None;
    }
    let names: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    Some(json!({opposite_step: {"nodes": names}}))
}
