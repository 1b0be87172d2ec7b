//! Tests the proxy with a minimal API server, which answers each request with the user that it has authenticated.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use h2::client::SendRequest;
use http::{Request, Response};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ServerConfig};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::task::JoinSet;
use tokio_rustls::client::TlsStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::body::{read_body, send_last_chunk};
use super::certificates::{ApiTls, HTTP2_PROTOCOL, IssuedCertificates};
use super::connection_error::ConnectionError;
use super::fault_rules::{CallAction, CallFault, FaultRules};
use super::listener::Proxy;
use super::proxied_call::ProxyState;
use super::traffic::{ApiServers, AuthorityFiles, Traffic};
use crate::pki::{Authority, CertificateSpec, KeyUsage};
use crate::protocol::CallResult;
use crate::tls;
use joinder_model::event::KubeadmCall;
use joinder_system::lock;

const ADDRESS: &str = "10.0.0.2:6443";
const BUFFER_BYTES: usize = 64 << 10;
const NODE_URL: &str = "/api/v1/nodes/cp2";
const SECRET_URL: &str = "/api/v1/namespaces/kube-system/secrets/kubeadm-certs";

struct Fixture {
    authority: Authority,
    faults: FaultRules,
    calls: Arc<Mutex<Vec<KubeadmCall>>>,
    tasks: JoinSet<()>,
}

impl Fixture {
    fn new() -> Self {
        Self {
            authority: Authority::generate("kubernetes").expect("a CA"),
            faults: FaultRules::default(),
            calls: Arc::default(),
            tasks: JoinSet::new(),
        }
    }

    fn authority_files(&self) -> AuthorityFiles {
        AuthorityFiles {
            cert: self.authority.cert().to_owned(),
            key: self.authority.key(),
        }
    }

    fn server_config(&self) -> ServerConfig {
        let tls = ApiTls::load(
            Some(&self.authority_files()),
            &PathBuf::new(),
            IssuedCertificates::default(),
        )
        .expect("a CA");
        tls.as_api_server(&server_name()).expect("a certificate")
    }

    /// A client with a certificate from `issuer`, or without one.
    fn client(&self, issuer: Option<&Authority>) -> ClientConfig {
        let ca = self.authority.cert().as_bytes();
        let mut config = if let Some(issuer) = issuer {
            let spec = CertificateSpec {
                organization: Some("kubeadm:cluster-admins".to_owned()),
                ..CertificateSpec::new("kubernetes-admin", KeyUsage::Client)
            };
            let issued = issuer.issue(&spec).expect("signed");
            tls::authenticated_client(ca, issued.cert.as_bytes(), issued.key.as_bytes())
                .expect("PEM")
        } else {
            let roots = tls::trusted_roots(ca).expect("PEM");
            ClientConfig::builder()
                .with_root_certificates(roots)
                .with_no_client_auth()
        };
        config.alpn_protocols = vec![HTTP2_PROTOCOL.to_vec()];
        config
    }

    async fn connect_through_proxy(
        &mut self,
        client: ClientConfig,
        api_server: Result<DuplexStream, ConnectionError>,
    ) -> std::io::Result<TlsStream<DuplexStream>> {
        let api_servers = ApiServers {
            ports: Vec::new(),
            authority: Some(self.authority_files()),
        };
        let calls = self.calls.clone();
        let proxy = Proxy {
            late_authority: Arc::default(),
            certificates: IssuedCertificates::default(),
            ca_dir: PathBuf::new(),
            state: ProxyState {
                traffic: Arc::new(Traffic {
                    is_ipv6: false,
                    api_servers: Some(api_servers.clone()),
                }),
                faults: self.faults.clone(),
                publish: Arc::new(move |report| {
                    if let CallResult::ProxiedCall { call } = report {
                        lock(&calls).push(call);
                    }
                }),
            },
        };

        let (kubeadm_end, to_kubeadm) = duplex(BUFFER_BYTES);
        self.tasks.spawn(async move {
            let _ = proxy
                .forward_to_api_server(&api_servers, to_kubeadm, api_server, address())
                .await;
        });
        TlsConnector::from(Arc::new(client))
            .connect(server_name(), kubeadm_end)
            .await
    }

