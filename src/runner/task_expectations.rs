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

/// Lets each of the task's expectations record the state that it will later compare with. The
/// evidence is published as events, and returned.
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

/// Judges a task's expectations after its step. Each expectation first gathers its evidence, for
/// which it may wait until the cluster reaches the expected state.
///
/// Returns `None` if `stop` has ended such a wait early.
pub(super) async fn judge_expectations(
    task: &Task,
    context: &CaseContext,
    step: FinishedStep,
    stop: &Stop,
) -> Option<Assessment> {
    let gathering = GatherContext::new(
        context,
        task.index,
        step.time,
        step.failed_unexpectedly,
        stop,
        step.evidence_before,
    );

    // Even without expectations, what failed joins have left in etcd (residues) must be queried.
    let has_nothing_to_gather =
        task.expect.is_empty() && gathering.read_current(|facts| facts.residues().is_empty());
    if has_nothing_to_gather {
        return Some(gathering.read_current(|facts| task.expect.assess(facts)));
    }

    for (key, expectation) in task.expect.by_key() {
        let skip_reason = gathering.read_current(|facts| facts.reason_to_skip(expectation.when()));
        match skip_reason {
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
