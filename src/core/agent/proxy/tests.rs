//! Tests the proxy with a minimal etcd, called as kubeadm's client does: HTTP/2, one request, an answer with trailers.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use h2::client::{ResponseFuture, SendRequest};
use h2::server::SendResponse;
use h2::{Reason, RecvStream, SendStream};
use http::{HeaderMap, HeaderValue, Request, Response};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio::io::{AsyncRead, AsyncWrite, duplex};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_rustls::{TlsAcceptor, TlsConnector};
use tokio_util::sync::CancellationToken;

use super::body::{read_body, send_chunk};
use super::certificates::IssuedCertificates;
use super::certificates::ProxyTls;
use super::connection::forward_calls;
use super::fault_rules::{CallAction, CallFault, CallStage, FaultRules};
use super::grpc::method_name;
use super::listener::Proxy;
use super::proxied_call::{ProxyState, Publisher};
use crate::pki::{Authority, CertificateSpec, KeyUsage};
use crate::protocol::CallResult;
use crate::tls::Identity;
use joinder_model::event::KubeadmCall;
use joinder_system::lock;
use joinder_system::wait::timeout;

const ENDPOINT: &str = "10.0.0.2:2379";
/// Longer than any test takes, in virtual time.
const TEST_TIMEOUT: Duration = Duration::from_mins(2);
const BUFFER_BYTES: usize = 64 << 10;
/// More than an HTTP/2 window, to test that capacity is released.
const LARGE_MESSAGE: usize = 100_000;
const SMALL_MESSAGE: usize = 10;

/// Refuses `MemberRemove`, and echoes all other requests.
#[derive(Clone, Default)]
struct FakeEtcd {
    received: Arc<Mutex<Vec<String>>>,
    /// `MemberPromote` is answered after this is cancelled.
    allow_promotion: CancellationToken,
}

impl FakeEtcd {
    fn received(&self) -> Vec<String> {
        lock(&self.received).clone()
    }

    async fn wait_for_call(&self) {
        while self.received().is_empty() {
            tokio::task::yield_now().await;
        }
    }

    async fn serve(self, stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) {
        let mut server = h2::server::handshake(stream).await.expect("a handshake");
        let mut calls = JoinSet::new();
        while let Some(Ok((request, respond))) = server.accept().await {
            calls.spawn(self.clone().answer(request, respond));
        }
    }

    async fn answer(self, request: Request<RecvStream>, respond: SendResponse<Bytes>) {
        let method = method_name(&request);
        lock(&self.received).push(method.clone());

        let body = request.into_body();
        match method.as_str() {
            "MemberRemove" => refuse_with_headers_only(body, respond).await,
            "Watch" => self.echo_stream(body, respond).await,
            "MemberPromote" => {
                self.allow_promotion.cancelled().await;
                echo_message(body, respond).await;
            }
            _ => echo_message(body, respond).await,
        }
    }

    async fn echo_stream(&self, mut body: RecvStream, mut respond: SendResponse<Bytes>) {
        let mut response = respond
            .send_response(Response::new(()), false)
            .expect("sent");
        while let Some(Ok(chunk)) = body.data().await {
            let _ = body.flow_control().release_capacity(chunk.len());
            if send_chunk(chunk, &mut response).await.is_err() {
                break;
            }
        }

        lock(&self.received).push("end of Watch".into());
        let _ = response.send_trailers(status_headers(0, ""));
    }
}

async fn refuse_with_headers_only(body: RecvStream, mut respond: SendResponse<Bytes>) {
    read_body(body).await.expect("a body");

    let mut response = Response::new(());
    *response.headers_mut() = status_headers(5, "etcdserver: member not found%0Ahere");
    respond.send_response(response, true).expect("sent");
}

async fn echo_message(body: RecvStream, mut respond: SendResponse<Bytes>) {
    let message = read_body(body).await.expect("a body");

    let mut response = respond
        .send_response(Response::new(()), false)
        .expect("sent");
    for chunk in message.chunks {
        send_chunk(chunk, &mut response).await.expect("sent");
    }
    let _ = response.send_trailers(status_headers(0, ""));
}

fn status_headers(code: u32, message: &'static str) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert("grpc-status", HeaderValue::from(code));
    headers.insert("grpc-message", HeaderValue::from_static(message));
    headers
}

/// What kubeadm receives.
#[derive(Debug, PartialEq)]
struct Answer {
    bytes: usize,
    status: Option<String>,
}

fn answer(bytes: usize, status: &str) -> Answer {
    Answer {
        bytes,
        status: Some(status.to_owned()),
    }
}

