//! Certificates with which kubeadm accepts the proxy as etcd, and etcd accepts it as kubeadm. They are signed by the cluster's etcd CA.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use rustls::{ClientConfig, ServerConfig};
use thiserror::Error;

use crate::agent::file_error::{FileError, read_file};
use crate::agent::pki::{Authority, CertificateSpec, IssuedCertificate, KeyUsage, PkiError};
use crate::agent::tls::{self, Identity, TlsError};

const COMMON_NAME: &str = "joinder-proxy";
/// gRPC clients require it.
const HTTP2_PROTOCOL: &[u8] = b"h2";

#[derive(Debug, Error)]
pub(super) enum CertificateError {
    #[error(transparent)]
    Read(#[from] FileError),
    #[error(transparent)]
    Pki(#[from] PkiError),
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// The TLS settings for both sides of one connection.
pub(super) struct ProxyTls {
    pub(super) as_member: Arc<ServerConfig>,
    pub(super) as_client: Arc<ClientConfig>,
}

impl ProxyTls {
    /// Signs two certificates with etcd's CA in `ca_dir`: one with which the proxy appears to kubeadm as the member at
    /// `member_address`, and one with which it calls that member.
    ///
    /// They cannot be made in advance: kubeadm fetches the CA during the join, and after a reset it may be another cluster's.
    pub(super) fn issue(ca_dir: &Path, member_address: IpAddr) -> Result<Self, CertificateError> {
        let ca = read_file(ca_dir.join("ca.crt"))?;
        let ca_key = read_file(ca_dir.join("ca.key"))?;
        let authority = Authority::from_pem(&String::from_utf8_lossy(&ca), &ca_key)?;

        // Go sends no server name when it connects to an address, so each address needs its own certificate
        let member = authority.issue(&CertificateSpec {
            addresses: vec![member_address],
            ..CertificateSpec::new(COMMON_NAME, KeyUsage::ServerAndClient)
        })?;
        let client = authority.issue(&CertificateSpec::new(COMMON_NAME, KeyUsage::Client))?;

        Ok(Self {
            as_member: Arc::new(server_config(&member)?),
            as_client: Arc::new(client_config(&ca, &client)?),
        })
    }
}

fn server_config(issued: &IssuedCertificate) -> Result<ServerConfig, TlsError> {
    let identity = Identity::from_pem(issued.cert.as_bytes(), issued.key.as_bytes())?;
    // no client authentication: etcd decides who may connect
    let mut config = ServerConfig::builder()
        .with_no_client_auth()
        .with_single_cert(identity.chain, identity.key)?;
    config.alpn_protocols = vec![HTTP2_PROTOCOL.to_vec()];
    Ok(config)
}

fn client_config(ca: &[u8], issued: &IssuedCertificate) -> Result<ClientConfig, TlsError> {
    let mut config = tls::authenticated_client(ca, issued.cert.as_bytes(), issued.key.as_bytes())?;
    config.alpn_protocols = vec![HTTP2_PROTOCOL.to_vec()];
    Ok(config)
}
