//! Runs a step with its faults: they are armed before it and healed after it, even if it fails, is stopped or times out.

use tokio::sync::mpsc::UnboundedReceiver;

use joinder_checks::judge::{LiveJudge, StepResult};
use joinder_checks::plan::Task;
use joinder_model::event::{Event, EventRecord, FaultStatus, Judgement, Outcome};
use joinder_steps::fault::{
    ArmedFaults, Fault, FaultClusters, FaultManager, TriggerCause, remaining_faults,
};
use joinder_steps::step::{CaseContext, StepError};
use joinder_system::stop::Stop;

/// How a step ended, and the verdicts on the faults that ended with it.
pub(super) struct StepWithFaults {
    pub(crate) step: StepResult,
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

/// Sets up a task's faults so that each waits for its trigger, and the proxy that records kubeadm's
/// calls if the task asks for it. Returns `None` if the task needs neither.
pub(super) async fn arm_faults(
    task: &Task,
    context: &CaseContext,
    stop: &Stop,
    judge: &LiveJudge,
) -> Result<Option<ArmedFaults>, StepError> {
    let watches_calls = task.watches_calls();
    if task.faults.is_empty() && !watches_calls {
        return Ok(None);
    }

    let clusters = fault_clusters(context)?;
    let faults = remaining_faults(&task.faults, |id| {
        judge.read_facts(|facts| facts.has_proof_of_fault(id))
    });
    // Only the second Ctrl-C (`stop.hard`) interrupts the setup.
    let armed = context
        .faults
        .arm(
            task.index,
            &faults,
            watches_calls,
            clusters,
            &context.events,
            &stop.hard,
        )
        .await?;
    Ok(Some(armed))
}

fn fault_clusters(context: &CaseContext) -> Result<FaultClusters, StepError> {
    Ok(FaultClusters {
        tested: context.cluster()?,
        management: context.management.clone(),
    })
}

/// Runs a step while its faults are armed, then heals them and returns their verdicts with the
/// step's result.
///
/// Some faults are injected by a proxy for kubeadm's calls. If such a proxy fails, the step is
/// stopped and counts as failed.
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
    let step_result = {
        let running_step = run_step(&step_stop);
        tokio::pin!(running_step);
        tokio::select! {
            biased;
            result = &mut running_step => result,
            reason = armed.wait_for_proxy_failure() => {
                // Let the step wind down; its own result no longer matters.
                step_stop.soft.cancel();
                running_step.await;
                Outcome::Failed { reason }.into()
            }
        }
    };

    let fault_verdicts = armed.heal(faults).await;
    StepWithFaults {
        step: step_result,
        fault_verdicts,
    }
}

/// Runs the step `fault`, whose fault stays active after its task, until a `heal` step or the end of the case.
///
/// If the fault has no trigger, or only a delay, this waits until it is injected. Any other fault is left waiting
/// for its trigger.
pub(super) async fn inject_lasting_fault(
    task: &Task,
    fault: &Fault,
    context: &CaseContext,
    stop: &Stop,
) -> Result<(), StepError> {
    // Subscribe before arming, so that the event of the injection cannot be missed.
    let mut events = context.events.subscribe();
    let clusters = fault_clusters(context)?;
    let faults = std::slice::from_ref(fault);
    // This step runs no kubeadm, so there are no calls of kubeadm to record.
    let watches_calls = false;
    // Only the second Ctrl-C (`stop.hard`) interrupts the setup.
    let armed = context
        .faults
        .arm(
            task.index,
            faults,
            watches_calls,
            clusters,
            &context.events,
            &stop.hard,
        )
        .await?;
    context
        .faults
        .keep_until_healed(armed, &fault.id, &task.name)
        .await;

    // `on` is the fault's trigger.
    let is_triggered_by_time = matches!(fault.on.cause, None | Some(TriggerCause::After(_)));
    if is_triggered_by_time {
        wait_until_injected(fault, &mut events, context, stop).await?;
    }
    Ok(())
}

/// Waits until `events` show that a fault, which was waiting for its trigger, has been injected. If the injection has
/// failed, removes the fault, and fails with the reason. A stop or the end of the events only ends the wait, and is no
/// error.
async fn wait_until_injected(
    fault: &Fault,
    events: &mut UnboundedReceiver<EventRecord>,
    context: &CaseContext,
    stop: &Stop,
) -> Result<(), StepError> {
    let status = tokio::select! {
        status = next_status_after_armed(fault, events) => status,
        () = stop.soft.cancelled() => return Ok(()),
    };
    if let Some(FaultStatus::Failed { reason }) = status {
        // Healing removes the fault. Its verdicts are not needed, because the error reports the failure.
        let _verdicts = context.faults.heal(&fault.id).await;
        return Err(StepError::Failed(format!(
            "fault {:?} could not be injected: {reason}",
            fault.id
        )));
    }
    Ok(())
}

/// Waits for the fault's first status after `Armed`, and returns it; `None` if the events end
/// before that.
async fn next_status_after_armed(
    fault: &Fault,
    events: &mut UnboundedReceiver<EventRecord>,
) -> Option<FaultStatus> {
    while let Some(entry) = events.recv().await {
        if let Event::FaultChanged { id, status, .. } = entry.event
            && id == fault.id
            && !matches!(status, FaultStatus::Armed)
        {
            return Some(status);
        }
    }
    None
}

/// Runs the step `heal`: heals the fault that an earlier `fault` step has injected under this ID,
/// and adds its verdicts to `result`. If no such fault is active, a step that has passed is changed
/// to skipped.
pub(super) async fn heal_lasting_fault(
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
