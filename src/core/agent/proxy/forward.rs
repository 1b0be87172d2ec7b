//! Passes a request on to the server and its response back to kubeadm: as a stream, or buffered.
//!
//! A complete request is sent to the server, and its answer awaited, even if kubeadm has given up: this shows what the server did.

use std::future::poll_fn;
use std::time::Duration;

use bytes::Bytes;
use h2::client::{ResponseFuture, SendRequest};
use h2::server::SendResponse;
use h2::{Error, Reason, RecvStream, SendStream};
use http::{HeaderMap, Request, Response, StatusCode, response};

use super::body::{BufferedBody, RequestBody, end_body, read_body, send_chunk};
use super::grpc::GrpcStatus;
use joinder_model::event::Server;
use joinder_system::wait::timeout;

/// How long to read the rest of a response after kubeadm has given up.
const ABANDONED_RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// How a call ended.
pub(super) struct ProxiedOutcome {
    /// gRPC's code from etcd, or HTTP's from the API server; `None` if the server did not answer.
    pub(super) code: Option<u32>,
    pub(super) message: String,
    /// etcd has answered OK, or the API server has given an answer that another attempt would get too, such as "not found".
    pub(super) was_executed: bool,
    /// The connection to the server broke. Then kubeadm's connection must break too, without a reset of the stream before.
    pub(super) is_connection_broken: bool,
}

impl ProxiedOutcome {
    pub(super) fn not_forwarded(message: &str) -> Self {
        Self {
            code: None,
            message: message.to_owned(),
            was_executed: false,
            is_connection_broken: false,
        }
    }

    /// The outcome of a call that has failed between the proxy and the server: either the server has reset the call's
    /// HTTP/2 stream, or the whole connection is broken.
    fn from_server_error(error: &Error) -> Self {
        Self {
            code: None,
            message: error.to_string(),
            was_executed: false,
            is_connection_broken: !error.is_reset(),
        }
    }

    /// Returns the outcome that the headers of a response show. For etcd this is provisional, because its status
    /// usually comes later, in the trailers.
    fn from_head(server: Server, head: &response::Parts) -> Self {
        match server {
            Server::Etcd => Self::from_grpc(&head.headers),
            Server::ApiServer => Self::from_http(head.status),
        }
    }

    fn from_grpc(headers: &HeaderMap) -> Self {
        let GrpcStatus { code, message } = GrpcStatus::from_headers(headers);
        Self {
            code,
            message,
            was_executed: code == Some(GrpcStatus::OK),
            is_connection_broken: false,
        }
    }

    /// Returns the outcome of a call that the API server has answered with `status`. The call counts as executed unless
    /// another attempt might get a different answer, as after a server error or "too many requests".
    fn from_http(status: StatusCode) -> Self {
        Self {
            code: Some(status.as_u16().into()),
            message: status.to_string(),
            was_executed: !status.is_server_error() && status != StatusCode::TOO_MANY_REQUESTS,
            is_connection_broken: false,
        }
    }

    /// Replaces this outcome with the gRPC status in the response's trailers, if the response has trailers.
    fn with_trailers(self, trailers: Option<&HeaderMap>) -> Self {
        trailers.map_or(self, Self::from_grpc)
    }

    pub(super) fn noting_that_kubeadm_gave_up(mut self) -> Self {
        if !self.message.is_empty() {
            self.message.push_str("; ");
        }
        self.message.push_str("kubeadm had given up");
        self
    }
}

/// Forwards a call to the server and its response to kubeadm, unchanged. Both directions are copied at the same time, so that streaming
/// calls such as `Watch` work too.
pub(super) async fn forward_streaming(
    server: Server,
    request: Request<RequestBody>,
    respond: &mut SendResponse<Bytes>,
    sender: SendRequest<Bytes>,
) -> ProxiedOutcome {
    let (pending_response, body_upload) = match send_request_headers(request, sender).await {
        Ok(started) => started,
        Err(error) => return pass_on_server_error(&error, respond),
    };

    let forward_response = async {
        match pending_response.await {
            Ok(response) => stream_response(server, response, respond).await,
            Err(error) => pass_on_server_error(&error, respond),
        }
    };
    run_with_side_task(forward_response, body_upload).await
}

/// Runs two futures together until `main` ends. `side_task` may end earlier, and is dropped if it has not.
pub(super) async fn run_with_side_task<T>(
    main: impl Future<Output = T>,
    side_task: impl Future<Output = ()>,
) -> T {
    tokio::pin!(main);
    tokio::select! {
        biased;
        result = &mut main => result,
        () = side_task => main.await,
    }
}

/// Ends a call that has failed between the proxy and the server before kubeadm has got the headers of a response. If
/// the server has reset the call's stream, kubeadm's stream is reset too.
pub(super) fn pass_on_server_error(
    error: &Error,
    respond: &mut SendResponse<Bytes>,
) -> ProxiedOutcome {
    if let Some(reason) = reset_reason(error) {
        respond.send_reset(reason);
    }
    ProxiedOutcome::from_server_error(error)
}

/// The reason with which the server has reset a call's stream. `None` for other errors, such as a broken connection.
fn reset_reason(error: &Error) -> Option<Reason> {
    if error.is_reset() {
        error.reason()
    } else {
        None
    }
}

