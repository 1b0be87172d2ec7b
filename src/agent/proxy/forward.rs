//! Passes a request on to etcd and its response back to kubeadm: as a stream, or buffered.
//!
//! A complete request is sent to etcd, and its answer awaited, even if kubeadm has given up: this shows what etcd did.

use std::future::poll_fn;
use std::time::Duration;

use bytes::Bytes;
use h2::client::{ResponseFuture, SendRequest};
use h2::server::SendResponse;
use h2::{Error, Reason, RecvStream, SendStream};
use http::{HeaderMap, Request, Response, response};

use super::body::{BufferedBody, copy_body_or_reset, end_body, read_body, send_chunk};
use super::grpc::GrpcStatus;
use crate::sys::wait::timeout;

/// How long to read the rest of a response after kubeadm has given up.
const ABANDONED_RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// How a call ended.
pub(super) struct Outcome {
    /// gRPC's code; `None` if etcd did not answer.
    pub(super) code: Option<u32>,
    pub(super) message: String,
    /// The connection to etcd broke. Then kubeadm's connection must break too, without a reset of the stream before.
    pub(super) is_connection_broken: bool,
}

impl Outcome {
    pub(super) fn not_forwarded(message: &str) -> Self {
        Self {
            code: None,
            message: message.to_owned(),
            is_connection_broken: false,
        }
    }

    /// The outcome of a call that has failed between the proxy and etcd: either etcd has reset the call's HTTP/2 stream, or the whole
    /// connection is broken.
    ///
    /// kubeadm must see the same as without the proxy. So after a reset, `reset_kubeadm_stream` is called with etcd's reason.
    pub(super) fn from_etcd_error(
        error: &Error,
        reset_kubeadm_stream: impl FnOnce(Reason),
    ) -> Self {
        if error.is_reset()
            && let Some(reason) = error.reason()
        {
            reset_kubeadm_stream(reason);
        }
        Self {
            code: None,
            message: error.to_string(),
            is_connection_broken: !error.is_reset(),
        }
    }

    fn from_headers(headers: &HeaderMap) -> Self {
        let GrpcStatus { code, message } = GrpcStatus::from_headers(headers);
        Self {
            code,
            message,
            is_connection_broken: false,
        }
    }

    /// Whether etcd has answered with the status OK.
    pub(super) fn was_executed(&self) -> bool {
        self.code == Some(GrpcStatus::OK)
    }

    pub(super) fn noting_that_kubeadm_gave_up(mut self) -> Self {
        if !self.message.is_empty() {
            self.message.push_str("; ");
        }
        self.message.push_str("kubeadm had given up");
        self
    }
}

/// Forwards a call to etcd and its response to kubeadm, unchanged. Both directions are copied at the same time, so that streaming
/// calls such as `Watch` work too.
pub(super) async fn forward_streaming(
    request: Request<RecvStream>,
    respond: &mut SendResponse<Bytes>,
    etcd: SendRequest<Bytes>,
) -> Outcome {
    let (pending_response, send_request_body) = match start_request(request, etcd).await {
        Ok(started) => started,
        Err(error) => return Outcome::from_etcd_error(&error, |reason| respond.send_reset(reason)),
    };

    let forward_response = async {
        match pending_response.await {
            Ok(response) => stream_response(response, respond).await,
            Err(error) => Outcome::from_etcd_error(&error, |reason| respond.send_reset(reason)),
        }
    };

    // Both run together. The call is over when the response has ended, so if the request ends first, the response is still awaited.
    tokio::pin!(forward_response);
    tokio::select! {
        biased;
        outcome = &mut forward_response => outcome,
        () = send_request_body => forward_response.await,
    }
}

/// Sends the headers of kubeadm's request to etcd. Returns two futures: etcd's response, and one that copies the request's body to
/// etcd.
async fn start_request(
    request: Request<RecvStream>,
    etcd: SendRequest<Bytes>,
) -> Result<(ResponseFuture, impl Future<Output = ()>), Error> {
    let (head, body) = request.into_parts();
    let is_headers_only = body.is_end_stream();

    let mut sender = etcd.ready().await?;
    let (pending_response, to_etcd) =
        sender.send_request(Request::from_parts(head, ()), is_headers_only)?;
    let send_request_body = async move {
        if !is_headers_only {
            copy_body_or_reset(body, to_etcd).await;
        }
    };
    Ok((pending_response, send_request_body))
}

