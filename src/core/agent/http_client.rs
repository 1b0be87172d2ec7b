//! Sends requests: to an API server with the credentials of a kubeconfig file, or over plain HTTP.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::api_credentials::{ADMIN_CONF, ApiAccess, KubeconfigError};
use super::node_layout::NodeLayout;
use joinder_system::dns::resolve;
use joinder_system::wait::{extend_by_patience, timeout};

/// A starting API server may accept a connection and never answer; the next request will find it ready.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// A consistent list waits 3 s for the server's cache, and is then read from etcd. Since Kubernetes 1.38, so is a single object.
const READ_TIMEOUT: Duration = Duration::from_secs(6);
/// kubeadm puts this name into the certificate of each API server, whichever addresses the configuration names.
const NAME_OF_EVERY_API_SERVER: &str = "kubernetes";
const HTTPS_PORT: u16 = 443;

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

impl HttpResponse {
    /// Its status, followed by the API server's message if there is one.
    pub(super) fn describe_error(&self) -> String {
        let object: Value = serde_json::from_str(&self.body).unwrap_or_default();
        let message = object["message"].as_str().unwrap_or_default();
        format!("{} {message}", self.status).trim_end().to_owned()
    }

    pub(super) async fn read(response: Response<Incoming>) -> hyper::Result<Self> {
        let status = response.status().as_u16();
        let body = response.into_body().collect().await?.to_bytes();
        Ok(Self {
            status,
            body: String::from_utf8_lossy(&body).into_owned(),
        })
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Method {
    Get,
    /// With this bearer token in place of the kubeconfig's certificate.
    GetWithToken(String),
    /// A server-side apply of this JSON, which creates the object if it does not exist.
    Apply(String),
    Post(String),
    Delete,
}

/// Who sends a request for the host, and to which server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Caller {
    /// The administrator, to the node's own API server.
    #[default]
    LocalAdmin,
    /// The administrator, through the cluster's endpoint.
    Admin,
    Kubelet,
}

impl Caller {
    pub(super) fn client(self) -> ApiClient {
        match self {
            Self::LocalAdmin => ApiClient::LOCAL_ADMIN,
            Self::Admin => ApiClient::ADMIN,
            Self::Kubelet => ApiClient::KUBELET,
        }
    }
}

/// A client of an API server.
#[derive(Clone, Copy)]
pub(super) struct ApiClient {
    pub(super) kubeconfig: &'static str,
    pub(super) server: ApiServer,
}

#[derive(Clone, Copy)]
pub(super) enum ApiServer {
    OnThisNode,
    /// Usually the cluster's endpoint.
    OfKubeconfig,
}

/// Where to connect, and for which name the server's certificate must be valid.
struct TlsTarget {
    /// `HOST:PORT`.
    address: String,
    name: String,
}

impl ApiServer {
    /// Returns the address of this API server, and the name for which its certificate must be valid.
    fn target(self, access: &ApiAccess) -> TlsTarget {
        match self {
            Self::OnThisNode => TlsTarget {
                address: NodeLayout::of_this_node().api_server_address().to_string(),
                name: NAME_OF_EVERY_API_SERVER.to_owned(),
            },
            Self::OfKubeconfig => {
                let address = access
                    .server
                    .trim_start_matches("https://")
                    .trim_end_matches('/');
                let (host, _port) = split_host_and_port(address);
                TlsTarget {
                    address: address.to_owned(),
                    name: host.to_owned(),
                }
            }
        }
    }
}

impl ApiClient {
    /// The administrator, at this node's own API server.
    pub(super) const LOCAL_ADMIN: Self = Self {
        kubeconfig: ADMIN_CONF,
        server: ApiServer::OnThisNode,
    };
    /// The administrator, at the cluster's endpoint.
    pub(super) const ADMIN: Self = Self {
        kubeconfig: ADMIN_CONF,
        server: ApiServer::OfKubeconfig,
    };
    /// The kubelet, which can read only its own Node.
    pub(super) const KUBELET: Self = Self {
        kubeconfig: "/etc/kubernetes/kubelet.conf",
        server: ApiServer::OfKubeconfig,
    };

    /// Sends one request to the API server over a new TLS connection, and returns the response, whatever its status.
    /// The time limit includes connecting, and `--patience` extends it on slow machines.
    pub(super) async fn request(
        self,
        method: Method,
        path: &str,
    ) -> Result<HttpResponse, HttpError> {
        let reads_objects =
            matches!(method, Method::Get | Method::Delete) && path.starts_with("/api");
        let deadline = if reads_objects {
            read_deadline()
        } else {
            request_deadline()
        };
        let has_token = matches!(method, Method::GetWithToken(_));
        let mut connection = self
            .connect_until(request_deadline(), has_token, path)
            .await?;
        connection.request_until(deadline, method, path).await
    }

    /// Connects again at once if a connection is refused, or closed before the request was sent.
    pub(super) async fn request_with_attempts(
        self,
        attempts: usize,
        method: Method,
        path: &str,
    ) -> Result<HttpResponse, HttpError> {
        for _ in 1..attempts {
            match self.request(method.clone(), path).await {
                Err(HttpError::Connect { .. }) => {}
                result => return result,
            }
        }
        self.request(method, path).await
    }

