//! The life cycle of one fault: triggered, injected, proven, healed.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::proxies::Proxy;
use super::trigger::{EventCounter, Occurrence};
use super::{Fault, FaultContext, Guard, InjectError, NodeErrors, Target, Until};
use crate::event::{Event, EventRecord, FaultStatus, Judgement, Verdict};
use crate::state::Bus;
use crate::sys::clock::{Stamp, human_duration};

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
    /// Never returns if the trigger cannot occur any more.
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
            None => std::future::pending().await,
        }
    }
}

async fn wait_for_event(
    queue: &mut mpsc::UnboundedReceiver<EventRecord>,
    counter: &mut EventCounter,
    bus: &Bus,
) -> Option<Occurrence> {
    loop {
        let entry = queue.recv().await?;
        if let Some(description) =
            bus.read_state(|state| counter.count(&entry.event, &state.cluster))
        {
            // a fault may last for hours, and the queue would keep every event until its end
            queue.close();
            return Some(Occurrence {
                calling_node: None,
                description,
            });
        }
    }
}

/// An armed fault, with all that it needs until it is healed.
pub(super) struct Lifecycle {
    pub(super) fault: Fault,
    pub(super) context: FaultContext,
    pub(super) trigger: PendingTrigger,
    /// Calls that the proxies have held or disturbed for this fault.
    pub(super) disturbed_calls: mpsc::UnboundedReceiver<Occurrence>,
    /// The proxies that have a rule for this fault.
    pub(super) proxies: Vec<Arc<Proxy>>,
    pub(super) step_end: CancellationToken,
    pub(super) run_end: CancellationToken,
    /// Gets exactly one verdict.
    pub(super) verdict_sender: mpsc::UnboundedSender<Judgement>,
}

impl Lifecycle {
    /// Runs from the trigger to the end of the fault.
    pub(super) async fn run(mut self) {
        let events = &self.context.shared.events;
        let occurrence = tokio::select! {
            biased;
            occurrence = self.trigger.wait(&mut self.disturbed_calls, events) => Some(occurrence),
            () = self.step_end.cancelled() => None,
        };

        let disturbs_calls = self.fault.action.inner().call_disturbance().is_some();
        match occurrence {
            None => self.fail_as_never_triggered().await,
            Some(first_call) if disturbs_calls => self.follow_disturbed_calls(first_call).await,
            Some(occurrence) => self.inject(&occurrence).await,
        }
    }

    async fn fail_as_never_triggered(&self) {
        self.report(None, FaultStatus::NeverTriggered);
        let rule_errors = self.remove_proxy_rules().await.err();

        let explanation = match &self.trigger {
            PendingTrigger::Event { counter, .. } => counter.explain_missing_trigger(),
            PendingTrigger::Call | PendingTrigger::Delay(_) => None,
        };
        let outcome = match explanation {
            Some(explanation) => format!("never triggered: {explanation}"),
            None => "never triggered".to_owned(),
        };
        self.send_verdict(Verdict::Fail, outcome, rule_errors.as_ref());
    }

    /// For faults that disturb calls: the proxies do it, and their reports are the proof.
    async fn follow_disturbed_calls(&mut self, first_call: Occurrence) {
        let node = first_call.calling_node.as_deref();
        let started = FaultStatus::Triggered {
            trigger: format!("a call of kubeadm on {}", node.unwrap_or_default()),
            began: Stamp::now(),
            down_nodes: Vec::new(),
            lasts_until_healed: false,
            interrupts: false,
        };
        self.report(node, started);
        self.report_proof(node, &first_call.description);

        let fault_end = wait_for_fault_end(
            self.fault.until,
            self.step_end.clone(),
            self.run_end.clone(),
        );
        tokio::pin!(fault_end);
        let mut proofs = vec![first_call.description];
        let mut has_verdict = false;
        loop {
            tokio::select! {
                biased;
                Some(call) = self.disturbed_calls.recv() => {
                    self.report_proof(call.calling_node.as_deref(), &call.description);
                    proofs.push(call.description);
                }
                () = &mut fault_end => break,
                // the step needs its verdict although the fault goes on
                () = self.step_end.cancelled(), if !has_verdict => {
                    self.send_verdict(Verdict::Pass, proofs.join("; "), None);
                    has_verdict = true;
                }
            }
        }

        let heal_errors = self.remove_proxy_rules().await.err();
        self.report_healing(heal_errors.as_ref());
        if !has_verdict {
            self.send_verdict(Verdict::Pass, proofs.join("; "), heal_errors.as_ref());
        }
    }

    /// Injects a fault that does not disturb calls, proves it, and heals it at its end.
    async fn inject(&self, trigger: &Occurrence) {
        let node = trigger.calling_node.as_deref();
        let began = Stamp::now();
        let injection = self.fault.action.inner().inject(&self.context).await;
        // a call that triggered the fault is held until here
        let rule_errors = self.remove_proxy_rules().await.err();

        let guard = match injection {
            Ok(guard) => guard,
            Err(error) => return self.report_inject_error(&error, node, rule_errors.as_ref()),
        };
        self.report_injection(guard.as_ref(), trigger, began);

        let (verdict, outcome) = match self.prove_during_step(guard.as_ref(), node).await {
            Some(proof) => (Verdict::Pass, proof),
            None => (
                Verdict::Inconclusive,
                "it was injected, but there is no evidence that it took effect".to_owned(),
            ),
        };

        if self.fault.until == Until::RunEnd {
            self.send_verdict(verdict, outcome, rule_errors.as_ref());
            self.run_end.cancelled().await;
            let heal_errors = guard.heal().await.err();
            self.report_healing(heal_errors.as_ref());
        } else {
            let heal_errors = guard.heal().await.err();
            self.report_healing(heal_errors.as_ref());
            self.send_verdict(verdict, outcome, heal_errors.or(rule_errors).as_ref());
        }
    }

