//! The load balancer for the API servers: the first process of a container without systemd.
//!
//! [`BACKENDS_FILE`] is read for each connection, so a change takes effect as soon as the file is written.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, io};

use rustls::pki_types::ServerName;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_rustls::TlsConnector;

use super::http_client::{Method, request_over};
use super::init_process::run_init_process;
use super::tls::anonymous_client;
use joinder_system::lock;
use joinder_system::wait::timeout;

/// The API servers, `ADDRESS:PORT NODE` a line. Never empty: it has a comment where there is no backend.
pub const BACKENDS_FILE: &str = "/kind/backends";
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_secs(1);
const HEALTH_CHECK_TIMEOUT: Duration = Duration::from_secs(1);
/// A backend is down after this many failed checks in a row.
const FAILURE_THRESHOLD: u32 = 2;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const ACCEPT_RETRY_DELAY: Duration = Duration::from_secs(1);

/// When an API server counts as healthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HealthCheck {
    /// It answers `/readyz` with 200.
    Readyz,
    /// It accepts a connection, as it does long before its etcd works.
    Tcp,
}

/// Forwards connections on `port` to the API servers and checks their health, until SIGTERM comes. It also does the work of PID 1
/// in its container.
///
/// # Errors
/// If it cannot listen on the port or for signals.
pub async fn run_load_balancer(port: u16, check: HealthCheck) -> io::Result<()> {
    // An IPv6 socket also accepts IPv4, but not every kernel has IPv6.
    let listener = match TcpListener::bind((Ipv6Addr::UNSPECIFIED, port)).await {
        Ok(listener) => listener,
        Err(_) => TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await?,
    };
    let pool = Pool::new(BACKENDS_FILE);

    tokio::select! {
        result = run_init_process() => result,
        () = run_health_checks(&pool, check) => Ok(()),
        () = accept_clients(&listener, &pool) => Ok(()),
    }
}

/// The backends and their health.
struct Pool {
    file: PathBuf,
    state: Mutex<PoolState>,
}

#[derive(Default)]
struct PoolState {
    backends: Vec<SocketAddr>,
    failures_in_a_row: BTreeMap<SocketAddr, u32>,
    turn: usize,
}

impl PoolState {
    fn failures_of(&self, backend: SocketAddr) -> u32 {
        self.failures_in_a_row.get(&backend).copied().unwrap_or(0)
    }

    fn is_down(&self, backend: SocketAddr) -> bool {
        self.failures_of(backend) >= FAILURE_THRESHOLD
    }

    /// All backends, beginning with the one whose turn it is. Those that are down are moved to the end.
    fn backends_in_order(&self) -> Vec<SocketAddr> {
        if self.backends.is_empty() {
            return Vec::new();
        }

        let mut order = self.backends.clone();
        order.rotate_left(self.turn % self.backends.len());
        order.sort_by_key(|backend| self.is_down(*backend));
        order
    }
}

impl Pool {
    fn new(file: impl Into<PathBuf>) -> Self {
        Self {
            file: file.into(),
            state: Mutex::default(),
        }
    }

    /// Reads the list of backends again, advances the round robin, and returns the order in which a connection should try them.
    /// Backends that fail their health checks come last.
    fn reload_and_rotate_backends(&self) -> Vec<SocketAddr> {
        let mut state = lock(&self.state);
        // While the file is being replaced, it may be missing or empty. Then the old list stays.
        if let Ok(text) = fs::read_to_string(&self.file)
            && !text.is_empty()
        {
            state.backends = parse_backends(&text);
        }

        state.turn = state.turn.wrapping_add(1);
        state.backends_in_order()
    }

    /// Records one round of health checks, by updating each backend's count of consecutive failures. Each of the
    /// `checks` is a backend and whether it was ready. Backends that were not checked are forgotten.
    fn record_checks(&self, checks: &[(SocketAddr, bool)]) {
        let mut state = lock(&self.state);
        let mut failures = BTreeMap::new();
        for &(backend, is_ready) in checks {
            let count = if is_ready {
                0
            } else {
                state.failures_of(backend) + 1
            };
            failures.insert(backend, count);
        }
        state.failures_in_a_row = failures;
    }
}

/// Parses the addresses in the text of [`BACKENDS_FILE`], whose lines are `ADDRESS:PORT NODE`. Other lines are skipped.
fn parse_backends(text: &str) -> Vec<SocketAddr> {
    text.lines()
        .filter_map(|line| line.split(' ').next()?.parse().ok())
        .collect()
}

/// Accepts connections forever, and forwards each to a backend in a task of its own.
async fn accept_clients(listener: &TcpListener, pool: &Pool) {
    let mut connections = JoinSet::new();
    loop {
        match listener.accept().await {
            Ok((client, _client_address)) => {
                connections.spawn(forward_client(client, pool.reload_and_rotate_backends()));
            }
            // Most likely there are too many open files, so some connections have to end first.
            Err(_) => sleep(ACCEPT_RETRY_DELAY).await,
        }
        // Free the tasks of connections that have ended.
        while connections.try_join_next().is_some() {}
    }
}

/// Connects a client to the first of `backends` that accepts, and copies bytes in both directions until the connection ends.
async fn forward_client(mut client: TcpStream, backends: Vec<SocketAddr>) {
    let Some(mut server) = connect_to_first_available(&backends).await else {
        return;
    };
    if client.set_nodelay(true).is_ok() {
        let _ = server.set_nodelay(true);
    }
    let _ = copy_bidirectional(&mut client, &mut server).await;
}

