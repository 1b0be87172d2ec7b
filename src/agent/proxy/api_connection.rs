//! One connection from kubeadm to an API server.
//!
//! The proxy takes the API server's place with a certificate from the cluster's CA. It calls the API server with a certificate for the
//! same user and group as kubeadm's, or without one if kubeadm has none. Tokens are headers, and pass unchanged.

use std::io::{self, Cursor};
use std::net::SocketAddr;
use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::server::Acceptor;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};

use super::certificates::{ApiTls, HTTP2_PROTOCOL};
use super::connection_error::ConnectionError;

/// A TLS record with the fatal alert `internal_error`.
const FATAL_ALERT: [u8; 7] = [21, 3, 3, 0, 2, 2, 80];
const READ_CHUNK_BYTES: usize = 4096;

/// The first message of kubeadm's TLS handshake.
pub(super) struct ClientHello {
    bytes: Vec<u8>,
    /// Missing if kubeadm connects to an address.
    server_name: Option<String>,
    pub(super) offers_http2: bool,
}

impl ClientHello {
    /// Reads from kubeadm's connection until the first message of its TLS handshake is complete. The bytes are kept, so
    /// that [`Self::put_back`] can replay them.
    pub(super) async fn read(kubeadm: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        let mut acceptor = Acceptor::default();
        let mut bytes = Vec::new();
        loop {
            let mut buffer = vec![0; READ_CHUNK_BYTES];
            let length = kubeadm.read(&mut buffer).await?;
            if length == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }

            let mut unread = &buffer[..length];
            bytes.extend(unread);
            while !unread.is_empty() {
                acceptor.read_tls(&mut unread)?;
            }

            let accepted = acceptor
                .accept()
                .map_err(|(error, _alert)| io::Error::other(error))?;
            if let Some(accepted) = accepted {
                let hello = accepted.client_hello();
                let mut protocols = hello.alpn().into_iter().flatten();
                return Ok(Self {
                    bytes,
                    server_name: hello.server_name().map(str::to_owned),
                    offers_http2: protocols.any(|protocol| protocol == HTTP2_PROTOCOL),
                });
            }
        }
    }

    /// Returns the name that kubeadm expects in the server's certificate: the server name that it has sent, or else the
    /// IP address that it has connected to.
    pub(super) fn expected_name(&self, address: SocketAddr) -> ServerName<'static> {
        let name = self.server_name.clone().map(ServerName::try_from);
        match name {
            Some(Ok(name)) => name,
            _ => address.ip().into(),
        }
    }

    /// Wraps kubeadm's connection so that reading from it yields this message again, followed by the rest of the
    /// stream.
    pub(super) fn put_back<K>(self, kubeadm: K) -> impl AsyncRead + AsyncWrite + Unpin + Send
    where
        K: AsyncRead + AsyncWrite + Send,
    {
        let (reader, writer) = tokio::io::split(kubeadm);
        tokio::io::join(Cursor::new(self.bytes).chain(reader), writer)
    }
}

/// Tells kubeadm that the API server cannot be reached, by sending a fatal TLS alert.
///
/// kubeadm's client gives up at once after an alert, as it does after a refused connection. If the connection were only
/// closed, it would repeat the request.
pub(super) async fn fail_handshake(kubeadm: &mut (impl AsyncWrite + Unpin)) {
    let _ = kubeadm.write_all(&FATAL_ALERT).await;
}

/// Makes the proxy's two TLS handshakes: first with kubeadm, in the place of the API server `name`, and then with the
/// API server, as the user that kubeadm has presented. Returns the encrypted streams to kubeadm and to the API server.
pub(super) async fn make_handshakes<K, S>(
    tls: &ApiTls,
    name: ServerName<'static>,
    kubeadm: K,
    api_server: S,
) -> Result<(server::TlsStream<K>, client::TlsStream<S>), ConnectionError>
where
    K: AsyncRead + AsyncWrite + Unpin,
    S: AsyncRead + AsyncWrite + Unpin,
{
    let kubeadm_tls = TlsAcceptor::from(Arc::new(tls.as_api_server(&name)?))
        .accept(kubeadm)
        .await
        .map_err(ConnectionError::KubeadmHandshake)?;

    let (_, session) = kubeadm_tls.get_ref();
    let kubeadm_certificate = session.peer_certificates().unwrap_or_default().first();
    let api_server_tls = TlsConnector::from(Arc::new(tls.as_kubeadm(kubeadm_certificate)?))
        .connect(name, api_server)
        .await
        .map_err(ConnectionError::ServerHandshake)?;
    Ok((kubeadm_tls, api_server_tls))
}
