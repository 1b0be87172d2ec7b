//! The failures that an overloaded machine can explain: timeouts, and what follows from them.

use super::decided_task::{DecidedTask, unexpected_failures};
use crate::expect::{FailedPart, Failure};
use crate::invariant::InvariantVerdict;
use crate::plan::Step;
use joinder_model::event::{CheckId, ExpectationKey, Judgement, Outcome, Verdict};
use joinder_model::state::{ClusterState, STARVATION_CHECK};

/// A step that has timed out has not reached its result, and has taken too long.
const MISSED_BY_UNFINISHED_STEP: [ExpectationKey; 12] = [
    ExpectationKey::Joins,
    ExpectationKey::Members,
    ExpectationKey::Nodes,
    ExpectationKey::Promotion,
    ExpectationKey::Order,
    ExpectationKey::Calls,
    ExpectationKey::State,
    ExpectationKey::Changes,
    ExpectationKey::Progress,
    ExpectationKey::Time,
    ExpectationKey::WriteGap,
    ExpectationKey::FailedCalls,
];

/// Whether starvation explains all of a task's unexpected failures.
pub(super) fn explains_task(task: &DecidedTask<'_>) -> bool {
    let facts = task.facts;
    let Some(assessment) = &facts.assessment else {
        return false;
    };
    // A task that runs out of time does not report the errors of nodes that had already finished.
    let hides_an_error = matches!(facts.step.outcome, Outcome::TimedOut { .. })
        && !assessment
            .nodes_with_definite_error
            .is_subset(&assessment.failed_as_expected);
    if !assessment.was_starved || hides_an_error {
        return false;
    }

    // A group only repeats the failures of its tasks, which are judged by themselves.
    let is_failed_group = matches!(
        (&task.planned.step, &facts.step.outcome),
        (Step::Group(_), Outcome::Failed { .. })
    );
    let timeouts = || {
        facts
            .step
            .failures
            .iter()
            .filter(|failure| failure.is_timeout)
    };
    let has_timed_out = is_failed_group || timeouts().next().is_some();

    let is_explained = |failure: &Failure| match failure.part {
        FailedPart::Step => {
            is_failed_group || timeouts().any(|timeout| timeout.reason == failure.text)
        }
        FailedPart::Expectation(ExpectationKey::Joins)
            if failure.node.is_some() && !is_failed_group =>
        {
            timeouts().any(|timeout| timeout.node.is_none() || timeout.node == failure.node)
        }
        FailedPart::Expectation(key) => {
            assessment.timed_out_expectations.contains(&key)
                || (has_timed_out && MISSED_BY_UNFINISHED_STEP.contains(&key))
        }
        // An unfinished step does not trigger its faults.
        FailedPart::Fault => has_timed_out,
    };
    unexpected_failures(facts).iter().all(is_explained)
}

pub(super) fn explains_violation(violation: &InvariantVerdict, has_step_timed_out: bool) -> bool {
    violation.judgement.damage().is_none()
        && (violation.is_explained_by_starvation
            || (violation.may_follow_timeout && has_step_timed_out))
}

pub(super) fn inconclusive_verdict(state: &ClusterState) -> Judgement {
    let starvation = &state.measurements.starvation;
    let cause = if starvation.has_quota() {
        starvation.describe()
    } else {
        "it was overloaded".to_owned()
    };
    Judgement::new(
        CheckId::invariant(None, STARVATION_CHECK),
        Verdict::Inconclusive,
        "the machine has enough CPU time for the cluster",
        format!("{cause}, and all failures are timeouts or follow from them"),
    )
}
