//! The images that the steps of a plan need in addition to the one that the cluster is created from.

use std::collections::BTreeSet;

use joinder_checks::plan::{Plan, Task};
use joinder_steps::step::{ImageNeed, UpgradeTarget};

/// The etcd versions for which steps need an image, such as a step that starts a member with
/// another version.
pub(super) fn etcd_versions(plan: &Plan) -> BTreeSet<&str> {
    let mut versions = BTreeSet::new();
    for task in plan.all_tasks() {
        for need in task.step.image_needs(&plan.topology) {
            if let ImageNeed::Etcd { version } = need {
                versions.insert(version);
            }
        }
    }
    versions
}

pub(super) struct PlannedUpgrade<'a> {
    pub(crate) task: &'a Task,
    pub(super) target: UpgradeTarget<'a>,
}

/// The plan's upgrades of Kubernetes, in the order of their tasks.
pub(super) fn upgrades(plan: &Plan) -> Vec<PlannedUpgrade<'_>> {
    let mut upgrades = Vec::new();
    for task in &plan.tasks {
        for need in task.step.image_needs(&plan.topology) {
            if let ImageNeed::Upgrade(target) = need {
                upgrades.push(PlannedUpgrade { task, target });
            }
        }
    }
    upgrades
}

/// The version of Cluster API that the first step to use it needs; `None` if no step uses it.
pub(super) fn cluster_api_version(plan: &Plan) -> Option<&str> {
    for task in &plan.tasks {
        for need in task.step.image_needs(&plan.topology) {
            if let ImageNeed::ClusterApi { version } = need {
                return Some(version);
            }
        }
    }
    None
}
