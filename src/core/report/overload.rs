//! What the reports say about a case that has run on an overloaded machine.

use crate::account::list_failures;
use joinder_model::state::{Case, CaseStatus};

const QUOTA_ADVICE: &str =
    "raise the quota, run fewer jobs on this machine, or allow more time with --patience 3";
const OVERLOAD_ADVICE: &str =
    "run fewer jobs on this machine, give it more CPUs, or allow more time with --patience 3";
/// `--patience` does not reach the commands that create such a cluster.
const WATCHED_CLUSTER_ADVICE: &str = "run fewer jobs on this machine, or give this one more CPUs";

/// What was measured, what it means for the result, and what to do.
pub(crate) fn describe_overload(case: &Case) -> Option<Vec<String>> {
    if case.watch.iter().any(|watch| !watch.plan.is_enforced) {
        return None;
    }
    let advice = if case.watch.is_some() {
        WATCHED_CLUSTER_ADVICE
    } else if case.starvation.has_quota() {
        QUOTA_ADVICE
    } else {
        OVERLOAD_ADVICE
    };
    let conclusions: &[&str] = if case.has_timed_out_by_starvation() {
        &[
            "the timeouts of this run say nothing about kubeadm, so it is inconclusive",
            advice,
        ]
    } else if !case.was_overloaded() {
        return None;
    } else if list_failures(case)
        .iter()
        .any(|failure| failure.damage().is_some())
    {
        &["the run fails nevertheless, because that does not explain damage"]
    } else if case.status() == CaseStatus::Failed {
        &[
            "the run fails nevertheless, because that does not explain all of its failures",
            advice,
        ]
    } else {
        &["the times of this run are longer than usual", advice]
    };

    let mut lines = vec![case.starvation.describe()];
    lines.extend(conclusions.iter().map(ToString::to_string));
    Some(lines)
}
