//! Collects the evidence for a task's expectations, and judges them.

use crate::event::{Event, Evidence};
use crate::expect::{Assessment, GatherContext};
use crate::plan::Task;
use crate::step::CaseContext;
use crate::sys::stop::Stop;
use crate::sys::time_range::TimeRange;

/// What is known about a step when it has ended.
pub(super) struct FinishedStep {
    pub(super) time: TimeRange,
    pub(super) failed_unexpectedly: bool,
    pub(super) evidence_before: Vec<Evidence>,
}

/// Collects and publishes what the expectations need to know before the step runs.
pub(super) async fn collect_evidence_before_step(
    task: &Task,
    context: &CaseContext,
) -> Vec<Evidence> {
    let mut collected = Vec::new();
    for (_key, expectation) in task.expect.by_key() {
        collected.extend(expectation.prepare(task.step.kind(), context).await);
    }

    for evidence in &collected {
        context.events.publish(Event::Evidence {
            task_index: task.index,
            evidence: evidence.clone(),
        });
    }
    collected
}

/// Waits for the cluster to reach the expected state, and judges it. `None` if the stop ended a wait early.
pub(super) async fn judge_expectations(
    task: &Task,
    context: &CaseContext,
    step: FinishedStep,
    stop: &Stop,
) -> Option<Assessment> {
    let gathering = GatherContext::new(
        context,
        task.index,
        (step.time.start, step.time.end),
        step.failed_unexpectedly,
        stop,
        step.evidence_before,
    );

    let has_nothing_to_gather =
        task.expect.is_empty() && gathering.read_current(|facts| facts.residues().is_empty());
    if has_nothing_to_gather {
        return Some(gathering.read_current(|facts| task.expect.assess(facts)));
    }

    for (key, expectation) in task.expect.by_key() {
        let unmet_condition =
            gathering.read_current(|facts| facts.reason_to_skip(expectation.when()));
        match unmet_condition {
            Some(reason) => {
                context
                    .events
                    .note(format!("{key} is not judged: {reason}"));
            }
            None => expectation.gather(&gathering).await,
        }
    }
    gathering.finish(|facts| task.expect.assess(facts)).await
}
