//! Checks the tasks of a case against each other, and what they expect.

use super::suggest::suggest_name;
use super::{external_etcd, faults};
use joinder_checks::expect::{CheckContext, Joins};
use joinder_checks::plan::{Step, Task};
use joinder_cluster::{PlannedNode, Topology};
use joinder_model::event::ClusterWatch;
use joinder_model::workflow::{ClusterSpec, DurationSpec, Findings, KeyPath, Load};
use joinder_steps::fault::{Fault, FaultChecker, StepActivity};
use joinder_steps::step::{PlannedCluster, Prerequisite};

/// Checks each task, in order, against the cluster that the earlier ones will have left.
pub(super) fn check_tasks(
    tasks: &[Task],
    topology: &Topology,
    spec: &ClusterSpec,
    load: &Load,
    watch: Option<&ClusterWatch>,
    findings: &mut Findings<'_>,
) {
    let mut checker = TaskChecker {
        cluster: PlannedCluster::new(topology, spec),
        unhealed_faults: Vec::new(),
        load,
        watch,
    };

    let list_path = KeyPath::default().key("tasks");
    for (position, task) in tasks.iter().enumerate() {
        let path = list_path.index(position);
        check_if_failed(task, &tasks[..position], &path, findings);
        checker.check_task(task, &path, findings);
        checker.check_tasks_of_group(task, &path.key("group").key("tasks"), findings);
    }
}

/// Any earlier task is not enough: in a file that is imported twice, the name would refer to the first import's task.
fn check_if_failed(task: &Task, earlier: &[Task], path: &KeyPath, findings: &mut Findings<'_>) {
    let Some(name) = &task.if_failed else { return };
    let help = match earlier.iter().rfind(|other| other.ignore_error) {
        Some(last) if last.name == *name => return,
        Some(last) => format!("that task is {:?}", last.name),
        None => "add `ignoreError: true` to the task that may fail".to_owned(),
    };
    let message = format!("{name:?} is not the last earlier task with `ignoreError`");
    findings.report_with_help(&path.key("ifFailed"), message, help);
}

/// Has the state that the tasks so far will have left.
struct TaskChecker<'a> {
    cluster: PlannedCluster,
    /// Faults that last until they are healed.
    unhealed_faults: Vec<Fault>,
    load: &'a Load,
    watch: Option<&'a ClusterWatch>,
}

