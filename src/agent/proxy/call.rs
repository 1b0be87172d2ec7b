//! One call to etcd, and what a fault changes about it.
//!
//! A complete request is sent to etcd, and its answer awaited, even if kubeadm has given up: this shows what etcd did.

use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use h2::client::SendRequest;
use h2::server::SendResponse;
use h2::{Error, Reason, RecvStream};
use http::{HeaderMap, HeaderValue, Request, Response, response};
use tokio::time::sleep;

use super::body::{Whole, give, pump, whole};
use super::fault_rules::{Act, Entry, Script, Side};
use crate::agent::protocol::CallResult;
use crate::event::EtcdCall;
use crate::sys::clock::Stamp;
use crate::sys::wait::timeout;

/// gRPC's code for a server that is not available.
const UNAVAILABLE: u32 = 14;
/// How long the end of kubeadm's connection may take to be noticed here; a call that was held waits this much longer.
const NOTICED: Duration = Duration::from_millis(100);
/// How long to read the rest of an answer after kubeadm has given up.
const REST: Duration = Duration::from_secs(1);

/// Receives calls and what faults did to them.
pub(super) type Tell = Arc<dyn Fn(CallResult) + Send + Sync>;

/// What all calls on one connection share.
#[derive(Clone)]
pub(super) struct Way {
    /// The member, `10.213.0.2:2379`.
    pub(super) endpoint: String,
    pub(super) upstream: SendRequest<Bytes>,
    pub(super) script: Script,
    pub(super) tell: Tell,
}

/// The result of a call.
struct End {
    answered: Option<u32>,
    said: String,
    disturbed: Option<String>,
    /// The connection to etcd broke. Then kubeadm's connection must break too, without a reset of the stream before.
    broken: bool,
}

/// Makes a call and reports it. Returns `respond` if only the end of kubeadm's connection may end the call.
pub(super) async fn carry(
    request: Request<RecvStream>,
    mut respond: SendResponse<Bytes>,
    way: Way,
) -> Option<SendResponse<Bytes>> {
    let began = Stamp::now();
    let method = request
        .uri()
        .path()
        .rsplit('/')
        .next()
        .unwrap_or_default()
        .to_owned();
    let struck = way.script.strike(&method, &way.endpoint, Side::Request);
    let end = if struck.is_empty() && !way.script.waits_for(&method, &way.endpoint) {
        through(request, &mut respond, way.upstream.clone()).await
    } else {
        disturbed(request, &mut respond, &way, &method, &struck).await
    };
    let End {
        answered,
        said,
        disturbed,
        broken,
    } = end;
    let call = EtcdCall {
        method,
        endpoint: way.endpoint.clone(),
        began,
        ended: Stamp::now(),
        answered,
        said,
        disturbed,
    };
    (way.tell)(CallResult::Proxied { call });
    broken.then_some(respond)
}

/// Copies both directions at the same time, so that streams work too.
async fn through(
    request: Request<RecvStream>,
    respond: &mut SendResponse<Bytes>,
    upstream: SendRequest<Bytes>,
) -> End {
    let (answer, sent) = match send(request, upstream).await {
        Ok(sent) => sent,
        Err(e) => return failed(&e, |reason| respond.send_reset(reason)),
    };
    let down = async {
        match answer.await {
            Ok(answer) => pass_on(answer, respond).await,
            Err(e) => failed(&e, |reason| respond.send_reset(reason)),
        }
    };
    tokio::pin!(down);
    tokio::select! {
        biased;
        end = &mut down => end,
        () = sent => down.await,
    }
}

type Answer = h2::client::ResponseFuture;

/// Sends the request's headers; returns the future answer, and a future that sends the body.
async fn send(
    request: Request<RecvStream>,
    upstream: SendRequest<Bytes>,
) -> Result<(Answer, impl Future<Output = ()>), Error> {
    let (head, body) = request.into_parts();
    let complete = body.is_end_stream();
    let (answer, to) = upstream
        .ready()
        .await?
        .send_request(Request::from_parts(head, ()), complete)?;
    let sent = async move {
        if !complete {
            pump(body, to).await;
        }
    };
    Ok((answer, sent))
}