/// Forwards etcd's response to kubeadm as it arrives, and returns its gRPC status. That is in the trailers, or in the headers of a
/// response without a body.
async fn stream_response(
    response: Response<RecvStream>,
    respond: &mut SendResponse<Bytes>,
) -> Outcome {
    let (head, body) = response.into_parts();
    let outcome_in_headers = Outcome::from_headers(&head.headers);
    let is_headers_only = body.is_end_stream();

    let sent_headers = respond.send_response(Response::from_parts(head, ()), is_headers_only);
    if is_headers_only {
        return outcome_in_headers;
    }
    match sent_headers {
        Ok(to_kubeadm) => stream_body(body, to_kubeadm, outcome_in_headers).await,
        // kubeadm has given up on the call.
        Err(_) => read_abandoned_response(body).await,
    }
}

/// Forwards the body and the trailers of etcd's response to kubeadm, and returns how the call has ended. That is the gRPC status in
/// the trailers; a response without trailers has the `outcome_in_headers`.
async fn stream_body(
    mut from_etcd: RecvStream,
    mut to_kubeadm: SendStream<Bytes>,
    outcome_in_headers: Outcome,
) -> Outcome {
    match forward_body(&mut from_etcd, &mut to_kubeadm).await {
        Ok(trailers) => {
            let outcome = match &trailers {
                Some(trailers) => Outcome::from_headers(trailers),
                None => outcome_in_headers,
            };
            let _ = end_body(trailers, &mut to_kubeadm);
            outcome
        }
        Err(Interruption::KubeadmGaveUp) => read_abandoned_response(from_etcd).await,
        Err(Interruption::EtcdFailed(error)) => {
            Outcome::from_etcd_error(&error, |reason| to_kubeadm.send_reset(reason))
        }
    }
}

/// Why a response was not forwarded to its end.
enum Interruption {
    KubeadmGaveUp,
    EtcdFailed(Error),
}

/// Copies the body of etcd's response to kubeadm, chunk by chunk. Returns its trailers, if it has any, without sending them.
async fn forward_body(
    from_etcd: &mut RecvStream,
    to_kubeadm: &mut SendStream<Bytes>,
) -> Result<Option<HeaderMap>, Interruption> {
    loop {
        // kubeadm may reset the stream while etcd is silent.
        let received = tokio::select! {
            received = from_etcd.data() => received,
            _ = poll_fn(|context| to_kubeadm.poll_reset(context)) => {
                return Err(Interruption::KubeadmGaveUp);
            }
        };
        let chunk = match received {
            Some(Ok(chunk)) => chunk,
            Some(Err(error)) => return Err(Interruption::EtcdFailed(error)),
            None => return from_etcd.trailers().await.map_err(Interruption::EtcdFailed),
        };

        let length = chunk.len();
        if send_chunk(chunk, to_kubeadm).await.is_err() {
            return Err(Interruption::KubeadmGaveUp);
        }
        // This lets etcd send as many bytes again.
        let _ = from_etcd.flow_control().release_capacity(length);
    }
}

/// Reads the rest of etcd's response after kubeadm has given up, because its trailers show whether etcd has executed the call.
async fn read_abandoned_response(body: RecvStream) -> Outcome {
    let trailers = match timeout(ABANDONED_RESPONSE_TIMEOUT, read_body(body)).await {
        Ok(Ok(rest)) => rest.trailers.unwrap_or_default(),
        Ok(Err(_)) | Err(_) => HeaderMap::new(),
    };
    Outcome::from_headers(&trailers).noting_that_kubeadm_gave_up()
}

/// A complete response of etcd.
pub(super) struct BufferedResponse {
    head: response::Parts,
    body: BufferedBody,
}

impl BufferedResponse {
    /// Sends kubeadm's whole request to etcd, and then reads the whole response into memory.
    pub(super) async fn fetch(
        request: Request<RecvStream>,
        etcd: SendRequest<Bytes>,
    ) -> Result<Self, Error> {
        let (pending_response, send_request_body) = start_request(request, etcd).await?;
        send_request_body.await;

        let (head, body_stream) = pending_response.await?.into_parts();
        let body = read_body(body_stream).await?;
        Ok(Self { head, body })
    }

    /// The gRPC status of the response: in its trailers, or else in its headers.
    pub(super) fn outcome(&self) -> Outcome {
        Outcome::from_headers(self.body.trailers.as_ref().unwrap_or(&self.head.headers))
    }

    /// Sends the buffered response to kubeadm. Fails if kubeadm has given up.
    pub(super) async fn send(self, respond: &mut SendResponse<Bytes>) -> Result<(), Error> {
        let BufferedBody { chunks, trailers } = self.body;
        let is_headers_only = chunks.is_empty() && trailers.is_none();

        let mut to_kubeadm =
            respond.send_response(Response::from_parts(self.head, ()), is_headers_only)?;
        if is_headers_only {
            return Ok(());
        }

        for chunk in chunks {
            send_chunk(chunk, &mut to_kubeadm).await?;
        }
        end_body(trailers, &mut to_kubeadm)
    }
}