    async fn connect(&mut self, client: ClientConfig) -> SendRequest<Bytes> {
        let (to_server, server_end) = duplex(BUFFER_BYTES);
        self.tasks
            .spawn(serve_identities(self.server_config(), server_end));
        self.connect_to(to_server, client).await
    }

    async fn connect_to(
        &mut self,
        to_server: DuplexStream,
        client: ClientConfig,
    ) -> SendRequest<Bytes> {
        let stream = self
            .connect_through_proxy(client, Ok(to_server))
            .await
            .expect("kubeadm trusts the proxy");
        let (sender, connection) = h2::client::handshake(stream).await.expect("a handshake");
        self.tasks.spawn(async move { drop(connection.await) });
        sender
    }
}

fn address() -> SocketAddr {
    ADDRESS.parse().expect("an address")
}

fn server_name() -> ServerName<'static> {
    address().ip().into()
}

/// Answers with the subject of the client's certificate, and its token.
async fn serve_identities(config: ServerConfig, stream: DuplexStream) {
    let Ok(stream) = TlsAcceptor::from(Arc::new(config)).accept(stream).await else {
        return;
    };
    let subject = match stream.get_ref().1.peer_certificates() {
        Some(chain) => {
            let (_, certificate) = x509_parser::parse_x509_certificate(&chain[0]).expect("DER");
            certificate.subject().to_string()
        }
        None => "no certificate".to_owned(),
    };

    let mut server = h2::server::handshake(stream).await.expect("a handshake");
    let mut answers = JoinSet::new();
    while let Some(Ok((request, mut respond))) = server.accept().await {
        let identity = format!("{subject}; {:?}", request.headers()["authorization"]);
        answers.spawn(async move {
            let mut body = respond
                .send_response(Response::new(()), false)
                .expect("sent");
            send_last_chunk(identity.into(), &mut body)
                .await
                .expect("sent");
        });
    }
}

async fn get(kubeadm: &SendRequest<Bytes>, url: &str) -> Result<(u16, String), h2::Error> {
    let request = Request::get(format!("https://{ADDRESS}{url}"))
        .header("authorization", "Bearer abc")
        .body(())
        .expect("a request");
    let (response, _) = kubeadm.clone().ready().await?.send_request(request, true)?;

    let (head, body) = response.await?.into_parts();
    let text = String::from_utf8(read_body(body).await?.chunks.concat()).expect("UTF-8");
    Ok((head.status.as_u16(), text))
}

