//! One call to the server, and what a fault changes about it.

use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use h2::client::SendRequest;
use h2::server::SendResponse;
use h2::{Reason, RecvStream};
use http::{Request, Response, StatusCode, header};
use serde_json::json;
use tokio::time::sleep;

use super::api_request::describe_request;
use super::body::{END_OF_STREAM, MORE_FOLLOWS, RequestBody, read_body, send_last_chunk};
use super::fault_rules::{ActiveFault, CallAction, CallStage, FaultRules};
use super::forward::{BufferedResponse, ProxiedOutcome, forward_streaming, pass_on_server_error};
use super::grpc::{GrpcStatus, method_name, status_response};
use super::redirect;
use super::traffic::Traffic;
use crate::protocol::CallResult;
use joinder_model::event::{CallName, KubeadmCall, Server};
use joinder_system::clock::Stamp;
use joinder_system::wait::timeout;

/// How long the end of kubeadm's connection may take to be noticed here; a call that was held waits this much longer.
const DISCONNECT_DETECTION_TIME: Duration = Duration::from_millis(100);

/// Receives calls and what faults did to them.
pub(super) type Publisher = Arc<dyn Fn(CallResult) + Send + Sync>;

/// What all connections of a proxy share.
#[derive(Clone)]
pub(super) struct ProxyState {
    pub(super) traffic: Arc<Traffic>,
    pub(super) faults: FaultRules,
    pub(super) publish: Publisher,
}

impl ProxyState {
    /// Tells the host that something has gone wrong with kubeadm's connection to `endpoint`.
    pub(super) fn report_connection_failure(&self, endpoint: String, reason: String) {
        (self.publish)(CallResult::ProxyConnectionFailed { endpoint, reason });
    }
}

/// What all calls on one connection share.
#[derive(Clone)]
pub(super) struct CallContext {
    /// The server, `10.213.0.2:2379`.
    pub(super) endpoint: String,
    pub(super) sender: SendRequest<Bytes>,
    pub(super) proxy: ProxyState,
}

/// How a call has ended, as far as it matters to its connection.
pub(super) enum CallEnd {
    Finished,
    /// The connection to the server broke during the call. Dropping this handle would reset kubeadm's stream. It is kept instead, so that
    /// kubeadm sees its connection end, as it would without the proxy.
    ServerConnectionBroken(SendResponse<Bytes>),
}

/// Forwards one call from kubeadm to the server, applies the faults that select it, and reports the call to the host.
pub(super) async fn handle_call(
    request: Request<RecvStream>,
    respond: SendResponse<Bytes>,
    context: CallContext,
) -> CallEnd {
    let began = Stamp::now();
    let server = context.proxy.traffic.server();
    let Ok((name, request)) = identify_call(server, request).await else {
        // kubeadm has given up before it had sent the whole request.
        return CallEnd::Finished;
    };

    let mut call = ProxiedCall {
        name,
        respond,
        context,
        disturbance: None,
    };
    let outcome = call.forward(request).await;

    let record = KubeadmCall {
        method: call.name.to_string(),
        endpoint: call.context.endpoint,
        began,
        ended: Stamp::now(),
        status_code: outcome.code,
        message: outcome.message,
        disturbance: call.disturbance,
    };
    (call.context.proxy.publish)(CallResult::ProxiedCall { call: record });

    if outcome.is_connection_broken {
        // The caller keeps the stream open, so that kubeadm sees its connection end and not a reset of this one call.
        CallEnd::ServerConnectionBroken(call.respond)
    } else {
        CallEnd::Finished
    }
}

/// Determines the name of a call, such as `MemberAdd` or `create configmaps/kubeadm-config`, and returns it together
/// with the request. A request to the API server is read to its end first, because the name of its object may be in the
/// body.
async fn identify_call(
    server: Server,
    request: Request<RecvStream>,
) -> Result<(CallName, Request<RequestBody>), h2::Error> {
    if server == Server::Etcd {
        let name = CallName::Etcd(method_name(&request));
        return Ok((name, request.map(RequestBody::Stream)));
    }

    let (head, stream) = request.into_parts();
    let body = read_body(stream).await?.chunks.concat();
    let name = CallName::Api(describe_request(&head.method, &head.uri, &body));
    let request = Request::from_parts(head, RequestBody::Complete(body.into()));
    Ok((name, request))
}

