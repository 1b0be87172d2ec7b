//! Collects the evidence for a task's expectations, and judges them.

use super::damage::must_keep_all_writes;
use joinder_model::event::{Event, Evidence};
use joinder_model::state::Bus;
use joinder_system::stop::Stop;
use joinder_system::time_range::TimeRange;
use joinder_tasks::expect::{Assessment, GatherContext, look_for_lost_writes};
use joinder_tasks::plan::Task;
use joinder_tasks::step::CaseContext;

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
        collected.extend(expectation.prepare(task.step_kind(), context).await);
    }

    for evidence in &collected {
        context.events.publish(Event::Evidence {
            task_index: task.index,
            evidence: evidence.clone(),
        });
    }
    collected
}

/// Judges what the workflow expects of the cluster after a task's step, and returns the verdicts.
/// Each expectation first gathers its evidence, for which it may wait until the cluster reaches the
/// expected state. The verdicts are then based on all that was observed so far.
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

    let has_failed = step.failed_unexpectedly && !task.ignore_error;
    // Evidence is needed for the expectations, and to tell what a failure has left in etcd.
    let needs_evidence = !task.expect.is_empty() || has_failed || has_failed_joins(&gathering);
    if needs_evidence {
        gather_evidence(task, &gathering, &context.events).await;
    }

    if has_failed {
        look_for_lost_writes(&gathering).await;
    } else if must_keep_all_writes(task) {
        let search = look_for_lost_writes(&gathering);
        stop.soft.run_until_cancelled(search).await;
    }

    if !needs_evidence {
        return Some(gathering.read_current(|observed| task.expect.assess(observed)));
    }
    // Unlike `read_current`, this gives `None` if a wait was cut short.
    gathering
        .finish(|observed| task.expect.assess(observed))
        .await
}

fn has_failed_joins(gathering: &GatherContext<'_>) -> bool {
    // Each node whose join has failed has an entry in `residues`.
    gathering.read_current(|observed| !observed.residues().is_empty())
}

/// Lets each of the task's expectations gather its evidence, one after the other. One whose `when`
/// condition excludes the cluster's versions is skipped, with a note to the user.
async fn gather_evidence(task: &Task, gathering: &GatherContext<'_>, events: &Bus) {
    for (key, expectation) in task.expect.by_key() {
        let skip_reason =
            gathering.read_current(|observed| observed.reason_to_skip(expectation.when()));
        match skip_reason {
            Some(reason) => {
                events.note(format!("{key} is not judged: {reason}"));
            }
            None => expectation.gather(gathering).await,
        }
    }
}
