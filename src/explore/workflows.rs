//! Writes the workflows of a search: good runs, batches of trials that share a cluster, and one trial alone.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use super::baseline::Baseline;
use super::error::ExploreError;
use super::explored_task::Subject;
use super::fault_trials::{FaultKind, Trial};
use super::symptom::{Severity, Symptom};
use super::yaml_text::to_yaml;
use crate::event::cluster_facts::RUNS;
use crate::expect::{Difference, ExpectedState};
use crate::fault::CallSelector;
use crate::kubeadm::version_rules::VersionRules;
use crate::plan::{Plan, PlanOptions, Step, plan_text};

/// `started` and `cause` are about what a failed command leaves and says, and `limits` about its timeout. A search
/// judges those itself.
const INVARIANTS_OFF: [&str; 3] = ["started", "cause", "limits"];
/// Added to twice the time of a good run. It covers the short timeouts below.
const TRIAL_TIME_MARGIN: Duration = Duration::from_secs(90);
/// After a power failure, the kubelet starts the static pods again.
const RESTART_TIME: &str = "20s";
/// No invariant allows a wrong state for longer.
const INVARIANT_TIME: &str = "11s";

fn short_timeouts() -> Value {
    json!({"etcdAPICall": "25s", "tlsBootstrap": "60s", "discovery": "30s"})
}

fn trial_timeout(baseline: &Baseline) -> String {
    let timeout = baseline.duration * 2 + TRIAL_TIME_MARGIN;
    format!("{}s", timeout.as_secs())
}

fn can_set_timeouts(kubernetes: &str) -> bool {
    VersionRules::for_version(kubernetes).is_ok_and(|rules| rules.check_has_timeouts().is_ok())
}

/// Makes the cluster `fast`, and shortens kubeadm's timeouts unless the user has set them.
fn speed_up_cluster(cluster: &mut Value, kubernetes: &str) {
    cluster["fast"] = json!(true);
    if can_set_timeouts(kubernetes) && cluster["timeouts"].is_null() {
        cluster["timeouts"] = short_timeouts();
    }
}

/// Appends a task that only waits, and returns its name. Some invariants allow a wrong state for several seconds, so a
/// run must go on after its last trial until they can report it.
fn push_wait_for_invariants(tasks: &mut Vec<Value>, label: &str) -> String {
    let name = format!("{label}: afterwards");
    tasks.push(json!({"name": name, "wait": {"time": INVARIANT_TIME}}));
    name
}

/// Appends a task that runs the step `undo` and expects the cluster to be as it was `before`. Returns the task's name.
fn push_undo(tasks: &mut Vec<Value>, label: &str, undo: &Value, before: &ExpectedState) -> String {
    let name = format!("{label}: undo");
    let task = json!({"name": name, "expect": {"state": before}});
    tasks.push(with_keys(task, undo.clone()));
    name
}

/// A workflow with good runs, and the names of its tasks.
pub(super) struct Recording {
    pub(super) workflow: Value,
    pub(super) run_names: Vec<String>,
    /// The tasks after which the cluster is ready for a run.
    pub(super) preparation_names: Vec<String>,
}

/// A workflow with trials, and the names of their tasks.
pub(super) struct TrialWorkflow {
    pub(super) workflow: Value,
    pub(super) trials: Vec<TrialTasks>,
}

#[derive(Clone, Debug)]
pub(super) struct TrialTasks {
    /// The subject's task with the fault.
    pub(super) disturbed: String,
    /// The repair and the next attempt, if the fault ends kubeadm.
    pub(super) recovery: Vec<String>,
    /// Prepares the cluster for the next trial, or only gives the invariants time.
    pub(super) afterwards: Option<String>,
}

impl TrialTasks {
    pub(super) fn disturbed_and_recovery(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.disturbed).chain(&self.recovery)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &String> {
        self.disturbed_and_recovery().chain(&self.afterwards)
    }
}