struct ProxiedCall {
    name: CallName,
    respond: SendResponse<Bytes>,
    context: CallContext,
    /// What the last fault did to this call, and which fault it was.
    disturbance: Option<String>,
}

impl ProxiedCall {
    /// Forwards the call to the server and the answer to kubeadm. A workflow may have set faults, which disturb certain calls on
    /// purpose. If no fault applies to this request or can apply to its answer, both are streamed unchanged.
    async fn forward(&mut self, request: Request<RequestBody>) -> ProxiedOutcome {
        let endpoint = &self.context.endpoint;
        let faults = self.context.proxy.faults.clone();
        let call_faults =
            faults.count_call_and_find_faults(&self.name, endpoint, CallStage::Request);

        // A fault may change this answer, or may only become active once the server has executed this call.
        let must_see_answer = faults.may_change_answer(&self.name, endpoint)
            || faults.is_any_activated_by(&self.name);
        if call_faults.is_empty() && !must_see_answer {
            let sender = self.context.sender.clone();
            forward_streaming(self.server(), request, &mut self.respond, sender).await
        } else {
            self.forward_with_faults(request, &call_faults).await
        }
    }

    /// Forwards a call to the server, and disturbs it on purpose. The `call_faults` were chosen for this call when its
    /// request arrived. They may refuse the request, hold it back until the fault ends, or delay the answer.
    ///
    /// The server's answer is read into memory, which is possible because faults only apply to calls with one request
    /// and one answer.
    async fn forward_with_faults(
        &mut self,
        request: Request<RequestBody>,
        call_faults: &[ActiveFault],
    ) -> ProxiedOutcome {
        for fault in call_faults {
            match fault.action() {
                CallAction::Refuse => {
                    let no_status = None;
                    return self.refuse(request, fault, no_status).await;
                }
                CallAction::RefuseWith { status } => {
                    return self.refuse(request, fault, Some(status)).await;
                }
                CallAction::RefuseConnections => return self.break_connection(fault).await,
                // These do not end the call. They are applied below, or to the answer.
                CallAction::Hold { .. } | CallAction::Delay { .. } | CallAction::DropAnswer => {}
            }
        }

        for fault in faults_that_hold(call_faults, CallStage::Request) {
            self.hold_request(fault).await;
            if self.has_kubeadm_given_up().await {
                let message = format!("{}: kubeadm had given up", self.describe_not_forwarded());
                return ProxiedOutcome::not_forwarded(&message);
            }
        }

        match BufferedResponse::fetch(request, self.context.sender.clone()).await {
            Ok(response) => self.answer_with_faults(response, call_faults).await,
            Err(error) => pass_on_server_error(&error, &mut self.respond),
        }
    }

    fn server(&self) -> Server {
        self.name.server()
    }

    fn describe_not_forwarded(&self) -> String {
        format!("{} did not see it", self.server())
    }