async fn connect_to_first_available(backends: &[SocketAddr]) -> Option<TcpStream> {
    for backend in backends {
        if let Ok(Ok(server)) = timeout(CONNECT_TIMEOUT, TcpStream::connect(backend)).await {
            return Some(server);
        }
    }
    None
}

/// Checks all backends in parallel, again and again, and records the results in the pool.
async fn run_health_checks(pool: &Pool, check: HealthCheck) {
    // Certificates are not verified, because this container does not have the cluster's CA.
    let tls = TlsConnector::from(Arc::new(anonymous_client()));
    loop {
        let mut checks = JoinSet::new();
        // Reloading picks up new backends. The rotation only changes which one the next connection tries first.
        for backend in pool.reload_and_rotate_backends() {
            let tls = tls.clone();
            checks.spawn(async move { (backend, is_backend_healthy(backend, check, &tls).await) });
        }

        pool.record_checks(&checks.join_all().await);
        sleep(HEALTH_CHECK_INTERVAL).await;
    }
}

async fn is_backend_healthy(backend: SocketAddr, check: HealthCheck, tls: &TlsConnector) -> bool {
    match check {
        HealthCheck::Readyz => {
            let status = timeout(HEALTH_CHECK_TIMEOUT, fetch_readyz_status(backend, tls)).await;
            status == Ok(Some(200))
        }
        HealthCheck::Tcp => {
            let connection = timeout(HEALTH_CHECK_TIMEOUT, TcpStream::connect(backend)).await;
            matches!(connection, Ok(Ok(_)))
        }
    }
}

/// The HTTP status with which the API server at `backend` answers `/readyz`. `None` if the connection, the handshake or the
/// request fails.
async fn fetch_readyz_status(backend: SocketAddr, tls: &TlsConnector) -> Option<u16> {
    let tcp = TcpStream::connect(backend).await.ok()?;
    let name = ServerName::IpAddress(backend.ip().into());
    let stream = tls.connect(name, tcp).await.ok()?;

    let response = request_over(stream, Method::Get, &backend.to_string(), "/readyz")
        .await
        .ok()?;
    Some(response.status)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    async fn listen() -> (TcpListener, SocketAddr) {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
            .await
            .expect("a port");
        let address = listener.local_addr().expect("bound");
        (listener, address)
    }

    /// Starts a server that answers each connection with its name.
    async fn start_backend(name: &'static [u8], tasks: &mut JoinSet<()>) -> SocketAddr {
        let (listener, address) = listen().await;
        tasks.spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                client.write_all(name).await.expect("written");
            }
        });
        address
    }

    /// The name of the backend that answers; empty if none does.
    async fn connect(balancer: SocketAddr) -> String {
        let mut stream = TcpStream::connect(balancer).await.expect("connected");
        let mut name = String::new();
        stream.read_to_string(&mut name).await.expect("read");
        name
    }

    /// The backends that the next two connections try first.
    fn first_choices(pool: &Pool) -> BTreeSet<SocketAddr> {
        [
            pool.reload_and_rotate_backends()[0],
            pool.reload_and_rotate_backends()[0],
        ]
        .into()
    }

    #[tokio::test]
    async fn connections_go_to_the_backends_in_the_file_that_accept_them() {
        let mut tasks = JoinSet::new();
        let a = start_backend(b"a", &mut tasks).await;
        let b = start_backend(b"b", &mut tasks).await;

        let dir = tempfile::tempdir().expect("a folder");
        let file = dir.path().join("backends");
        let pool = Pool::new(&file);
        let (listener, balancer) = listen().await;
        tasks.spawn(async move { accept_clients(&listener, &pool).await });
        assert_eq!(connect(balancer).await, "", "no backend");

        fs::write(&file, format!("# a comment\n{a} cp1\n127.0.0.1:1 cp2\n")).expect("written");
        for _ in 0..3 {
            assert_eq!(connect(balancer).await, "a", "nobody listens at the second");
        }

        fs::write(&file, format!("{a} cp1\n{b} cp2\n")).expect("written");
        let mut names = [connect(balancer).await, connect(balancer).await];
        names.sort();
        assert_eq!(names, ["a", "b"]);

        fs::write(&file, "").expect("written");
        assert_ne!(
            connect(balancer).await,
            "",
            "an empty file is one that is being written"
        );

        fs::write(&file, "# no backend\n").expect("written");
        assert_eq!(connect(balancer).await, "");
    }

    #[test]
    fn a_backend_that_fails_two_checks_is_the_last_choice_until_it_answers() {
        let a = SocketAddr::from(([10, 0, 0, 1], 6443));
        let b = SocketAddr::from(([10, 0, 0, 2], 6443));
        let pool = Pool::new("");
        lock(&pool.state).backends = vec![a, b];

        pool.record_checks(&[(a, false), (b, true)]);
        assert_eq!(first_choices(&pool), [a, b].into());

        pool.record_checks(&[(a, false), (b, true)]);
        assert_eq!(first_choices(&pool), [b].into());
        assert_eq!(pool.reload_and_rotate_backends().len(), 2);

        pool.record_checks(&[(a, true), (b, true)]);
        assert_eq!(first_choices(&pool), [a, b].into());
    }
}