impl Subject {
    /// Builds a workflow that runs the task `count` times without faults, and records its calls and the cluster's
    /// state. `count` must be 1 unless the task can be undone.
    pub(super) fn recording_workflow(&self, count: usize) -> Recording {
        let mut tasks = self.setup.clone();
        let mut run_names = Vec::new();
        let mut preparation_names = Vec::new();
        // A task only records the cluster's state if it has an expectation about it.
        let record_state = json!({"state": any_state()});

        // Before `kubeadm init`, there is no cluster whose state could be recorded.
        if !matches!(self.step, Step::Init(_)) {
            let name = "before the good runs".to_owned();
            tasks.push(json!({"name": name, "expect": record_state}));
            preparation_names.push(name);
        }
        for number in 1..=count {
            let name = format!("good run {number}");
            let good_run = self.watched_task(&name);
            tasks.push(with_keys(good_run, json!({"expect": record_state})));
            if let Some(undo) = &self.undo {
                let undo_name = format!("{name}: undo");
                let undo_task = json!({"name": undo_name, "expect": record_state});
                tasks.push(with_keys(undo_task, undo.clone()));
                preparation_names.push(undo_name);
            }
            run_names.push(name);
        }

        let mut workflow = self.workflow(&format!("Good runs of {}", self.task_name), tasks);
        workflow["cluster"]["fast"] = json!(true);
        Recording {
            workflow,
            run_names,
            preparation_names,
        }
    }

    /// Builds a workflow that runs the trials one after the other in one fast cluster, and undoes each before the next.
    pub(super) fn batch_workflow(&self, baseline: &Baseline, trials: &[Trial]) -> TrialWorkflow {
        let requirements = json!({
            "expect": self.complete_expectations(baseline),
            "timeout": trial_timeout(baseline),
        });

        let mut tasks = self.setup.clone();
        let mut task_names = Vec::new();
        for (number, trial) in (1..).zip(trials) {
            let label = format!("trial {number}");
            let mut names = self.push_trial(&mut tasks, &label, trial, baseline, &requirements);

            let is_last = number == trials.len();
            let afterwards = match &self.undo {
                Some(undo) if !is_last => push_undo(&mut tasks, &label, undo, &baseline.before),
                _ => push_wait_for_invariants(&mut tasks, &label),
            };
            names.afterwards = Some(afterwards);
            task_names.push(names);
        }

        let mut workflow = self.workflow(&format!("Trials of {}", self.task_name), tasks);
        speed_up_cluster(&mut workflow["cluster"], &baseline.initial_kubernetes);
        TrialWorkflow {
            workflow,
            trials: task_names,
        }
    }

    /// Builds a workflow for one trial, with the user's own cluster settings and timeouts. With a `symptom`, the
    /// workflow only checks what has gone wrong in that symptom; otherwise it expects everything that the good runs
    /// have shown.
    pub(super) fn single_workflow(
        &self,
        baseline: &Baseline,
        trial: &Trial,
        symptom: Option<&Symptom>,
    ) -> TrialWorkflow {
        let expect = match symptom {
            Some(symptom) => self.expectations_against(baseline, symptom),
            None => self.complete_expectations(baseline),
        };
        let mut tasks = self.setup.clone();
        let label = &self.task_name;
        let requirements = json!({"expect": expect});
        let mut task_names = self.push_trial(&mut tasks, label, trial, baseline, &requirements);

        // Invariants need several seconds to notice a wrong state. A symptom that shows at once needs no such wait.
        let shows_at_once = symptom.is_some_and(|symptom| !symptom.shows_late);
        if !shows_at_once {
            task_names.afterwards = Some(push_wait_for_invariants(&mut tasks, label));
        }

        let summary = format!("{label} with a fault at {trial}");
        let mut workflow = self.workflow(&summary, tasks);
        if !baseline.initial_kubernetes.is_empty() {
            workflow["cluster"]["kubernetes"] = json!(baseline.initial_kubernetes);
        }
        TrialWorkflow {
            workflow,
            trials: vec![task_names],
        }
    }