#[derive(Clone)]
struct FakeKubeadm(SendRequest<Bytes>);

impl FakeKubeadm {
    /// The connection lasts as long as its task in `tasks`.
    async fn connect(
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        tasks: &mut JoinSet<()>,
    ) -> Self {
        let (sender, connection) = h2::client::handshake(stream).await.expect("a handshake");
        tasks.spawn(async move { drop(connection.await) });
        Self(sender)
    }

    async fn start_call(
        &self,
        method: &str,
    ) -> Result<(ResponseFuture, SendStream<Bytes>), h2::Error> {
        let url = format!("https://{ENDPOINT}/etcdserverpb.Cluster/{method}");
        let request = Request::post(url).body(()).expect("a request");
        self.0.clone().ready().await?.send_request(request, false)
    }

    /// Makes a call with one message of this size.
    async fn call(&self, method: &str, bytes: usize) -> Result<Answer, h2::Error> {
        let (response, mut request_body) = self.start_call(method).await?;
        send_chunk(Bytes::from(vec![7; bytes]), &mut request_body).await?;
        request_body.send_data(Bytes::new(), true)?;

        let (head, body) = response.await?.into_parts();
        let body = read_body(body).await?;
        let headers = body.trailers.unwrap_or(head.headers);
        let status = headers
            .get("grpc-status")
            .and_then(|code| code.to_str().ok());
        Ok(Answer {
            bytes: body.chunks.iter().map(Bytes::len).sum(),
            status: status.map(str::to_owned),
        })
    }

    fn call_in_background(&self, method: &'static str) -> JoinSet<Result<Answer, h2::Error>> {
        let kubeadm = self.clone();
        let mut task = JoinSet::new();
        task.spawn(async move { kubeadm.call(method, SMALL_MESSAGE).await });
        task
    }
}

async fn join_call(task: &mut JoinSet<Result<Answer, h2::Error>>) -> Result<Answer, h2::Error> {
    let joined = timeout(TEST_TIMEOUT, task.join_next())
        .await
        .expect("in time");
    joined.expect("a task").expect("no panic")
}

/// What the proxy publishes.
struct Reports(mpsc::UnboundedReceiver<CallResult>);

impl Reports {
    fn channel() -> (Publisher, Self) {
        let (sender, receiver) = mpsc::unbounded_channel();
        (
            Arc::new(move |report| drop(sender.send(report))),
            Self(receiver),
        )
    }

    async fn next(&mut self) -> CallResult {
        let report = timeout(TEST_TIMEOUT, self.0.recv()).await.expect("in time");
        report.expect("another report")
    }

    async fn next_call(&mut self) -> KubeadmCall {
        loop {
            if let CallResult::ProxiedCall { call } = self.next().await {
                return call;
            }
        }
    }

    /// What a fault did, and whether it holds the call.
    async fn expect_fault(&mut self) -> (String, bool) {
        match self.next().await {
            CallResult::FaultApplied {
                description, held, ..
            } => (description, held),
            other => panic!("{other:?}"),
        }
    }
}

/// A kubeadm, an etcd, and the proxy between them.
struct Fixture {
    kubeadm: FakeKubeadm,
    etcd: FakeEtcd,
    faults: FaultRules,
    reports: Reports,
    kubeadm_connection: JoinSet<()>,
    etcd_connection: JoinSet<()>,
    _proxy: JoinSet<()>,
}

impl Fixture {
    async fn new() -> Self {
        let (kubeadm_end, to_kubeadm) = duplex(BUFFER_BYTES);
        let (to_etcd, etcd_end) = duplex(BUFFER_BYTES);

        let etcd = FakeEtcd::default();
        let mut etcd_connection = JoinSet::new();
        etcd_connection.spawn(etcd.clone().serve(etcd_end));

        let faults = FaultRules::default();
        let (publish, reports) = Reports::channel();
        let state = ProxyState {
            traffic: Arc::default(),
            faults: faults.clone(),
            publish,
        };
        let mut proxy = JoinSet::new();
        proxy.spawn(async move {
            forward_calls(to_kubeadm, to_etcd, ENDPOINT, &state)
                .await
                .expect("both handshakes succeed");
        });

        let mut kubeadm_connection = JoinSet::new();
        let kubeadm = FakeKubeadm::connect(kubeadm_end, &mut kubeadm_connection).await;
        Self {
            kubeadm,
            etcd,
            faults,
            reports,
            kubeadm_connection,
            etcd_connection,
            _proxy: proxy,
        }
    }

