//! The images that the steps of a plan need in addition to the one that the cluster is created from.

use std::collections::BTreeSet;

use crate::plan::{Plan, Step, Task};
use crate::step::Upgrade;

enum StepImage<'a> {
    /// An image with only etcd, of this version.
    Etcd(&'a str),
    /// The node image that an upgrade goes to.
    UpgradeTarget(&'a Upgrade),
    /// The managers of Cluster API, of this version.
    ClusterApi(&'a str),
}

/// The only function that knows which step needs which image.
fn image_of_step<'a>(step: &'a Step, plan: &Plan) -> Option<StepImage<'a>> {
    let runs_only_etcd = plan.topology.etcd_only.is_some();
    match step {
        Step::Member(member) => member.etcd_version().map(StepImage::Etcd),
        Step::Downgrade(downgrade) if runs_only_etcd => Some(StepImage::Etcd(downgrade.version())),
        Step::Upgrade(upgrade) => Some(StepImage::UpgradeTarget(upgrade)),
        Step::Capi(capi) => Some(StepImage::ClusterApi(capi.version())),
        _ => None,
    }
}

/// The versions with which steps start members in a cluster of only etcd.
pub(super) fn etcd_versions(plan: &Plan) -> BTreeSet<&str> {
    let mut versions = BTreeSet::new();
    for task in plan.all_tasks() {
        if let Some(StepImage::Etcd(version)) = image_of_step(&task.step, plan) {
            versions.insert(version);
        }
    }
    versions
}

pub(super) struct PlannedUpgrade<'a> {
    pub(super) task: &'a Task,
    pub(super) step: &'a Upgrade,
}

/// The upgrades, in the order of their tasks.
pub(super) fn upgrades(plan: &Plan) -> Vec<PlannedUpgrade<'_>> {
    let mut upgrades = Vec::new();
    for task in &plan.tasks {
        if let Some(StepImage::UpgradeTarget(step)) = image_of_step(&task.step, plan) {
            upgrades.push(PlannedUpgrade { task, step });
        }
    }
    upgrades
}

pub(super) fn cluster_api_version(plan: &Plan) -> Option<&str> {
    plan.tasks
        .iter()
        .find_map(|task| match image_of_step(&task.step, plan)? {
            StepImage::ClusterApi(version) => Some(version),
            _ => None,
        })
}
