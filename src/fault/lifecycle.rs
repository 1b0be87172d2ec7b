//! The life cycle of one fault: triggered, injected, proven, healed.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::proxies::{Proxy, Triggered};
use super::trigger::Watch;
use super::{Down, Fault, FaultContext, Guard, Refused, Target, Until};
use crate::event::{Entry, Event, FaultMoment, Judgement, Verdict};
use crate::state::Bus;
use crate::sys::clock::{Stamp, human};

/// What a fault waits for.
pub(super) enum Waiting {
    /// A call, reported by the proxies.
    Call,
    /// An event.
    Event(mpsc::UnboundedReceiver<Entry>, Watch),
    /// A time.
    After(Duration),
}

/// An armed fault.
pub(super) struct Live {
    pub(super) fault: Fault,
    pub(super) context: FaultContext,
    pub(super) waiting: Waiting,
    /// Calls that the proxies have held or disturbed for this fault.
    pub(super) calls: mpsc::UnboundedReceiver<Triggered>,
    pub(super) proxies: Vec<Arc<Proxy>>,
    pub(super) step_end: CancellationToken,
    pub(super) run_end: CancellationToken,
    /// Receives the verdict, once.
    pub(super) verdict: mpsc::UnboundedSender<Judgement>,
}

impl Live {
    /// Runs from the trigger to the end of the fault.
    pub(super) async fn run(mut self) {
        let first = tokio::select! {
            biased;
            first = triggered(&mut self.waiting, &mut self.calls, &self.context.events) => Some(first),
            () = self.step_end.cancelled() => None,
        };
        let Some(first) = first else {
            self.report("", FaultMoment::NeverTriggered);
            let left = self.lift().await;
            let instead = if let Waiting::Event(_, watch) = &self.waiting {
                watch.instead()
            } else {
                String::new()
            };
            self.judge(
                Verdict::Fail,
                format!("never triggered{instead}"),
                left.err(),
            );
            return;
        };
        if self.fault.action.kind().1.on_calls().is_some() {
            self.disturb_calls(first).await;
        } else {
            self.inject(first).await;
        }
    }

    /// For faults that disturb calls: the proxies do it, and their reports are the proof.
    async fn disturb_calls(&mut self, first: Triggered) {
        let by = format!("a call of kubeadm on {}", first.node);
        self.report(
            &first.node,
            FaultMoment::Done {
                by,
                began: Stamp::now(),
                down: Vec::new(),
                lasts: false,
                interrupts: false,
            },
        );
        self.injected(&first.node, &first.how);
        let mut proofs = vec![first.how];
        let (until, step_end, run_end) = (
            self.fault.until,
            self.step_end.clone(),
            self.run_end.clone(),
        );
        let end = async {
            if until == Until::RunEnd {
                run_end.cancelled().await
            } else {
                over(until, &step_end).await
            }
        };
        tokio::pin!(end);
        let mut judged = false;
        loop {
            tokio::select! {
                biased;
                Some(Triggered { node, how }) = self.calls.recv() => {
                    self.injected(&node, &how);
                    proofs.push(how);
                }
                () = &mut end => break,
                () = self.step_end.cancelled(), if !judged => {
                    self.judge(Verdict::Pass, proofs.join("; "), None);
                    judged = true;
                }
            }
        }
        let left = self.healed(self.lift().await);
        if !judged {
            self.judge(Verdict::Pass, proofs.join("; "), left);
        }
    }

    /// Injects any other fault. The call that triggered it is held until then.
    async fn inject(&mut self, first: Triggered) {
        let began = Stamp::now();
        let injected = self.fault.action.kind().1.inject(&self.context).await;
        let lifted = self.lift().await;
        let guard = match injected {
            Ok(guard) => guard,
            Err(Refused::NotApplicable(why)) => {
                self.report(&first.node, FaultMoment::NotApplicable { why: why.clone() });
                return self.judge(
                    Verdict::Inconclusive,
                    format!("it does not apply here: {why}"),
                    lifted.err(),
                );
            }
            Err(Refused::Failed(why)) => {
                self.report(&first.node, FaultMoment::Failed { why: why.clone() });
                return self.judge(
                    Verdict::Fail,
                    format!("it could not be injected: {why}"),
                    lifted.err(),
                );
            }
        };
        let Down { nodes: down, lasts } = guard.down();
        let interrupts = self
            .fault
            .action
            .kind()
            .1
            .targets()
            .iter()
            .any(Target::is_process_or_network);
        self.report(
            &first.node,
            FaultMoment::Done {
                by: first.how.clone(),
                began,
                down,
                lasts,
                interrupts,
            },
        );
        let mut proof = self.prove(guard.as_ref(), &first.node).await;
        over(self.fault.until, &self.step_end).await;
        if proof.is_none() {
            proof = self.prove(guard.as_ref(), &first.node).await;
        }
        let (verdict, saw) = match proof {
            Some(proof) => (Verdict::Pass, proof),
            None => (
                Verdict::Inconclusive,
                "it was injected, but there is no evidence that it took effect".to_owned(),
            ),
        };
        let outlives = self.fault.until == Until::RunEnd;
        if outlives {
            self.judge(verdict, saw.clone(), lifted.clone().err());
            self.run_end.cancelled().await;
        }
        let left = self.healed(guard.heal().await);
        if !outlives {
            self.judge(verdict, saw, left.or(lifted.err()));
        }
    }