/// Sends the headers of kubeadm's request to the server. Returns two futures: the server's response, and the upload of
/// the request's body.
async fn send_request_headers(
    request: Request<RequestBody>,
    sender: SendRequest<Bytes>,
) -> Result<(ResponseFuture, impl Future<Output = ()>), Error> {
    let (head, body) = request.into_parts();
    let is_headers_only = body.is_empty();

    let mut sender = sender.ready().await?;
    let (pending_response, to_server) =
        sender.send_request(Request::from_parts(head, ()), is_headers_only)?;
    let body_upload = async move {
        if !is_headers_only {
            body.send(to_server).await;
        }
    };
    Ok((pending_response, body_upload))
}

/// Forwards the server's response to kubeadm as it arrives, and returns how the call has ended. The status is taken
/// from the trailers, or from the headers if the response has no trailers.
async fn stream_response(
    server: Server,
    response: Response<RecvStream>,
    respond: &mut SendResponse<Bytes>,
) -> ProxiedOutcome {
    let (head, body) = response.into_parts();
    let outcome_in_headers = ProxiedOutcome::from_head(server, &head);
    let is_headers_only = body.is_end_stream();

    let sent_headers = respond.send_response(Response::from_parts(head, ()), is_headers_only);
    if is_headers_only {
        // The headers hold the whole answer, as with most gRPC errors, so the outcome is known even if sending failed.
        return outcome_in_headers;
    }
    match sent_headers {
        Ok(to_kubeadm) => stream_body(body, to_kubeadm, outcome_in_headers).await,
        // kubeadm has given up on the call.
        Err(_) => read_abandoned_response(body, outcome_in_headers).await,
    }
}

/// Forwards the body and the trailers of the server's response to kubeadm, and returns how the call has ended. That is the status in
/// the trailers; a response without trailers has the `outcome_in_headers`.
async fn stream_body(
    mut from_server: RecvStream,
    mut to_kubeadm: SendStream<Bytes>,
    outcome_in_headers: ProxiedOutcome,
) -> ProxiedOutcome {
    match forward_body(&mut from_server, &mut to_kubeadm).await {
        Ok(trailers) => {
            let outcome = outcome_in_headers.with_trailers(trailers.as_ref());
            // An error means that kubeadm has gone, which does not change what the server has answered.
            let _ = end_body(trailers, &mut to_kubeadm);
            outcome
        }
        Err(Interruption::KubeadmGaveUp) => {
            // The trailers still show whether the server has executed the call.
            read_abandoned_response(from_server, outcome_in_headers).await
        }
        Err(Interruption::ServerFailed(error)) => {
            // kubeadm must see the same as without the proxy.
            if let Some(reason) = reset_reason(&error) {
                to_kubeadm.send_reset(reason);
            }
            ProxiedOutcome::from_server_error(&error)
        }
    }
}

/// Why a response was not forwarded to its end.
enum Interruption {
    KubeadmGaveUp,
    ServerFailed(Error),
}

/// Copies the body of the server's response to kubeadm, chunk by chunk. Returns its trailers, if it has any, without sending them.
async fn forward_body(
    from_server: &mut RecvStream,
    to_kubeadm: &mut SendStream<Bytes>,
) -> Result<Option<HeaderMap>, Interruption> {
    while let Some(chunk) = next_chunk_unless_kubeadm_resets(from_server, to_kubeadm).await? {
        let length = chunk.len();
        if send_chunk(chunk, to_kubeadm).await.is_err() {
            return Err(Interruption::KubeadmGaveUp);
        }
        // This lets the server send as many bytes again.
        let _ = from_server.flow_control().release_capacity(length);
    }

    from_server
        .trailers()
        .await
        .map_err(Interruption::ServerFailed)
}

/// Waits for the next chunk of the server's response, or `None` at its end. kubeadm may reset its stream meanwhile.
async fn next_chunk_unless_kubeadm_resets(
    from_server: &mut RecvStream,
    to_kubeadm: &mut SendStream<Bytes>,
) -> Result<Option<Bytes>, Interruption> {
    tokio::select! {
        received = from_server.data() => received.transpose().map_err(Interruption::ServerFailed),
        _ = poll_fn(|context| to_kubeadm.poll_reset(context)) => Err(Interruption::KubeadmGaveUp),
    }
}

/// Reads the rest of the server's response after kubeadm has given up, because its trailers show whether the server has executed the call.
async fn read_abandoned_response(
    body: RecvStream,
    outcome_in_headers: ProxiedOutcome,
) -> ProxiedOutcome {
    let trailers = match timeout(ABANDONED_RESPONSE_TIMEOUT, read_body(body)).await {
        Ok(Ok(rest)) => rest.trailers,
        Ok(Err(_)) | Err(_) => None,
    };
    outcome_in_headers
        .with_trailers(trailers.as_ref())
        .noting_that_kubeadm_gave_up()
}

/// A complete response of the server.
pub(super) struct BufferedResponse {
    head: response::Parts,
    body: BufferedBody,
}

impl BufferedResponse {
    /// Sends kubeadm's whole request to the server, and then reads the whole response into memory.
    pub(super) async fn fetch(
        request: Request<RequestBody>,
        sender: SendRequest<Bytes>,
    ) -> Result<Self, Error> {
        let (pending_response, body_upload) = send_request_headers(request, sender).await?;
        body_upload.await;

        let (head, body_stream) = pending_response.await?.into_parts();
        let body = read_body(body_stream).await?;
        Ok(Self { head, body })
    }

    /// The status of the response: in its trailers, or else in its headers.
    pub(super) fn outcome(&self, server: Server) -> ProxiedOutcome {
        ProxiedOutcome::from_head(server, &self.head).with_trailers(self.body.trailers.as_ref())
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