impl TaskChecker<'_> {
    fn check_task(&mut self, task: &Task, path: &KeyPath, findings: &mut Findings<'_>) {
        let step_path = path.key(task.step.key());
        self.check_timeout(task, &step_path, findings);
        if task.watches_kubeadm() {
            self.check_watched_command(task, path, findings);
        }
        let nodes_before = self.cluster.topology.nodes.clone();
        let had_management_cluster = self.cluster.is_managed_by_cluster_api();
        self.check_step(task, &step_path, findings);
        if let Some(breaks) = &task.breaks {
            let has_planned_nodes =
                self.cluster.is_initialized() && !self.cluster.is_managed_by_cluster_api();
            let nodes_remain = nodes_before.len() <= self.cluster.topology.nodes.len();
            let topology =
                Some(&self.cluster.topology).filter(|_| has_planned_nodes && nodes_remain);
            breaks.check(topology, &path.key("breaks"), findings);
        }
        external_etcd::check_task(task, &self.cluster.topology, path, findings);
        self.track_unhealed_faults(&task.step, &step_path, findings);
        self.check_faults(task, nodes_before, had_management_cluster, path, findings);
        faults::warn_of_late_triggers(task, path, findings);
        faults::warn_of_unknown_phases(task, &self.cluster.topology, path, findings);
        self.check_expectations(task, &path.key("expect"), findings);
    }

    /// Checks the tasks in a group. Nothing happens if the task `group` is not a group.
    ///
    /// These tasks run at the same time, so none of them can rely on a backup that another one makes. The tasks after
    /// the group can.
    fn check_tasks_of_group(
        &mut self,
        group: &Task,
        list_path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        let has_backup_before_group = self.cluster.has_backup;
        let mut has_backup_after_group = has_backup_before_group;

        for (position, task) in group.group_tasks().iter().enumerate() {
            let path = list_path.index(position);
            if !can_run_in_group(&task.step) {
                report_step_in_group(&task.step, &path, findings);
                continue;
            }
            check_keys_in_group(task, group, &path, findings);

            // `check_task` sets `has_backup` if the task makes a backup, so the flag is reset for each task.
            self.cluster.has_backup = has_backup_before_group;
            self.check_task(task, &path, findings);
            has_backup_after_group |= self.cluster.has_backup;
        }

        self.cluster.has_backup = has_backup_after_group;
    }

    /// Reports a timeout that the step is certain to exceed, as when it waits for longer.
    fn check_timeout(&self, task: &Task, step_path: &KeyPath, findings: &mut Findings<'_>) {
        let min_duration = DurationSpec(task.step.min_duration(&self.cluster));
        if min_duration >= task.timeout {
            let message = format!(
                "this task takes at least {min_duration}, but its timeout is {}",
                task.timeout
            );
            findings.report_with_help(step_path, message, "give the task a longer `timeout`");
        }
    }

    fn check_watched_command(
        &mut self,
        task: &Task,
        task_path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        let key = if task.watch_kubeadm {
            "watchKubeadm"
        } else {
            task.step.key()
        };
        let path = task_path.key(key);

        if task.watch_kubeadm && !matches!(task.step, Step::Exec(_) | Step::Cmd(_)) {
            findings.report_with_help(
                &path,
                "`watchKubeadm` is only for `exec` and `cmd`",
                "remove it; the other steps record their kubeadm anyway",
            );
            return;
        }
        if task.watch_kubeadm {
            self.cluster
                .check_prerequisite(Prerequisite::Nodes, key, &path, findings);
        }
        if self.cluster.topology.is_etcd_only() {
            findings.report_with_help(
                &path,
                format!("`{key}` needs kubeadm, but this cluster has only etcd"),
                "replace `etcd.members` with `controlPlanes`",
            );
        }
        if self.load.effective_preload().is_some() && !self.cluster.is_initialized() {
            findings.report_with_help(
                &path,
                "`load.preload` is only written by `init`",
                "remove it, or add a task with `init` before this one",
            );
        }
        self.cluster.record_watched_command();
    }

    /// Checks a task's step against the cluster that the earlier tasks will have left, and applies the step to that
    /// planned cluster.
    fn check_step(&mut self, task: &Task, step_path: &KeyPath, findings: &mut Findings<'_>) {
        let step = &task.step;
        let can_run =
            self.cluster
                .check_prerequisite(step.prerequisite(), step.key(), step_path, findings);
        if !can_run {
            return;
        }

        let joined_before = self.cluster.joined.clone();
        // This also applies the step, for example by adding nodes to `joined`.
        step.check(step_path, &mut self.cluster, findings);

        // If this task may not succeed, later tasks cannot count on its joins, so the newly joined nodes are forgotten.
        // Cluster API keeps the number of its Machines even then.
        if task.may_fail_or_be_skipped() && !matches!(step, Step::Capi(_)) {
            self.cluster
                .joined
                .retain(|node| joined_before.contains(node));
        }
    }

    /// Updates the list of faults that are in effect after this step. A step `fault` injects one that lasts until a
    /// step `heal` names it, or until the cluster is deleted. Two such faults at the same time must not have the same
    /// id.
    fn track_unhealed_faults(
        &mut self,
        step: &Step,
        step_path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        match step {
            Step::Fault(fault) if self.index_of_unhealed_fault(&fault.id).is_some() => {
                findings.report_with_help(
                    &step_path.key("id"),
                    format!("fault {:?} already exists", fault.id),
                    "`heal` it first, or give this one another id",
                );
            }
            Step::Fault(fault) => self.unhealed_faults.push(Fault::clone(fault)),
            Step::Heal(id) => self.heal_fault(id, step_path, findings),
            Step::Delete(_) | Step::Drill(_) => self.unhealed_faults.clear(),
            _ => {}
        }
    }

    fn index_of_unhealed_fault(&self, id: &str) -> Option<usize> {
        self.unhealed_faults.iter().position(|fault| fault.id == id)
    }

    /// Applies a step `heal`: removes the fault with this id from those that are in effect. Reports an unknown id, with
    /// advice.
    fn heal_fault(&mut self, id: &str, path: &KeyPath, findings: &mut Findings<'_>) {
        if let Some(index) = self.index_of_unhealed_fault(id) {
            self.unhealed_faults.remove(index);
            return;
        }

        let ids: Vec<&str> = self
            .unhealed_faults
            .iter()
            .map(|fault| fault.id.as_str())
            .collect();
        let help = if ids.is_empty() {
            "add a task with `fault` before it; those in `faults` end by themselves".to_owned()
        } else {
            suggest_name(id, &ids, "faults at this point")
        };
        findings.report_with_help(path, format!("there is no fault {id:?} to end"), help);
    }

    /// Checks the two kinds of faults that a task can inject.
    fn check_faults(
        &self,
        task: &Task,
        nodes_before: Vec<PlannedNode>,
        has_management_cluster: bool,
        task_path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        let step_key = task.step.key();
        // A fault can also name a node that the step removes.
        let mut topology = self.cluster.topology.clone();
        let removed_nodes = nodes_before
            .into_iter()
            .filter(|node| !self.cluster.topology.nodes.contains(node));
        topology.nodes.extend(removed_nodes);
        let checker = FaultChecker {
            topology: &topology,
            active_faults: &self.unhealed_faults,
            has_management_cluster,
        };

        // The step `fault` injects one that lasts until it is healed.
        if let Step::Fault(fault) = &task.step {
            checker.check_fault_task(fault, &task_path.key(step_key), findings);
        }

        if matches!(task.step, Step::Capi(_)) {
            checker.check_cluster_api_runs(&task_path.key(step_key), findings);
        }

        // Those under the key `faults` only last while the task's step runs.
        let possible_triggers = self.possible_triggers(task);
        checker.check_faults_of_step(
            &task.faults,
            step_key,
            possible_triggers.as_ref(),
            &task_path.key("faults"),
            findings,
        );
    }

    /// Returns what happens during the task that can trigger a fault, such as the phases of kubeadm. Returns `None` if
    /// its step allows no faults.
    fn possible_triggers(&self, task: &Task) -> Option<StepActivity> {
        if task.watches_kubeadm() {
            return Some(StepActivity::ANY);
        }
        let mut activity = task.step.kubeadm_activity(&self.cluster.topology)?;
        if task.watch_calls {
            activity.allow_any_etcd_call();
        }
        Some(activity)
    }

    /// Checks what a task expects after its step, and that the task has a step or an expectation at all. The step must
    /// already have been applied to the planned cluster.
    fn check_expectations(&self, task: &Task, path: &KeyPath, findings: &mut Findings<'_>) {
        if task.expect.is_empty() {
            // A task that names no step gets this placeholder.
            if task.step == Step::Expect {
                let help = format!(
                    "add one of: {}, or expectations alone",
                    Step::KEYS.join(", ")
                );
                findings.report_with_help(path, "this task has no step", help);
            }
            return;
        }

        if !self.cluster.is_initialized() && self.watch.is_none() {
            findings.report_with_help(
                path,
                "`expect` needs an initialized cluster, which does not exist after this task",
                "move `expect` to a task after `init` and before `delete`",
            );
        }

        for (key, expectation) in task.expect.by_key() {
            expectation.check(&mut CheckContext {
                step: task.step_kind(),
                faults: &task.faults,
                watches_calls: task.watches_calls(),
                earlier_faults: &self.unhealed_faults,
                topology: &self.cluster.topology,
                load: self.load,
                has_unplanned_nodes: self.cluster.is_managed_by_cluster_api()
                    || self.watch.is_some(),
                watch: self.watch,
                path: path.key(key.as_str()),
                findings,
            });
        }
    }
}

