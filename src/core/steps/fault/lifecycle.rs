//! The life cycle of one fault: triggered, injected, proven, healed.
//!
//! A fault has a trigger, a proof and an end. A call that triggers a fault is held until the fault is injected: polling cannot
//! hit a gap of milliseconds. Healing runs after the step, however that ended. If joinder dies, the agent's end removes its
//! rules.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::event_counter::{EventCounter, Occurrence};
use super::proxies::Proxy;
use super::{Fault, FaultContext, Guard, InjectError, NodeErrors, Until};
use joinder_model::event::{
    CheckId, Event, EventRecord, FaultStatus, Judgement, OldFaultIntent, Verdict,
};
use joinder_model::state::Bus;
use joinder_system::clock::{Stamp, human_duration};

/// What an armed fault waits for.
pub(super) enum PendingTrigger {
    /// A call, reported by the proxies.
    Call,
    Event {
        queue: mpsc::UnboundedReceiver<EventRecord>,
        counter: EventCounter,
    },
    Delay(Duration),
}

impl PendingTrigger {
    /// Waits for the moment at which the fault is to be injected. If that is a call of kubeadm, the proxy that
    /// intercepts it in the node reports it through `calls`.
    async fn wait(
        &mut self,
        calls: &mut mpsc::UnboundedReceiver<Occurrence>,
        bus: &Bus,
    ) -> Occurrence {
        let occurrence = match self {
            Self::Call => calls.recv().await,
            Self::Event { queue, counter } => wait_for_event(queue, counter, bus).await,
            Self::Delay(delay) => {
                sleep(*delay).await;
                Some(Occurrence {
                    calling_node: None,
                    description: format!("{} after the step's start", human_duration(*delay)),
                })
            }
        };

        match occurrence {
            Some(occurrence) => occurrence,
            // The channel has closed, so the moment will never come. The caller stops waiting when the step ends.
            None => std::future::pending().await,
        }
    }
}

/// Feeds events to `counter` until one of them triggers the fault, and returns that occurrence. Returns `None` if the queue closes first.
async fn wait_for_event(
    queue: &mut mpsc::UnboundedReceiver<EventRecord>,
    counter: &mut EventCounter,
    bus: &Bus,
) -> Option<Occurrence> {
    while let Some(record) = queue.recv().await {
        let trigger = bus.read_state(|state| counter.record_event(&record.event, &state.cluster));
        if let Some(occurrence) = trigger {
            // a fault may last for hours, and the queue would collect every event until its end
            queue.close();
            return Some(occurrence);
        }
    }
    None
}

/// An armed fault, with all that it needs until it is healed.
pub(super) struct Lifecycle {
    pub(super) fault: Fault,
    pub(super) context: FaultContext,
    pub(super) trigger: PendingTrigger,
    /// Calls that the proxies have held or disturbed for this fault.
    pub(super) call_receiver: mpsc::UnboundedReceiver<Occurrence>,
    /// The proxies that have a rule for this fault.
    pub(super) proxies: Vec<Arc<Proxy>>,
    pub(super) step_end: CancellationToken,
    pub(super) run_end: CancellationToken,
    /// Gets exactly one verdict.
    pub(super) verdict_sender: mpsc::UnboundedSender<Judgement>,
}

impl Lifecycle {
    /// Waits for the fault's trigger, and then carries the fault through to its healing and its verdict. The fault fails if the step ends
    /// without the trigger, unless it is optional.
    pub(super) async fn run(mut self) {
        let events = &self.context.shared.events;
        let occurrence_before_step_end = tokio::select! {
            biased;
            occurrence = self.trigger.wait(&mut self.call_receiver, events) => Some(occurrence),
            () = self.step_end.cancelled() => None,
        };
        let Some(occurrence) = occurrence_before_step_end else {
            self.end_as_never_triggered().await;
            return;
        };

        // A fault such as `refuse` acts on kubeadm's calls, so the proxies that intercept those have injected it
        // already. Any other, such as `kill`, still has to be injected.
        let is_injected_by_proxies = self.fault.call_disturbance().is_some();
        if is_injected_by_proxies {
            self.follow_fault_in_proxies(occurrence).await;
        } else {
            self.inject_prove_and_heal(&occurrence).await;
        }
    }