    /// With a fault for the first call of a method.
    async fn with_fault(name: &str, method: &str, action: CallAction) -> Self {
        let fixture = Self::new().await;
        fixture.faults.add(CallFault {
            key: name.to_owned(),
            id: name.to_owned(),
            method: method.into(),
            since: None,
            endpoints: Vec::new(),
            nth: 1,
            times: 1,
            action,
        });
        fixture
    }

    async fn call(&self, method: &str) -> Answer {
        self.kubeadm
            .call(method, LARGE_MESSAGE)
            .await
            .expect("answered")
    }
}

#[tokio::test(start_paused = true)]
async fn calls_are_forwarded_unchanged_and_reported_with_their_outcome() {
    let mut fixture = Fixture::new().await;

    assert_eq!(fixture.call("MemberAdd").await, answer(LARGE_MESSAGE, "0"));
    let call = fixture.reports.next_call().await;
    assert_eq!(call.method, "MemberAdd");
    assert_eq!(call.endpoint, ENDPOINT);
    assert_eq!(call.status_code, Some(0));
    assert_eq!(call.disturbance, None);
    assert!(call.ended >= call.began);

    assert_eq!(fixture.call("MemberRemove").await, answer(0, "5"));
    let call = fixture.reports.next_call().await;
    assert_eq!(call.status_code, Some(5));
    assert_eq!(call.message, "etcdserver: member not found\nhere");
}

#[tokio::test(start_paused = true)]
async fn a_stream_goes_both_ways_and_ends_when_kubeadm_cancels_it() {
    let mut fixture = Fixture::new().await;
    let (response, mut request_body) = fixture.kubeadm.start_call("Watch").await.expect("sent");
    let response = response.await.expect("an answer before the request's end");

    let mut body = response.into_body();
    for _ in 0..3 {
        send_chunk(Bytes::from_static(b"a key"), &mut request_body)
            .await
            .expect("sent");
        assert_eq!(
            body.data().await.expect("a chunk").expect("no error"),
            "a key"
        );
    }
    request_body.send_reset(Reason::CANCEL);

    assert_eq!(fixture.reports.next_call().await.method, "Watch");
    assert_eq!(fixture.etcd.received(), ["Watch", "end of Watch"]);
}

#[tokio::test(start_paused = true)]
async fn etcd_answers_a_complete_call_although_kubeadm_has_cancelled_it() {
    let mut fixture = Fixture::new().await;
    let (response, mut request_body) = fixture
        .kubeadm
        .start_call("MemberPromote")
        .await
        .expect("sent");
    request_body
        .send_data(Bytes::from_static(b"id"), true)
        .expect("sent");
    fixture.etcd.wait_for_call().await;

    request_body.send_reset(Reason::CANCEL);
    drop(response);
    // and kubeadm itself has exited too
    fixture.kubeadm_connection.shutdown().await;
    fixture.etcd.allow_promotion.cancel();

    let call = fixture.reports.next_call().await;
    assert_eq!(call.status_code, Some(0));
    assert_eq!(call.message, "kubeadm had given up");
}

#[tokio::test(start_paused = true)]
async fn a_dropped_answer_leaves_kubeadm_waiting_although_etcd_has_executed_the_call() {
    const KUBEADM_TIMEOUT: Duration = Duration::from_secs(2);
    let mut fixture = Fixture::with_fault("lost", "MemberAdd", CallAction::DropAnswer).await;

    let result = timeout(KUBEADM_TIMEOUT, fixture.call("MemberAdd")).await;
    assert!(result.is_err(), "{result:?}");

    let (description, is_held) = fixture.reports.expect_fault().await;
    assert_eq!(
        description,
        "MemberAdd to 10.0.0.2:2379: etcd had carried it out, and the answer was dropped"
    );
    assert!(!is_held);
    let call = fixture.reports.next_call().await;
    assert_eq!(call.status_code, Some(0));
    assert_eq!(
        call.disturbance.as_deref(),
        Some("its answer dropped by \"lost\"")
    );

    let second = fixture.kubeadm.call("MemberAdd", LARGE_MESSAGE).await;
    assert!(second.is_ok(), "the second one is left alone");
    assert_eq!(fixture.etcd.received(), ["MemberAdd", "MemberAdd"]);
}

