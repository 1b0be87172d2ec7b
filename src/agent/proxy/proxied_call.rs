//! One call to etcd, and what a fault changes about it.

use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use h2::client::SendRequest;
use h2::server::SendResponse;
use h2::{Reason, RecvStream};
use http::Request;
use tokio::time::sleep;

use super::body::{END_OF_STREAM, read_body};
use super::fault_rules::{ActiveFault, CallAction, CallStage, FaultRules};
use super::forward::{BufferedResponse, Outcome, forward_streaming};
use super::grpc::{method_name, unavailable_response};
use crate::agent::protocol::CallResult;
use crate::event::EtcdCall;
use crate::sys::clock::Stamp;
use crate::sys::wait::timeout;

/// How long the end of kubeadm's connection may take to be noticed here; a call that was held waits this much longer.
const DISCONNECT_DETECTION_TIME: Duration = Duration::from_millis(100);

/// Receives calls and what faults did to them.
pub(super) type Publisher = Arc<dyn Fn(CallResult) + Send + Sync>;

/// What all calls on one connection share.
#[derive(Clone)]
pub(super) struct CallContext {
    /// The member, `10.213.0.2:2379`.
    pub(super) endpoint: String,
    pub(super) etcd: SendRequest<Bytes>,
    pub(super) faults: FaultRules,
    pub(super) publish: Publisher,
}

/// How a call has ended, as far as it matters to its connection.
pub(super) enum CallEnd {
    Finished,
    /// The connection to etcd broke during the call. Dropping this handle would reset kubeadm's stream. It is kept instead, so that
    /// kubeadm sees its connection end, as it would without the proxy.
    EtcdConnectionBroken(SendResponse<Bytes>),
}

/// Forwards one gRPC call from kubeadm to etcd, applies the faults that select it, and reports the call to the host.
pub(super) async fn handle_call(
    request: Request<RecvStream>,
    respond: SendResponse<Bytes>,
    context: CallContext,
) -> CallEnd {
    let began = Stamp::now();
    let mut call = ProxiedCall {
        method: method_name(&request),
        respond,
        context,
        fault_effect: None,
    };
    let outcome = call.forward(request).await;

    let record = EtcdCall {
        method: call.method,
        endpoint: call.context.endpoint,
        began,
        ended: Stamp::now(),
        status_code: outcome.code,
        message: outcome.message,
        disturbance: call.fault_effect,
    };
    (call.context.publish)(CallResult::ProxiedCall { call: record });

    if outcome.is_connection_broken {
        CallEnd::EtcdConnectionBroken(call.respond)
    } else {
        CallEnd::Finished
    }
}

struct ProxiedCall {
    method: String,
    respond: SendResponse<Bytes>,
    context: CallContext,
    /// What the last fault did to this call, and which fault it was.
    fault_effect: Option<String>,
}

impl ProxiedCall {
    /// Forwards the call to etcd and the answer to kubeadm. A workflow may have set faults, which disturb certain calls on
    /// purpose. If no fault applies to this request or can apply to its answer, both are streamed unchanged.
    async fn forward(&mut self, request: Request<RecvStream>) -> Outcome {
        let CallContext {
            endpoint,
            faults,
            etcd,
            ..
        } = &self.context;
        let request_faults =
            faults.count_and_find_faults(&self.method, endpoint, CallStage::Request);

        if request_faults.is_empty() && !faults.may_change_answer(&self.method, endpoint) {
            forward_streaming(request, &mut self.respond, etcd.clone()).await
        } else {
            self.forward_with_faults(request, &request_faults).await
        }
    }

    /// Forwards a call to etcd, and disturbs it on purpose. The `request_faults` were chosen for this call when its request
    /// arrived. They may refuse the request, hold it back until the fault ends, or delay the answer.
    ///
    /// etcd's answer is read into memory, which is possible because faults only apply to calls with one request and one
    /// answer.
    async fn forward_with_faults(
        &mut self,
        request: Request<RecvStream>,
        request_faults: &[ActiveFault],
    ) -> Outcome {
        if let Some(fault) = find_fault(request_faults, CallAction::Refuse) {
            self.refuse(request, fault).await;
            return Outcome::not_forwarded("etcd did not see it");
        }
        for fault in request_faults {
            if fault.holds(CallStage::Request) {
                self.hold_request(fault).await;
                if self.has_kubeadm_given_up().await {
                    return Outcome::not_forwarded("etcd did not see it: kubeadm had given up");
                }
            }
        }

        match BufferedResponse::fetch(request, self.context.etcd.clone()).await {
            Ok(response) => self.answer_with_faults(response, request_faults).await,
            Err(error) => {
                Outcome::from_etcd_error(&error, |reason| self.respond.send_reset(reason))
            }
        }
    }

