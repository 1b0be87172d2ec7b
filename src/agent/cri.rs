//! Does the container runtime answer? containerd listens on its socket before its CRI is ready; if kubeadm starts in between, its
//! preflight checks fail with "server is not initialized yet".

use std::error::Error;

use bytes::Bytes;
use h2::client;
use hyper::Request;
use tokio::net::UnixStream;

use super::proxy::{status, whole};

/// Exists in each version of the CRI since Kubernetes 1.26, and needs no pod.
const VERSION: &str = "http://localhost/runtime.v1.RuntimeService/Version";
/// gRPC's frame around a message without fields: not compressed, no bytes.
const EMPTY: [u8; 5] = [0; 5];

/// Asks the runtime at a socket for its version, and accepts any.
///
/// # Errors
/// Why it does not answer, with the runtime's own message if there is one.
pub(super) async fn ready(socket: &str) -> Result<(), String> {
    ask(socket).await.map_err(|e| format!("{socket}: {e}"))
}

async fn ask(socket: &str) -> Result<(), Box<dyn Error + Send + Sync>> {
    let (sender, connection) = client::handshake(UnixStream::connect(socket).await?).await?;
    let request = Request::post(VERSION)
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(())?;
    let answer = async {
        let (response, mut body) = sender.ready().await?.send_request(request, false)?;
        body.send_data(Bytes::from_static(&EMPTY), true)?;
        let response = response.await?;
        let ended = status(response.headers());
        // an error has headers only
        if ended.0.is_some() {
            return Ok(ended);
        }
        Ok::<_, h2::Error>(status(
            &whole(response.into_body())
                .await?
                .trailers
                .unwrap_or_default(),
        ))
    };
    let ended = tokio::select! {
        ended = answer => ended?,
        ended = connection => {
            return Err(format!("the connection ended{}", ended.err().map(|e| format!(": {e}")).unwrap_or_default()).into());
        }
    };
    match ended {
        (Some(0), _) => Ok(()),
        (Some(code), said) if said.is_empty() => Err(format!("gRPC status {code}").into()),
        (Some(_), said) => Err(said.into()),
        (None, _) => Err("no gRPC status".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hyper::{HeaderMap, Response};
    use tokio::net::UnixListener;

    /// A runtime that answers one call with this status, in trailers or in headers alone.
    async fn asked(code: &'static str, said: &'static str, trailing: bool) -> Result<(), String> {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("cri.sock");
        let listener = UnixListener::bind(&path).expect("a socket");
        let runtime = async {
            let (stream, _) = listener.accept().await.expect("a caller");
            let mut server = h2::server::handshake(stream).await.expect("a handshake");
            while let Some(call) = server.accept().await {
                let Ok((request, mut respond)) = call else {
                    break;
                };
                assert_eq!(request.uri().path(), "/runtime.v1.RuntimeService/Version");
                let status = || [("grpc-status", code), ("grpc-message", said)];
                if !trailing {
                    let response = status()
                        .into_iter()
                        .fold(Response::builder(), |response, (name, value)| {
                            response.header(name, value)
                        });
                    respond
                        .send_response(response.body(()).expect("a response"), true)
                        .expect("sent");
                    continue;
                }
                let mut body = respond
                    .send_response(Response::new(()), false)
                    .expect("sent");
                body.send_data(Bytes::from_static(&EMPTY), false)
                    .expect("sent");
                let mut trailers = HeaderMap::new();
                for (name, value) in status() {
                    trailers.insert(name, value.parse().expect("a value"));
                }
                body.send_trailers(trailers).expect("sent");
            }
        };
        let path = path.to_string_lossy().into_owned();
        tokio::select! {
            answer = ready(&path) => answer.map_err(|e| e.replace(&path, "SOCKET")),
            () = runtime => Err("the runtime went away first".into()),
        }
    }

    #[tokio::test]
    async fn a_socket_that_answers_before_its_runtime_is_not_ready() {
        assert_eq!(asked("0", "", true).await, Ok(()));
        for trailing in [false, true] {
            let said = asked("2", "server is not initialized yet", trailing).await;
            assert_eq!(
                said,
                Err("SOCKET: server is not initialized yet".to_owned())
            );
        }
        assert_eq!(
            asked("12", "", false).await,
            Err("SOCKET: gRPC status 12".to_owned())
        );
        let nobody = ready("/nowhere/cri.sock")
            .await
            .expect_err("nobody listens");
        assert!(nobody.starts_with("/nowhere/cri.sock: "), "{nobody}");
    }
}
