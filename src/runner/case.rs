//! One case: its tasks in order, then cleanup.

use std::cell::RefCell;
use std::time::Duration;

use tokio::time::sleep;

use super::decision::{CaseResult, Decision, decide};
use super::facts::CaseFacts;
use super::invariants::Watch;
use super::task::{self, RunningCase};
use crate::event::{Event, INVARIANTS, Outcome};
use crate::plan::{Plan, Step, Task};
use crate::state::Bus;
use crate::step::{self, StepError, World};
use crate::sys::clock::human;
use crate::sys::stop::Stop;

/// Timeout for collecting the nodes' logs, so that an engine that hangs does not delay cleanup.
const LOGS: Duration = Duration::from_mins(1);

/// Runs all tasks, reports each exactly once, and removes what is left unless `retain`.
pub async fn run(plan: &Plan, world: &mut World, stop: &Stop, retain: bool) -> CaseResult {
    let case = RunningCase {
        known_bad: &plan.known_bad,
        facts: RefCell::default(),
    };
    // a violated invariant stops ordinary tasks, but not cleanup
    let ordinary = stop.part();
    let watch = Watch::begin(plan, &world.events, stop, &ordinary);
    world.inspects_nodes = plan.invariants.need_inspections();
    for warning in &plan.topology.warnings {
        world.events.warn(warning.clone());
    }

    // why only forced tasks still run: a task failed, also in a known way, or an invariant was violated
    let mut ended_by: Option<String> = None;
    // are there nodes that no `delete` has removed yet?
    let mut has_nodes = false;
    for task in &plan.tasks {
        if matches!(task.step, Step::Delete(_)) {
            end_faults(world, stop, &case).await;
        }
        let ended = match skip_reason(task, world, &ordinary, retain, ended_by.as_deref()) {
            Some(reason) => task::skip(task, world, &reason),
            None => task::run(task, world, &ordinary, &case).await,
        };
        has_nodes = match (&task.step, &ended.outcome) {
            (Step::Delete(_), Outcome::Passed) => false,
            (_, Outcome::Skipped { .. }) => has_nodes,
            // tasks in a group need existing nodes, so they never create the first ones
            (step, _) => has_nodes || step.changes_nodes(),
        };
        let failed = (ended.counts || ended.known).then(|| format!("task {:?} failed", task.name));
        if let (Some(why), None) = (failed.or_else(|| watch.ends_by()), &ended_by) {
            ended_by = Some(why);
            keep_logs(world, stop).await;
        }
        // before the next task, because the signal may make a forced task fail
        note_signal(&mut case.facts.borrow_mut(), stop);
    }
    end_faults(world, stop, &case).await;

    let mut facts = case.facts.into_inner();
    // also if there is no `delete` task, or if it failed or was skipped
    if !retain && has_nodes {
        facts.left = clean_up(world, stop).await.is_err();
    }
    if let Some(observer) = world.observer.take() {
        observer.stop().await;
    }
    watch.end(&mut facts);
    note_signal(&mut facts, stop);

    publish(decide(plan, &facts), &world.events)
}

/// Publishes the verdicts that could only be given at the end of the case, and returns its result.
fn publish(decision: Decision<'_>, events: &Bus) -> CaseResult {
    for verdict in decision.invariants {
        events.publish(Event::Judged {
            index: 0,
            task: INVARIANTS.to_owned(),
            judgement: verdict.judgement,
        });
    }
    for (task, judgement) in decision.absent_bugs {
        events.publish(Event::Judged {
            index: task.index,
            task: task.name.clone(),
            judgement,
        });
    }
    decision.result
}

fn note_signal(facts: &mut CaseFacts, stop: &Stop) {
    if stop.soft.is_cancelled() {
        facts.tasks_before_signal.get_or_insert(facts.tasks.len());
    }
}

/// Heals the remaining faults, and judges those that no task has healed.
async fn end_faults(world: &World, stop: &Stop, case: &RunningCase<'_>) {
    let (left, judged) = world.faults.end().await;
    for why in left {
        world.events.warn(format!(
            "a fault of an earlier task may still be active: {why}"
        ));
    }
    // the signal may have come before a fault's trigger
    if stop.soft.is_cancelled() {
        return;
    }
    for (index, task, judgement) in judged {
        case.facts
            .borrow_mut()
            .standing_faults
            .push((index, judgement.clone()));
        world.events.publish(Event::Judged {
            index,
            task,
            judgement,
        });
    }
}

/// Why a task does not run. A forced task runs also after a failure or a stop.
fn skip_reason(
    task: &Task,
    world: &World,
    stop: &Stop,
    retain: bool,
    ended_by: Option<&str>,
) -> Option<String> {
    match ended_by {
        Some(why) if !task.force => Some(why.to_owned()),
        _ if !task.force && stop.soft.is_cancelled() => Some("the run was stopped".to_owned()),
        _ if retain && matches!(task.step, Step::Delete(_)) => {
            Some("--retain keeps the cluster".to_owned())
        }
        _ => task::unmet(task, world),
    }
}

/// Saves the nodes' logs before cleanup removes the nodes.
async fn keep_logs(world: &World, stop: &Stop) {
    let Some(cluster) = &world.cluster else {
        return;
    };
    for node in &cluster.nodes {
        if let Ok(Some(state)) = node.trouble().await {
            world
                .events
                .warn(format!("container {} {state}", node.name));
        }
    }
    if let Some(dir) = &world.logs {
        let missing = tokio::select! {
            missing = cluster.export_logs(dir) => missing,
            () = stop.soft.cancelled() => vec!["stopped".to_owned()],
            () = sleep(LOGS) => vec![format!("timeout after {}", human(LOGS))],
        };
        world
            .events
            .note(format!("logs of the nodes are in {}", dir.display()));
        if !missing.is_empty() {
            world.events.warn(format!(
                "not all logs could be read: {}",
                missing.join("; ")
            ));
        }
    }
}

/// Removes all that the run has made, also after a soft stop.
///
/// # Errors
/// [`StepError::Failed`] with what could not be removed.
pub async fn clean_up(world: &mut World, stop: &Stop) -> Result<(), StepError> {
    step::delete(world, &task::cleanup(stop)).await
}
