//! Runs the proxy as a call of the agent: from adding its rule to the end of the last connection.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::ServerName;
use socket2::SockRef;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite, copy_bidirectional};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};
use tokio_util::sync::CancellationToken;

use super::api_connection::{self, ClientHello, fail_handshake};
use super::certificates::{ApiTls, CertificateError, IssuedCertificates, ProxyTls};
use super::connection::forward_calls;
use super::connection_error::ConnectionError;
use super::fault_rules::{CallAction, FaultRules};
use super::kubeadm_cgroup::{KubeadmCgroup, KubeadmCgroupError};
use super::proxied_call::{ProxyState, Publisher};
use super::redirect::{self, BYPASS_MARK, NftError};
use super::traffic::{ApiServers, LateAuthority, Traffic};
use crate::node_layout::NodeLayout;
use crate::protocol::CallResult;
use joinder_model::event::Server;
use joinder_system::lock;
use joinder_system::wait::timeout;

/// Where kubeadm keeps etcd's CA by default.
const ETCD_CA_DIR: &str = "/etc/kubernetes/pki/etcd";
const CLUSTER_CA_DIR: &str = "/etc/kubernetes/pki";
/// Timeout for connecting to the server and for the TLS handshakes. kubeadm gives up earlier.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Why the proxy cannot run.
#[derive(Debug, Error)]
pub(crate) enum ProxyError {
    #[error("cannot listen: {0}")]
    Listen(#[source] io::Error),
    #[error("cannot accept: {0}")]
    Accept(#[source] io::Error),
    #[error(transparent)]
    Redirect(#[from] NftError),
    #[error(transparent)]
    Cgroup(#[from] KubeadmCgroupError),
}

/// Runs a proxy between kubeadm and the servers that `traffic` selects (etcd or the API servers), until `stop` is
/// cancelled. It listens on a free port of the loopback address, and redirects kubeadm's connections there. At the end
/// it removes the redirection and its faults.
pub(crate) async fn serve(
    traffic: Traffic,
    faults: FaultRules,
    late_authority: LateAuthority,
    publish: Publisher,
    stop: &CancellationToken,
) -> Result<(), ProxyError> {
    let server = traffic.server();
    // Other programs call the API servers too, so kubeadm gets a cgroup of its own, and only that is redirected. The
    // cgroup exists until this function returns.
    let _kubeadm_cgroup = match server {
        Server::Etcd => None,
        Server::ApiServer => Some(KubeadmCgroup::create()?),
    };

    let any_port = 0;
    let listener = TcpListener::bind((traffic.loopback(), any_port))
        .await
        .map_err(ProxyError::Listen)?;
    let port = listener.local_addr().map_err(ProxyError::Listen)?.port();
    redirect::install(&traffic, port).await?;
    publish(CallResult::ProxyStarted { port });

    let proxy = Proxy::new(traffic, faults, late_authority, publish);
    let serving_result = tokio::select! {
        () = stop.cancelled() => Ok(()),
        Err(error) = proxy.accept_connections(&listener) => Err(ProxyError::Accept(error)),
    };

    // The clean-up also runs after an error. The redirection goes first, so that new connections reach the server.
    let removal_result = redirect::remove(&proxy.state.traffic).await;
    proxy.state.faults.remove_all_of(server);

    serving_result?;
    Ok(removal_result?)
}

/// Ends a fault: calls that it holds continue, and later calls and connections are left alone.
pub(crate) async fn remove_fault(faults: &FaultRules, key: &str) -> Result<(), ProxyError> {
    // Removing a fault also wakes the calls that it holds. Only a rule in the firewall has to be undone separately.
    for fault in faults.remove(key) {
        if fault.action == CallAction::RefuseConnections {
            redirect::allow_connections(&fault).await?;
        }
    }
    Ok(())
}

#[derive(Clone)]
pub(super) struct Proxy {
    pub(super) certificates: IssuedCertificates,
    /// Where the CA is in kubeadm's default configuration.
    pub(super) ca_dir: PathBuf,
    pub(super) late_authority: LateAuthority,
    pub(super) state: ProxyState,
}

impl Proxy {
    fn new(
        traffic: Traffic,
        faults: FaultRules,
        late_authority: LateAuthority,
        publish: Publisher,
    ) -> Self {
        let ca_dir = match traffic.server() {
            Server::Etcd => ETCD_CA_DIR,
            Server::ApiServer => CLUSTER_CA_DIR,
        };
        Self {
            certificates: IssuedCertificates::default(),
            ca_dir: ca_dir.into(),
            late_authority,
            state: ProxyState {
                traffic: Arc::new(traffic),
                faults,
                publish,
            },
        }
    }

    /// Accepts kubeadm's connections, and handles each in its own task. Only returns if accepting fails.
    async fn accept_connections(&self, listener: &TcpListener) -> io::Result<()> {
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                accepted = listener.accept() => {
                    let (kubeadm, _client_address) = accepted?;
                    connections.spawn(self.clone().handle_connection(kubeadm));
                }
                // Free the task of a connection that has ended.
                Some(_) = connections.join_next() => {}
            }
        }
    }

    /// Forwards a redirected connection to the server that kubeadm meant to reach, and reports to the host if that fails.
    async fn handle_connection(self, kubeadm: TcpStream) {
        let Some(address) = original_destination(&kubeadm) else {
            return;
        };
        let _ = kubeadm.set_nodelay(true);

        let connect_result = connect_without_redirect(address).await;
        let result = if let Some(api_servers) = &self.state.traffic.api_servers {
            // A failure to connect is passed on too, because kubeadm must get it as a failed TLS handshake.
            self.forward_to_api_server(api_servers, kubeadm, connect_result, address)
                .await
        } else {
            // A proxy that has no API servers is the one for etcd.
            match connect_result {
                Ok(etcd) => self.forward_to_etcd(kubeadm, etcd, address).await,
                Err(error) => Err(error),
            }
        };
        if let Err(error) = result {
            self.state
                .report_connection_failure(address.to_string(), error.to_string());
        }
    }

    /// Forwards kubeadm's calls to the API server at `address`, until one of the two connections ends. `connect_result`
    /// is the proxy's own connection to that server; if it has failed, kubeadm's handshake is made to fail too.
    ///
    /// The proxy can only read the calls if it has the cluster's CA and kubeadm speaks HTTP/2. Otherwise it copies the
    /// encrypted bytes unchanged.
    pub(super) async fn forward_to_api_server<K, S>(
        &self,
        api_servers: &ApiServers,
        mut kubeadm: K,
        connect_result: Result<S, ConnectionError>,
        address: SocketAddr,
    ) -> Result<(), ConnectionError>
    where
        K: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        // The first message of the TLS handshake shows what kubeadm expects. Reading takes it out of the stream, so
        // `replay_before` later puts it back in front.
        let hello = ClientHello::read(&mut kubeadm)
            .await
            .map_err(ConnectionError::KubeadmHandshake)?;
        let server_stream = match connect_result {
            Ok(stream) => stream,
            Err(error) => {
                fail_handshake(&mut kubeadm).await;
                return Err(error);
            }
        };

        let tls = match self.load_api_tls(api_servers) {
            Ok(tls) => tls,
            Err(error) => {
                copy_unchanged(hello.replay_before(kubeadm), server_stream).await;
                // The connection has worked, but the host must learn why its calls are missing from the record.
                return Err(ConnectionError::NotRecorded(error));
            }
        };
        if !hello.offers_http2 {
            copy_unchanged(hello.replay_before(kubeadm), server_stream).await;
            return Ok(());
        }

        let name = hello.expected_name(address);
        let handshakes = api_connection::make_handshakes(
            &tls,
            name,
            hello.replay_before(kubeadm),
            server_stream,
        );
        let (kubeadm_tls, server_tls) = with_handshake_timeout(handshakes).await?;
        forward_calls(kubeadm_tls, server_tls, &address.to_string(), &self.state).await?;
        Ok(())
    }

    fn load_api_tls(&self, api_servers: &ApiServers) -> Result<ApiTls, CertificateError> {
        let late_authority = lock(&self.late_authority);
        ApiTls::load(
            api_servers.authority.as_ref().or(late_authority.as_ref()),
            Path::new(&self.locate_ca()),
            self.certificates.clone(),
        )
    }

    /// Returns the folder that holds the CA on this node, which kubeadm's configuration may have moved from its
    /// default.
    fn locate_ca(&self) -> String {
        NodeLayout::of_this_node().actual_path(&self.ca_dir.to_string_lossy())
    }

    /// Sets up TLS on the open connections to kubeadm and to the etcd `member`, with new certificates from etcd's CA. Then it
    /// forwards calls until a connection ends.
    pub(super) async fn forward_to_etcd<K, E>(
        &self,
        kubeadm: K,
        etcd: E,
        member: SocketAddr,
    ) -> Result<(), ConnectionError>
    where
        K: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        E: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let tls = match ProxyTls::issue(Path::new(&self.locate_ca()), member.ip()) {
            Ok(tls) => tls,
            // The key of an external etcd's CA is not here, and the API server depends on this connection.
            Err(error) => {
                copy_unchanged(kubeadm, etcd).await;
                return Err(ConnectionError::NotRecorded(error));
            }
        };
        let handshakes = make_handshakes(tls, kubeadm, etcd, member.ip());
        let (kubeadm_tls, etcd_tls) = with_handshake_timeout(handshakes).await?;
        forward_calls(kubeadm_tls, etcd_tls, &member.to_string(), &self.state).await?;
        Ok(())
    }
}