    /// Ends a fault whose trigger did not occur during its step: removes its rules from the proxies, and sends a verdict that says what
    /// happened instead, if that is known.
    async fn end_as_never_triggered(&self) {
        self.report_status(FaultStatus::NeverTriggered);
        let proxy_errors = self.remove_proxy_rules().await.err();

        let explanation = match &self.trigger {
            PendingTrigger::Event { counter, .. } => counter.explain_missing_trigger(),
            PendingTrigger::Call | PendingTrigger::Delay(_) => None,
        };
        let outcome = match explanation {
            Some(explanation) => format!("never triggered: {explanation}"),
            None => "never triggered".to_owned(),
        };
        let verdict = if self.fault.optional {
            Verdict::NotApplicable
        } else {
            Verdict::Fail
        };
        self.send_verdict(verdict, outcome, proxy_errors.as_ref());
    }

    /// Follows a fault that the proxies in the nodes apply to kubeadm's calls, such as `refuse`, from the first
    /// affected call until the fault is undone. Its verdict lists the affected calls.
    async fn follow_fault_in_proxies(&mut self, first_call: Occurrence) {
        self.report_first_disturbed_call(&first_call);

        let step_end = self.step_end.clone();
        let time_or_step_end = wait_for_time_or_step_end(self.fault.until, &step_end);
        let mut affected_calls = vec![first_call.description];
        affected_calls.extend(self.report_affected_calls_until(time_or_step_end).await);
        let outcome = affected_calls.join("; ");

        let outlasts_step = self.fault.until == Until::RunEnd && !self.run_end.is_cancelled();
        if outlasts_step {
            // The step needs its verdict now, long before the healing.
            let no_heal_errors = None;
            self.send_verdict(Verdict::Pass, outcome, no_heal_errors);

            let run_end = self.run_end.clone();
            self.report_affected_calls_until(run_end.cancelled()).await;
            let heal_errors = self.remove_proxy_rules().await.err();
            self.report_healing(heal_errors.as_ref());
        } else {
            let heal_errors = self.remove_proxy_rules().await.err();
            self.report_healing(heal_errors.as_ref());
            self.send_verdict(Verdict::Pass, outcome, heal_errors.as_ref());
        }
    }

    /// Publishes each call of kubeadm that the fault affects, until `end` completes. Returns their descriptions.
    async fn report_affected_calls_until(&mut self, end: impl Future<Output = ()>) -> Vec<String> {
        let mut descriptions = Vec::new();
        let mut end = pin!(end);
        loop {
            // Calls that are already queued are taken before the end, so that they are not lost.
            tokio::select! {
                biased;
                Some(call) = self.call_receiver.recv() => {
                    self.report_evidence(call.calling_node.as_deref(), &call.description);
                    descriptions.push(call.description);
                }
                () = &mut end => return descriptions,
            }
        }
    }

    /// Publishes that a call of kubeadm has started the fault, and that this call is evidence of its effect.
    fn report_first_disturbed_call(&self, call: &Occurrence) {
        let calling_node = call.calling_node.as_deref();
        let status = FaultStatus::Triggered {
            trigger: format!("a call of kubeadm on {}", calling_node.unwrap_or_default()),
            began: Stamp::now(),
            old_intent: OldFaultIntent::default(),
            in_management_cluster: false,
            is_momentary: false,
        };
        self.report_status_on(calling_node, status);
        self.report_evidence(calling_node, &call.description);
    }

