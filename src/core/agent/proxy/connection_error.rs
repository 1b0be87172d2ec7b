//! Why one connection from kubeadm failed.

use std::io;

use thiserror::Error;

use super::certificates::CertificateError;

#[derive(Debug, Error)]
pub(super) enum ConnectionError {
    #[error(transparent)]
    Connect(io::Error),
    #[error("no connection in time")]
    ConnectTimeout,
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    #[error("its calls were not recorded, because the proxy cannot sign a certificate: {0}")]
    NotRecorded(#[source] CertificateError),
    #[error("the server: {0}")]
    ServerHandshake(#[source] io::Error),
    #[error("kubeadm: {0}")]
    KubeadmHandshake(#[source] io::Error),
    #[error("no handshake in time")]
    HandshakeTimeout,
    #[error(transparent)]
    Http2(#[from] h2::Error),
}
