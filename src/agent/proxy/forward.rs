//! Passes a request on to etcd and its response back to kubeadm: as a stream, or buffered.
//!
//! A complete request is sent to etcd, and its answer awaited, even if kubeadm has given up: this shows what etcd did.

use std::future::poll_fn;
use std::time::Duration;

use bytes::Bytes;
use h2::client::{ResponseFuture, SendRequest};
use h2::server::SendResponse;
use h2::{Error, Reason, RecvStream};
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

    /// A call without an answer. If etcd has reset it, kubeadm's call is reset for the same reason.
    pub(super) fn propagate_error(error: &Error, reset_call: impl FnOnce(Reason)) -> Self {
        if error.is_reset()
            && let Some(reason) = error.reason()
        {
            reset_call(reason);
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

/// Copies both directions at the same time, so that streams work too.
pub(super) async fn forward_streaming(
    request: Request<RecvStream>,
    respond: &mut SendResponse<Bytes>,
    etcd: SendRequest<Bytes>,
) -> Outcome {
    let (response, upload) = match start_request(request, etcd).await {
        Ok(started) => started,
        Err(error) => return Outcome::propagate_error(&error, |reason| respond.send_reset(reason)),
    };

    let download = async {
        match response.await {
            Ok(response) => stream_response(response, respond).await,
            Err(error) => Outcome::propagate_error(&error, |reason| respond.send_reset(reason)),
        }
    };
    tokio::pin!(download);
    tokio::select! {
        biased;
        outcome = &mut download => outcome,
        () = upload => download.await,
    }
}

/// Sends the request's headers; returns the future response, and a future that sends the body.
async fn start_request(
    request: Request<RecvStream>,
    etcd: SendRequest<Bytes>,
) -> Result<(ResponseFuture, impl Future<Output = ()>), Error> {
    let (head, body) = request.into_parts();
    let is_headers_only = body.is_end_stream();

    let mut etcd = etcd.ready().await?;
    let (response, to_etcd) = etcd.send_request(Request::from_parts(head, ()), is_headers_only)?;
    let upload = async move {
        if !is_headers_only {
            copy_body_or_reset(body, to_etcd).await;
        }
    };
    Ok((response, upload))
}

/// Forwards a response as it arrives.
async fn stream_response(
    response: Response<RecvStream>,
    respond: &mut SendResponse<Bytes>,
) -> Outcome {
    let (head, mut body) = response.into_parts();
    let outcome_in_headers = Outcome::from_headers(&head.headers);
    let is_headers_only = body.is_end_stream();

    let sent = respond.send_response(Response::from_parts(head, ()), is_headers_only);
    if is_headers_only {
        return outcome_in_headers;
    }
    let Ok(mut to_kubeadm) = sent else {
        return read_abandoned_response(body).await;
    };

    loop {
        let next = tokio::select! {
            next = body.data() => next,
            _ = poll_fn(|context| to_kubeadm.poll_reset(context)) => {
                return read_abandoned_response(body).await;
            }
        };
        let chunk = match next {
            Some(Ok(chunk)) => chunk,
            Some(Err(error)) => {
                return Outcome::propagate_error(&error, |reason| to_kubeadm.send_reset(reason));
            }
            None => break,
        };

        let length = chunk.len();
        if send_chunk(chunk, &mut to_kubeadm).await.is_err() {
            return read_abandoned_response(body).await;
        }
        let _ = body.flow_control().release_capacity(length);
    }

    match body.trailers().await {
        Ok(trailers) => {
            let outcome = trailers
                .as_ref()
                .map_or(outcome_in_headers, Outcome::from_headers);
            let _ = end_body(trailers, &mut to_kubeadm);
            outcome
        }
        Err(error) => Outcome::propagate_error(&error, |reason| to_kubeadm.send_reset(reason)),
    }
}

/// kubeadm has given up after etcd's response began; the rest of the response shows the call's result.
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
    /// Sends the request to etcd, and reads the response.
    pub(super) async fn fetch(
        request: Request<RecvStream>,
        etcd: SendRequest<Bytes>,
    ) -> Result<Self, Error> {
        let (response, upload) = start_request(request, etcd).await?;
        upload.await;

        let (head, body) = response.await?.into_parts();
        let body = read_body(body).await?;
        Ok(Self { head, body })
    }

    pub(super) fn outcome(&self) -> Outcome {
        Outcome::from_headers(self.body.trailers.as_ref().unwrap_or(&self.head.headers))
    }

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