    /// Waits until the fault's time is up or the step ends. Looks for a proof before that, and again afterwards if there was none.
    async fn prove_during_step(&self, guard: &dyn Guard, node: Option<&str>) -> Option<String> {
        let early_proof = self.prove(guard, node).await;
        wait_for_time_or_step_end(self.fault.until, &self.step_end).await;

        match early_proof {
            Some(proof) => Some(proof),
            None => self.prove(guard, node).await,
        }
    }

    async fn prove(&self, guard: &dyn Guard, node: Option<&str>) -> Option<String> {
        let proof = guard.proof().await?;
        self.report_proof(node, &proof);
        Some(proof)
    }

    /// Lets held calls continue, and ends the disturbance of new ones.
    async fn remove_proxy_rules(&self) -> Result<(), NodeErrors> {
        let key = self.context.key();
        let results = join_all(self.proxies.iter().map(|proxy| proxy.remove_rule(&key))).await;

        let mut errors = NodeErrors::default();
        for (proxy, result) in self.proxies.iter().zip(results) {
            if let Err(error) = result
                && !self.context.shared.is_stopped_by_fault(&proxy.node.name)
            {
                errors.push(error);
            }
        }
        errors.into_result()
    }

    pub(super) fn report_armed(&self) {
        self.report(None, FaultStatus::Armed);
    }

    fn report_injection(&self, guard: &dyn Guard, trigger: &Occurrence, began: Stamp) {
        let outage = guard.outage();
        let targets = self.fault.action.inner().targets();
        let moment = FaultStatus::Triggered {
            trigger: trigger.description.clone(),
            began,
            down_nodes: outage.nodes,
            lasts_until_healed: outage.lasts_until_healed,
            interrupts: targets.iter().any(Target::is_process_or_network),
        };
        self.report(trigger.calling_node.as_deref(), moment);
    }

    /// Publishes the error, and sends the verdict that follows from it.
    fn report_inject_error(
        &self,
        error: &InjectError,
        node: Option<&str>,
        rule_errors: Option<&NodeErrors>,
    ) {
        if let InjectError::NotApplicable(_) = error {
            self.report(
                node,
                FaultStatus::NotApplicable {
                    reason: error.to_string(),
                },
            );
            self.send_verdict(
                Verdict::Inconclusive,
                format!("it does not apply here: {error}"),
                rule_errors,
            );
        } else {
            self.report(
                node,
                FaultStatus::Failed {
                    reason: error.to_string(),
                },
            );
            self.send_verdict(
                Verdict::Fail,
                format!("it could not be injected: {error}"),
                rule_errors,
            );
        }
    }

    fn report_proof(&self, node: Option<&str>, proof: &str) {
        self.report(
            node,
            FaultStatus::Confirmed {
                proof: proof.to_owned(),
            },
        );
    }

    fn report_healing(&self, heal_errors: Option<&NodeErrors>) {
        let moment = match heal_errors {
            None => FaultStatus::Healed,
            Some(errors) => FaultStatus::Failed {
                reason: format!("it could not be healed: {errors}"),
            },
        };
        self.report(None, moment);
    }

    fn report(&self, node: Option<&str>, moment: FaultStatus) {
        self.context.shared.events.publish(Event::FaultChanged {
            task_index: self.context.shared.task_index,
            id: self.fault.id.clone(),
            node: node.unwrap_or_default().to_owned(),
            description: self.fault.describe(),
            status: moment,
        });
    }

    /// A fault that could not be healed has failed, whatever `verdict` is.
    fn send_verdict(&self, verdict: Verdict, outcome: String, heal_errors: Option<&NodeErrors>) {
        let (verdict, outcome) = match heal_errors {
            Some(errors) => (
                Verdict::Fail,
                format!("{outcome}; it could not be healed: {errors}"),
            ),
            None => (verdict, outcome),
        };

        // the task may have given up waiting for it
        let _ = self.verdict_sender.send(Judgement {
            name: format!("fault {}", self.fault.id),
            verdict,
            expected: self.fault.describe(),
            actual: outcome,
            evidence: Vec::new(),
        });
    }
}

async fn wait_for_fault_end(until: Until, step_end: CancellationToken, run_end: CancellationToken) {
    match until {
        Until::RunEnd => run_end.cancelled().await,
        Until::StepEnd | Until::After(_) => wait_for_time_or_step_end(until, &step_end).await,
    }
}

async fn wait_for_time_or_step_end(until: Until, step_end: &CancellationToken) {
    match until {
        Until::After(duration) => tokio::select! {
            () = sleep(duration.0) => {}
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
