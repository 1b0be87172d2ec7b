//! Runs the proxy as a call of the agent: from adding its rule to the end of the last connection.

use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::ServerName;
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::{TlsAcceptor, TlsConnector};
use tokio_util::sync::CancellationToken;

use super::call::Tell;
use super::certificates::Trust;
use super::connection::link;
use super::fault_rules::Script;
use super::redirect;
use crate::agent::protocol::CallResult;
use crate::sys::wait::timeout;

/// Timeout for connecting to etcd and for the TLS handshakes. kubeadm gives up earlier.
const CONNECT: Duration = Duration::from_secs(10);

/// Runs the proxy until stopped.
pub(in crate::agent) async fn serve(
    pki: &Path,
    script: Script,
    publish: Tell,
    stop: &CancellationToken,
) -> Result<(), String> {
    let told = |e: std::io::Error| format!("cannot listen: {e}");
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .await
        .map_err(told)?;
    let port = listener.local_addr().map_err(told)?.port();
    redirect::lead_to(port).await?;
    publish(CallResult::Proxying { port });
    let ended = tokio::select! {
        () = stop.cancelled() => Ok(()),
        Err(e) = accept(&listener, Arc::new(Trust::of(&pki.join("etcd"))), &script, &publish) => Err(format!("cannot accept: {e}")),
    };
    // first remove the rule, so that new connections go to etcd itself; open ones end with their tasks
    let removed = redirect::remove().await;
    script.clear();
    ended.and(removed)
}

async fn accept(
    listener: &TcpListener,
    trust: Arc<Trust>,
    script: &Script,
    publish: &Tell,
) -> std::io::Result<()> {
    let mut links = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let (stream, _) = accepted?;
                let (trust, script, publish) = (trust.clone(), script.clone(), publish.clone());
                links.spawn(async move {
                    let Some(address) = meant_for(&stream) else { return };
                    if let Err(why) = carry(stream, address, &trust, &script, &publish).await {
                        publish(CallResult::Unproxied { endpoint: address.to_string(), why });
                    }
                });
            }
            Some(_) = links.join_next() => {}
        }
    }
}

/// The address that kubeadm wanted to connect to.
fn meant_for(stream: &TcpStream) -> Option<SocketAddrV4> {
    SockRef::from(stream)
        .original_dst_v4()
        .ok()?
        .as_socket_ipv4()
}

/// Connects to etcd first; if that fails, kubeadm's connection ends too.
async fn carry(
    stream: TcpStream,
    address: SocketAddrV4,
    trust: &Trust,
    script: &Script,
    publish: &Tell,
) -> Result<(), String> {
    let told = |e: std::io::Error| e.to_string();
    let _ = stream.set_nodelay(true);
    let etcd = timeout(CONNECT, dial(address))
        .await
        .map_err(|_| "no connection in time")?
        .map_err(told)?;
    join(stream, etcd, address, trust, script, publish).await
}

async fn dial(address: SocketAddrV4) -> std::io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    SockRef::from(&socket).set_mark(redirect::MARK)?;
    let stream = socket.connect(address.into()).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Sets up TLS on both sides, then forwards calls.
pub(super) async fn join<C, E>(
    client: C,
    etcd: E,
    address: SocketAddrV4,
    trust: &Trust,
    script: &Script,
    publish: &Tell,
) -> Result<(), String>
where
    C: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    E: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (server, as_client) = trust.at(*address.ip())?;
    let name = ServerName::IpAddress(IpAddr::V4(*address.ip()).into());
    let shake = async {
        let etcd = TlsConnector::from(as_client)
            .connect(name, etcd)
            .await
            .map_err(|e| format!("etcd: {e}"))?;
        let client = TlsAcceptor::from(server)
            .accept(client)
            .await
            .map_err(|e| format!("kubeadm: {e}"))?;
        Ok::<_, String>((client, etcd))
    };
    let (client, etcd) = timeout(CONNECT, shake)
        .await
        .map_err(|_| "no handshake in time")??;
    link(client, etcd, &address.to_string(), script, publish)
        .await
        .map_err(|e| e.to_string())
}
