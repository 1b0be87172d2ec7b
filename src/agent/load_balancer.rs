//! The load balancer for the API servers: the first process of a container without systemd.
//!
//! [`BACKENDS`] is read for each connection, so a change takes effect as soon as the file is written.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustls::pki_types::ServerName;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_rustls::TlsConnector;

use super::http_client::exchange;
use super::init_process::idle;
use super::tls::anonymous_client;
use crate::sys::lock;
use crate::sys::wait::timeout;

/// The API servers, `ADDRESS:PORT NODE` a line. Never empty: it has a comment where there is no backend.
pub const BACKENDS: &str = "/kind/backends";
/// Interval between two checks of a backend, and the timeout of each.
const CHECK: Duration = Duration::from_secs(1);
/// A backend is down after this many failed checks in a row.
const FAILURES: u32 = 2;
/// Timeout of a connection to a backend.
const CONNECT: Duration = Duration::from_secs(5);

/// Forwards connections on `port` until it gets a signal to end.
///
/// # Errors
/// If it cannot listen on the port or for signals.
pub async fn balance(port: u16) -> std::io::Result<()> {
    let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await?;
    let pool = Pool {
        file: BACKENDS.into(),
        state: Mutex::default(),
    };
    tokio::select! {
        ended = idle() => ended,
        () = check(&pool) => Ok(()),
        () = forward(&listener, &pool) => Ok(()),
    }
}

/// The backends and their health.
struct Pool {
    file: PathBuf,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    backends: Vec<SocketAddr>,
    failures: BTreeMap<SocketAddr, u32>,
    turn: usize,
}

impl Pool {
    /// The backends in the order in which the next connection tries them: round robin, with those that are down last.
    fn order(&self) -> Vec<SocketAddr> {
        let mut state = lock(&self.state);
        // while the engine replaces the file, it may be missing or empty
        if let Some(text) = std::fs::read_to_string(&self.file)
            .ok()
            .filter(|text| !text.is_empty())
        {
            state.backends = text
                .lines()
                .filter_map(|line| line.split(' ').next()?.parse().ok())
                .collect();
        }
        state.turn = state.turn.wrapping_add(1);
        let mut order = state.backends.clone();
        let first = state.turn.checked_rem(order.len()).unwrap_or(0);
        order.rotate_left(first);
        order.sort_by_key(|backend| {
            state
                .failures
                .get(backend)
                .is_some_and(|count| *count >= FAILURES)
        });
        order
    }

    fn checked(&self, results: &[(SocketAddr, bool)]) {
        let mut state = lock(&self.state);
        let count = |backend| state.failures.get(backend).copied().unwrap_or(0);
        let failures = results
            .iter()
            .map(|(backend, ready)| (*backend, if *ready { 0 } else { count(backend) + 1 }))
            .collect();
        state.failures = failures;
    }
}

async fn forward(listener: &TcpListener, pool: &Pool) {
    let mut connections = JoinSet::new();
    loop {
        match listener.accept().await {
            Ok((client, _)) => drop(connections.spawn(carry(client, pool.order()))),
            // most likely too many open files: some connections have to end first
            Err(_) => sleep(CHECK).await,
        }
        while connections.try_join_next().is_some() {}
    }
}

/// Connects a client to the first backend that accepts.
async fn carry(mut client: TcpStream, order: Vec<SocketAddr>) {
    for backend in order {
        if let Ok(Ok(mut server)) = timeout(CONNECT, TcpStream::connect(backend)).await {
            let _ = client
                .set_nodelay(true)
                .and_then(|()| server.set_nodelay(true));
            let _ = copy_bidirectional(&mut client, &mut server).await;
            return;
        }
    }
}

async fn check(pool: &Pool) {
    // the container does not have the cluster's CA
    let tls = TlsConnector::from(Arc::new(anonymous_client()));
    loop {
        let mut checks = JoinSet::new();
        for backend in pool.order() {
            let tls = tls.clone();
            checks.spawn(async move {
                (
                    backend,
                    timeout(CHECK, ready(backend, &tls)).await == Ok(Some(true)),
                )
            });
        }
        pool.checked(&checks.join_all().await);
        sleep(CHECK).await;
    }
}

/// Does `/readyz` answer 200? An API server without etcd still accepts connections.
async fn ready(backend: SocketAddr, tls: &TlsConnector) -> Option<bool> {
    let tcp = TcpStream::connect(backend).await.ok()?;
    let stream = tls
        .connect(ServerName::IpAddress(backend.ip().into()), tcp)
        .await
        .ok()?;
    let (status, _) = exchange(stream, &backend.to_string(), "/readyz", None)
        .await
        .ok()?;
    Some(status == 200)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    /// A server that answers each connection with its name.
    async fn server(name: &'static [u8], servers: &mut JoinSet<()>) -> SocketAddr {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
            .await
            .expect("a port");
        let address = listener.local_addr().expect("bound");
        servers.spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                client.write_all(name).await.expect("written");
            }
        });
        address
    }

    #[tokio::test]
    async fn connections_go_to_the_backends_in_the_file_that_accept_them() {
        let (dir, mut tasks) = (tempfile::tempdir().expect("a folder"), JoinSet::new());
        let (a, b) = (
            server(b"a", &mut tasks).await,
            server(b"b", &mut tasks).await,
        );
        let pool = Arc::new(Pool {
            file: dir.path().join("backends"),
            state: Mutex::default(),
        });
        let write = |text: String| std::fs::write(&pool.file, text).expect("written");
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
            .await
            .expect("a port");
        let front = listener.local_addr().expect("bound");
        let forwarded = pool.clone();
        tasks.spawn(async move { forward(&listener, &forwarded).await });
        let ask = async || {
            let mut answer = String::new();
            TcpStream::connect(front)
                .await
                .expect("connected")
                .read_to_string(&mut answer)
                .await
                .expect("read");
            answer
        };
        assert_eq!(ask().await, "", "no backend");
        write(format!("# a comment\n{a} cp1\n127.0.0.1:1 cp2\n"));
        assert_eq!(
            [ask().await, ask().await, ask().await].concat(),
            "aaa",
            "nobody listens at the second"
        );
        write(format!("{a} cp1\n{b} cp2\n"));
        let mut both = [ask().await, ask().await];
        both.sort();
        assert_eq!(both.concat(), "ab");
        write(String::new());
        assert_ne!(
            ask().await,
            "",
            "an empty file is one that is being written"
        );
        write("# no backend\n".into());
        assert_eq!(ask().await, "");
    }

    #[test]
    fn a_backend_that_fails_two_checks_is_the_last_choice_until_it_answers() {
        let [a, b]: [SocketAddr; 2] =
            ["10.0.0.1:6443", "10.0.0.2:6443"].map(|text| text.parse().expect("an address"));
        let pool = Pool {
            file: PathBuf::new(),
            state: Mutex::new(State {
                backends: vec![a, b],
                ..State::default()
            }),
        };
        let first = || {
            [pool.order()[0], pool.order()[0]]
                .into_iter()
                .collect::<std::collections::BTreeSet<_>>()
        };
        pool.checked(&[(a, false), (b, true)]);
        assert_eq!(first(), [a, b].into());
        pool.checked(&[(a, false), (b, true)]);
        assert_eq!((first(), pool.order().len()), ([b].into(), 2));
        pool.checked(&[(a, true), (b, true)]);
        assert_eq!(first(), [a, b].into());
    }
}