    /// Opens a connection for several requests, or for a watch.
    pub(super) async fn connect(self) -> Result<HttpConnection, HttpError> {
        self.connect_until(request_deadline(), false, "").await
    }

    /// `path` is only named in errors.
    async fn connect_until(
        self,
        deadline: Instant,
        has_token: bool,
        path: &str,
    ) -> Result<HttpConnection, HttpError> {
        let access = ApiAccess::load(self.kubeconfig).map_err(|source| HttpError::Kubeconfig {
            path: self.kubeconfig,
            source,
        })?;
        let target = self.server.target(&access);
        let url = format!("{}{path}", target.address);
        let tls = if has_token {
            access.tls_for_token
        } else {
            access.tls
        };

        match timeout_at(deadline, connect_tls(tls, &target)).await {
            Ok(Ok(stream)) => HttpConnection::over(stream, &target.address).await,
            Ok(Err(source)) => Err(HttpError::Connect { url, source }),
            Err(_elapsed) => Err(HttpError::ConnectTimeout { url }),
        }
    }
}

pub(super) fn read_deadline() -> Instant {
    Instant::now() + extend_by_patience(READ_TIMEOUT)
}

pub(super) fn request_deadline() -> Instant {
    Instant::now() + extend_by_patience(REQUEST_TIMEOUT)
}

async fn connect_tls(
    tls: Arc<ClientConfig>,
    target: &TlsTarget,
) -> io::Result<TlsStream<TcpStream>> {
    let name = ServerName::try_from(target.name.clone()).map_err(io::Error::other)?;
    let stream = connect_tcp(&target.address).await?;
    TlsConnector::from(tls).connect(name, stream).await
}

/// Connects to `HOST:PORT`. If the host is a name, it is resolved, and its addresses are tried in turn.
async fn connect_tcp(address: &str) -> io::Result<TcpStream> {
    let (host, port) = split_host_and_port(address);
    let ips = match host.parse::<IpAddr>() {
        Ok(ip) => vec![ip],
        Err(_) => resolve(host).await.map_err(io::Error::other)?,
    };

    let sockets: Vec<SocketAddr> = ips
        .into_iter()
        .map(|ip| SocketAddr::new(ip, port))
        .collect();
    TcpStream::connect(sockets.as_slice()).await
}

/// Splits `HOST:PORT` into its two parts. The port defaults to 443, and an IPv6 address is returned without its
/// brackets.
fn split_host_and_port(address: &str) -> (&str, u16) {
    const BRACKETS: [char; 2] = ['[', ']'];

    if let Some((host, port)) = address.rsplit_once(':')
        && let Ok(port) = port.parse()
    {
        (host.trim_matches(BRACKETS), port)
    } else {
        (address.trim_matches(BRACKETS), HTTPS_PORT)
    }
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

    match timeout(REQUEST_TIMEOUT, request).await {
        Ok(result) => result,
        Err(_elapsed) => Err(HttpError::ResponseTimeout { url }),
    }
}

/// Sends a request over an open connection, without a timeout.
pub(super) async fn request_over(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    method: Method,
    server: &str,
    path: &str,
) -> Result<HttpResponse, HttpError> {
    let mut connection = HttpConnection::over(stream, server).await?;
    connection.request(method, path).await
}

/// An HTTP/1 connection. Dropping it closes it.
pub(super) struct HttpConnection {
    /// `HOST:PORT`.
    server: String,
    sender: http1::SendRequest<Full<Bytes>>,
    /// Transfers the bytes.
    _task: JoinSet<hyper::Result<()>>,
}

impl HttpConnection {
    async fn over(
        stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
        server: &str,
    ) -> Result<Self, HttpError> {
        let handshake = http1::handshake(TokioIo::new(stream)).await;
        let (sender, connection) = handshake.map_err(|source| HttpError::Exchange {
            url: server.to_owned(),
            source,
        })?;
        let mut task = JoinSet::new();
        task.spawn(connection);
        Ok(Self {
            server: server.to_owned(),
            sender,
            _task: task,
        })
    }

    pub(super) async fn request_until(
        &mut self,
        deadline: Instant,
        method: Method,
        path: &str,
    ) -> Result<HttpResponse, HttpError> {
        match timeout_at(deadline, self.request(method, path)).await {
            Ok(result) => result,
            Err(_elapsed) => Err(HttpError::ResponseTimeout {
                url: format!("{}{path}", self.server),
            }),
        }
    }

    async fn request(&mut self, method: Method, path: &str) -> Result<HttpResponse, HttpError> {
        let response = self.send(method, path).await?;
        let result = HttpResponse::read(response).await;
        result.map_err(|source| self.exchange_error(path, source))
    }