    /// Injects a fault, looks for evidence that it took effect, undoes it at its end, and sends its verdict.
    async fn inject_prove_and_heal(&self, trigger: &Occurrence) {
        let calling_node = trigger.calling_node.as_deref();
        let action = self.fault.action.implementation();

        let began = Stamp::now();
        let injection = action.inject(&self.context).await;
        // If the fault has waited for a call of kubeadm, a proxy has held that call back until now. Let it continue.
        let proxy_errors = self.remove_proxy_rules().await.err();

        let injected = match injection {
            Ok(injected) => injected,
            Err(error) => {
                self.context.end_intents();
                self.report_inject_error(&error, calling_node, proxy_errors.as_ref());
                return;
            }
        };
        self.report_injection(trigger, began);
        if !action.needs_healing() {
            self.context.end_intents();
        }

        let evidence = self
            .find_evidence_during_step(injected.as_ref(), calling_node)
            .await;
        self.heal_and_send_verdict(injected.as_ref(), evidence, proxy_errors)
            .await;
    }

    /// Undoes an injected fault, and sends its verdict: a pass if there is `evidence` that it took effect, and
    /// otherwise inconclusive. `proxy_errors` are earlier failures to clean up the proxies, and turn the verdict into
    /// a failure.
    async fn heal_and_send_verdict(
        &self,
        injected: &dyn Guard,
        evidence: Option<String>,
        proxy_errors: Option<NodeErrors>,
    ) {
        let (verdict, outcome) = match evidence {
            Some(evidence) => (Verdict::Pass, evidence),
            None => (
                Verdict::Inconclusive,
                "it was injected, but there is no evidence that it took effect".to_owned(),
            ),
        };

        if self.fault.until == Until::RunEnd {
            // The step needs its verdict now, but the fault is only undone when the run ends.
            self.send_verdict(verdict, outcome, proxy_errors.as_ref());
            self.run_end.cancelled().await;
            let heal_errors = injected.heal().await.err();
            self.report_healing(heal_errors.as_ref());
        } else {
            let heal_errors = injected.heal().await.err();
            self.report_healing(heal_errors.as_ref());
            // The verdict names one failure, and a fault that is still in effect matters more than a proxy.
            let cleanup_errors = heal_errors.or(proxy_errors);
            self.send_verdict(verdict, outcome, cleanup_errors.as_ref());
        }
    }

    /// Waits until the fault's time is up or its step ends, and returns the proof that the fault took effect, if there is one. The proof is
    /// looked for at the start and, if that finds nothing, again at the end.
    async fn find_evidence_during_step(
        &self,
        guard: &dyn Guard,
        node: Option<&str>,
    ) -> Option<String> {
        let early_proof = self.prove(guard, node).await;
        wait_for_time_or_step_end(self.fault.until, &self.step_end).await;

        match early_proof {
            Some(proof) => Some(proof),
            None => self.prove(guard, node).await,
        }
    }

    async fn prove(&self, guard: &dyn Guard, node: Option<&str>) -> Option<String> {
        let proof = guard.proof().await?;
        self.report_evidence(node, &proof);
        Some(proof)
    }

    /// Removes this fault's rule from the proxies: held calls continue, and new ones are not disturbed. An error is
    /// ignored if a fault has stopped the proxy's node.
    async fn remove_proxy_rules(&self) -> Result<(), NodeErrors> {
        let key = self.context.key();
        let requests = self.proxies.iter().map(|proxy| proxy.remove_rule(&key));
        let results = join_all(requests).await;

        let mut errors = NodeErrors::default();
        for (proxy, result) in self.proxies.iter().zip(results) {
            let Err(error) = result else { continue };
            let is_expected = self.context.shared.is_stopped_by_fault(&proxy.node.name);
            if !is_expected {
                errors.push(error);
            }
        }
        errors.into_result()
    }

    pub(super) fn report_armed(&self) {
        self.report_status(FaultStatus::Armed);
    }

    /// Publishes that the fault was injected, and what triggered it.
    fn report_injection(&self, trigger: &Occurrence, began: Stamp) {
        let status = FaultStatus::Triggered {
            trigger: trigger.description.clone(),
            began,
            old_intent: OldFaultIntent::default(),
            in_management_cluster: self.fault.is_in_management_cluster(),
            is_momentary: !self.fault.action.implementation().needs_healing(),
        };
        self.report_status_on(trigger.calling_node.as_deref(), status);
    }