    async fn prove(&self, guard: &dyn Guard, node: &str) -> Option<String> {
        let proof = guard.proof().await?;
        self.injected(node, &proof);
        Some(proof)
    }

    /// Lets held calls continue.
    async fn lift(&self) -> Result<(), String> {
        let key = self.context.key();
        let lifted = join_all(
            self.proxies
                .iter()
                .map(async |proxy| (&proxy.node.name, proxy.lift(&key).await)),
        )
        .await;
        let left: Vec<String> = lifted
            .into_iter()
            .filter(|(node, _)| !self.context.is_down(node))
            .filter_map(|(_, lifted)| Some(lifted.err()?.to_string()))
            .collect();
        if left.is_empty() {
            Ok(())
        } else {
            Err(left.join("; "))
        }
    }

    /// Reports the end of the fault; returns the error if it could not be healed.
    fn healed(&self, healed: Result<(), String>) -> Option<String> {
        match healed {
            Ok(()) => {
                self.report("", FaultMoment::Healed);
                None
            }
            Err(why) => {
                self.report(
                    "",
                    FaultMoment::Failed {
                        why: format!("it could not be healed: {why}"),
                    },
                );
                Some(why)
            }
        }
    }

    fn injected(&self, node: &str, proof: &str) {
        self.report(
            node,
            FaultMoment::Injected {
                proof: proof.to_owned(),
            },
        );
    }

    pub(super) fn report(&self, node: &str, moment: FaultMoment) {
        let (index, id, what) = (
            self.context.index,
            self.fault.id.clone(),
            self.fault.describe(),
        );
        self.context.events.publish(Event::Fault {
            index,
            id,
            node: node.to_owned(),
            what,
            moment,
        });
    }

    /// Sends the verdict; a fault that could not be healed has failed.
    fn judge(&self, verdict: Verdict, saw: String, left: Option<String>) {
        let (verdict, saw) = match left {
            Some(left) => (
                Verdict::Fail,
                format!("{saw}; it could not be healed: {left}"),
            ),
            None => (verdict, saw),
        };
        let name = format!("fault {}", self.fault.id);
        let _ = self.verdict.send(Judgement {
            name,
            verdict,
            wanted: self.fault.describe(),
            saw,
            evidence: Vec::new(),
        });
    }
}

/// Waits for the end of the fault or of the step.
async fn over(until: Until, step_end: &CancellationToken) {
    let time = async {
        match until {
            Until::After(span) => sleep(span.0).await,
            Until::StepEnd | Until::RunEnd => std::future::pending().await,
        }
    };
    tokio::select! {
        () = time => {}
        () = step_end.cancelled() => {}
    }
}

/// Waits for the trigger, and returns what it was; never returns if it can no longer occur.
async fn triggered(
    waiting: &mut Waiting,
    calls: &mut mpsc::UnboundedReceiver<Triggered>,
    bus: &Bus,
) -> Triggered {
    match waiting {
        Waiting::Call => match calls.recv().await {
            Some(call) => call,
            None => std::future::pending().await,
        },
        Waiting::After(time) => {
            sleep(*time).await;
            Triggered {
                node: String::new(),
                how: format!("{} after the step's start", human(*time)),
            }
        }
        Waiting::Event(events, watch) => loop {
            let Some(event) = events.recv().await else {
                std::future::pending().await
            };
            if let Some(how) = bus.state(|state| watch.apply(&event.event, &state.cluster)) {
                // a fault may last for hours, and the queue would keep every event until its end
                events.close();
                return Triggered {
                    node: String::new(),
                    how,
                };
            }
        },
    }
}

#[cfg(test)]
mod tests {
    use super::super::spec::Cause;
    use super::*;

    #[tokio::test]
    async fn no_events_are_kept_for_a_fault_that_was_triggered() {
        let events = Bus::new();
        let mut waiting = Waiting::Event(
            events.subscribe(),
            Watch::new(Cause::Phase("etcd".into()), None, 1),
        );
        let phase = Event::KubeadmPhase {
            node: "cp-1".into(),
            seen: Stamp::now(),
            phase: "etcd".into(),
        };
        events.publish(phase.clone());
        triggered(&mut waiting, &mut mpsc::unbounded_channel().1, &events).await;
        events.publish(phase);
        let Waiting::Event(kept, _) = waiting else {
            unreachable!("it is the same")
        };
        assert!(kept.is_empty(), "{} events", kept.len());
    }
}
