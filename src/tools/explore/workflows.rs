//! Writes the workflows of a search: good runs, batches of trials that share a cluster, and one trial alone.
//!
//! Trials that share a cluster are one workflow, in which each is followed by a task that undoes it. So the runner knows
//! nothing of searches, the first failure ends the cluster, and whatever judges a trial can be written into a finding's
//! workflow.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use super::baseline::Baseline;
use super::error::ExploreError;
use super::explored_task::{Subject, remove_keys};
use super::fault_trials::{FaultKind, Trial};
use super::symptom::{Severity, Symptom};
use super::trial_group::TrialGroup;
use joinder_checks::expect::{Difference, ExpectedState};
use joinder_checks::plan::{Plan, Step};
use joinder_cluster::kubeadm::version_rules::VersionRules;
use joinder_model::event::ExpectationKey;
use joinder_model::event::cluster_facts::RUNS;
use joinder_model::workflow::expand::ClusterValues;
use joinder_model::workflow::to_yaml;
use joinder_run::planner::{PlanOptions, plan_text};
use joinder_steps::fault::CallSelector;

/// `started` and `cause` are about what a failed command leaves and says, and `limits` about its timeout. A search
/// judges those itself. `can-lead` would come after the last trial, and could not name one.
const INVARIANTS_OFF: [&str; 4] = ["started", "cause", "limits", "can-lead"];
/// Added to twice the time of a good run. It covers the short timeouts below.
const TRIAL_TIME_MARGIN: Duration = Duration::from_secs(90);
/// After a power failure, the kubelet starts the static pods again.
const RESTART_TIME: &str = "20s";
/// kubeadm can end before the kubelet has restarted a killed leader, and the API server has reconnected to it.
const LEADER_RESTART_TIME: &str = "60s";
/// No invariant allows a wrong state for longer.
const INVARIANT_TIME: &str = "11s";
const AFTER_SERIES: &str = "after the trials";
/// Longer than an election, or the promotion of the second member.
const MAX_GAP_WITH_QUORUM: &str = "20s";
/// An interrupted upgrade may just have replaced a manifest, so one response does not show that the restart is over.
const WAIT_FOR_API_SERVER: &str = "\
ready() { kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 5s get --raw /readyz >/dev/null 2>&1; }
until ready && sleep 2 && ready; do sleep 1; done
";

fn short_timeouts() -> Value {
    json!({"etcdAPICall": "25s", "tlsBootstrap": "60s", "discovery": "30s"})
}

