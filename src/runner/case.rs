//! One case: its tasks in order, then cleanup.

use std::cell::RefCell;
use std::path::Path;
use std::time::Duration;

use tokio::time::sleep;

use super::decision::{CaseResult, Decision, decide_case};
use super::facts::StandingFault;
use super::invariants::{InvariantMonitor, invariant_event};
use super::task::{self, RunningCase, TaskResult, stop_for_cleanup};
use crate::cluster::Cluster;
use crate::event::{Event, Outcome};
use crate::plan::{Plan, Step, Task};
use crate::state::Bus;
use crate::step::{self, CaseContext, StepError};
use crate::sys::clock::human_duration;
use crate::sys::stop::Stop;

/// So that an engine that hangs does not delay cleanup.
const LOG_EXPORT_TIMEOUT: Duration = Duration::from_mins(1);

/// Runs all tasks, reports each exactly once, and removes what is left unless `retain`.
pub async fn run_case(
    plan: &Plan,
    context: &mut CaseContext,
    stop: &Stop,
    retain: bool,
) -> CaseResult {
    let case = RunningCase {
        known_bad: &plan.known_bad,
        facts: RefCell::default(),
    };
    // a violated invariant stops ordinary tasks, but not cleanup
    let ordinary_stop = stop.child();
    let invariants = InvariantMonitor::start(plan, &context.events, stop, &ordinary_stop);
    context.inspects_nodes = plan.invariants.need_inspections();
    for warning in &plan.topology.warnings {
        context.events.warn(warning.clone());
    }

    // once there is a failure, only forced tasks still run
    let mut first_failure: Option<String> = None;
    let mut has_nodes = false;
    for task in &plan.tasks {
        if matches!(task.step, Step::Delete(_)) {
            heal_standing_faults(context, stop, &case).await;
        }
        let result = match skip_reason(
            task,
            context,
            &ordinary_stop,
            retain,
            first_failure.as_deref(),
        ) {
            Some(reason) => task::skip_task(task, context, &reason),
            None => task::run_task(task, context, &ordinary_stop, &case).await,
        };
        has_nodes = has_nodes_after(task, &result.outcome, has_nodes);

        if first_failure.is_none()
            && let Some(failure) = describe_failure(task, &result, &invariants)
        {
            first_failure = Some(failure);
            save_diagnostics(context, stop).await;
        }
        // before the next task, because the signal may make a forced task fail
        case.facts.borrow_mut().note_signal(stop);
    }
    heal_standing_faults(context, stop, &case).await;

    let mut facts = case.facts.into_inner();
    // also if there is no `delete` task, or if it failed or was skipped
    if !retain && has_nodes {
        facts.has_leftovers = clean_up(context, stop).await.is_err();
    }
    if let Some(observer) = context.observer.take() {
        observer.stop().await;
    }
    invariants.finish(&mut facts);
    facts.note_signal(stop);

    publish_final_verdicts(decide_case(plan, &facts), &context.events)
}

/// Runs a case. After an abort its nodes are of no use, so they are removed in spite of `retain`.
pub(super) async fn run_and_clean_up_after_abort(
    plan: &Plan,
    context: &mut CaseContext,
    stop: &Stop,
    retain: bool,
) -> CaseResult {
    let mut result = run_case(plan, context, stop, retain).await;
    if retain && is_aborted(stop) {
        result.has_leftovers = clean_up(context, stop).await.is_err();
    }
    result
}

/// The result of a case whose purpose is its cluster.
pub(crate) struct CreationResult {
    pub(crate) case: CaseResult,
    /// Nothing has failed, and nothing was stopped.
    pub(crate) is_complete: bool,
}

/// Runs a case and keeps its cluster. After a failure the cluster is removed unless `retain`, and after an abort in any case.
pub(crate) async fn run_and_keep_on_success(
    plan: &Plan,
    context: &mut CaseContext,
    stop: &Stop,
    retain: bool,
) -> CreationResult {
    let mut case = run_case(plan, context, stop, true).await;

    let is_complete = case.first_failure.is_none() && !stop.soft.is_cancelled();
    if !is_complete && (!retain || is_aborted(stop)) {
        case.has_leftovers = clean_up(context, stop).await.is_err();
    }
    CreationResult { case, is_complete }
}