#[tokio::test(start_paused = true)]
async fn an_error_of_etcd_is_not_dropped() {
    let mut fixture = Fixture::with_fault("lost", "MemberRemove", CallAction::DropAnswer).await;

    assert_eq!(fixture.call("MemberRemove").await, answer(0, "5"));

    let call = fixture.reports.next_call().await;
    assert_eq!(call.status_code, Some(5));
    assert_eq!(call.disturbance, None, "etcd has not executed the call");
}

#[tokio::test(start_paused = true)]
async fn a_delay_holds_the_answer_back_for_just_that_time() {
    let mut fixture =
        Fixture::with_fault("late", "MemberAdd", CallAction::Delay { millis: 1500 }).await;
    let start = Instant::now();

    assert_eq!(fixture.call("MemberAdd").await, answer(LARGE_MESSAGE, "0"));

    let elapsed = start.elapsed();
    assert!((1500..1600).contains(&elapsed.as_millis()), "{elapsed:?}");
    let call = fixture.reports.next_call().await;
    assert_eq!(
        call.disturbance.as_deref(),
        Some("answered late by \"late\"")
    );
}

#[tokio::test(start_paused = true)]
async fn a_refused_call_does_not_reach_etcd() {
    let mut fixture = Fixture::with_fault("no", "MemberAdd", CallAction::Refuse).await;

    assert_eq!(fixture.call("MemberAdd").await, answer(0, "14"));

    assert_eq!(fixture.etcd.received(), [""; 0]);
    let call = fixture.reports.next_call().await;
    assert_eq!(call.status_code, None);
    assert_eq!(call.disturbance.as_deref(), Some("refused by \"no\""));
}

