//! Does the container runtime answer? containerd listens on its socket before its CRI is ready; if kubeadm starts in between, its
//! preflight checks fail with "server is not initialized yet".

use std::io;

use bytes::Bytes;
use h2::client::{self, SendRequest};
use hyper::Request;
use thiserror::Error;
use tokio::net::UnixStream;

use super::proxy::{END_OF_STREAM, GrpcStatus, MORE_FOLLOWS, read_body};

/// Exists in each version of the CRI since Kubernetes 1.26, and needs no pod.
const VERSION_URL: &str = "http://localhost/runtime.v1.RuntimeService/Version";
/// gRPC's frame around a message without fields: not compressed, no bytes.
const EMPTY_MESSAGE: [u8; 5] = [0; 5];

#[derive(Debug, Error)]
#[error("{socket}: {source}")]
pub(super) struct CriError {
    socket: String,
    source: VersionCallError,
}

#[derive(Debug, Error)]
enum VersionCallError {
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

/// Checks that the container runtime at this Unix socket answers a call of the CRI.
pub(super) async fn check_ready(socket: &str) -> Result<(), CriError> {
    call_version(socket).await.map_err(|source| CriError {
        socket: socket.to_owned(),
        source,
    })
}

/// Calls the CRI's gRPC method `Version`, and succeeds if its status is OK. The version itself is not read.
async fn call_version(socket: &str) -> Result<(), VersionCallError> {
    let stream = UnixStream::connect(socket).await?;
    let (sender, connection) = client::handshake(stream).await?;
    // A gRPC call is an HTTP/2 POST with these two headers.
    let request = Request::post(VERSION_URL)
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(())?;

    // `connection` must be polled to transfer the bytes. If it ends first, no answer can come.
    tokio::select! {
        status = send_empty_message(sender, request) => require_ok(status?),
        ended = connection => match ended {
            Ok(()) => Err(VersionCallError::ConnectionClosed),
            Err(error) => Err(VersionCallError::ConnectionFailed(error)),
        },
    }
}

fn require_ok(status: GrpcStatus) -> Result<(), VersionCallError> {
    let GrpcStatus { code, message } = status;
    match code {
        Some(GrpcStatus::OK) => Ok(()),
        Some(code) if message.is_empty() => Err(VersionCallError::RefusedWithoutMessage { code }),
        Some(_) => Err(VersionCallError::Refused { message }),
        None => Err(VersionCallError::NoStatus),
    }
}

/// Makes a gRPC call whose message has no fields, and returns the status of the response.
async fn send_empty_message(
    sender: SendRequest<Bytes>,
    request: Request<()>,
) -> Result<GrpcStatus, h2::Error> {
    let (pending_response, mut request_body) =
        sender.ready().await?.send_request(request, MORE_FOLLOWS)?;
    request_body.send_data(Bytes::from_static(&EMPTY_MESSAGE), END_OF_STREAM)?;
    let response = pending_response.await?;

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