    /// Appends the tasks of a trial to `tasks`, and returns their names. `requirements` are keys such as `expect` that
    /// say what a successful attempt must achieve.
    fn push_trial(
        &self,
        tasks: &mut Vec<Value>,
        label: &str,
        trial: &Trial,
        baseline: &Baseline,
        requirements: &Value,
    ) -> TrialTasks {
        let disturbed = self.disturbed_task(label, trial);
        let mut recovery_names = Vec::new();
        if trial.fault.kind.ends_kubeadm() {
            // A killed kubeadm cannot succeed, so the requirements apply to a second attempt, after a repair.
            tasks.push(with_keys(disturbed, json!({"ignoreError": true})));
            for task in self.recovery_tasks(label, trial, baseline, requirements) {
                recovery_names.extend(task["name"].as_str().map(str::to_owned));
                tasks.push(task);
            }
        } else {
            tasks.push(with_keys(disturbed, requirements.clone()));
        }

        TrialTasks {
            disturbed: label.to_owned(),
            recovery: recovery_names,
            afterwards: None,
        }
    }

    /// Returns the subject's task with the trial's faults added to its own.
    fn disturbed_task(&self, name: &str, trial: &Trial) -> Value {
        let mut faults = self.task["faults"].as_array().cloned().unwrap_or_default();
        faults.extend(trial.to_faults());
        let keys = json!({"description": trial.to_string(), "faults": faults});
        with_keys(self.watched_task(name), keys)
    }

    /// Returns the tasks that follow a fault that has ended kubeadm: the repair, and a second attempt.
    fn recovery_tasks(
        &self,
        label: &str,
        trial: &Trial,
        baseline: &Baseline,
        requirements: &Value,
    ) -> Vec<Value> {
        let mut tasks = Vec::new();
        if trial.fault.kind == FaultKind::PowerOff {
            let name = format!("{label}: the node starts");
            tasks.push(json!({"name": name, "wait": {"time": RESTART_TIME}}));
        }
        tasks.extend(self.repair_tasks(label, baseline));

        let name = format!("{label}: again");
        let mut second_attempt = with_keys(self.watched_task(&name), requirements.clone());
        // The first attempt may have made some of the writes, so the second one need not make them all.
        if let Some(expectations) = second_attempt["expect"].as_object_mut() {
            expectations.remove("calls");
        }
        tasks.push(second_attempt);
        tasks
    }

    /// Returns the tasks that clean up after an interrupted kubeadm, before the next attempt. Only a join needs any.
    fn repair_tasks(&self, label: &str, baseline: &Baseline) -> Vec<Value> {
        if !matches!(self.step, Step::Join(_)) {
            return Vec::new();
        }

        // The interrupted join may have left a learner in etcd. It normally stays, as after a plain `kubeadm reset`,
        // but it would block the joins of other nodes.
        let several_nodes_join = baseline.has_several_callers();
        let mut tasks = vec![json!({
            "name": format!("{label}: repair"),
            "repair": {"keepUnusedLearner": !several_nodes_join},
            "expect": {"state": any_state()},
        })];

        // Of several nodes, some may have joined and others failed. All of them start over.
        if several_nodes_join && let Some(undo) = self.undo.clone() {
            let name = format!("{label}: reset all");
            tasks.push(with_keys(json!({"name": name}), undo));
        }
        tasks
    }

    /// Returns the subject's task under another name, with its calls recorded.
    fn watched_task(&self, name: &str) -> Value {
        let mut task = with_keys(self.task.clone(), json!({"name": name, "watchCalls": true}));
        // A workflow can have several copies of a group, so the names of the group's tasks get a prefix.
        if let Some(Value::Array(inner_tasks)) = task.pointer_mut("/group/tasks") {
            for inner in inner_tasks {
                let inner_name = inner["name"].as_str().unwrap_or_default();
                inner["name"] = json!(format!("{name}: {inner_name}"));
            }
        }
        task
    }

    /// Expects the state of a good run, each of its writes, and no lost data.
    fn complete_expectations(&self, baseline: &Baseline) -> Value {
        let mut expect = json!({"state": baseline.after});
        expect_writes(&mut expect, &baseline.writes);
        if self.has_load && !matches!(self.step, Step::Init(_)) {
            expect["lostWrites"] = json!({"max": 0});
        }
        expect
    }