    /// Passes the server's response on to kubeadm, and disturbs it on purpose. Faults may delay it for a fixed time,
    /// then hold it back until they end, and then drop it.
    ///
    /// The faults that delay it are among the `call_faults`, which were chosen when the request arrived. The others are
    /// only chosen now, because they apply only to calls that the server has executed.
    async fn answer_with_faults(
        &mut self,
        response: BufferedResponse,
        call_faults: &[ActiveFault],
    ) -> ProxiedOutcome {
        let outcome = response.outcome(self.server());
        for fault in call_faults {
            if let CallAction::Delay { millis } = fault.action() {
                self.delay_answer(fault, millis, &outcome).await;
            }
        }

        let answer_faults = self.choose_answer_faults(&outcome);
        for fault in faults_that_hold(&answer_faults, CallStage::Answer) {
            self.hold_answer(fault, &outcome).await;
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

    /// Returns the faults that must disturb this answer of the server. A fault may be meant for the nth answer only, so
    /// each answer is counted, provided that the server has executed the call.
    fn choose_answer_faults(&self, outcome: &ProxiedOutcome) -> Vec<ActiveFault> {
        if !outcome.was_executed {
            return Vec::new();
        }

        let faults = &self.context.proxy.faults;
        let endpoint = &self.context.endpoint;
        let applying = faults.count_call_and_find_faults(&self.name, endpoint, CallStage::Answer);
        // Some faults begin only after a certain call. They are activated last, so that they do not count that call.
        faults.activate_faults_waiting_for(&self.name);
        applying
    }

    /// Answers kubeadm with an error, as `fault` demands, without calling the server. `status` is the gRPC or HTTP code
    /// of the error; the default is `Unavailable` for etcd, and 500 for the API server.
    async fn refuse(
        &mut self,
        request: Request<RequestBody>,
        fault: &ActiveFault,
        status: Option<u16>,
    ) -> ProxiedOutcome {
        // The request is read to its end first, because an earlier answer would make it fail with another error.
        request.into_body().discard().await;

        // This is published before kubeadm gets the answer, because kubeadm may then exit, which ends the fault.
        let server = self.server();
        let call = self.method_and_endpoint();
        self.publish_fault_applied(
            fault,
            format!("{call} was refused and did not reach {server}"),
        );
        self.set_disturbance("refused", fault);

        let message = format!("refused by joinder's fault {:?}", fault.name());
        // Sending only fails if kubeadm has already given up on the call.
        let _ = match server {
            Server::Etcd => send_etcd_error(&mut self.respond, status, &message),
            Server::ApiServer => send_api_error(&mut self.respond, status, &message).await,
        };
        ProxiedOutcome::not_forwarded(&self.describe_not_forwarded())
    }

    /// Breaks this call's connection, and adds a firewall rule that refuses new ones until the fault ends.
    async fn break_connection(&mut self, fault: &ActiveFault) -> ProxiedOutcome {
        let proxy = &self.context.proxy;
        match redirect::refuse_connections(&proxy.traffic, fault.rule()).await {
            Ok(()) => {
                let call = self.method_and_endpoint();
                let description =
                    format!("{call} lost its connection, and new connections are refused");
                self.publish_fault_applied(fault, description);
            }
            Err(error) => {
                let reason = format!("new connections cannot be refused: {error}");
                proxy.report_connection_failure(self.context.endpoint.clone(), reason);
            }
        }
        if fault.has_ended() {
            // The fault has ended while the firewall rule was being added, so that rule must be removed here.
            let _ = redirect::allow_connections(fault.rule()).await;
        }

        self.set_disturbance("its connection broken", fault);
        ProxiedOutcome {
            is_connection_broken: true,
            ..ProxiedOutcome::not_forwarded(&self.describe_not_forwarded())
        }
    }

    /// Keeps the request from the server until the fault ends.
    async fn hold_request(&mut self, fault: &ActiveFault) {
        let description = format!(
            "{} was held before it reached {}",
            self.method_and_endpoint(),
            self.server()
        );
        self.publish_fault_applied(fault, description);

        fault.wait_until_ended().await;
        let effect = format!("held before {} saw it", self.server());
        self.set_disturbance(&effect, fault);
    }

    /// Keeps the server's answer from kubeadm for `millis`, or until the fault ends.
    async fn delay_answer(&mut self, fault: &ActiveFault, millis: u64, outcome: &ProxiedOutcome) {
        tokio::select! {
            () = sleep(Duration::from_millis(millis)) => {}
            () = fault.wait_until_ended() => {}
        }

        let description = self.describe_answer(outcome, &format!("delayed by {millis} ms"));
        self.publish_fault_applied(fault, description);
        self.set_disturbance("answered late", fault);
    }

    /// Keeps the server's answer from kubeadm until the fault ends.
    async fn hold_answer(&mut self, fault: &ActiveFault, outcome: &ProxiedOutcome) {
        self.publish_fault_applied(fault, self.describe_answer(outcome, "held"));

        fault.wait_until_ended().await;
        self.set_disturbance("its answer held", fault);
    }

    /// Sends kubeadm no answer. Waits until kubeadm gives up and resets the stream, or until the fault ends, and then resets it.
    async fn drop_answer(&mut self, fault: &ActiveFault, outcome: &ProxiedOutcome) {
        self.publish_fault_applied(fault, self.describe_answer(outcome, "dropped"));

        tokio::select! {
            _ = poll_fn(|context| self.respond.poll_reset(context)) => {}
            () = fault.wait_until_ended() => self.respond.send_reset(Reason::CANCEL),
        }
        self.set_disturbance("its answer dropped", fault);
    }

    /// Whether kubeadm has cancelled the call, or has exited. It waits briefly for that: a fault that kills kubeadm may end before
    /// the proxy has noticed the closed connection, and the server would then promote a learner for a kubeadm that is dead.
    async fn has_kubeadm_given_up(&mut self) -> bool {
        let reset = poll_fn(|context| self.respond.poll_reset(context));
        timeout(DISCONNECT_DETECTION_TIME, reset).await.is_ok()
    }

    fn method_and_endpoint(&self) -> String {
        format!("{} to {}", self.name, self.context.endpoint)
    }

    /// Describes what the server did with the call and what a fault did to the answer. `effect` completes "the answer was …".
    fn describe_answer(&self, outcome: &ProxiedOutcome, effect: &str) -> String {
        let server = self.server();
        // A successful answer of etcd has no message to quote.
        let result = if server == Server::Etcd && outcome.was_executed {
            "etcd had carried it out".to_owned()
        } else {
            format!("{server} had answered {}", outcome.message)
        };
        format!(
            "{}: {result}, and the answer was {effect}",
            self.method_and_endpoint()
        )
    }

    /// Tells the host that a fault has changed this call.
    fn publish_fault_applied(&self, fault: &ActiveFault, description: String) {
        (self.context.proxy.publish)(CallResult::FaultApplied {
            key: fault.key().to_owned(),
            description,
            held: matches!(fault.action(), CallAction::Hold { .. }),
        });
    }

    /// Notes what `fault` has done, for the record that is published when the call ends.
    fn set_disturbance(&mut self, effect: &str, fault: &ActiveFault) {
        self.disturbance = Some(format!("{effect} by {:?}", fault.name()));
    }
}

/// Answers kubeadm with an error, as etcd does. `code` is the gRPC status, `Unavailable` by default.
fn send_etcd_error(
    respond: &mut SendResponse<Bytes>,
    code: Option<u16>,
    message: &str,
) -> Result<(), h2::Error> {
    let code = code.map_or(GrpcStatus::UNAVAILABLE, u32::from);
    respond.send_response(status_response(code, message), END_OF_STREAM)?;
    Ok(())
}

/// Answers kubeadm with an error in a `Status` object, as the API server does. `code` is the HTTP status, 500 by
/// default.
///
/// The response has no `Retry-After` header, which would make the client library retry and hide the error from kubeadm.
async fn send_api_error(
    respond: &mut SendResponse<Bytes>,
    code: Option<u16>,
    message: &str,
) -> Result<(), h2::Error> {
    let status = code
        .and_then(|code| StatusCode::from_u16(code).ok())
        .unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    // Without a `reason`, clients go by the code.
    let object = json!({
        "kind": "Status", "apiVersion": "v1", "status": "Failure", "message": message, "code": status.as_u16(),
    });

    let mut response = Response::new(());
    *response.status_mut() = status;
    let json_type = header::HeaderValue::from_static("application/json");
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, json_type);

    let mut body = respond.send_response(response, MORE_FOLLOWS)?;
    send_last_chunk(object.to_string().into(), &mut body).await
}

fn faults_that_hold(faults: &[ActiveFault], stage: CallStage) -> Vec<&ActiveFault> {
    faults.iter().filter(|fault| fault.holds(stage)).collect()
}

fn find_fault(faults: &[ActiveFault], action: CallAction) -> Option<&ActiveFault> {
    faults.iter().find(|fault| fault.action() == action)
}
