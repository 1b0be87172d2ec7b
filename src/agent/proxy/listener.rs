//! Runs the proxy as a call of the agent: from adding its rule to the end of the last connection.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustls::pki_types::ServerName;
use socket2::SockRef;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};
use tokio_util::sync::CancellationToken;

use super::certificates::{CertificateError, ProxyTls};
use super::connection::forward_calls;
use super::fault_rules::FaultRules;
use super::proxied_call::Publisher;
use super::redirect::{self, BYPASS_MARK, NftError};
use crate::agent::node_layout::NodeLayout;
use crate::agent::protocol::CallResult;
use crate::sys::wait::timeout;

/// Where kubeadm keeps etcd's CA by default.
const ETCD_CA_DIR: &str = "/etc/kubernetes/pki/etcd";
/// Timeout for connecting to etcd and for the TLS handshakes. kubeadm gives up earlier.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Why the proxy cannot run.
#[derive(Debug, Error)]
pub(in crate::agent) enum ProxyError {
    #[error("cannot listen: {0}")]
    Listen(#[source] io::Error),
    #[error("cannot accept: {0}")]
    Accept(#[source] io::Error),
    #[error(transparent)]
    Redirect(#[from] NftError),
}

/// Why one connection from kubeadm failed.
#[derive(Debug, Error)]
pub(super) enum ConnectionError {
    #[error(transparent)]
    Connect(io::Error),
    #[error("no connection in time")]
    ConnectTimeout,
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    #[error("etcd: {0}")]
    EtcdHandshake(#[source] io::Error),
    #[error("kubeadm: {0}")]
    KubeadmHandshake(#[source] io::Error),
    #[error("no handshake in time")]
    HandshakeTimeout,
    #[error(transparent)]
    Http2(#[from] h2::Error),
}

/// Runs the proxy between this node's kubeadm and etcd until `stop` is cancelled: listens on a free port of `loopback`, and redirects
/// connections to etcd there that have the same version of IP. At the end it removes the redirection and all faults.
pub(in crate::agent) async fn serve(
    loopback: IpAddr,
    faults: FaultRules,
    publish: Publisher,
    stop: &CancellationToken,
) -> Result<(), ProxyError> {
    let listener = TcpListener::bind((loopback, 0))
        .await
        .map_err(ProxyError::Listen)?;
    let address = listener.local_addr().map_err(ProxyError::Listen)?;
    redirect::install(address).await?;
    publish(CallResult::ProxyStarted {
        port: address.port(),
    });

    let proxy = Proxy {
        ca_dir: ETCD_CA_DIR.into(),
        faults,
        publish,
    };
    let serving_result = tokio::select! {
        () = stop.cancelled() => Ok(()),
        Err(error) = proxy.accept_connections(&listener) => Err(ProxyError::Accept(error)),
    };

    // The clean-up also runs after an error. The rule is removed first, so that new connections go to etcd itself.
    let removal_result = redirect::remove(address).await;
    proxy.faults.clear();

    serving_result?;
    Ok(removal_result?)
}

/// What all connections share.
#[derive(Clone)]
pub(super) struct Proxy {
    pub(super) ca_dir: PathBuf,
    pub(super) faults: FaultRules,
    pub(super) publish: Publisher,
}

impl Proxy {
    /// Accepts kubeadm's connections, and handles each in its own task. Only returns if accepting fails.
    async fn accept_connections(&self, listener: &TcpListener) -> io::Result<()> {
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                accepted = listener.accept() => {
                    let (kubeadm, _) = accepted?;
                    connections.spawn(self.clone().handle_connection(kubeadm));
                }
                // Free the task of a connection that has ended.
                Some(_) = connections.join_next() => {}
            }
        }
    }

    /// Forwards a redirected connection to the member that kubeadm meant to reach, and reports to the host if that fails.
    async fn handle_connection(self, kubeadm: TcpStream) {
        let Some(member) = original_destination(&kubeadm) else {
            return;
        };

        if let Err(error) = self.forward_to_member(kubeadm, member).await {
            (self.publish)(CallResult::ProxyConnectionFailed {
                endpoint: member.to_string(),
                reason: error.to_string(),
            });
        }
    }

    /// Connects to the member, and forwards kubeadm's calls to it. If the member cannot be reached, kubeadm's connection is closed.
    async fn forward_to_member(
        &self,
        kubeadm: TcpStream,
        member: SocketAddr,
    ) -> Result<(), ConnectionError> {
        let _ = kubeadm.set_nodelay(true);
        let etcd = timeout(CONNECT_TIMEOUT, connect_without_redirect(member))
            .await
            .map_err(|_| ConnectionError::ConnectTimeout)?
            .map_err(ConnectionError::Connect)?;

        self.forward_over_tls(kubeadm, etcd, member).await
    }

    /// Sets up TLS on the open connections to kubeadm and to the etcd `member`, with new certificates from etcd's CA. Then it
    /// forwards calls until a connection ends.
    pub(super) async fn forward_over_tls<K, E>(
        &self,
        kubeadm: K,
        etcd: E,
        member: SocketAddr,
    ) -> Result<(), ConnectionError>
    where
        K: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        E: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let ca_dir = NodeLayout::of_this_node().locate(&self.ca_dir.to_string_lossy());
        let tls = ProxyTls::issue(Path::new(&ca_dir), member.ip())?;
        let handshakes = make_handshakes(tls, kubeadm, etcd, member.ip());
        let (kubeadm_tls, etcd_tls) = match timeout(CONNECT_TIMEOUT, handshakes).await {
            Ok(result) => result?,
            Err(_elapsed) => return Err(ConnectionError::HandshakeTimeout),
        };

        let endpoint = member.to_string();
        forward_calls(
            kubeadm_tls,
            etcd_tls,
            &endpoint,
            &self.faults,
            &self.publish,
        )
        .await?;
        Ok(())
    }
}

/// Makes the proxy's two TLS handshakes: first with etcd, as a client, and then with kubeadm, in the place of the etcd member at
/// `member_address`. Returns the encrypted streams to kubeadm and to etcd.
async fn make_handshakes<K, E>(
    tls: ProxyTls,
    kubeadm: K,
    etcd: E,
    member_address: IpAddr,
) -> Result<(server::TlsStream<K>, client::TlsStream<E>), ConnectionError>
where
    K: AsyncRead + AsyncWrite + Unpin,
    E: AsyncRead + AsyncWrite + Unpin,
{
    let member_name = ServerName::IpAddress(member_address.into());
    let etcd_tls = TlsConnector::from(tls.as_client)
        .connect(member_name, etcd)
        .await
        .map_err(ConnectionError::EtcdHandshake)?;

    let kubeadm_tls = TlsAcceptor::from(tls.as_member)
        .accept(kubeadm)
        .await
        .map_err(ConnectionError::KubeadmHandshake)?;
    Ok((kubeadm_tls, etcd_tls))
}

/// The address that kubeadm tried to connect to.
fn original_destination(stream: &TcpStream) -> Option<SocketAddr> {
    let socket = SockRef::from(stream);
    let destination = match stream.local_addr().ok()? {
        SocketAddr::V4(_) => socket.original_dst_v4(),
        SocketAddr::V6(_) => socket.original_dst_v6(),
    };
    destination.ok()?.as_socket()
}

/// Connects to a member with the mark that exempts the socket from the redirection to the proxy.
async fn connect_without_redirect(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    SockRef::from(&socket).set_mark(BYPASS_MARK)?;

    let stream = socket.connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}