    /// Builds the `expect` section for a workflow that reproduces one symptom. It only checks what was wrong, so that a
    /// kubeadm with the bug fails it and a fixed kubeadm meets it.
    fn expectations_against(&self, baseline: &Baseline, symptom: &Symptom) -> Value {
        // If kubeadm fails, that already fails the task, and the state needs no check.
        let succeeds_with_wrong_state = symptom.error.is_none() && !symptom.differences.is_empty();
        let state = if succeeds_with_wrong_state {
            json!(state_without(&symptom.differences))
        } else {
            any_state()
        };
        let mut expect = json!({"state": state});

        let mut missing_writes = baseline.writes.clone();
        missing_writes.retain(|call, _| symptom.missing_writes.contains(call));
        expect_writes(&mut expect, &missing_writes);

        if symptom.severity == Severity::LostData && self.has_load {
            expect["lostWrites"] = json!({"max": 0});
        }
        expect
    }

    /// Builds a workflow from the subject's settings and these tasks. It turns off the invariants in `INVARIANTS_OFF`,
    /// in addition to those that the user has turned off.
    fn workflow(&self, summary: &str, tasks: Vec<Value>) -> Value {
        let mut disabled = self.settings["invariants"]["off"]
            .as_array()
            .cloned()
            .unwrap_or_default();
        for invariant in INVARIANTS_OFF.map(Value::from) {
            if !disabled.contains(&invariant) {
                disabled.push(invariant);
            }
        }

        let keys = json!({
            "summary": summary,
            // `failFast` would end a task at the first violation, before its expectations are judged.
            "invariants": {"failFast": false, "off": disabled},
            "tasks": Value::Array(tasks),
        });
        with_keys(self.settings.clone(), keys)
    }
}

/// Adds to `expect` that each write succeeds at least as often as its count says. Writes that a workflow cannot name
/// are left out.
fn expect_writes(expect: &mut Value, writes: &BTreeMap<String, usize>) {
    let mut calls = Vec::new();
    for (call, count) in writes {
        if call.parse::<CallSelector>().is_ok() {
            calls.push(json!({"method": call, "answer": "ok", "count": {"min": count}}));
        }
    }
    if !calls.is_empty() {
        expect["calls"] = Value::Array(calls);
    }
}

/// Returns the state that rules out these differences: it has each missing fact, and lacks each extra fact.
fn state_without(differences: &[Difference]) -> ExpectedState {
    let mut state = ExpectedState::default();
    for difference in differences {
        let facts_by_source = if difference.is_missing {
            &mut state.has
        } else {
            &mut state.lacks
        };
        let facts = facts_by_source
            .entry(difference.source.clone())
            .or_default();
        facts.insert(difference.fact.clone());
    }
    state
}

/// Returns a `state` expectation that only asks for `cp1` to run. Its purpose is to make the task record the cluster's
/// facts, all of which are recorded whichever of them are expected.
fn any_state() -> Value {
    json!({"has": {"cp1": [RUNS]}})
}

/// Adds the entries of the JSON object `keys` to `map`, replacing those with the same key.
fn with_keys(mut map: Value, keys: Value) -> Value {
    if let Some(map) = map.as_object_mut()
        && let Value::Object(keys) = keys
    {
        map.extend(keys);
    }
    map
}

pub(super) fn plan_workflow(workflow: &Value) -> Result<Plan, ExploreError> {
    plan_yaml(Path::new("workflow.yaml"), &to_yaml(workflow))
}

pub(super) fn plan_yaml(path: &Path, text: &str) -> Result<Plan, ExploreError> {
    let file = plan_text(path, text, &PlanOptions::default(), None)
        .map_err(|problems| ExploreError::InvalidWorkflow(problems.to_string()))?;
    let plan = file.plans.into_iter().next();
    plan.ok_or_else(|| ExploreError::InvalidWorkflow("it has no case".to_owned()))
}
