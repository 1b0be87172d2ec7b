//! Collects the evidence for a task's expectations. The judge gives the verdicts.

use super::conditions::check_expectation_condition;
use joinder_checks::expect::GatherContext;
use joinder_checks::plan::Task;
use joinder_model::event::{Event, Evidence};
use joinder_steps::step::CaseContext;
use joinder_system::stop::Stop;
use joinder_system::time_range::TimeRange;

/// What is known about a step when it has ended.
pub(super) struct FinishedStep {
    pub(crate) time: TimeRange,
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

/// Publishes the evidence for what the workflow expects of the cluster after a task's step. Each expectation may wait until the
/// cluster reaches the expected state. If `stop` ends such a wait early, the task is not judged.
pub(super) async fn collect_evidence_after_step(
    task: &Task,
    context: &CaseContext,
    step: FinishedStep,
    stop: &Stop,
) {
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
    if !task.expect.is_empty() {
        gathering.wait_until_deletion_is_noticed().await;
    }
    if needs_evidence {
        gather_evidence(task, &gathering, context).await;
        gathering.gather_results_of_joins().await;
    }
    gathering.finish();
}

fn has_failed_joins(gathering: &GatherContext<'_>) -> bool {
    // Each node whose join has failed has an entry in `residues`.
    gathering.read_current(|observed| !observed.residues().is_empty())
}

/// Lets each of the task's expectations gather its evidence, one after the other. One whose `when`
/// condition excludes the cluster's versions is skipped, with a note to the user.
async fn gather_evidence(task: &Task, gathering: &GatherContext<'_>, context: &CaseContext) {
    for (key, expectation) in task.expect.by_key() {
        let skip_reason = expectation
            .when()
            .and_then(|condition| check_expectation_condition(condition, key, task, context));
        match skip_reason {
            Some(reason) => {
                context
                    .events
                    .note(format!("{key} is not judged: {reason}"));
            }
            None => expectation.gather(gathering).await,
        }
    }
}
