//! What the planner does with the faults of all tasks: it names those without an `id`, and warns of doubtful triggers.

use std::collections::{BTreeMap, BTreeSet};

use joinder_checks::plan::{Step, Task};
use joinder_cluster::Topology;
use joinder_cluster::node::Role;
use joinder_model::workflow::{Findings, KeyPath};
use joinder_steps::fault::{Fault, TriggerCause, explain_unknown_phase};

/// Names each fault without an `id` after its action: `kill`, `kill-2`, and so on.
pub(super) fn assign_default_ids(tasks: &mut [Task]) {
    let faults = all_faults_mut(tasks);
    let mut taken: BTreeSet<String> = faults.iter().map(|fault| fault.id.clone()).collect();
    let mut last_numbers = BTreeMap::new();

    for fault in faults.into_iter().filter(|fault| fault.id.is_empty()) {
        let action = fault.action.key();
        let mut id = action.to_owned();
        let number = last_numbers.entry(action).or_insert(1);
        while !taken.insert(id.clone()) {
            *number += 1;
            id = format!("{action}-{number}");
        }
        fault.id = id;
    }
}

fn all_faults_mut(tasks: &mut [Task]) -> Vec<&mut Fault> {
    let mut faults = Vec::new();
    for task in tasks {
        faults.extend(task.faults.iter_mut());
        match &mut task.step {
            Step::Fault(fault) => faults.push(fault.as_mut()),
            Step::Group(group) => faults.extend(all_faults_mut(&mut group.tasks)),
            _ => {}
        }
    }
    faults
}

/// `--patience` can still make the task's time long enough, so this is no error.
pub(super) fn warn_of_late_triggers(task: &Task, path: &KeyPath, findings: &mut Findings<'_>) {
    for (index, fault) in task.faults.iter().enumerate() {
        if let Some(TriggerCause::After(delay)) = fault.on.cause
            && delay >= task.timeout
        {
            let message = format!(
                "fault {:?} is triggered after {delay}, but the task's timeout ends it after {}; give the task a longer `timeout`",
                fault.id, task.timeout
            );
            findings.warn(&path.key("faults").index(index).key("on"), message);
        }
    }
}

pub(super) fn warn_of_unknown_phases(
    task: &Task,
    topology: &Topology,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) {
    for fault in task.injected_faults() {
        if let Some(TriggerCause::Phase(phase)) = &fault.on.cause
            && let Some(reason) = explain_unknown_phase(
                phase,
                task.step.key(),
                awaits_only_workers(fault, task, topology),
            )
        {
            let message = format!(
                "fault {:?} of task {:?} may never be triggered: {reason}; use a top-level phase from kubeadm's help, or `line`",
                fault.id, task.name
            );
            findings.warn(&path.key("faults"), message);
        }
    }
}

fn awaits_only_workers(fault: &Fault, task: &Task, topology: &Topology) -> bool {
    let nodes = match &fault.on.node {
        Some(selector) => topology.select(selector).certain_nodes(),
        None => task
            .step
            .kubeadm_activity(topology)
            .and_then(|activity| activity.kubeadm_nodes),
    };
    nodes.is_some_and(|nodes| {
        !nodes.is_empty() && nodes.iter().all(|node| node.role == Role::Worker)
    })
}