    /// Returns as soon as the response begins.
    pub(super) async fn send(
        &mut self,
        method: Method,
        path: &str,
    ) -> Result<Response<Incoming>, HttpError> {
        let request = build_request(method, &self.server, path)?;
        let exchange = async {
            self.sender.ready().await?;
            self.sender.send_request(request).await
        };
        let result = exchange.await;
        result.map_err(|source| self.exchange_error(path, source))
    }

    fn exchange_error(&self, path: &str, source: hyper::Error) -> HttpError {
        HttpError::Exchange {
            url: format!("{}{path}", self.server),
            source,
        }
    }
}

fn build_request(method: Method, server: &str, path: &str) -> http::Result<Request<Full<Bytes>>> {
    let (request, body) = match method {
        Method::Get => (Request::get(path), String::new()),
        Method::GetWithToken(token) => (
            Request::get(path).header("authorization", format!("Bearer {token}")),
            String::new(),
        ),
        // Kubernetes' server-side apply is a PATCH with a body in YAML, and JSON is valid YAML.
        Method::Apply(json) => (
            Request::patch(path).header("content-type", "application/apply-patch+yaml"),
            json,
        ),
        Method::Post(json) => (
            Request::post(path).header("content-type", "application/json"),
            json,
        ),
        Method::Delete => (Request::delete(path), String::new()),
    };
    request.header("host", server).body(Full::from(body))
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use rustls::ServerConfig;
    use serde_json::json;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    use super::*;
    use crate::pki::{Authority, CertificateSpec, KeyUsage};
    use crate::tls::Identity;

    /// Sends a request to a server that first waits in vain for its cache.
    async fn ask_stalled_server(method: Method, path: &str) -> Result<HttpResponse, HttpError> {
        ask_server(0, Duration::from_millis(3200), async |client| {
            client.request(method, path).await
        })
        .await
    }

    /// The server closes its first connections, as a load balancer does whose backend is missing.
    async fn ask_server<T>(
        closed_connections: usize,
        delay: Duration,
        ask: impl AsyncFnOnce(ApiClient) -> T,
    ) -> T {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let authority = Authority::generate("kubernetes").unwrap();
        let spec = CertificateSpec {
            addresses: vec![Ipv4Addr::LOCALHOST.into()],
            ..CertificateSpec::new("kube-apiserver", KeyUsage::ServerAndClient)
        };
        let issued = authority.issue(&spec).unwrap();
        let identity = Identity::from_pem(issued.cert.as_bytes(), issued.key.as_bytes()).unwrap();
        let config = ServerConfig::builder()
            .with_no_client_auth()
            .with_single_cert(identity.chain, identity.key)
            .unwrap();

        let kubeconfig = tempfile::NamedTempFile::new().unwrap();
        let contents = json!({
            "clusters": [{"cluster": {
                "server": format!("https://{}", listener.local_addr().unwrap()),
                "certificate-authority-data": STANDARD.encode(authority.cert()),
            }}],
            "users": [{"user": {
                "client-certificate-data": STANDARD.encode(issued.cert),
                "client-key-data": STANDARD.encode(issued.key),
            }}],
        });
        std::fs::write(&kubeconfig, contents.to_string()).unwrap();
        let client = ApiClient {
            kubeconfig: kubeconfig.path().display().to_string().leak(),
            server: ApiServer::OfKubeconfig,
        };

        let serve = async move {
            for _ in 0..closed_connections {
                listener.accept().await?;
            }
            let (stream, _) = listener.accept().await?;
            let mut stream = TlsAcceptor::from(Arc::new(config)).accept(stream).await?;
            stream.read_buf(&mut Vec::with_capacity(4096)).await?;
            tokio::time::sleep(delay).await;
            stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
            stream.shutdown().await
        };
        let mut server = JoinSet::new();
        server.spawn(serve);
        ask(client).await
    }

    #[tokio::test]
    async fn more_attempts_get_past_the_missing_backends_of_a_load_balancer() {
        for (attempts, succeeds) in [(1, false), (3, true)] {
            let ask = async |client: ApiClient| {
                client
                    .request_with_attempts(attempts, Method::Get, "/")
                    .await
            };

            assert_eq!(ask_server(2, Duration::ZERO, ask).await.is_ok(), succeeds);
        }
    }

    #[tokio::test]
    async fn a_read_of_an_object_outlasts_the_wait_for_the_cache_but_a_health_check_does_not() {
        let object = "/api/v1/namespaces/kube-system";

        let (read, deletion, health) = tokio::join!(
            ask_stalled_server(Method::Get, object),
            ask_stalled_server(Method::Delete, object),
            ask_stalled_server(Method::Get, "/readyz"),
        );

        assert_eq!(read.unwrap().status, 200);
        assert_eq!(deletion.unwrap().status, 200);
        assert!(matches!(health, Err(HttpError::ResponseTimeout { .. })));
    }

    #[test]
    fn an_error_has_its_status_and_message() {
        for (status, body, expected) in [
            (503, r#"{"message": "no leader"}"#, "503 no leader"),
            (502, "<html>", "502"),
        ] {
            let body = body.to_owned();
            assert_eq!(HttpResponse { status, body }.describe_error(), expected);
        }
    }
}
