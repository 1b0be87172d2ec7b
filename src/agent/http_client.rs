//! Sends one request: to an API server with the credentials of a kubeconfig file, or over plain HTTP.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::api_credentials::{ADMIN_CONF, ApiAccess, KubeconfigError};
use crate::sys::wait::{extend_by_patience, timeout};

/// A starting API server may accept a connection and never answer; the next request will find it ready.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Why there is no response.
#[derive(Debug, Error)]
pub(super) enum HttpError {
    #[error("{path}: {source}")]
    Kubeconfig {
        path: &'static str,
        source: KubeconfigError,
    },
    #[error("{url}: {source}")]
    Connect { url: String, source: io::Error },
    #[error("{url}: no answer in time")]
    ConnectTimeout { url: String },
    #[error(transparent)]
    InvalidRequest(#[from] http::Error),
    #[error("{url}: {source}")]
    Exchange { url: String, source: hyper::Error },
    #[error("{url}: no answer in time")]
    ResponseTimeout { url: String },
}

impl HttpError {
    /// Whether the server may have received the request, or a part of it.
    pub(super) fn may_have_been_sent(&self) -> bool {
        match self {
            Self::Kubeconfig { .. } | Self::Connect { .. } | Self::ConnectTimeout { .. } => false,
            Self::InvalidRequest(_) | Self::Exchange { .. } | Self::ResponseTimeout { .. } => true,
        }
    }
}

pub(super) struct HttpResponse {
    pub(super) status: u16,
    pub(super) body: String,
}

pub(super) enum Method {
    Get,
    /// A server-side apply of this JSON, which creates the object if it does not exist.
    Apply(String),
}

/// A client of an API server. Each request has its own connection.
#[derive(Clone, Copy)]
pub(super) struct ApiClient<'a> {
    pub(super) kubeconfig: &'static str,
    /// `https://IP:PORT`; default: the server in the kubeconfig.
    pub(super) server: Option<&'a str>,
}

impl<'a> ApiClient<'a> {
    pub(super) const fn admin(server: Option<&'a str>) -> Self {
        Self {
            kubeconfig: ADMIN_CONF,
            server,
        }
    }

    /// Sends one request to the API server over a new TLS connection, and returns the response, whatever its status. Connecting and
    /// the exchange share one deadline.
    pub(super) async fn request(
        self,
        method: Method,
        path: &str,
    ) -> Result<HttpResponse, HttpError> {
        let access = ApiAccess::load(self.kubeconfig).map_err(|source| HttpError::Kubeconfig {
            path: self.kubeconfig,
            source,
        })?;
        let server = self
            .server
            .unwrap_or(&access.server)
            .trim_start_matches("https://")
            .trim_end_matches('/');
        let url = format!("{server}{path}");
        let deadline = Instant::now() + extend_by_patience(REQUEST_TIMEOUT);

        let stream = match timeout_at(deadline, connect_tls(access.tls, server)).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(source)) => return Err(HttpError::Connect { url, source }),
            Err(_elapsed) => return Err(HttpError::ConnectTimeout { url }),
        };

        timeout_at(deadline, request_over(stream, method, server, path))
            .await
            .map_err(|_| HttpError::ResponseTimeout { url })?
    }
}

/// Opens a TLS connection to `server`, which is `HOST:PORT`, and checks that its certificate is valid for that host.
async fn connect_tls(tls: Arc<ClientConfig>, server: &str) -> io::Result<TlsStream<TcpStream>> {
    let host = match server.rsplit_once(':') {
        Some((host, _port)) => host,
        None => server,
    };
    // An IPv6 address stands in brackets.
    let bare_host = host.trim_matches(['[', ']']);
    let name = ServerName::try_from(bare_host.to_owned()).map_err(io::Error::other)?;

    let stream = TcpStream::connect(server).await?;
    TlsConnector::from(tls).connect(name, stream).await
}

/// Sends a GET request to `server`, which is `HOST:PORT`, over plain HTTP.
pub(super) async fn get_without_tls(server: &str, path: &str) -> Result<HttpResponse, HttpError> {
    let url = format!("{server}{path}");
    let request = async {
        let stream = TcpStream::connect(server)
            .await
            .map_err(|source| HttpError::Connect {
                url: url.clone(),
                source,
            })?;
        request_over(stream, Method::Get, server, path).await
    };

    timeout(REQUEST_TIMEOUT, request)
        .await
        .map_err(|_| HttpError::ResponseTimeout { url })?
}

/// Sends a request over an open connection, without a timeout.
pub(super) async fn request_over(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    method: Method,
    server: &str,
    path: &str,
) -> Result<HttpResponse, HttpError> {
    let request = match method {
        Method::Get => Request::get(path)
            .header("host", server)
            .body(Full::default())?,
        Method::Apply(json) => Request::patch(path)
            .header("content-type", "application/apply-patch+yaml")
            .header("host", server)
            .body(Full::from(json))?,
    };

    exchange(stream, request)
        .await
        .map_err(|source| HttpError::Exchange {
            url: format!("{server}{path}"),
            source,
        })
}

/// Sends an HTTP/1 request over an open connection, and reads the whole response.
async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    request: Request<Full<Bytes>>,
) -> hyper::Result<HttpResponse> {
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    // This task transfers the bytes. It is aborted when the set is dropped, on return.
    let mut connection_task = JoinSet::new();
    connection_task.spawn(connection);

    let response = sender.send_request(request).await?;
    let status = response.status().as_u16();
    let body = response.into_body().collect().await?.to_bytes();
    Ok(HttpResponse {
        status,
        body: String::from_utf8_lossy(&body).into_owned(),
    })
}
