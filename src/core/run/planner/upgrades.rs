//! Decides which versions an upgrade is meant to have, how long it may take, and whether it takes shortcuts.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;

use joinder_checks::plan::{Step, Task, VersionChange};
use joinder_cluster::Topology;
use joinder_cluster::node::Role;
use joinder_containers::image::default_versions::kubernetes_minor;
use joinder_model::workflow::{ClusterSpec, DurationSpec};
use joinder_steps::fault::Fault;

const BASE_TIME: Duration = Duration::from_mins(5);
const TIME_PER_CONTROL_PLANE: Duration = Duration::from_mins(5);
const TIME_PER_WORKER: Duration = Duration::from_mins(2);

pub(super) fn find_first_change(spec: &ClusterSpec, tasks: &[Task]) -> Option<VersionChange> {
    let from = spec.kubernetes.as_deref();
    Some(VersionChange {
        from: from.unwrap_or(kubernetes_minor()).to_owned(),
        to: find_first_target(tasks)?.to_owned(),
    })
}

pub(super) fn find_first_target(tasks: &[Task]) -> Option<&str> {
    tasks.iter().find_map(|task| match &task.step {
        Step::Upgrade(upgrade) if upgrade.installs_release() => Some(upgrade.to.as_str()),
        Step::Capi(capi) => capi.kubernetes.as_deref(),
        _ => None,
    })
}

/// `written` is the workflow without its defaults.
pub(super) fn extend_default_timeouts(tasks: &mut [Task], written: &Value, topology: &Topology) {
    for (index, task) in tasks.iter_mut().enumerate() {
        if let Step::Upgrade(upgrade) = &task.step
            && written["tasks"][index]["timeout"].is_null()
        {
            let nodes = topology.select(&upgrade.selector()).nodes;
            let time_for_nodes: Duration = nodes.iter().map(|node| time_for(node.role)).sum();
            task.timeout = task.timeout.max(DurationSpec(BASE_TIME + time_for_nodes));
        }
    }
}

fn time_for(role: Role) -> Duration {
    match role {
        Role::ControlPlane => TIME_PER_CONTROL_PLANE,
        _ => TIME_PER_WORKER,
    }
}

/// A shortcut stops pods and restarts the kubelet, which could undo any fault that affects more than kubeadm.
pub(super) fn enable_shortcuts(tasks: &mut [Task]) {
    let mut lasting_faults = BTreeSet::new();
    for task in tasks {
        match &mut task.step {
            Step::Upgrade(upgrade) => {
                upgrade.takes_shortcuts = lasting_faults.is_empty()
                    && task.faults.iter().all(Fault::only_affects_kubeadm);
            }
            Step::Fault(fault) => {
                lasting_faults.insert(fault.id.clone());
            }
            Step::Heal(id) => {
                lasting_faults.remove(id);
            }
            _ => {}
        }

        let faults = task.with_group_tasks().flat_map(|task| &task.faults);
        lasting_faults.extend(
            faults
                .filter(|fault| fault.may_outlast_step())
                .map(|fault| fault.id.clone()),
        );
    }
}
