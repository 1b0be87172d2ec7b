//! Calls to the container runtime, over the CRI.

use std::io;

use bytes::{Buf, Bytes, BytesMut};
use h2::RecvStream;
use h2::client::{self, SendRequest};
use hyper::{Request, Response};
use thiserror::Error;
use tokio::net::UnixStream;

use super::proxy::{END_OF_STREAM, GrpcStatus, MORE_FOLLOWS, read_body};

/// Exists in each version of the CRI since Kubernetes 1.26, and needs no pod.
const VERSION_URL: &str = "http://localhost/runtime.v1.RuntimeService/Version";
const EVENTS_URL: &str = "http://localhost/runtime.v1.RuntimeService/GetContainerEvents";
/// gRPC's frame around a message without fields: not compressed, no bytes.
const EMPTY_MESSAGE: [u8; 5] = [0; 5];

#[derive(Debug, Error)]
#[error("{socket}: {source}")]
pub(super) struct CriError {
    socket: String,
    source: CallError,
}

#[derive(Debug, Error)]
enum CallError {
    #[error(transparent)]
    Connect(#[from] io::Error),
    #[error(transparent)]
    InvalidRequest(#[from] http::Error),
    #[error(transparent)]
    Http2(#[from] h2::Error),
    #[error("the connection ended")]
    ConnectionClosed,
    #[error("the connection ended: {0}")]
    ConnectionFailed(#[source] h2::Error),
    #[error("{message}")]
    Refused { message: String },
    #[error("gRPC status {code}")]
    RefusedWithoutMessage { code: u32 },
    #[error("no gRPC status")]
    NoStatus,
}

/// Checks that the container runtime at this Unix socket answers a call of the CRI. containerd listens before its CRI is ready; if kubeadm
/// starts in between, its preflight checks fail with "server is not initialized yet".
pub(super) async fn check_ready(socket: &str) -> Result<(), CriError> {
    call(socket, VERSION_URL, |response| async {
        require_ok(read_status(response).await?)
    })
    .await
}

/// Passes on each encoded `ContainerEventResponse`, until the runtime ends the stream.
pub(super) async fn follow_container_events(
    socket: &str,
    mut on_message: impl FnMut(Bytes),
) -> Result<(), CriError> {
    call(socket, EVENTS_URL, |response| async move {
        let mut body = response.into_body();
        let mut received = BytesMut::new();
        while let Some(chunk) = body.data().await.transpose()? {
            body.flow_control().release_capacity(chunk.len())?;
            received.extend(chunk);
            while let Some(message) = take_message(&mut received) {
                on_message(message);
            }
        }
        Ok(())
    })
    .await
}

/// `None` until the first message is complete. Its frame has one byte of flags, and then its length.
fn take_message(received: &mut BytesMut) -> Option<Bytes> {
    let length = received.get(1..EMPTY_MESSAGE.len())?.get_u32() as usize;
    let frame_length = EMPTY_MESSAGE.len() + length;
    (received.len() >= frame_length).then(|| {
        received
            .split_to(frame_length)
            .split_off(EMPTY_MESSAGE.len())
            .freeze()
    })
}

/// Calls a gRPC method whose request has no fields.
async fn call<Reading: Future<Output = Result<(), CallError>>>(
    socket: &str,
    url: &str,
    read: impl FnOnce(Response<RecvStream>) -> Reading,
) -> Result<(), CriError> {
    let exchange = async {
        let stream = UnixStream::connect(socket).await?;
        let (sender, connection) = client::handshake(stream).await?;
        // A gRPC call is an HTTP/2 POST with these two headers.
        let request = Request::post(url)
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())?;

        // `connection` must be polled to transfer the bytes. If it ends first, no answer can come.
        tokio::select! {
            result = async { read(send_empty_message(sender, request).await?).await } => result,
            ended = connection => match ended {
                Ok(()) => Err(CallError::ConnectionClosed),
                Err(error) => Err(CallError::ConnectionFailed(error)),
            },
        }
    };
    exchange.await.map_err(|source| CriError {
        socket: socket.to_owned(),
        source,
    })
}

fn require_ok(status: GrpcStatus) -> Result<(), CallError> {
    let GrpcStatus { code, message } = status;
    match code {
        Some(GrpcStatus::OK) => Ok(()),
        Some(code) if message.is_empty() => Err(CallError::RefusedWithoutMessage { code }),
        Some(_) => Err(CallError::Refused { message }),
        None => Err(CallError::NoStatus),
    }
}

async fn send_empty_message(
    sender: SendRequest<Bytes>,
    request: Request<()>,
) -> Result<Response<RecvStream>, h2::Error> {
    let (pending_response, mut request_body) =
        sender.ready().await?.send_request(request, MORE_FOLLOWS)?;
    request_body.send_data(Bytes::from_static(&EMPTY_MESSAGE), END_OF_STREAM)?;
    pending_response.await
}

async fn read_status(response: Response<RecvStream>) -> Result<GrpcStatus, h2::Error> {
    // gRPC puts the status into the headers if the response has no body, and otherwise into the trailers.
    let status_in_headers = GrpcStatus::from_headers(response.headers());
    if status_in_headers.code.is_some() {
        return Ok(status_in_headers);
    }

    let body = read_body(response.into_body()).await?;
    Ok(GrpcStatus::from_headers(&body.trailers.unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use hyper::{HeaderMap, Response};
    use tokio::net::UnixListener;

    use super::*;

    #[derive(Clone, Copy)]
    enum StatusIn {
        Headers,
        Trailers,
    }

    /// A runtime that answers each call of one client with this status.
    async fn serve_runtime(listener: UnixListener, status: HeaderMap, position: StatusIn) {
        let (stream, _) = listener.accept().await.expect("a caller");
        let mut server = h2::server::handshake(stream).await.expect("a handshake");

        while let Some(Ok((request, mut respond))) = server.accept().await {
            assert_eq!(request.uri().path(), "/runtime.v1.RuntimeService/Version");
            let mut response = Response::new(());
            match position {
                StatusIn::Headers => {
                    *response.headers_mut() = status.clone();
                    respond.send_response(response, true).expect("sent");
                }
                StatusIn::Trailers => {
                    let mut body = respond.send_response(response, false).expect("sent");
                    body.send_data(Bytes::from_static(&EMPTY_MESSAGE), false)
                        .expect("sent");
                    body.send_trailers(status.clone()).expect("sent");
                }
            }
        }
    }

    /// The error's text, if a runtime with this status is not ready.
    async fn readiness_error(code: &str, message: &str, position: StatusIn) -> Option<String> {
        let folder = tempfile::tempdir().expect("a folder");
        let socket = folder.path().join("cri.sock").display().to_string();
        let listener = UnixListener::bind(&socket).expect("a socket");

        let mut status = HeaderMap::new();
        status.insert("grpc-status", code.parse().expect("a value"));
        status.insert("grpc-message", message.parse().expect("a value"));

        let error = tokio::select! {
            result = check_ready(&socket) => result.err()?,
            () = serve_runtime(listener, status, position) => panic!("the runtime went away first"),
        };
        Some(error.to_string().replace(&socket, "SOCKET"))
    }

    #[tokio::test]
    async fn a_socket_that_answers_before_its_runtime_is_not_ready() {
        assert_eq!(readiness_error("0", "", StatusIn::Trailers).await, None);

        for position in [StatusIn::Headers, StatusIn::Trailers] {
            let error = readiness_error("2", "server is not initialized yet", position).await;
            assert_eq!(
                error.as_deref(),
                Some("SOCKET: server is not initialized yet")
            );
        }

        let error = readiness_error("12", "", StatusIn::Headers).await;
        assert_eq!(error.as_deref(), Some("SOCKET: gRPC status 12"));

        let error = check_ready("/nowhere/cri.sock")
            .await
            .expect_err("nobody listens");
        assert!(
            error.to_string().starts_with("/nowhere/cri.sock: "),
            "{error}"
        );
    }
}