    /// Passes etcd's response on to kubeadm, and disturbs it on purpose: first faults may delay it, then hold it back, and
    /// then drop it.
    ///
    /// The faults that delay it are among the `request_faults`, which were chosen when the request arrived. The others are
    /// only chosen now, because they apply only to calls that etcd has executed.
    async fn answer_with_faults(
        &mut self,
        response: BufferedResponse,
        request_faults: &[ActiveFault],
    ) -> Outcome {
        let outcome = response.outcome();
        for fault in request_faults {
            if let CallAction::Delay { millis } = fault.action() {
                self.delay_answer(fault, millis, &outcome).await;
            }
        }

        let answer_faults = self.count_answer_and_find_faults(&outcome);
        for fault in &answer_faults {
            if fault.holds(CallStage::Answer) {
                self.hold_answer(fault, &outcome).await;
            }
        }
        if let Some(fault) = find_fault(&answer_faults, CallAction::DropAnswer) {
            self.drop_answer(fault, &outcome).await;
            return outcome;
        }

        match response.send(&mut self.respond).await {
            Ok(()) => outcome,
            Err(_) => outcome.noting_that_kubeadm_gave_up(),
        }
    }

    /// Counts etcd's answer for the faults that wait for their nth answer, and returns those that apply to this one. An answer
    /// counts only if etcd has executed the call.
    fn count_answer_and_find_faults(&self, outcome: &Outcome) -> Vec<ActiveFault> {
        if !outcome.was_executed() {
            return Vec::new();
        }
        let CallContext {
            endpoint, faults, ..
        } = &self.context;
        faults.count_and_find_faults(&self.method, endpoint, CallStage::Answer)
    }

    /// Answers kubeadm with gRPC's error `Unavailable`, as `fault` demands, without calling etcd.
    async fn refuse(&mut self, request: Request<RecvStream>, fault: &ActiveFault) {
        // The request is read to its end first, because an earlier answer would make it fail with another error.
        let _ = read_body(request.into_body()).await;
        let message = format!("refused by joinder's fault {:?}", fault.name());
        let _ = self
            .respond
            .send_response(unavailable_response(&message), END_OF_STREAM);

        let description = format!(
            "{} was refused and did not reach etcd",
            self.method_and_endpoint()
        );
        self.report_fault_to_host(fault, description);
        self.record_fault_effect("refused", fault);
    }

    /// Keeps the request from etcd until the fault ends.
    async fn hold_request(&mut self, fault: &ActiveFault) {
        let description = format!(
            "{} was held before it reached etcd",
            self.method_and_endpoint()
        );
        self.report_fault_to_host(fault, description);

        fault.removed.cancelled().await;
        self.record_fault_effect("held before etcd saw it", fault);
    }

    /// Keeps etcd's answer from kubeadm for `millis`, or until the fault ends.
    async fn delay_answer(&mut self, fault: &ActiveFault, millis: u64, outcome: &Outcome) {
        tokio::select! {
            () = sleep(Duration::from_millis(millis)) => {}
            () = fault.removed.cancelled() => {}
        }

        let description = self.describe_answer(outcome, &format!("delayed by {millis} ms"));
        self.report_fault_to_host(fault, description);
        self.record_fault_effect("answered late", fault);
    }

    /// Keeps etcd's answer from kubeadm until the fault ends.
    async fn hold_answer(&mut self, fault: &ActiveFault, outcome: &Outcome) {
        self.report_fault_to_host(fault, self.describe_answer(outcome, "held"));

        fault.removed.cancelled().await;
        self.record_fault_effect("its answer held", fault);
    }

    /// Sends kubeadm no answer. Waits until kubeadm gives up and resets the stream, or until the fault ends, and then resets it.
    async fn drop_answer(&mut self, fault: &ActiveFault, outcome: &Outcome) {
        self.report_fault_to_host(fault, self.describe_answer(outcome, "dropped"));

        tokio::select! {
            _ = poll_fn(|context| self.respond.poll_reset(context)) => {}
            () = fault.removed.cancelled() => self.respond.send_reset(Reason::CANCEL),
        }
        self.record_fault_effect("its answer dropped", fault);
    }

    /// Whether kubeadm has cancelled the call, or has exited. It waits briefly for that: a fault that kills kubeadm may end before
    /// the proxy has noticed the closed connection, and etcd would then promote a learner for a kubeadm that is dead.
    async fn has_kubeadm_given_up(&mut self) -> bool {
        let reset = poll_fn(|context| self.respond.poll_reset(context));
        timeout(DISCONNECT_DETECTION_TIME, reset).await.is_ok()
    }

    fn method_and_endpoint(&self) -> String {
        format!("{} to {}", self.method, self.context.endpoint)
    }

    /// Describes what etcd did with the call and what a fault did to the answer. `effect` completes "the answer was …".
    fn describe_answer(&self, outcome: &Outcome, effect: &str) -> String {
        let result = if outcome.was_executed() {
            "etcd had carried it out".to_owned()
        } else {
            format!("etcd had answered {}", outcome.message)
        };
        format!(
            "{}: {result}, and the answer was {effect}",
            self.method_and_endpoint()
        )
    }

    /// Tells the host that a fault has changed this call.
    fn report_fault_to_host(&self, fault: &ActiveFault, description: String) {
        (self.context.publish)(CallResult::FaultApplied {
            key: fault.key().to_owned(),
            description,
            held: matches!(fault.action(), CallAction::Hold { .. }),
        });
    }

    fn record_fault_effect(&mut self, effect: &str, fault: &ActiveFault) {
        self.fault_effect = Some(format!("{effect} by {:?}", fault.name()));
    }
}

fn find_fault(faults: &[ActiveFault], action: CallAction) -> Option<&ActiveFault> {
    faults.iter().find(|fault| fault.action() == action)
}
