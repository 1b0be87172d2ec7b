//! Judges a task by its expectations.

use crate::event::{Event, Evidence};
use crate::expect::{Ask, Assessment};
use crate::plan::Task;
use crate::step::World;
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;

/// Collects what the expectations need to know before the step runs.
pub(super) async fn prepare(task: &Task, world: &World) -> Vec<Evidence> {
    let mut all = Vec::new();
    for (_, one) in task.expect.each() {
        all.extend(one.prepare(task.step.kind(), world).await);
    }
    for evidence in &all {
        world.events.publish(Event::Evidence {
            index: task.index,
            evidence: evidence.clone(),
        });
    }
    all
}

/// Waits for the cluster to reach the expected state, and judges it. `None` if the stop ended a wait early.
pub(super) async fn judge(
    task: &Task,
    world: &World,
    prepared: Vec<Evidence>,
    (began, ended): (Stamp, Stamp),
    failed: bool,
    stop: &Stop,
) -> Option<Assessment> {
    let ask = Ask::new(world, task.index, (began, ended), failed, stop, prepared);
    if task.expect.is_empty() && ask.seen(|seen| seen.residues().is_empty()) {
        return Some(ask.seen(|seen| task.expect.assess(seen)));
    }
    for (key, one) in task.expect.each() {
        match ask.seen(|seen| seen.unmet(one.when())) {
            Some(why) => {
                world.events.note(format!("{key} is not judged: {why}"));
            }
            None => one.gather(&ask).await,
        }
    }
    ask.end(|seen| task.expect.assess(seen)).await
}
