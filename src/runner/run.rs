//! One case: its tasks in order, then cleanup.

use std::time::Duration;

use tokio::time::sleep;

use super::invariants::Watch;
use super::{Plan, Step, Task, policy, task};
use crate::event::{Event, Outcome, Verdict};
use crate::expect::judge_pass;
use crate::step::{self, StepError, World};
use crate::sys::clock::human;
use crate::sys::stop::Stop;

/// Timeout for collecting the nodes' logs, so that an engine that hangs does not delay cleanup.
const LOGS: Duration = Duration::from_mins(1);

/// The result of a case.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CaseResult {
    /// The first task whose failure counts, or a known failure that did not happen.
    pub failed: Option<String>,
    /// Was something judged inconclusive?
    pub inconclusive: bool,
    /// Could something not be removed?
    pub left: bool,
    /// Did a signal stop it before anything had failed?
    pub stopped: bool,
}

/// Runs all tasks, reports each exactly once, and removes what is left unless `retain`.
pub async fn run(plan: &Plan, world: &mut World, stop: &Stop, retain: bool) -> CaseResult {
    let mut result = CaseResult::default();
    // a violated invariant stops ordinary tasks, but not cleanup
    let part = stop.part();
    let watch = Watch::begin(&plan.invariants, plan.topology.max_learners(), &world.events, stop, &part, !plan.known_bad.is_empty());
    // why only forced tasks still run: a task failed, also in a known way, or an invariant was violated
    let mut ended_by: Option<String> = None;
    let mut is_known = false;
    // are there nodes that no `delete` has removed yet?
    let mut made = false;
    for warning in &plan.topology.warnings {
        world.events.warn(warning.clone());
    }
    for task in &plan.tasks {
        if matches!(task.step, Step::Delete(_)) {
            end_faults(world, stop, &mut result).await;
        }
        let ended = match skip_reason(task, world, &part, retain, ended_by.as_deref()) {
            Some(reason) => task::skip(task, world, &reason),
            None => task::run(task, world, &part, &plan.known_bad).await,
        };
        is_known |= ended.known;
        result.inconclusive |= ended.inconclusive;
        made = match (&task.step, &ended.outcome) {
            (Step::Delete(_), Outcome::Passed) => false,
            (_, Outcome::Skipped { .. }) => made,
            // tasks in a group need existing nodes, so they never create the first ones
            (step, _) => made || step.changes_nodes(),
        };
        let failed = (ended.counts || ended.known).then(|| format!("task {:?} failed", task.name));
        if let (Some(why), None) = (failed.or_else(|| watch.ends_by()), &ended_by) {
            ended_by = Some(why);
            keep_logs(world, stop).await;
        }
        if ended.counts && result.failed.is_none() {
            result.failed = Some(task.name.clone());
        }
        // before the next task, because the signal may make a forced task fail
        result.stopped |= stop.soft.is_cancelled() && result.failed.is_none() && !watch.is_broken();
    }
    end_faults(world, stop, &mut result).await;
    // also if there is no `delete` task, or if it failed or was skipped
    if !retain && made {
        result.left = clean_up(world, stop).await.is_err();
    }
    if let Some(observer) = world.observer.take() {
        observer.stop().await;
    }
    result.failed = result.failed.or(watch.end(is_known));
    result.stopped |= stop.soft.is_cancelled() && result.failed.is_none();
    if ended_by.is_none() && result.failed.is_none() && !result.stopped {
        result.failed = unexpected_pass(plan, world);
    }
    result
}

/// Heals the remaining faults, and judges those that no task has healed.
async fn end_faults(world: &World, stop: &Stop, result: &mut CaseResult) {
    let (left, judged) = world.faults.end().await;
    for why in left {
        world.events.warn(format!("a fault of an earlier task may still be active: {why}"));
    }
    // the signal may have come before a fault's trigger
    if stop.soft.is_cancelled() {
        return;
    }
    for (index, task, judgement) in judged {
        match judgement.verdict {
            Verdict::Fail => drop(result.failed.get_or_insert(task.clone())),
            Verdict::Inconclusive => result.inconclusive = true,
            _ => {}
        }
        world.events.publish(Event::Judged { index, task, judgement });
    }
}

/// Reports known failures that did not happen. Call it only if the case was not stopped.
fn unexpected_pass(plan: &Plan, world: &World) -> Option<String> {
    let mut failed = None;
    for entry in policy::known(&plan.known_bad, world) {
        let (judgement, task) = (judge_pass(entry), entry.fails.step.clone());
        let planned = plan.all_tasks().find(|planned| planned.name == task);
        // a task that these versions skip proves nothing
        if planned.is_some_and(|planned| task::unmet(planned, world).is_some()) {
            continue;
        }
        let index = planned.map_or(0, |planned| planned.index);
        if judgement.verdict == Verdict::Fail {
            failed.get_or_insert(task.clone());
        }
        world.events.publish(Event::Judged { index, task, judgement });
    }
    failed
}

/// Why a task does not run.
fn skip_reason(task: &Task, world: &World, stop: &Stop, retain: bool, ended_by: Option<&str>) -> Option<String> {
    let is_retained = retain && matches!(task.step, Step::Delete(_));
    policy::skip_reason(task.force, ended_by, stop.soft.is_cancelled())
        .or_else(|| is_retained.then(|| "--retain keeps the cluster".to_owned()))
        .or_else(|| task::unmet(task, world))
}

/// Saves the nodes' logs before cleanup removes the nodes.
async fn keep_logs(world: &World, stop: &Stop) {
    let Some(cluster) = &world.cluster else { return };
    for node in &cluster.nodes {
        if let Ok(Some(state)) = node.trouble().await {
            world.events.warn(format!("container {} {state}", node.name));
        }
    }
    if let Some(dir) = &world.logs {
        let missing = tokio::select! {
            missing = cluster.export_logs(dir) => missing,
            () = stop.soft.cancelled() => vec!["stopped".to_owned()],
            () = sleep(LOGS) => vec![format!("timeout after {}", human(LOGS))],
        };
        world.events.note(format!("logs of the nodes are in {}", dir.display()));
        if !missing.is_empty() {
            world.events.warn(format!("not all logs could be read: {}", missing.join("; ")));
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
