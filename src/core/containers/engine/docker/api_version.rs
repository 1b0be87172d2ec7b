//! Puts the negotiated version of Docker's API into the path of each request.
//!
//! bollard 0.21 loses that prefix. Docker has deprecated requests without it, and answers them in its newest version.

use bollard::ClientVersion;
use http::{Request, Uri};

pub(super) fn add_version_prefix<B>(mut request: Request<B>, version: ClientVersion) -> Request<B> {
    if let Some(uri) = with_prefix(request.uri(), version) {
        *request.uri_mut() = uri;
    }
    request
}

fn with_prefix(uri: &Uri, version: ClientVersion) -> Option<Uri> {
    let path = format!("/v{version}{}", uri.path_and_query()?);
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(path.parse().ok()?);
    Uri::from_parts(parts).ok()
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::UnixListener;

    use crate::engine::ContainerEngine;
    use crate::engine::docker::DockerEngine;

    /// An engine without containers that speaks this version, and refuses a request that does not name `expected`.
    async fn serve(listener: UnixListener, version: &str, expected: &str) {
        loop {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut lines = BufReader::new(&mut stream).lines();
            let Some(request) = lines.next_line().await.unwrap() else {
                continue;
            };
            while lines
                .next_line()
                .await
                .unwrap()
                .is_some_and(|line| !line.is_empty())
            {}

            let (status, body) = if request.starts_with("GET /version ") {
                (200, format!(r#"{{"ApiVersion": "{version}"}}"#))
            } else if request.starts_with(&format!("GET /v{expected}/containers/json?all=true")) {
                (200, "[]".to_owned())
            } else {
                (400, format!(r#"{{"message": "refused {request}"}}"#))
            };
            let response = format!("HTTP/1.1 {status} -\r\nConnection: close\r\n\r\n{body}");
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    }

    #[tokio::test]
    async fn a_request_names_the_newest_version_that_both_sides_speak() {
        let newest_of_client = bollard::API_DEFAULT_VERSION.to_string();

        for (version, expected) in [("1.41", "1.41"), ("1.99", newest_of_client.as_str())] {
            let directory = tempfile::tempdir().unwrap();
            let socket = directory.path().join("docker.sock");
            let listener = UnixListener::bind(&socket).unwrap();
            let list = async {
                let address = format!("unix://{}", socket.display());
                let engine = DockerEngine::connect_to_address(&address).await?;
                engine.list_containers(&[]).await
            };

            tokio::select! {
                containers = list => assert!(containers.unwrap().is_empty()),
                () = serve(listener, version, expected) => unreachable!(),
            }
        }
    }
}
