//! Runs a step with its faults: they are armed before it and healed after it, even if it fails, is stopped or times out.

use super::facts::StepEnd;
use crate::event::{Event, FaultMoment, Judgement, Outcome};
use crate::fault::{Armed, Cause, Fault, Faults};
use crate::plan::{Step, Task};
use crate::step::{Join, StepError, World};
use crate::sys::stop::Stop;

/// Arms a task's faults; `None` if it has no faults, and kubeadm's calls are not watched.
///
/// # Errors
/// [`StepError::Arm`], or [`StepError::NoCluster`].
pub(super) async fn arm(
    task: &Task,
    world: &World,
    stop: &Stop,
) -> Result<Option<Armed>, StepError> {
    let watch = matches!(
        &task.step,
        Step::Join(Join {
            watch_calls: true,
            ..
        })
    );
    if task.faults.is_empty() && !watch {
        return Ok(None);
    }
    Ok(Some(
        world
            .faults
            .arm(
                task.index,
                &task.faults,
                watch,
                &world.cluster()?,
                &world.events,
                &stop.hard,
            )
            .await?,
    ))
}

/// Injects a fault that lasts until it is healed. One that is triggered by a time is injected when this returns.
///
/// # Errors
/// [`StepError::Arm`], [`StepError::NoCluster`], and [`StepError::Failed`] where it could not be injected by then.
pub(super) async fn stand(
    task: &Task,
    fault: &Fault,
    world: &World,
    stop: &Stop,
) -> Result<(), StepError> {
    let mut events = world.events.subscribe();
    let only = std::slice::from_ref(fault);
    let armed = world
        .faults
        .arm(
            task.index,
            only,
            false,
            &world.cluster()?,
            &world.events,
            &stop.hard,
        )
        .await?;
    world.faults.keep(armed, &fault.id, &task.name).await;
    let injected = async {
        while let Some(event) = events.recv().await {
            if let Event::Fault { id, moment, .. } = event.event
                && id == fault.id
                && !matches!(moment, FaultMoment::Armed)
            {
                return if let FaultMoment::Failed { why } = moment {
                    Some(why)
                } else {
                    None
                };
            }
        }
        None
    };
    if matches!(fault.on.cause, None | Some(Cause::After(_))) {
        let failed = tokio::select! {
            failed = injected => failed,
            () = stop.soft.cancelled() => None,
        };
        if let Some(why) = failed {
            // its verdict is this task's failure
            world.faults.heal(&fault.id).await;
            return Err(StepError::Failed(format!(
                "fault {:?} could not be injected: {why}",
                fault.id
            )));
        }
    }
    Ok(())
}

/// Heals the fault that a task with `heal` names, and returns its verdict. If there is no such fault, the step counts as skipped.
pub(super) async fn heal_named(task: &Task, world: &World, step: &mut StepEnd) -> Vec<Judgement> {
    let Step::Heal(id) = &task.step else {
        return Vec::new();
    };
    let healed = world.faults.heal(id).await;
    if healed.is_none() && step.outcome.passed() {
        step.outcome = Outcome::Skipped {
            reason: format!("there is no fault {id:?} to heal: its task was skipped, or failed"),
        };
    }
    healed.unwrap_or_default()
}

/// Runs the step while its faults are active, and returns the verdict on each.
pub(super) async fn under(
    armed: Option<Armed>,
    faults: &Faults,
    stop: &Stop,
    work: impl AsyncFnOnce(&Stop) -> StepEnd,
) -> (StepEnd, Vec<Judgement>) {
    let Some(armed) = armed else {
        return (work(stop).await, Vec::new());
    };
    let part = stop.part();
    let step = {
        let work = work(&part);
        tokio::pin!(work);
        tokio::select! {
            biased;
            step = &mut work => step,
            why = armed.broken() => {
                part.soft.cancel();
                work.await;
                Outcome::Failed { reason: why }.into()
            }
        }
    };
    (step, armed.heal(faults).await)
}