#[tokio::test(start_paused = true)]
async fn a_held_call_waits_at_its_stage_until_the_fault_ends() {
    for (stage, reaches_etcd) in [(CallStage::Request, false), (CallStage::Answer, true)] {
        let mut fixture =
            Fixture::with_fault("held", "MemberAdd", CallAction::Hold { stage }).await;
        let mut call = fixture.kubeadm.call_in_background("MemberAdd");

        let (description, is_held) = fixture.reports.expect_fault().await;
        assert!(is_held, "{description}");
        let has_reached_etcd = !fixture.etcd.received().is_empty();
        assert_eq!(has_reached_etcd, reaches_etcd, "{stage:?}: {description}");
        let early_result = timeout(Duration::from_mins(1), call.join_next()).await;
        assert!(early_result.is_err(), "the call is held");

        fixture.faults.remove("held");

        let result = join_call(&mut call).await.expect("answered");
        assert_eq!(result, answer(SMALL_MESSAGE, "0"), "{stage:?}");
        assert_eq!(fixture.reports.next_call().await.status_code, Some(0));
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_whose_kubeadm_died_while_it_was_held_does_not_reach_etcd() {
    let hold = CallAction::Hold {
        stage: CallStage::Request,
    };
    let mut fixture = Fixture::with_fault("held", "MemberAdd", hold).await;
    let mut task = fixture.kubeadm.call_in_background("MemberAdd");
    fixture.reports.expect_fault().await;

    // no `await` in between: the proxy cannot have read the end of the connection before the call is released
    fixture.kubeadm_connection.abort_all();
    task.abort_all();
    fixture.faults.remove("held");

    let call = fixture.reports.next_call().await;
    assert_eq!(call.status_code, None);
    assert_eq!(call.message, "etcd did not see it: kubeadm had given up");
    assert_eq!(fixture.etcd.received(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn an_etcd_that_goes_away_ends_kubeadms_connection_and_leaves_the_call_unanswered() {
    let mut fixture = Fixture::new().await;
    let mut task = fixture.kubeadm.call_in_background("MemberPromote");
    fixture.etcd.wait_for_call().await;

    fixture.etcd_connection.shutdown().await;

    let call = fixture.reports.next_call().await;
    assert_eq!(call.method, "MemberPromote");
    assert_eq!(call.status_code, None);
    let result = join_call(&mut task).await;
    assert!(
        result.as_ref().is_err_and(|error| !error.is_reset()),
        "the connection ends, as it would without a proxy: {result:?}"
    );
}

fn trust_only(authority: &Authority) -> RootCertStore {
    let ca = CertificateDer::from_pem_slice(authority.cert().as_bytes()).expect("PEM");
    let mut roots = RootCertStore::empty();
    roots.add(ca).expect("a CA");
    roots
}

/// Requires a client certificate, as etcd does with client-cert-auth.
fn etcd_acceptor(authority: &Authority, address: Ipv4Addr) -> TlsAcceptor {
    let leaf = CertificateSpec {
        addresses: vec![address.into()],
        ..CertificateSpec::new("member", KeyUsage::ServerAndClient)
    };
    let issued = authority.issue(&leaf).expect("signed");
    let identity = Identity::from_pem(issued.cert.as_bytes(), issued.key.as_bytes()).expect("PEM");

    let verifier = WebPkiClientVerifier::builder(Arc::new(trust_only(authority)))
        .build()
        .expect("a verifier");
    let mut config = ServerConfig::builder()
        .with_client_cert_verifier(verifier)
        .with_single_cert(identity.chain, identity.key)
        .expect("a server");
    config.alpn_protocols = vec![b"h2".to_vec()];
    TlsAcceptor::from(Arc::new(config))
}

fn kubeadm_connector(authority: &Authority) -> TlsConnector {
    let mut config = ClientConfig::builder()
        .with_root_certificates(trust_only(authority))
        .with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec()];
    TlsConnector::from(Arc::new(config))
}

#[test]
fn a_missing_ca_is_named() {
    let ca_dir = tempfile::tempdir().expect("a folder");
    let result = ProxyTls::issue(ca_dir.path(), [10, 0, 0, 2].into());
    assert!(result.is_err_and(|error| error.to_string().contains("ca.crt")));
}

#[tokio::test]
async fn kubeadm_takes_the_proxy_for_etcd_and_etcd_takes_it_for_a_client() {
    let member: SocketAddrV4 = ENDPOINT.parse().expect("an address");
    let authority = Authority::generate("etcd-ca").expect("a CA");
    let ca_dir = tempfile::tempdir().expect("a folder");
    fs::write(ca_dir.path().join("ca.crt"), authority.cert()).expect("written");
    fs::write(ca_dir.path().join("ca.key"), authority.key()).expect("written");

    let (kubeadm_end, to_kubeadm) = duplex(BUFFER_BYTES);
    let (to_etcd, etcd_end) = duplex(BUFFER_BYTES);
    let mut tasks = JoinSet::new();
    let acceptor = etcd_acceptor(&authority, *member.ip());
    tasks.spawn(async move {
        let stream = acceptor
            .accept(etcd_end)
            .await
            .expect("etcd lets the proxy in");
        FakeEtcd::default().serve(stream).await;
    });

    let (publish, mut reports) = Reports::channel();
    let proxy = Proxy {
        late_authority: Arc::default(),
        certificates: IssuedCertificates::default(),
        ca_dir: ca_dir.path().to_owned(),
        state: ProxyState {
            traffic: Arc::default(),
            faults: FaultRules::default(),
            publish,
        },
    };
    tasks.spawn(async move {
        let _ = proxy
            .forward_to_etcd(to_kubeadm, to_etcd, member.into())
            .await;
    });

    let name = ServerName::IpAddress(IpAddr::V4(*member.ip()).into());
    let stream = kubeadm_connector(&authority)
        .connect(name, kubeadm_end)
        .await
        .expect("kubeadm trusts the proxy");
    let kubeadm = FakeKubeadm::connect(stream, &mut tasks).await;
    let result = kubeadm.call("Status", SMALL_MESSAGE).await;

    assert_eq!(result.expect("answered"), answer(SMALL_MESSAGE, "0"));
    let CallResult::ProxiedCall { call } = reports.next().await else {
        panic!("the first report is not the call");
    };
    assert_eq!(call.method, "Status");
    assert_eq!(call.status_code, Some(0));
}

/// Prints how much time the proxy adds to a call: `cargo test --lib proxy::tests::cost -- --ignored --nocapture`.
#[tokio::test]
#[ignore = "a measurement that cannot fail"]
#[expect(clippy::print_stderr, reason = "it is what this is for")]
async fn cost() {
    let (kubeadm_end, etcd_end) = duplex(BUFFER_BYTES);
    let mut tasks = JoinSet::new();
    tasks.spawn(FakeEtcd::default().serve(etcd_end));
    let without_proxy = FakeKubeadm::connect(kubeadm_end, &mut tasks).await;
    let fixture = Fixture::new().await;

    let direct = mean_call_time(&without_proxy).await;
    let proxied = mean_call_time(&fixture.kubeadm).await;
    eprintln!("a call takes {direct:?}, {proxied:?} through the proxy");
}

async fn mean_call_time(kubeadm: &FakeKubeadm) -> Duration {
    const CALLS: u32 = 2000;

    let start = Instant::now();
    for _ in 0..CALLS {
        kubeadm.call("MemberList", 100).await.expect("answered");
    }
    start.elapsed() / CALLS
}