#[tokio::test]
async fn the_api_server_sees_kubeadms_own_identity() {
    let mut fixture = Fixture::new();

    let admin = fixture
        .connect(fixture.client(Some(&fixture.authority)))
        .await;
    let (_, identity) = get(&admin, NODE_URL).await.expect("answered");
    assert_eq!(
        identity,
        r#"CN=kubernetes-admin, O=kubeadm:cluster-admins; "Bearer abc""#
    );

    let with_token = fixture.connect(fixture.client(None)).await;
    let (_, identity) = get(&with_token, NODE_URL).await.expect("answered");
    assert_eq!(identity, r#"no certificate; "Bearer abc""#);

    let call = lock(&fixture.calls)[0].clone();
    assert_eq!(call.method, "get nodes/cp2");
    assert_eq!(call.status_code, Some(200));
}

/// The API server does this after an anonymous request, such as that for `cluster-info`.
async fn answer_once_and_close(config: ServerConfig, stream: DuplexStream) {
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let stream = acceptor.accept(stream).await.expect("TLS");
    let mut server = h2::server::handshake(stream).await.expect("a handshake");
    let (_, mut respond) = server.accept().await.expect("open").expect("a request");

    let mut body = respond
        .send_response(Response::new(()), false)
        .expect("sent");
    body.send_data("the last response".into(), true)
        .expect("sent");
    server.graceful_shutdown();
    while let Some(Ok(_)) = server.accept().await {}
}

#[tokio::test(start_paused = true)]
async fn a_response_arrives_although_the_server_has_closed_its_connection_since() {
    let mut fixture = Fixture::new();
    fixture.faults.add(CallFault {
        key: "late".into(),
        id: "late".into(),
        method: "get nodes".into(),
        since: None,
        endpoints: Vec::new(),
        nth: 1,
        times: 1,
        action: CallAction::Delay { millis: 100 },
    });
    let (to_server, server_end) = duplex(BUFFER_BYTES);
    fixture
        .tasks
        .spawn(answer_once_and_close(fixture.server_config(), server_end));
    let kubeadm = fixture.connect_to(to_server, fixture.client(None)).await;

    let response = get(&kubeadm, NODE_URL).await.expect("answered");

    assert_eq!(response, (200, "the last response".to_owned()));
}

#[tokio::test]
async fn a_certificate_of_another_ca_is_not_exchanged_for_a_valid_one() {
    let mut fixture = Fixture::new();
    let other = Authority::generate("another cluster").expect("a CA");

    let stranger = fixture.connect(fixture.client(Some(&other))).await;

    assert!(get(&stranger, NODE_URL).await.is_err());
    assert!(lock(&fixture.calls).is_empty());
}

#[tokio::test]
async fn only_the_first_selected_request_after_another_one_is_refused() {
    let mut fixture = Fixture::new();
    fixture.faults.add(CallFault {
        key: "busy".into(),
        id: "busy".into(),
        method: "get nodes".into(),
        since: Some("get secrets/kubeadm-certs".into()),
        endpoints: Vec::new(),
        nth: 1,
        times: 1,
        action: CallAction::RefuseWith { status: 503 },
    });
    let kubeadm = fixture.connect(fixture.client(None)).await;

    let mut answers = Vec::new();
    for url in [NODE_URL, SECRET_URL, SECRET_URL, NODE_URL, NODE_URL] {
        answers.push(get(&kubeadm, url).await.expect("answered"));
    }

    let codes: Vec<u16> = answers.iter().map(|(code, _)| *code).collect();
    assert_eq!(codes, [200, 200, 200, 503, 200]);
    let status: Value = serde_json::from_str(&answers[3].1).expect("JSON");
    assert_eq!(status["kind"], "Status");
    assert_eq!(status["code"], 503);
}

#[tokio::test]
async fn a_connection_without_http2_reaches_the_api_server_untouched() {
    let mut fixture = Fixture::new();
    let (to_server, server_end) = duplex(BUFFER_BYTES);
    let acceptor = TlsAcceptor::from(Arc::new(fixture.server_config()));
    fixture.tasks.spawn(async move {
        let mut stream = acceptor.accept(server_end).await.expect("a handshake");
        stream.write_all(b"HTTP/1.1 200 OK").await.expect("sent");
        stream.shutdown().await.expect("closed");
    });

    let mut client = fixture.client(None);
    client.alpn_protocols.clear();
    let mut stream = fixture
        .connect_through_proxy(client, Ok(to_server))
        .await
        .expect("a handshake");

    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.expect("an answer");
    assert_eq!(answer, "HTTP/1.1 200 OK");
}

#[tokio::test]
async fn an_api_server_that_is_down_fails_the_handshake_with_an_alert() {
    let mut fixture = Fixture::new();

    let down = Err(ConnectionError::ConnectTimeout);
    let result = fixture
        .connect_through_proxy(fixture.client(None), down)
        .await;

    let error = result.expect_err("no connection").to_string();
    assert!(error.contains("InternalError"), "{error}");
}