/// Forwards an answer as it arrives.
async fn pass_on(answer: Response<RecvStream>, respond: &mut SendResponse<Bytes>) -> End {
    let (head, mut body) = answer.into_parts();
    let end = of_status(&head.headers);
    let only_head = body.is_end_stream();
    let sent = respond.send_response(Response::from_parts(head, ()), only_head);
    if only_head {
        return end;
    }
    let Ok(mut to) = sent else {
        return given_up(body).await;
    };
    loop {
        let piece = tokio::select! {
            piece = body.data() => piece,
            _ = poll_fn(|cx| to.poll_reset(cx)) => return given_up(body).await,
        };
        match piece {
            Some(Ok(piece)) => {
                let taken = piece.len();
                if give(piece, &mut to).await.is_err() {
                    return given_up(body).await;
                }
                let _ = body.flow_control().release_capacity(taken);
            }
            Some(Err(e)) => return failed(&e, |reason| to.send_reset(reason)),
            None => break,
        }
    }
    match body.trailers().await {
        Ok(Some(trailers)) => {
            let end = of_status(&trailers);
            let _ = to.send_trailers(trailers);
            end
        }
        Ok(None) => {
            let _ = to.send_data(Bytes::new(), true);
            end
        }
        Err(e) => failed(&e, |reason| to.send_reset(reason)),
    }
}

/// kubeadm has given up after etcd's answer began; the rest of the answer shows the call's result.
async fn given_up(body: RecvStream) -> End {
    let rest = timeout(REST, whole(body))
        .await
        .ok()
        .and_then(Result::ok)
        .and_then(|rest| rest.trailers);
    let end = of_status(&rest.unwrap_or_default());
    End {
        said: with(&end.said, "kubeadm had given up"),
        ..end
    }
}

/// Applies faults to a call. Such calls are short: one request, one answer.
async fn disturbed(
    request: Request<RecvStream>,
    respond: &mut SendResponse<Bytes>,
    way: &Way,
    method: &str,
    struck: &[Entry],
) -> End {
    let words = format!("{method} to {}", way.endpoint);
    let told = |fault: &Entry, how: String, held: bool| {
        (way.tell)(CallResult::Disturbed {
            key: fault.disturb.key.clone(),
            how,
            held,
        })
    };
    let of = |is: fn(&Act) -> bool| struck.iter().filter(move |fault| is(&fault.disturb.act));
    let done = |what: &str, fault: &Entry| Some(format!("{what} by {:?}", fault.disturb.id));
    if let Some(fault) = of(|act| *act == Act::Refuse).next() {
        // an answer before the end of the request would make the request fail with another error
        let _ = whole(request.into_body()).await;
        refuse(
            respond,
            &format!("refused by joinder's fault {:?}", fault.disturb.id),
        );
        told(
            fault,
            format!("{words} was refused and did not reach etcd"),
            false,
        );
        return End {
            answered: None,
            said: "etcd did not see it".into(),
            disturbed: done("refused", fault),
            broken: false,
        };
    }
    let mut was = None;
    for fault in of(|act| *act == Act::Hold { at: Side::Request }) {
        told(
            fault,
            format!("{words} was held before it reached etcd"),
            true,
        );
        fault.lifted.cancelled().await;
        was = done("held before etcd saw it", fault);
        if has_given_up(respond).await {
            let said = "etcd did not see it: kubeadm had given up".to_owned();
            return End {
                answered: None,
                said,
                disturbed: was,
                broken: false,
            };
        }
    }
    let (head, body) = match ask(request, way.upstream.clone()).await {
        Ok(answer) => answer,
        Err(e) => {
            return End {
                disturbed: was,
                ..failed(&e, |reason| respond.send_reset(reason))
            };
        }
    };
    let end = of_status(body.trailers.as_ref().unwrap_or(&head.headers));
    let outcome = match end.answered {
        Some(0) => "etcd had carried it out".to_owned(),
        _ => format!("etcd had answered {}", end.said),
    };
    for fault in struck {
        if let Act::Delay { by } = fault.disturb.act {
            tokio::select! {
                () = sleep(Duration::from_millis(by)) => {}
                () = fault.lifted.cancelled() => {}
            }
            told(
                fault,
                format!("{words}: {outcome}, and the answer was delayed by {by} ms"),
                false,
            );
            was = done("answered late", fault);
        }
    }
    let carried_out = if end.answered == Some(0) {
        way.script.strike(method, &way.endpoint, Side::Answer)
    } else {
        Vec::new()
    };
    let of = |is: fn(&Act) -> bool| {
        carried_out
            .iter()
            .filter(move |fault| is(&fault.disturb.act))
    };
    for fault in of(|act| *act == Act::Hold { at: Side::Answer }) {
        told(
            fault,
            format!("{words}: {outcome}, and the answer was held"),
            true,
        );
        fault.lifted.cancelled().await;
        was = done("its answer held", fault);
    }
    if let Some(fault) = of(|act| *act == Act::DropAnswer).next() {
        told(
            fault,
            format!("{words}: {outcome}, and the answer was dropped"),
            false,
        );
        tokio::select! {
            _ = poll_fn(|cx| respond.poll_reset(cx)) => {}
            () = fault.lifted.cancelled() => respond.send_reset(Reason::CANCEL),
        }
        return End {
            disturbed: done("its answer dropped", fault),
            ..end
        };
    }
    let given = answer(head, body, respond).await;
    let said = if given.is_ok() {
        end.said
    } else {
        with(&end.said, "kubeadm had given up")
    };
    End {
        said,
        disturbed: was,
        ..end
    }
}