fn can_run_in_group(step: &Step) -> bool {
    !step.changes_nodes()
        && !matches!(
            step,
            Step::Drill(_) | Step::Group(_) | Step::Fault(_) | Step::Heal(_)
        )
}

fn report_step_in_group(step: &Step, task_path: &KeyPath, findings: &mut Findings<'_>) {
    let key = step.key();
    findings.report_with_help(
        &task_path.key(key),
        format!("`{key}` cannot run in a group, next to other tasks"),
        "make it a task of its own before or after the group",
    );
}

/// Reports the keys that a task may not have because it is in `group`.
fn check_keys_in_group(task: &Task, group: &Task, path: &KeyPath, findings: &mut Findings<'_>) {
    if task.force {
        findings.report(
            &path.key("force"),
            "`force` belongs to the group, not to a task in it",
        );
    }
    if task.watch_kubeadm {
        findings.report_with_help(
            &path.key("watchKubeadm"),
            "in a group, joinder cannot tell which task has started a kubeadm",
            "make it a task of its own; `exec` has `parallel: true` for several nodes",
        );
    }
    if task.if_failed.is_some() {
        findings.report(
            &path.key("ifFailed"),
            "`ifFailed` belongs to the group, not to a task in it",
        );
    }

    // `joins: oracle` predicts the joins from the state of etcd before them. Any fault in the group would change it.
    let group_has_faults = group
        .with_group_tasks()
        .any(|group_task| !group_task.faults.is_empty());
    if task.expect.joins == Some(Joins::Oracle) && group_has_faults {
        findings.report(
            &path.key("expect").key("joins"),
            "the oracle cannot predict a join while faults of the group disturb it",
        );
    }
}
