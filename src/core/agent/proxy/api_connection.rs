//! One connection from kubeadm to an API server.
//!
//! The proxy takes the API server's place with a certificate from the cluster's CA. It calls the API server with a certificate for the
//! same user and group as kubeadm's, or without one if kubeadm has none. Tokens are headers, and pass unchanged.

use std::io::{self, Cursor};
use std::net::SocketAddr;
use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::server::{Accepted, Acceptor};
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
    /// that [`Self::replay_before`] can replay them.
    pub(super) async fn read(kubeadm: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        let mut parser = Acceptor::default();
        let mut bytes = Vec::new();
        loop {
            let chunk = read_chunk(kubeadm).await?;
            bytes.extend(&chunk);
            if let Some(complete_message) = feed_parser(&mut parser, &chunk)? {
                return Ok(Self::new(bytes, &complete_message));
            }
        }
    }

    fn new(bytes: Vec<u8>, parsed: &Accepted) -> Self {
        let hello = parsed.client_hello();
        let mut protocols = hello.alpn().into_iter().flatten();
        Self {
            bytes,
            server_name: hello.server_name().map(str::to_owned),
            offers_http2: protocols.any(|protocol| protocol == HTTP2_PROTOCOL),
        }
    }

    /// Returns the name that kubeadm expects in the server's certificate: the server name that it has sent, or else the
    /// IP address that it has connected to.
    pub(super) fn expected_name(&self, address: SocketAddr) -> ServerName<'static> {
        if let Some(sent_name) = &self.server_name
            && let Ok(valid_name) = ServerName::try_from(sent_name.clone())
        {
            return valid_name;
        }
        address.ip().into()
    }

    /// Wraps kubeadm's connection so that reading from it yields this message again, followed by the rest of the
    /// stream.
    pub(super) fn replay_before<K>(self, kubeadm: K) -> impl AsyncRead + AsyncWrite + Unpin + Send
    where
        K: AsyncRead + AsyncWrite + Send,
    {
        let (reader, writer) = tokio::io::split(kubeadm);
        tokio::io::join(Cursor::new(self.bytes).chain(reader), writer)
    }
}

/// Reads the next bytes of a connection. Its end is an error.
async fn read_chunk(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let mut chunk = vec![0; READ_CHUNK_BYTES];
    let length = stream.read(&mut chunk).await?;
    if length == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    chunk.truncate(length);
    Ok(chunk)
}

/// Gives the parser the next bytes of a TLS handshake. Returns the client's first message once that is complete.
fn feed_parser(parser: &mut Acceptor, chunk: &[u8]) -> io::Result<Option<Accepted>> {
    let mut unread = chunk;
    while !unread.is_empty() {
        parser.read_tls(&mut unread)?;
    }
    parser
        .accept()
        .map_err(|(error, _alert)| io::Error::other(error))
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
    let server_config = tls.as_api_server(&name)?;
    let kubeadm_tls = TlsAcceptor::from(Arc::new(server_config))
        .accept(kubeadm)
        .await
        .map_err(ConnectionError::KubeadmHandshake)?;

    let (_stream, session) = kubeadm_tls.get_ref();
    let kubeadm_certificate = session.peer_certificates().unwrap_or_default().first();
    let client_config = tls.as_kubeadm(kubeadm_certificate)?;
    let api_server_tls = TlsConnector::from(Arc::new(client_config))
        .connect(name, api_server)
        .await
        .map_err(ConnectionError::ServerHandshake)?;
    Ok((kubeadm_tls, api_server_tls))
}
