//! Writes the workflows of a search: good runs, batches of trials that share a cluster, and one trial alone.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use super::baseline::Baseline;
use super::error::ExploreError;
use super::subject::Subject;
use super::symptom::{Severity, Symptom};
use super::trial::{FaultKind, Trial};
use super::yaml_text::to_yaml;
use crate::event::cluster_facts::RUNS;
use crate::expect::ExpectedState;
use crate::fault::CallSelector;
use crate::kubeadm::version_rules::VersionRules;
use crate::plan::{Plan, PlanOptions, Step, plan_text};

/// `started` and `cause` are about what a failed command leaves and says, and `limits` about its timeout. A search judges those itself.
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

/// Appends a task that only waits, and returns its name. Some invariants allow a wrong state for several seconds, so a run
/// must go on after its last trial until they can report it.
fn push_wait_for_invariants(tasks: &mut Vec<Value>, label: &str) -> String {
    let name = format!("{label}: afterwards");
    tasks.push(json!({"name": name, "wait": {"time": INVARIANT_TIME}}));
    name
}

/// A workflow with good runs, and the names of its tasks.
pub(super) struct Recording {
    pub(super) workflow: Value,
    pub(super) runs: Vec<String>,
    /// The tasks after which the cluster is ready for a run.
    pub(super) preparations: Vec<String>,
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
    pub(super) fn all(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.disturbed)
            .chain(&self.recovery)
            .chain(&self.afterwards)
    }
}

impl Subject {
    /// Builds a workflow that runs the task `count` times without faults, and records its calls and the cluster's
    /// state. `count` must be 1 unless the task can be undone.
    pub(super) fn recording_workflow(&self, count: usize) -> Recording {
        let mut tasks = self.setup.clone();
        let mut runs = Vec::new();
        let mut preparations = Vec::new();
        let record_state = json!({"state": any_state()});

        // Before `kubeadm init`, there is no cluster whose state could be recorded.
        if !matches!(self.step, Step::Init(_)) {
            preparations.push("before the good runs".to_owned());
            tasks.push(json!({"name": preparations[0], "expect": record_state}));
        }
        for number in 1..=count {
            let name = format!("good run {number}");
            tasks.push(with_keys(
                self.attempt(&name),
                json!({"expect": record_state}),
            ));
            if let Some(undo) = &self.undo {
                let undo_name = format!("{name}: undo");
                tasks.push(with_keys(
                    json!({"name": undo_name, "expect": record_state}),
                    undo.clone(),
                ));
                preparations.push(undo_name);
            }
            runs.push(name);
        }

        let mut workflow = self.workflow(&format!("Good runs of {}", self.task_name), tasks);
        workflow["cluster"]["fast"] = json!(true);
        Recording {
            workflow,
            runs,
            preparations,
        }
    }

