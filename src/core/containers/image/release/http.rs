//! HTTP(S) GET requests: for short texts, and for files that are received in chunks. Proxies are read from the environment.

use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{Client, Response, StatusCode};
use thiserror::Error;

use joinder_system::dns::resolve as look_up_addresses;
use joinder_system::wait::timeout;

/// For connecting and for the beginning of a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Between two chunks of a response.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_TEXT_BYTES: usize = 1 << 20;

/// A failed request. The HTTP client's own error is not kept, because its text may include a password from the URL.
#[derive(Debug, Error)]
#[error("GET {url}: {failure}")]
pub struct HttpError {
    url: String,
    failure: Failure,
}

#[derive(Debug, Error)]
enum Failure {
    /// The server's name cannot be resolved, or it refuses the connection.
    #[error("{0}")]
    Unreachable(String),
    /// The server does not answer, or closed the connection.
    #[error("{0}")]
    ConnectionLost(String),
    /// The server reports a temporary error.
    #[error("status {0}")]
    Busy(u16),
    /// The server does not have the file.
    #[error("status {0}")]
    Refused(u16),
    /// The URL or the response is invalid, or the received data could not be written.
    #[error("{0}")]
    Unusable(String),
}

impl HttpError {
    /// Whether the same request may succeed a little later.
    pub(super) fn is_transient(&self) -> bool {
        matches!(self.failure, Failure::ConnectionLost(_) | Failure::Busy(_))
    }

    pub(super) fn is_connection_problem(&self) -> bool {
        matches!(
            self.failure,
            Failure::Unreachable(_) | Failure::ConnectionLost(_)
        )
    }

    pub(super) fn is_file_unavailable(&self) -> bool {
        matches!(self.failure, Failure::Refused(_))
    }
}

impl From<reqwest::Error> for Failure {
    fn from(error: reqwest::Error) -> Self {
        let cause = root_cause(&error);
        let is_invalid_request = error.is_builder();
        if error.is_connect() {
            Self::Unreachable(cause)
        } else if is_invalid_request || error.is_redirect() {
            Self::Unusable(cause)
        } else {
            Self::ConnectionLost(cause)
        }
    }
}

/// Downloads a short text. Bytes that are not UTF-8 are replaced.
pub(super) async fn get_text(url: &str) -> Result<String, HttpError> {
    let mut body = Vec::new();
    download(url, |chunk| {
        body.extend_from_slice(chunk);
        if body.len() > MAX_TEXT_BYTES {
            return Err(io::Error::other("it is too long for a text"));
        }
        Ok(())
    })
    .await?;

    Ok(String::from_utf8_lossy(&body).into_owned())
}

/// Downloads a URL, and passes each chunk to `on_chunk` as it arrives. A download that ends too soon gives a transient
/// error.
pub(super) async fn download(
    url: &str,
    on_chunk: impl FnMut(&[u8]) -> io::Result<()>,
) -> Result<(), HttpError> {
    let result = match send_request(url).await {
        Ok(response) => receive_body(response, on_chunk).await,
        Err(failure) => Err(failure),
    };
    result.map_err(|failure| HttpError {
        url: without_credentials(url),
        failure,
    })
}

/// Sends a GET request, and returns the response once its headers have arrived with status 200.
async fn send_request(url: &str) -> Result<Response, Failure> {
    let client = new_client()?;
    let Ok(result) = timeout(RESPONSE_TIMEOUT, client.get(url).send()).await else {
        return Err(Failure::ConnectionLost("no answer in time".into()));
    };

    let response = result?;
    let status = response.status();
    let is_temporary_error =
        status == StatusCode::TOO_MANY_REQUESTS || status >= StatusCode::INTERNAL_SERVER_ERROR;

    if status == StatusCode::OK {
        Ok(response)
    } else if is_temporary_error {
        Err(Failure::Busy(status.as_u16()))
    } else {
        Err(Failure::Refused(status.as_u16()))
    }
}

fn new_client() -> reqwest::Result<Client> {
    // reqwest needs a default TLS provider. Installing it fails only if that was done before, which does no harm.
    let _ = rustls::crypto::ring::default_provider().install_default();

    Client::builder()
        .user_agent(concat!("joinder/", env!("CARGO_PKG_VERSION")))
        .dns_resolver(Resolver)
        .build()
}

/// Passes the chunks of a response to `on_chunk` until the body is complete. If the connection breaks or stalls, the
/// error says how many bytes have arrived.
async fn receive_body(
    mut response: Response,
    mut on_chunk: impl FnMut(&[u8]) -> io::Result<()>,
) -> Result<(), Failure> {
    let mut progress = Progress {
        received_bytes: 0,
        expected_bytes: response.content_length(),
    };

    loop {
        let Ok(result) = timeout(IDLE_TIMEOUT, response.chunk()).await else {
            return Err(progress.interrupted_by("no more data arrived"));
        };
        let chunk = match result {
            Ok(Some(chunk)) => chunk,
            // The body is complete.
            Ok(None) => return Ok(()),
            Err(error) => return Err(progress.interrupted_by(&root_cause(&error))),
        };

        on_chunk(&chunk).map_err(|error| {
            Failure::Unusable(format!("the received data cannot be written: {error}"))
        })?;
        progress.received_bytes += chunk.len();
    }
}