/// The limit for one attempt of the task.
fn trial_timeout(baseline: &Baseline, trial: &Trial) -> String {
    let mut timeout = baseline.duration * 2 + TRIAL_TIME_MARGIN;
    if !trial.fault.kind.ends_kubeadm() {
        for fault in &trial.combined_with {
            timeout += fault.expected_delay(baseline) * 2;
        }
    }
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

/// Appends a task that runs `undo_step` and expects the cluster to be as it was `before`. Returns the task's name.
fn push_undo(
    tasks: &mut Vec<Value>,
    label: &str,
    undo_step: &Value,
    before: &ExpectedState,
) -> String {
    let name = format!("{label}: undo");
    let task = json!({"name": name, "expect": {"state": before}});
    tasks.push(with_keys_set(task, undo_step.clone()));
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
    pub(super) tasks_by_trial: Vec<TrialTasks>,
}

#[derive(Clone, Debug)]
pub(super) struct TrialTasks {
    /// The attempts of the subject's task that have faults. Only a chain of kills has several.
    pub(super) with_fault: Vec<String>,
    /// The same with the repair after each kill and the last attempt, in order. The last task checks the result.
    pub(super) with_fault_and_recovery: Vec<String>,
    /// Prepares the cluster for the next trial, or only gives the invariants time.
    pub(super) afterwards: Option<String>,
}

impl TrialTasks {
    pub(super) fn all(&self) -> impl Iterator<Item = &String> {
        self.with_fault_and_recovery.iter().chain(&self.afterwards)
    }

    /// Returns the tasks of a shared chain that run if only its first `kill_count` attempts are killed.
    pub(super) fn ending_after_kills(&self, kill_count: usize) -> Self {
        let mut shorter = self.clone();
        shorter.with_fault.truncate(kill_count);

        let names = &mut shorter.with_fault_and_recovery;
        if let Some(last_attempt) = self.with_fault.get(kill_count)
            && let Some(index) = names.iter().position(|name| name == last_attempt)
        {
            let result_check = names.pop();
            names.truncate(index + 1);
            names.extend(result_check);
        }
        shorter
    }
}

impl Subject {
    /// Makes all workflows of this subject ask for exactly the versions of these good runs.
    pub(super) fn pin_versions(&mut self, baseline: &Baseline) {
        if !baseline.initial_kubernetes.is_empty() {
            self.settings["cluster"]["kubernetes"] = json!(baseline.initial_kubernetes);
        }
        if self.is_upgrade() && baseline.kubernetes != baseline.initial_kubernetes {
            self.task["upgrade"]["to"] = json!(baseline.kubernetes);
        }
    }

    /// Builds a workflow that runs the explored task `count` times without faults, and records its calls and the
    /// cluster's state before and after each run. `count` must be 1 unless the task can be undone.
    pub(super) fn recording_workflow(&self, count: usize) -> Recording {
        let mut tasks = self.setup.clone();
        let mut run_names = Vec::new();
        let mut preparation_names = Vec::new();
        // A task only records the cluster's state if it has an expectation about it.
        let record_state = json!({"state": any_state()});

        // Before `kubeadm init`, there is no cluster whose state could be recorded.
        if !self.is_init() {
            let name = "before the good runs".to_owned();
            tasks.push(json!({"name": name, "expect": record_state}));
            preparation_names.push(name);
        }
        for number in 1..=count {
            let name = format!("good run {number}");
            let good_run = self.copy_task_with_call_recording(&name);
            let expect = with_keys_set(record_state.clone(), self.expected.to_json());
            tasks.push(with_keys_set(good_run, json!({"expect": expect})));
            if let Some(undo_step) = &self.undo_step {
                let undo_name = format!("{name}: undo");
                let undo_task = json!({"name": undo_name, "expect": record_state});
                tasks.push(with_keys_set(undo_task, undo_step.clone()));
                // The undo prepares the cluster for the next run.
                preparation_names.push(undo_name);
            }
            run_names.push(name);
        }

        let mut workflow = self.workflow(&format!("Good runs of {}", self.task_name), tasks);
        // `fast` shortens the waits around kubeadm. The batches of trials, which are compared with these runs,
        // use it too.
        workflow["cluster"]["fast"] = json!(true);
        Recording {
            workflow,
            run_names,
            preparation_names,
        }
    }

    /// Builds a workflow that tries the `groups` of trials one after the other in one cluster.
    /// Each time, the result must be that of the fault-free runs in `baseline`.
    pub(super) fn batch_workflow(
        &self,
        baseline: &Baseline,
        groups: &[TrialGroup],
    ) -> TrialWorkflow {
        let mut tasks = self.setup.clone();
        let tasks_by_trial = match &self.undo_step {
            Some(undo_step) => self.push_groups_with_undo(&mut tasks, groups, baseline, undo_step),
            None => self.push_series(&mut tasks, groups, baseline),
        };

        let mut workflow = self.workflow(&format!("Trials of {}", self.task_name), tasks);
        speed_up_cluster(&mut workflow["cluster"], &baseline.initial_kubernetes);
        TrialWorkflow {
            workflow,
            tasks_by_trial,
        }
    }

    fn push_groups_with_undo(
        &self,
        tasks: &mut Vec<Value>,
        groups: &[TrialGroup],
        baseline: &Baseline,
        undo_step: &Value,
    ) -> Vec<TrialTasks> {
        let mut tasks_by_trial = Vec::new();
        for (number, group) in (1..).zip(groups) {
            let label = group.label(number);
            let requirements = self.requirements_in_batch(group, baseline);
            let mut names = self.push_group(tasks, &label, group, baseline, &requirements);

            names.afterwards = Some(if number == groups.len() {
                push_wait_for_invariants(tasks, &label)
            } else {
                push_undo(tasks, &label, undo_step, &baseline.before)
            });
            tasks_by_trial.push(names);
        }
        tasks_by_trial
    }

    /// Appends an attempt for each group, which only runs if the one before has failed; see `series.rs`.
    fn push_series(
        &self,
        tasks: &mut Vec<Value>,
        groups: &[TrialGroup],
        baseline: &Baseline,
    ) -> Vec<TrialTasks> {
        let mut tasks_by_trial = Vec::new();
        let mut previous_label = None;
        for (number, group) in (1..).zip(groups) {
            let label = group.label(number);
            let mut requirements = self.requirements_in_batch(group, baseline);
            if number < groups.len() {
                requirements["ignoreError"] = json!(true);
            }
            if let Some(previous) = previous_label.replace(label.clone()) {
                requirements["ifFailed"] = json!(previous);
            }
            tasks_by_trial.push(self.push_group(tasks, &label, group, baseline, &requirements));
        }

        // Whether pods and Services work is only tried after a task that expects Ready nodes and has no `ignoreError`.
        let mut afterwards = json!({"name": AFTER_SERIES, "wait": {"time": INVARIANT_TIME}});
        if groups.len() > 1
            && let Some(nodes) = self.expected.to_json().get("nodes")
        {
            afterwards["expect"] = json!({"nodes": nodes});
        }
        tasks.push(afterwards);
        for names in &mut tasks_by_trial {
            names.afterwards = Some(AFTER_SERIES.to_owned());
        }
        tasks_by_trial
    }

    fn requirements_in_batch(&self, group: &TrialGroup, baseline: &Baseline) -> Value {
        let mut requirements = json!({"expect": self.complete_expectations(baseline)});
        // An installer has its own timeouts and retries, so its task keeps the limit that the user has set.
        if !self.is_installer {
            requirements["timeout"] = json!(trial_timeout(baseline, group.combined()));
        }
        requirements
    }

    /// Builds a workflow that tries one fault, with the user's own cluster settings and timeouts. Given the `symptom`
    /// of an earlier failure, it only checks what went wrong then. Otherwise it expects the whole result of the
    /// fault-free runs in `baseline`.
    pub(super) fn single_workflow(
        &self,
        baseline: &Baseline,
        trial: &Trial,
        symptom: Option<&Symptom>,
    ) -> TrialWorkflow {
        let expect = match symptom {
            Some(symptom) => self.expectations_that_expose(baseline, symptom),
            None => self.complete_expectations(baseline),
        };
        let mut tasks = self.setup.clone();
        let label = &self.task_name;
        let requirements = json!({"expect": expect});
        let group = TrialGroup::Own(trial.clone());
        let mut task_names = self.push_group(&mut tasks, label, &group, baseline, &requirements);

        // Invariants need several seconds to notice a wrong state.
        let needs_wait = match symptom {
            Some(symptom) => symptom.is_noticed_after_task,
            None => true,
        };
        if needs_wait {
            task_names.afterwards = Some(push_wait_for_invariants(&mut tasks, label));
        }

        let summary = format!("{label} with a fault at {trial}");
        let mut workflow = self.workflow(&summary, tasks);
        // The version is pinned if it was recorded, so that the workflow reproduces the bug later too.
        if !baseline.initial_kubernetes.is_empty() {
            workflow["cluster"]["kubernetes"] = json!(baseline.initial_kubernetes);
        }
        TrialWorkflow {
            workflow,
            tasks_by_trial: vec![task_names],
        }
    }

    /// Appends the tasks that try a group's faults to `tasks`, and returns their names. `label` begins each name.
    /// `requirements` are keys such as `expect` that say what kubeadm must achieve.
    fn push_group(
        &self,
        tasks: &mut Vec<Value>,
        label: &str,
        group: &TrialGroup,
        baseline: &Baseline,
        requirements: &Value,
    ) -> TrialTasks {
        let attempts = self.attempts_with_faults(label, group);
        let with_fault = attempts.iter().map(task_name).collect();

        let kind = group.combined().fault.kind;
        let mut requirements = requirements.clone();
        if kind.kills_leader() {
            requirements["expect"]["state"]["within"] = json!(LEADER_RESTART_TIME);
        }
        let new_tasks = if kind.needs_second_attempt(self) {
            self.chain_kills(label, attempts, group, baseline, &requirements)
        } else {
            attempts
                .into_iter()
                .map(|attempt| with_keys_set(attempt, requirements.clone()))
                .collect()
        };
        let with_fault_and_recovery = new_tasks.iter().map(task_name).collect();
        tasks.extend(new_tasks);

        TrialTasks {
            with_fault,
            with_fault_and_recovery,
            // The caller may append a task that undoes this one, or that waits.
            afterwards: None,
        }
    }

    /// Returns copies of the subject's task with the group's faults added to its own: one, or one for each kill.
    fn attempts_with_faults(&self, label: &str, group: &TrialGroup) -> Vec<Value> {
        let mut attempts = Vec::new();
        for (number, added_faults) in (1..).zip(group.combined().faults_by_attempt()) {
            let mut faults = self.task["faults"].as_array().cloned().unwrap_or_default();
            for mut fault in added_faults {
                if group.is_shared() {
                    fault["optional"] = json!(true);
                    if !self.can_be_undone() {
                        fault["once"] = json!(true);
                    }
                }
                faults.push(fault);
            }

            let name = match number {
                1 => label.to_owned(),
                _ => format!("{label}, attempt {number}"),
            };
            let keys = json!({"description": group.to_string(), "faults": faults});
            attempts.push(with_keys_set(
                self.copy_task_with_call_recording(&name),
                keys,
            ));
        }
        attempts
    }

    /// Returns the `attempts` in which kubeadm is killed, each followed by a repair, and then a last attempt that must
    /// meet the `requirements`.
    fn chain_kills(
        &self,
        label: &str,
        attempts: Vec<Value>,
        group: &TrialGroup,
        baseline: &Baseline,
        requirements: &Value,
    ) -> Vec<Value> {
        let mut tasks = Vec::new();
        // A shared chain skips to its end once an attempt has succeeded because it has not reached its kill.
        let mut condition = json!({});
        for mut attempt in attempts {
            let name = task_name(&attempt);
            attempt["ignoreError"] = json!(true);
            tasks.push(with_keys_set(attempt, condition.clone()));
            if group.is_shared() {
                condition = json!({"ifFailed": name});
            }

            if group.combined().fault.kind == FaultKind::PowerOff {
                let name = format!("{name}: the node starts");
                tasks.push(json!({"name": name, "wait": {"time": RESTART_TIME}}));
            }
            for repair in self.repair_tasks(&name, baseline) {
                tasks.push(with_keys_set(repair, condition.clone()));
            }
        }

        // `calls` expects each write of a fault-free run. An earlier attempt may already have made some of them.
        let mut requirements = requirements.clone();
        remove_keys(&mut requirements["expect"], &["calls"]);
        let last_attempt = self.copy_task_with_call_recording(&format!("{label}: again"));
        let last_attempt = with_keys_set(last_attempt, condition);
        tasks.push(with_keys_set(last_attempt, requirements.clone()));
        if group.is_shared() {
            // These two judge a step, and this task has none.
            remove_keys(&mut requirements["expect"], &["logs", "changes"]);
            tasks.push(with_keys_set(
                json!({"name": format!("{label}: result")}),
                requirements,
            ));
        }
        tasks
    }

    /// Returns the tasks that clean up after an interrupted kubeadm, before the next attempt. An upgrade only has to wait.
    fn repair_tasks(&self, label: &str, baseline: &Baseline) -> Vec<Value> {
        if self.is_upgrade() {
            let name = format!("{label}: the API server is back");
            let exec = json!({"nodes": "first", "script": WAIT_FOR_API_SERVER});
            return vec![json!({"name": name, "timeout": "5m", "exec": exec})];
        }

        if !matches!(self.step, Step::Join(_)) {
            return Vec::new();
        }

        // Only the joining nodes run kubeadm, so only they make calls.
        let several_nodes_join = baseline.has_calls_from_several_nodes();
        // The killed join may have left a half-added etcd member, a learner. A plain `kubeadm reset` leaves it there,
        // and the node's next join must cope with it. But it would keep any other node from joining.
        let keep_learner = !several_nodes_join;
        let mut tasks = vec![json!({
            "name": format!("{label}: repair"),
            "repair": {"keepUnusedLearner": keep_learner},
            "expect": {"state": any_state()},
        })];

        // Of several nodes, some may have joined and others not. All are reset with the step that undoes the join.
        if several_nodes_join && let Some(reset_step) = self.undo_step.clone() {
            let name = format!("{label}: reset all");
            tasks.push(with_keys_set(json!({"name": name}), reset_step));
        }
        tasks
    }

    /// Returns a copy of the explored task that has this name, and that records kubeadm's calls.
    fn copy_task_with_call_recording(&self, name: &str) -> Value {
        let mut task = with_keys_set(self.task.clone(), json!({"name": name, "watchCalls": true}));
        // The task can be a group of tasks. Their names get a prefix, so that they stay unique among several copies.
        if let Some(Value::Array(inner_tasks)) = task.pointer_mut("/group/tasks") {
            for inner in inner_tasks {
                let inner_name = inner["name"].as_str().unwrap_or_default();
                inner["name"] = json!(format!("{name}: {inner_name}"));
            }
        }
        task
    }

    /// Expects what the user does, the state of a good run, each of its writes, and no lost data.
    fn complete_expectations(&self, baseline: &Baseline) -> Value {
        // The good runs have met the user's `state`, so theirs implies it.
        let mut expect = with_keys_set(self.expected.to_json(), json!({"state": baseline.after}));
        // An installer may reach the same state in another way.
        if !self.is_installer {
            expect_writes(&mut expect, &baseline.writes);
        }
        self.expect_lasting_quorum(&mut expect);
        if self.has_load && !matches!(self.step, Step::Init(_)) {
            expect["lostWrites"] = json!({"max": 0});
        }
        expect
    }

    pub(super) fn judges_quorum_by_write_gap(&self) -> bool {
        self.is_installer && !self.expected.has_own(ExpectationKey::WriteGap)
    }

    /// The state afterwards does not show a quorum that an installer has lost and restored.
    fn expect_lasting_quorum(&self, expect: &mut Value) {
        if self.judges_quorum_by_write_gap() && self.has_load {
            expect["writeGap"] = json!({"max": MAX_GAP_WITH_QUORUM});
        }
    }

    /// Builds the `expect` section for a workflow that reproduces one symptom. It only checks what was wrong, so that a
    /// kubeadm with the bug fails it and a fixed kubeadm meets it.
    fn expectations_that_expose(&self, baseline: &Baseline, symptom: &Symptom) -> Value {
        // If kubeadm fails, that already fails the task, and the state needs no check.
        let succeeds_with_wrong_state = symptom.error.is_none() && !symptom.differences.is_empty();
        let state = if succeeds_with_wrong_state {
            json!(state_that_corrects(&symptom.differences))
        } else {
            any_state()
        };
        let mut expect = json!({"state": state});
        if symptom.needs_expectations() {
            expect = with_keys_set(expect, self.expected.to_json());
        }

        // Require the writes to the API server that have not succeeded because of the fault.
        let mut required_writes = baseline.writes.clone();
        required_writes.retain(|call, _| symptom.missing_writes.contains(call));
        expect_writes(&mut expect, &required_writes);

        if symptom.severity == Severity::LostQuorum {
            self.expect_lasting_quorum(&mut expect);
        }
        // `lostWrites` is about the test data that joinder's load writes to etcd.
        if symptom.severity == Severity::LostData && self.has_load {
            expect["lostWrites"] = json!({"max": 0});
        }
        expect
    }

    /// Builds a workflow from the user's settings and these tasks. It turns off the invariants in `INVARIANTS_OFF`, in
    /// addition to those that the user has turned off.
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

        let replaced_keys = json!({
            "summary": summary,
            // `failFast` would end a task at the first violation, before its expectations are judged.
            "invariants": {"failFast": false, "off": disabled},
            "tasks": Value::Array(tasks),
        });
        with_keys_set(self.settings.clone(), replaced_keys)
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

/// Turns what was wrong with a cluster into what is expected of it: a fact that was missing is required, and a fact
/// that was extra is forbidden. Facts are grouped by their source, such as etcd or a node.
fn state_that_corrects(differences: &[Difference]) -> ExpectedState {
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

fn task_name(task: &Value) -> String {
    task["name"].as_str().unwrap_or_default().to_owned()
}

/// Sets each top-level key of the JSON object `keys` in `map`. An existing value is replaced, not merged.
fn with_keys_set(mut map: Value, keys: Value) -> Value {
    if let Some(map) = map.as_object_mut()
        && let Value::Object(keys) = keys
    {
        map.extend(keys);
    }
    map
}

pub(super) fn plan_workflow(workflow: &Value) -> Result<Plan, ExploreError> {
    plan_yaml(
        Path::new("workflow.yaml"),
        &to_yaml(workflow, &ClusterValues::new()),
    )
}

pub(super) fn plan_yaml(path: &Path, text: &str) -> Result<Plan, ExploreError> {
    let file = plan_text(path, text, &PlanOptions::default(), None)
        .map_err(|problems| ExploreError::InvalidWorkflow(problems.to_string()))?;
    let plan = file.plans.into_iter().next();
    plan.ok_or_else(|| ExploreError::InvalidWorkflow("it has no case".to_owned()))
}
