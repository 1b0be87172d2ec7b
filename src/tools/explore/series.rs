//! Trials of a task that cannot be undone, such as an upgrade, share a cluster for as long as kubeadm fails without changing it.
//!
//! In such a series each attempt only runs if the one before has failed. The first that succeeds uses the cluster up.

use std::iter::repeat_n;

use super::baseline::Baseline;
use super::explored_task::Subject;
use super::point::is_write;
use super::task_log::TaskLog;
use super::trial_group::TrialGroup;
use joinder_model::event::{KubeadmCall, Outcome, Verdict};

const MAX_ATTEMPTS: usize = 12;
/// The Job of an upgrade's health check has a random name, and deletes itself.
const HARMLESS_WRITE: &str = "create jobs";

/// Returns the group for each attempt. A shared group is repeated, each time with the faults that were not reached before.
pub(super) fn plan_series(subject: &Subject, mut groups: Vec<TrialGroup>) -> Vec<TrialGroup> {
    let may_fail_cleanly = !subject.is_init() && !subject.is_installer && !subject.has_faults();
    let mut series = Vec::new();
    for group in &groups {
        let trial = group.combined();
        // The faults of a combination have the same IDs as those of a shared group.
        let is_combination = trial.is_combination() && !group.is_shared();
        if !may_fail_cleanly
            || is_combination
            || trial.fault.kind.ends_kubeadm()
            || trial.fault.kind.kills_leader()
        {
            break;
        }
        if group.is_shared() {
            series.extend(repeat_n(group.clone(), trial.fault_count()));
            break;
        }
        series.push(group.clone());
    }

    if series.is_empty() {
        groups.truncate(1);
        return groups;
    }
    series.truncate(MAX_ATTEMPTS);
    series
}

/// Whether kubeadm has given up because of a fault, and the cluster is seen to be as it was.
pub(super) fn has_failed_without_change(log: &TaskLog, baseline: &Baseline) -> bool {
    let has_given_up = matches!(log.outcome, Some(Outcome::Failed { .. }))
        && log.calls.iter().any(|made| made.call.disturbance.is_some());
    let has_same_facts = log.facts.as_ref().is_some_and(|facts| {
        let mut sources = baseline.before.has.keys();
        sources.all(|source| facts.reported_by(source).is_some())
            && baseline.before.differences(facts).is_empty()
    });
    let has_done_harm = log.violates_invariant()
        || log
            .with_verdict(Verdict::Fail)
            .any(|failed| failed.damage().is_some());
    // The facts do not cover all objects.
    let has_written = log
        .calls
        .iter()
        .any(|made| may_have_changed_objects(&made.call));

    has_given_up && has_same_facts && !has_done_harm && !has_written
}

fn may_have_changed_objects(call: &KubeadmCall) -> bool {
    is_write(&call.name()) && !call.method.starts_with(HARMLESS_WRITE)
}