    /// Publishes why the fault could not be injected, and sends its verdict: inconclusive if the fault does not apply
    /// to this cluster or machine, and otherwise failed.
    ///
    /// If the fault has waited for a call of kubeadm, `calling_node` made that call, and `proxy_errors` are failures
    /// to let it continue.
    fn report_inject_error(
        &self,
        error: &InjectError,
        calling_node: Option<&str>,
        proxy_errors: Option<&NodeErrors>,
    ) {
        let reason = error.to_string();

        if let InjectError::NotApplicable(_) = error {
            let outcome = format!("it does not apply here: {reason}");
            self.report_status_on(calling_node, FaultStatus::NotApplicable { reason });
            self.send_verdict(Verdict::Inconclusive, outcome, proxy_errors);
        } else {
            let outcome = format!("it could not be injected: {reason}");
            self.report_status_on(calling_node, FaultStatus::Failed { reason });
            self.send_verdict(Verdict::Fail, outcome, proxy_errors);
        }
    }

    fn report_evidence(&self, calling_node: Option<&str>, proof: &str) {
        let proof = proof.to_owned();
        self.report_status_on(calling_node, FaultStatus::Confirmed { proof });
    }

    fn report_healing(&self, heal_errors: Option<&NodeErrors>) {
        let status = match heal_errors {
            None => {
                self.context.end_intents();
                FaultStatus::Healed
            }
            Some(errors) => FaultStatus::Failed {
                reason: format!("it could not be healed: {errors}"),
            },
        };
        self.report_status(status);
    }

    /// Publishes a new status of the fault that concerns no particular node.
    fn report_status(&self, status: FaultStatus) {
        self.report_status_on(None, status);
    }

    /// Publishes a new status of the fault. `calling_node` is the node whose kubeadm has triggered it by a call, if any.
    fn report_status_on(&self, calling_node: Option<&str>, status: FaultStatus) {
        self.context.shared.events.publish(Event::FaultChanged {
            task_index: self.context.shared.task_index,
            id: self.fault.id.clone(),
            node: calling_node.unwrap_or_default().to_owned(),
            description: self.fault.describe(),
            status,
        });
    }

    /// Sends the fault's verdict to its task; `outcome` says what happened. With `heal_errors` the verdict is a failure, whatever `verdict` is.
    fn send_verdict(&self, verdict: Verdict, outcome: String, heal_errors: Option<&NodeErrors>) {
        let (final_verdict, actual) = match heal_errors {
            Some(errors) => (
                Verdict::Fail,
                format!("{outcome}; it could not be healed: {errors}"),
            ),
            None => (verdict, outcome),
        };

        let name = CheckId::Fault {
            id: self.fault.id.clone(),
        };
        let judgement = Judgement::new(name, final_verdict, self.fault.describe(), actual);
        // the task may have given up waiting for the verdict
        let _ = self.verdict_sender.send(judgement);
    }
}

async fn wait_for_time_or_step_end(until: Until, step_end: &CancellationToken) {
    match until {
        Until::After(time) => tokio::select! {
            () = sleep(time.duration()) => {}
            () = step_end.cancelled() => {}
        },
        Until::StepEnd | Until::RunEnd => step_end.cancelled().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fault::TriggerCause;

    #[tokio::test]
    async fn no_events_are_queued_for_a_fault_that_was_triggered() {
        let bus = Bus::new();
        let (_, mut calls) = mpsc::unbounded_channel();
        let mut trigger = PendingTrigger::Event {
            queue: bus.subscribe(),
            counter: EventCounter::new(TriggerCause::Phase("etcd".into()), None, 1),
        };
        let phase = Event::KubeadmPhase {
            node: "cp-1".into(),
            observed_at: Stamp::now(),
            phase: "etcd".into(),
            pid: None,
        };

        bus.publish(phase.clone());
        trigger.wait(&mut calls, &bus).await;
        bus.publish(phase);

        let PendingTrigger::Event { queue, .. } = trigger else {
            unreachable!("waiting does not change the variant")
        };
        assert!(queue.is_empty(), "{} events", queue.len());
    }
}