/// Copies the encrypted bytes in both directions, until the connections end.
async fn copy_unchanged(
    mut kubeadm: impl AsyncRead + AsyncWrite + Unpin,
    mut server: impl AsyncRead + AsyncWrite + Unpin,
) {
    let _ = copy_bidirectional(&mut kubeadm, &mut server).await;
}

async fn with_handshake_timeout<T>(
    handshakes: impl Future<Output = Result<T, ConnectionError>>,
) -> Result<T, ConnectionError> {
    match timeout(CONNECT_TIMEOUT, handshakes).await {
        Ok(result) => result,
        Err(_elapsed) => Err(ConnectionError::HandshakeTimeout),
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
        .map_err(ConnectionError::ServerHandshake)?;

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

async fn connect_without_redirect(address: SocketAddr) -> Result<TcpStream, ConnectionError> {
    match timeout(CONNECT_TIMEOUT, connect_with_bypass_mark(address)).await {
        Ok(result) => result.map_err(ConnectionError::Connect),
        Err(_elapsed) => Err(ConnectionError::ConnectTimeout),
    }
}

/// Connects to `address` with a socket that carries [`BYPASS_MARK`], so that the connection is not redirected back to
/// the proxy.
async fn connect_with_bypass_mark(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    SockRef::from(&socket).set_mark(BYPASS_MARK)?;

    let stream = socket.connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}
