//! Runs a step with its faults: they are armed before it and healed after it, even if it fails, is stopped or times out.

use tokio::sync::mpsc::UnboundedReceiver;

use super::facts::StepResult;
use crate::event::{Event, EventRecord, FaultStatus, Judgement, Outcome};
use crate::fault::{ArmedFaults, Fault, FaultManager, TriggerCause};
use crate::plan::{Step, Task};
use crate::step::{CaseContext, StepError};
use crate::sys::stop::Stop;

/// How a step ended, and the verdicts on the faults that ended with it.
pub(super) struct StepWithFaults {
    pub(super) step: StepResult,
    pub(super) fault_verdicts: Vec<Judgement>,
}

impl From<StepResult> for StepWithFaults {
    fn from(step: StepResult) -> Self {
        Self {
            step,
            fault_verdicts: Vec::new(),
        }
    }
}

/// Arms a task's faults; `None` if it has no faults, and kubeadm's calls are not watched.
pub(super) async fn arm_faults(
    task: &Task,
    context: &CaseContext,
    stop: &Stop,
) -> Result<Option<ArmedFaults>, StepError> {
    let watches_calls = matches!(&task.step, Step::Join(join) if join.watch_calls);
    if task.faults.is_empty() && !watches_calls {
        return Ok(None);
    }

    let cluster = context.cluster()?;
    let armed = context
        .faults
        .arm(
            task.index,
            &task.faults,
            watches_calls,
            &cluster,
            &context.events,
            &stop.hard,
        )
        .await?;
    Ok(Some(armed))
}

/// Runs the step while its faults are active, and heals them. A fault that breaks stops the step, and makes it fail.
pub(super) async fn run_with_faults(
    armed: Option<ArmedFaults>,
    faults: &FaultManager,
    stop: &Stop,
    run_step: impl AsyncFnOnce(&Stop) -> StepResult,
) -> StepWithFaults {
    let Some(armed) = armed else {
        return run_step(stop).await.into();
    };

    let step_stop = stop.child();
    let step = {
        let running_step = run_step(&step_stop);
        tokio::pin!(running_step);
        tokio::select! {
            biased;
            step = &mut running_step => step,
            reason = armed.wait_for_proxy_failure() => {
                step_stop.soft.cancel();
                running_step.await;
                Outcome::Failed { reason }.into()
            }
        }
    };

    let fault_verdicts = armed.heal(faults).await;
    StepWithFaults {
        step,
        fault_verdicts,
    }
}

/// The step `fault`: injects a fault that lasts until it is healed. One that is triggered by a time is injected when this returns.
pub(super) async fn inject_standing_fault(
    task: &Task,
    fault: &Fault,
    context: &CaseContext,
    stop: &Stop,
) -> Result<(), StepError> {
    let mut events = context.events.subscribe();
    let cluster = context.cluster()?;
    let faults = std::slice::from_ref(fault);
    let armed = context
        .faults
        .arm(
            task.index,
            faults,
            false,
            &cluster,
            &context.events,
            &stop.hard,
        )
        .await?;
    context
        .faults
        .keep_until_healed(armed, &fault.id, &task.name)
        .await;

    let is_triggered_by_time = matches!(fault.on.cause, None | Some(TriggerCause::After(_)));
    if !is_triggered_by_time {
        return Ok(());
    }

    let injection = tokio::select! {
        injection = wait_for_injection(fault, &mut events) => injection,
        () = stop.soft.cancelled() => None,
    };
    if let Some(FaultStatus::Failed { reason }) = injection {
        // its verdict is this task's failure
        context.faults.heal(&fault.id).await;
        return Err(StepError::Failed(format!(
            "fault {:?} could not be injected: {reason}",
            fault.id
        )));
    }
    Ok(())
}

/// The first thing that happens to a fault after it is armed; `None` if the events end before that.
async fn wait_for_injection(
    fault: &Fault,
    events: &mut UnboundedReceiver<EventRecord>,
) -> Option<FaultStatus> {
    while let Some(entry) = events.recv().await {
        if let Event::FaultChanged {
            id, status: moment, ..
        } = entry.event
            && id == fault.id
            && !matches!(moment, FaultStatus::Armed)
        {
            return Some(moment);
        }
    }
    None
}

/// The step `heal`: heals the fault with this ID, and adds its verdict. If there is no such fault, the step counts as skipped.
pub(super) async fn heal_standing_fault(
    id: &str,
    context: &CaseContext,
    result: &mut StepWithFaults,
) {
    match context.faults.heal(id).await {
        Some(verdicts) => result.fault_verdicts.extend(verdicts),
        None if result.step.outcome.passed() => {
            let reason =
                format!("there is no fault {id:?} to heal: its task was skipped, or failed");
            result.step.outcome = Outcome::Skipped { reason };
        }
        None => {}
    }
}