/// Sends the request to etcd, and buffers the whole answer.
async fn ask(
    request: Request<RecvStream>,
    upstream: SendRequest<Bytes>,
) -> Result<(response::Parts, Whole), Error> {
    let (answer, sent) = send(request, upstream).await?;
    sent.await;
    let (head, body) = answer.await?.into_parts();
    Ok((head, whole(body).await?))
}

/// Sends a buffered answer to kubeadm.
async fn answer(
    head: response::Parts,
    body: Whole,
    respond: &mut SendResponse<Bytes>,
) -> Result<(), Error> {
    let only_head = body.data.is_empty() && body.trailers.is_none();
    let mut to = respond.send_response(Response::from_parts(head, ()), only_head)?;
    for piece in body.data {
        give(piece, &mut to).await?;
    }
    match body.trailers {
        Some(trailers) => to.send_trailers(trailers),
        None if only_head => Ok(()),
        None => to.send_data(Bytes::new(), true),
    }
}

/// Sends a gRPC answer that has only a status.
fn refuse(respond: &mut SendResponse<Bytes>, why: &str) {
    let mut answer = Response::new(());
    let headers = answer.headers_mut();
    headers.insert("content-type", HeaderValue::from_static("application/grpc"));
    headers.insert("grpc-status", HeaderValue::from(UNAVAILABLE));
    if let Ok(why) = HeaderValue::from_str(why) {
        headers.insert("grpc-message", why);
    }
    let _ = respond.send_response(answer, true);
}

/// Has kubeadm cancelled the call, or exited? Waits a little: a fault that kills kubeadm may end before the proxy has read the end of the
/// connection. On a busy machine, etcd then promoted a learner for a kubeadm that was dead.
async fn has_given_up(respond: &mut SendResponse<Bytes>) -> bool {
    timeout(NOTICED, poll_fn(|cx| respond.poll_reset(cx)))
        .await
        .is_ok()
}

/// A call without an answer. If etcd has reset it, kubeadm's call is reset for the same reason.
fn failed(error: &Error, reset: impl FnOnce(Reason)) -> End {
    if let Some(reason) = error.reason().filter(|_| error.is_reset()) {
        reset(reason);
    }
    End {
        answered: None,
        said: error.to_string(),
        disturbed: None,
        broken: !error.is_reset(),
    }
}

/// gRPC's code and message, from trailers, or from the headers of an answer without a body.
pub(in crate::agent) fn status(headers: &HeaderMap) -> (Option<u32>, String) {
    let text = |name: &str| {
        headers
            .get(name)
            .and_then(|value| value.to_str().ok())
            .unwrap_or_default()
    };
    (
        text("grpc-status").parse().ok(),
        unescaped(text("grpc-message")),
    )
}

fn of_status(headers: &HeaderMap) -> End {
    let (answered, said) = status(headers);
    End {
        answered,
        said,
        disturbed: None,
        broken: false,
    }
}

/// Decodes gRPC messages, which have `%0A` for characters that a header cannot contain.
fn unescaped(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        if let Some(byte) = part
            .get(..2)
            .and_then(|hex| u8::from_str_radix(hex, 16).ok())
        {
            bytes.push(byte);
            bytes.extend(&part.as_bytes()[2..]);
        } else {
            bytes.push(b'%');
            bytes.extend(part.as_bytes());
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

fn with(said: &str, more: &str) -> String {
    if said.is_empty() {
        more.to_owned()
    } else {
        format!("{said}; {more}")
    }
}