    /// Runs the trials one after the other in one fast cluster, until one of them fails or leaves another cluster than it found.
    pub(super) fn batch_workflow(&self, baseline: &Baseline, trials: &[Trial]) -> TrialWorkflow {
        let mut tasks = self.setup.clone();
        let mut all_names = Vec::new();
        let timeout = baseline.duration * 2 + TRIAL_TIME_MARGIN;
        let last_attempt = json!({"expect": self.complete_expectations(baseline), "timeout": format!("{}s", timeout.as_secs())});

        for (index, trial) in trials.iter().enumerate() {
            let label = format!("trial {}", index + 1);
            let mut names = self.push_trial(&mut tasks, &label, trial, baseline, &last_attempt);

            let is_last = index + 1 == trials.len();
            if let Some(undo) = self.undo.clone().filter(|_| !is_last) {
                let name = format!("{label}: undo");
                tasks.push(with_keys(
                    json!({"name": name, "expect": {"state": baseline.before}}),
                    undo,
                ));
                names.afterwards = Some(name);
            } else {
                names.afterwards = Some(push_wait_for_invariants(&mut tasks, &label));
            }
            all_names.push(names);
        }

        let mut workflow = self.workflow(&format!("Trials of {}", self.task_name), tasks);
        workflow["cluster"]["fast"] = json!(true);
        let rules = VersionRules::for_version(&baseline.initial_kubernetes);
        let has_timeouts = rules.and_then(|rules| rules.check_has_timeouts()).is_ok();
        if has_timeouts && workflow["cluster"]["timeouts"].is_null() {
            workflow["cluster"]["timeouts"] = short_timeouts();
        }
        TrialWorkflow {
            workflow,
            trials: all_names,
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
        let mut names = self.push_trial(
            &mut tasks,
            &self.task_name,
            trial,
            baseline,
            &json!({"expect": expect}),
        );
        if symptom.is_none_or(|symptom| symptom.shows_late) {
            names.afterwards = Some(push_wait_for_invariants(&mut tasks, &self.task_name));
        }

        let mut workflow = self.workflow(
            &format!("{} with a fault at {trial}", self.task_name),
            tasks,
        );
        if !baseline.initial_kubernetes.is_empty() {
            workflow["cluster"]["kubernetes"] = json!(baseline.initial_kubernetes);
        }
        TrialWorkflow {
            workflow,
            trials: vec![names],
        }
    }

    /// Appends the tasks of a trial. The attempt that must succeed gets the keys of `last_attempt`.
    fn push_trial(
        &self,
        tasks: &mut Vec<Value>,
        label: &str,
        trial: &Trial,
        baseline: &Baseline,
        last_attempt: &Value,
    ) -> TrialTasks {
        let mut names = TrialTasks {
            disturbed: label.to_owned(),
            recovery: Vec::new(),
            afterwards: None,
        };
        let mut faults = self.task["faults"].as_array().cloned().unwrap_or_default();
        faults.extend(trial.to_faults());
        let disturbed = with_keys(
            self.attempt(label),
            json!({"description": trial.to_string(), "faults": faults}),
        );

        if !trial.fault.kind.ends_kubeadm() {
            tasks.push(with_keys(disturbed, last_attempt.clone()));
            return names;
        }
        tasks.push(with_keys(disturbed, json!({"ignoreError": true})));

        let mut recovery = Vec::new();
        if trial.fault.kind == FaultKind::PowerOff {
            recovery.push(json!({"name": format!("{label}: the node starts"), "wait": {"time": RESTART_TIME}}));
        }
        recovery.extend(self.repair_tasks(label, baseline));
        let mut again = with_keys(
            self.attempt(&format!("{label}: again")),
            last_attempt.clone(),
        );
        // The first attempt may have made some of the writes.
        if let Some(expectations) = again["expect"].as_object_mut() {
            expectations.remove("calls");
        }
        recovery.push(again);

        names.recovery = recovery
            .iter()
            .filter_map(|task| task["name"].as_str().map(str::to_owned))
            .collect();
        tasks.extend(recovery);
        names
    }

    /// Returns the tasks that clean up after an interrupted kubeadm, before the next attempt. Only a join needs any.
    fn repair_tasks(&self, label: &str, baseline: &Baseline) -> Vec<Value> {
        if !matches!(self.step, Step::Join(_)) {
            return Vec::new();
        }

        // A single node keeps its unused learner, as after a plain `kubeadm reset`. If several nodes join, the learner
        // is removed, because it would block the joins of the others.
        let is_alone = !baseline.has_several_callers();
        let mut tasks = vec![json!({
            "name": format!("{label}: repair"),
            "repair": {"keepUnusedLearner": is_alone},
            "expect": {"state": any_state()},
        })];

        // Of several nodes, some may have joined and others failed. All of them start over.
        if !is_alone && let Some(undo) = self.undo.clone() {
            let name = format!("{label}: reset all");
            tasks.push(with_keys(json!({"name": name}), undo));
        }
        tasks
    }

    /// The task under another name, with its calls recorded.
    fn attempt(&self, name: &str) -> Value {
        let mut task = with_keys(self.task.clone(), json!({"name": name, "watchCalls": true}));
        let group = task
            .pointer_mut("/group/tasks")
            .and_then(Value::as_array_mut);
        for inner in group.into_iter().flatten() {
            inner["name"] = json!(format!(
                "{name}: {}",
                inner["name"].as_str().unwrap_or_default()
            ));
        }
        task
    }

    /// The cluster is that of a good run, each of its writes was made, and no data is lost.
    fn complete_expectations(&self, baseline: &Baseline) -> Value {
        let mut expect = json!({"state": baseline.after});
        expect_writes(&mut expect, &baseline.writes);
        if self.has_load && !matches!(self.step, Step::Init(_)) {
            expect["lostWrites"] = json!({"max": 0});
        }
        expect
    }

    /// Builds the expectations for a workflow that shows one symptom: a kubeadm with the bug fails them, and a fixed
    /// kubeadm meets them. They name only the facts and writes that were wrong, and lost data if there was any.
    fn expectations_against(&self, baseline: &Baseline, symptom: &Symptom) -> Value {
        let mut state = ExpectedState::default();
        // After an error, the differences refer to the state before the task, so they do not say what a successful run
        // should leave. The failed command is then enough to show the bug.
        if symptom.error.is_none() {
            for difference in &symptom.differences {
                let lists = if difference.is_missing {
                    &mut state.has
                } else {
                    &mut state.lacks
                };
                lists
                    .entry(difference.source.clone())
                    .or_default()
                    .insert(difference.fact.clone());
            }
        }

        let mut expect = if state == ExpectedState::default() {
            json!({"state": any_state()})
        } else {
            json!({"state": state})
        };
        let writes = baseline.writes.iter();
        expect_writes(
            &mut expect,
            writes.filter(|(call, _)| symptom.missing_writes.contains(call)),
        );
        if symptom.severity == Severity::LostData && self.has_load {
            expect["lostWrites"] = json!({"max": 0});
        }
        expect
    }

    /// Builds a workflow from the subject's settings and these tasks. It turns off the invariants in `INVARIANTS_OFF`,
    /// in addition to those that the user has turned off.
    fn workflow(&self, summary: &str, tasks: Vec<Value>) -> Value {
        let mut off = self.settings["invariants"]["off"]
            .as_array()
            .cloned()
            .unwrap_or_default();
        for invariant in INVARIANTS_OFF.map(Value::from) {
            if !off.contains(&invariant) {
                off.push(invariant);
            }
        }

        // Without `failFast`, the task in which an invariant is violated still gets its verdicts.
        let keys = json!({"summary": summary, "invariants": {"failFast": false, "off": off}, "tasks": Value::Array(tasks)});
        with_keys(self.settings.clone(), keys)
    }
}

/// Adds to `expect` that each write succeeds at least as often as its count says. Writes that a workflow cannot name
/// are left out.
fn expect_writes<'a>(
    expect: &mut Value,
    writes: impl IntoIterator<Item = (&'a String, &'a usize)>,
) {
    let counts: Vec<Value> = writes
        .into_iter()
        .filter(|(call, _)| call.parse::<CallSelector>().is_ok())
        .map(|(call, count)| json!({"method": call, "answer": "ok", "count": {"min": count}}))
        .collect();
    if !counts.is_empty() {
        expect["calls"] = Value::Array(counts);
    }
}

/// Returns a `state` expectation that only asks for `cp1` to run. Its purpose is to make the task record the cluster's
/// facts, all of which are recorded whichever of them are expected.
fn any_state() -> Value {
    json!({"has": {"cp1": [RUNS]}})
}

fn with_keys(mut map: Value, keys: Value) -> Value {
    if let (Some(map), Value::Object(keys)) = (map.as_object_mut(), keys) {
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