fn is_aborted(stop: &Stop) -> bool {
    stop.abort.reason().is_some()
}

/// Why a task does not run. A forced task runs also after a failure or a stop.
fn skip_reason(
    task: &Task,
    context: &CaseContext,
    stop: &Stop,
    retain: bool,
    earlier_failure: Option<&str>,
) -> Option<String> {
    if !task.force {
        if let Some(failure) = earlier_failure {
            return Some(failure.to_owned());
        }
        if stop.soft.is_cancelled() {
            return Some("the run was stopped".to_owned());
        }
    }
    if retain && matches!(task.step, Step::Delete(_)) {
        return Some("--retain keeps the cluster".to_owned());
    }
    task::unmet_condition(task, context)
}

/// Are there nodes that no `delete` has removed yet?
fn has_nodes_after(task: &Task, outcome: &Outcome, had_nodes: bool) -> bool {
    match (&task.step, outcome) {
        (Step::Delete(_), Outcome::Passed) => false,
        (_, Outcome::Skipped { .. }) => had_nodes,
        // tasks in a group need existing nodes, so they never create the first ones
        (step, _) => had_nodes || step.changes_nodes(),
    }
}

/// Why no ordinary task may follow this one: it failed, also in a known way, or an invariant was violated.
fn describe_failure(
    task: &Task,
    result: &TaskResult,
    invariants: &InvariantMonitor,
) -> Option<String> {
    if result.fails_case || result.has_known_failure {
        return Some(format!("task {:?} failed", task.name));
    }
    let invariant = invariants.fatal_violation()?;
    Some(format!("{invariant} does not hold"))
}

/// Heals the remaining faults, and judges those that no task has healed.
async fn heal_standing_faults(context: &CaseContext, stop: &Stop, case: &RunningCase<'_>) {
    let (heal_errors, verdicts) = context.faults.heal_remaining().await;
    for error in heal_errors {
        context.events.warn(format!(
            "a fault of an earlier task may still be active: {error}"
        ));
    }
    // the signal may have come before a fault's trigger
    if stop.soft.is_cancelled() {
        return;
    }

    for (task_index, task_name, judgement) in verdicts {
        let fault = StandingFault {
            task_index,
            judgement: judgement.clone(),
        };
        case.facts.borrow_mut().standing_faults.push(fault);
        context.events.publish(Event::Judged {
            task_index,
            task_name,
            judgement,
        });
    }
}

/// Reports broken containers and saves the nodes' logs, before cleanup removes the nodes.
async fn save_diagnostics(context: &CaseContext, stop: &Stop) {
    let Some(cluster) = &context.cluster else {
        return;
    };

    for node in &cluster.nodes {
        if let Ok(Some(state)) = node.container_problem().await {
            context
                .events
                .warn(format!("container {} {state}", node.name));
        }
    }
    if let Some(folder) = &context.node_logs_dir {
        export_logs(cluster, folder, &context.events, stop).await;
    }
}

async fn export_logs(cluster: &Cluster, folder: &Path, events: &Bus, stop: &Stop) {
    let errors = tokio::select! {
        errors = cluster.export_logs(folder) => errors,
        () = stop.soft.cancelled() => vec!["stopped".to_owned()],
        () = sleep(LOG_EXPORT_TIMEOUT) => vec![format!("timeout after {}", human_duration(LOG_EXPORT_TIMEOUT))],
    };

    events.note(format!("logs of the nodes are in {}", folder.display()));
    if !errors.is_empty() {
        events.warn(format!("not all logs could be read: {}", errors.join("; ")));
    }
}

/// Removes all that the run has made, also after a soft stop. The error names what could not be removed.
async fn clean_up(context: &mut CaseContext, stop: &Stop) -> Result<(), StepError> {
    step::delete_cluster(context, &stop_for_cleanup(stop)).await
}

/// Publishes the verdicts that could only be given at the end of the case, and returns its result.
fn publish_final_verdicts(decision: Decision<'_>, events: &Bus) -> CaseResult {
    for verdict in decision.invariants {
        events.publish(invariant_event(verdict.judgement));
    }
    for bug in decision.absent_bugs {
        events.publish(Event::Judged {
            task_index: bug.task.index,
            task_name: bug.task.name.clone(),
            judgement: bug.judgement,
        });
    }
    decision.result
}
