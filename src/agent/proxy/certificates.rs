//! Certificates with which kubeadm accepts the proxy as etcd, and etcd accepts it as kubeadm. They are signed by the cluster's etcd CA.

use std::error::Error;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::{ClientConfig, ServerConfig};

use crate::agent::pki::{Authority, Leaf, Usage};
use crate::agent::tls;

/// HTTP/2, which gRPC clients require.
const PROTOCOL: &[u8] = b"h2";

/// Makes certificates when they are needed: kubeadm fetches the CA during the join, and after a reset it may be another cluster's.
pub(super) struct Trust(PathBuf);

type Settings = (Arc<ServerConfig>, Arc<ClientConfig>);

impl Trust {
    /// Uses `ca.crt` and `ca.key` in this folder.
    pub(super) fn of(folder: &Path) -> Self {
        Self(folder.to_owned())
    }

    /// TLS settings for acting as the member at this address, and as its client.
    ///
    /// # Errors
    /// Why a certificate cannot be made.
    pub(super) fn at(&self, address: Ipv4Addr) -> Result<Settings, String> {
        let read = |name: &str| {
            let path = self.0.join(name);
            std::fs::read(&path).map_err(|e| format!("{}: {e}", path.display()))
        };
        settings(&read("ca.crt")?, &read("ca.key")?, address).map_err(|e| e.to_string())
    }
}

fn settings(ca: &[u8], key: &[u8], address: Ipv4Addr) -> Result<Settings, Box<dyn Error>> {
    let authority = Authority::read(&String::from_utf8_lossy(ca), key)?;
    let name = "joinder-proxy";
    // Go sends no server name when it connects to an address, so each address needs its own certificate
    let member = authority.issue(&Leaf {
        addresses: vec![address.into()],
        ..Leaf::new(name, Usage::Both)
    })?;
    let kubeadm = authority.issue(&Leaf::new(name, Usage::Client))?;
    let (chain, key) = tls::pair(member.cert.as_bytes(), member.key.as_bytes())?;
    // no client authentication: etcd decides who may connect
    let mut server = ServerConfig::builder()
        .with_no_client_auth()
        .with_single_cert(chain, key)?;
    let mut client = tls::client(ca, kubeadm.cert.as_bytes(), kubeadm.key.as_bytes())?;
    server.alpn_protocols = vec![PROTOCOL.to_vec()];
    client.alpn_protocols = vec![PROTOCOL.to_vec()];
    Ok((Arc::new(server), Arc::new(client)))
}
