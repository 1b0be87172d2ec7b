//! The address of a member, and the certificates with which to call it.

use std::path::Path;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::etcd_settings::EtcdSettings;
use crate::file_error::{FileError, read_file};
use crate::node_layout::NodeLayout;
use crate::pki::{Authority, CertificateSpec, KeyUsage, PkiError};

/// The common name in the client's certificate, which appears in etcd's log.
const CLIENT_NAME: &str = "joinder";
/// Next to the CA's certificate, without its extension.
const KUBEADM_CLIENT: &str = "healthcheck-client";

/// How the node's member is reached with kubeadm's default configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdAccess {
    /// `IP:PORT`.
    pub address: String,
    /// Path of the CA's certificate.
    pub ca: String,
    /// Path of a client's certificate. Default: a new one, signed by the CA and kept in memory, since kubeadm may replace its own
    /// certificates at any time.
    pub cert: Option<String>,
    /// Path of its key; without a certificate, of the CA's. If the node lacks that, kubeadm's client certificate is used.
    pub key: String,
}

impl EtcdAccess {
    /// Returns a copy whose address and certificate paths are adjusted to a node's `layout`, since kubeadm's
    /// configuration may have moved them from their defaults.
    pub fn with_layout(&self, layout: &NodeLayout) -> Self {
        let address = match layout.local_etcd_address() {
            Some(configured) => configured.to_string(),
            None => self.address.clone(),
        };
        Self {
            address,
            ca: layout.actual_path(&self.ca),
            cert: self.cert.as_deref().map(|cert| layout.actual_path(cert)),
            key: layout.actual_path(&self.key),
        }
    }

    /// Finds out how the member is reached in the node on which this process runs. The manifests are read
    /// each time, because a call may have begun before kubeadm wrote them.
    pub(crate) fn on_this_node(&self) -> LocalMember {
        let layout = NodeLayout::of_this_node();
        let access = self.with_layout(&layout);
        if !layout.etcd_manifest.is_empty() || Path::new(&access.key).exists() {
            return LocalMember::WithTls(access);
        }

        // kubeadm has not set up a member here, but an installer or kinder may have.
        LocalMember::find_running().unwrap_or(LocalMember::WithTls(access))
    }
}

/// How the member in this node is reached.
pub(crate) enum LocalMember {
    WithTls(EtcdAccess),
    /// kinder's external etcd.
    WithoutTls {
        address: String,
    },
}

impl LocalMember {
    fn find_running() -> Option<Self> {
        let settings = EtcdSettings::of_running_member()?;
        if let Some(access) = settings.access_with_tls() {
            return Some(Self::WithTls(EtcdAccess {
                address: access.address,
                ca: access.ca,
                cert: Some(access.cert),
                key: access.key,
            }));
        }

        let address = settings.address_without_tls()?.to_string();
        Some(Self::WithoutTls { address })
    }

    /// `IP:PORT`.
    pub(crate) fn address(&self) -> &str {
        match self {
            Self::WithTls(EtcdAccess { address, .. }) | Self::WithoutTls { address } => address,
        }
    }

    pub(crate) fn load_credentials(&self) -> Result<Option<Credentials>, CredentialsError> {
        match self {
            Self::WithTls(access) => Credentials::load(access).map(Some),
            Self::WithoutTls { .. } => Ok(None),
        }
    }
}

#[derive(Debug, Error)]
pub(crate) enum CredentialsError {
    /// For example, `kubeadm init` has not written the file yet.
    #[error(transparent)]
    Read(#[from] FileError),
    #[error("{key_path}: {source}")]
    UnusableAuthority { key_path: String, source: PkiError },
    #[error(transparent)]
    Issue(PkiError),
}

/// The PEM files of an etcd client.
#[derive(Clone, Debug)]
pub(crate) struct Credentials {
    pub(super) ca: Vec<u8>,
    pub(super) cert: Vec<u8>,
    pub(super) key: Vec<u8>,
    /// Who it is to etcd's authentication, in words.
    pub(super) identity: String,
}

impl Credentials {
    /// Reads the credentials of an etcd client from the files that `access` names.
    pub(crate) fn load(access: &EtcdAccess) -> Result<Self, CredentialsError> {
        let ca = read_file(&access.ca)?;
        let client = Path::new(&access.ca).with_file_name(KUBEADM_CLIENT);
        let [client_cert, client_key] =
            ["crt", "key"].map(|it| format!("{}.{it}", client.display()));
        match &access.cert {
            Some(cert_path) => Self::read(ca, cert_path, &access.key),
            // Without a client certificate, `access.key` is the CA's key.
            None if !Path::new(&access.key).exists() && Path::new(&client_key).exists() => {
                Self::read(ca, &client_cert, &client_key)
            }
            None => Self::issue(ca, &access.key),
        }
    }

    fn read(ca: Vec<u8>, cert_path: &str, key_path: &str) -> Result<Self, CredentialsError> {
        Ok(Self {
            ca,
            key: read_file(key_path)?,
            cert: read_file(cert_path)?,
            identity: format!("the user of {cert_path}"),
        })
    }

    /// Signs a new client certificate with the key of etcd's CA.
    fn issue(ca: Vec<u8>, ca_key_path: &str) -> Result<Self, CredentialsError> {
        let ca_key = read_file(ca_key_path)?;
        let ca_pem = String::from_utf8_lossy(&ca);
        let authority = Authority::from_pem(&ca_pem, &ca_key).map_err(|source| {
            CredentialsError::UnusableAuthority {
                key_path: ca_key_path.to_owned(),
                source,
            }
        })?;

        let spec = CertificateSpec::new(CLIENT_NAME, KeyUsage::Client);
        let issued = authority.issue(&spec).map_err(CredentialsError::Issue)?;
        Ok(Self {
            ca,
            cert: issued.cert.into(),
            key: issued.key.into(),
            identity: format!("the user {CLIENT_NAME}"),
        })
    }
}