/// How much of a response's body has arrived.
struct Progress {
    received_bytes: usize,
    /// `None` if the server has not announced a length.
    expected_bytes: Option<u64>,
}

impl Progress {
    /// The failure of a download that ends at this point.
    fn interrupted_by(&self, cause: &str) -> Failure {
        let progress = match self.expected_bytes {
            Some(expected_bytes) => format!("{} of {expected_bytes}", self.received_bytes),
            None => self.received_bytes.to_string(),
        };
        Failure::ConnectionLost(format!(
            "the download ended after {progress} bytes: {cause}"
        ))
    }
}

/// Finds servers and proxies without glibc.
struct Resolver;

impl Resolve for Resolver {
    /// Looks up the addresses of a host name for the HTTP client.
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let addresses = look_up_addresses(name.as_str()).await?;
            // The client replaces port 0 with the port of the URL.
            let sockets = addresses
                .into_iter()
                .map(|address| SocketAddr::new(address, 0));
            Ok(Box::new(sockets) as Addrs)
        })
    }
}

/// The text of the innermost source of an error. The errors around it only name the layers of the HTTP client.
fn root_cause(mut error: &dyn Error) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    error.to_string()
}

/// Removes `USER:PASSWORD@` from a URL, so that it can be shown.
pub(super) fn without_credentials(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else {
        return url.to_owned();
    };

    let path_start = rest.find('/').unwrap_or(rest.len());
    let (authority, path) = rest.split_at(path_start);
    let host = match authority.rsplit_once('@') {
        Some((_credentials, host)) => host,
        None => authority,
    };
    format!("{scheme}://{host}{path}")
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpSocket;

    use super::*;
    use crate::image::release::test_server::{TestServer, ok, redirect, status, truncated};

    async fn start_server() -> TestServer {
        TestServer::start(vec![
            ("/ci/latest.txt", vec![redirect("/moved")]),
            ("/moved", vec![ok("v1.36.0\n")]),
            ("/loop", vec![redirect("/loop")]),
            ("/busy", vec![status(503)]),
            ("/truncated", vec![truncated("v1")]),
        ])
        .await
    }

    async fn failure_at(url: &str) -> Failure {
        get_text(url).await.expect_err(url).failure
    }

    async fn download_into(url: &str, received: &mut Vec<u8>) -> Result<(), HttpError> {
        download(url, |chunk| {
            received.extend_from_slice(chunk);
            Ok(())
        })
        .await
    }

    #[tokio::test]
    async fn redirects_are_followed_and_names_resolved() {
        let server = start_server().await;

        let redirected = get_text(&server.url("/ci/latest.txt")).await;
        assert_eq!(redirected.unwrap(), "v1.36.0\n");

        let url_with_name = server.url("/moved").replace("127.0.0.1", "localhost");
        assert_eq!(get_text(&url_with_name).await.unwrap(), "v1.36.0\n");
    }

    #[tokio::test]
    async fn failures_are_classified() {
        let server = start_server().await;
        assert!(matches!(
            failure_at(&server.url("/none")).await,
            Failure::Refused(404)
        ));
        assert!(matches!(
            failure_at(&server.url("/busy")).await,
            Failure::Busy(503)
        ));
        assert!(matches!(
            failure_at(&server.url("/loop")).await,
            Failure::Unusable(_)
        ));
        assert!(matches!(
            failure_at(&server.url("/truncated")).await,
            Failure::ConnectionLost(_)
        ));

        let other_scheme = server.url("/moved").replace("http:", "ftp:");
        assert!(matches!(
            failure_at(&other_scheme).await,
            Failure::Unusable(_)
        ));

        // a port that is bound, but does not listen, refuses connections
        let closed = TcpSocket::new_v4().unwrap();
        closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let closed_url = format!("http://{}/x", closed.local_addr().unwrap());
        assert!(matches!(
            failure_at(&closed_url).await,
            Failure::Unreachable(_)
        ));
    }

    #[tokio::test]
    async fn a_truncated_download_is_transient_and_a_failed_write_is_not() {
        let server = start_server().await;
        let mut received = Vec::new();

        download_into(&server.url("/moved"), &mut received)
            .await
            .unwrap();
        let error = download_into(&server.url("/truncated"), &mut received)
            .await
            .unwrap_err();
        assert!(error.is_transient(), "{error}");
        assert!(
            error
                .to_string()
                .contains("the download ended after 2 of 100 bytes"),
            "{error}"
        );
        assert_eq!(received, b"v1.36.0\nv1");

        let error = download(&server.url("/moved"), |_| Err(io::Error::other("no room")))
            .await
            .unwrap_err();
        assert!(!error.is_transient(), "{error}");
        assert!(error.to_string().contains("no room"), "{error}");
    }

    #[test]
    fn a_password_is_not_shown() {
        assert_eq!(
            without_credentials("http://user:pw@10.0.0.1:1/ci/x@y.txt"),
            "http://10.0.0.1:1/ci/x@y.txt"
        );
        assert_eq!(
            without_credentials("http://10.0.0.1/ci"),
            "http://10.0.0.1/ci"
        );
    }
}
