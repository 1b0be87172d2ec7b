//! The server and the credentials in a kubeconfig file.

use std::sync::{Arc, Mutex};
use std::time::SystemTime;
use std::{fs, io};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::ClientConfig;
use serde_json::Value;
use thiserror::Error;

use super::file_error::{FileError, read_file};
use super::tls::{self, TlsError};
use joinder_system::lock;

/// The kubeconfig of a control plane's administrator.
pub(super) const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";

/// The last access that was read from [`ADMIN_CONF`]. Reusing its TLS settings lets a client resume its session, which
/// spares both sides most of a handshake.
static ADMIN_CACHE: Mutex<Option<CachedAccess>> = Mutex::new(None);

struct CachedAccess {
    file_modified: SystemTime,
    access: ApiAccess,
}

#[derive(Debug, Error)]
pub(super) enum KubeconfigError {
    #[error(transparent)]
    Read(#[from] io::Error),
    #[error(transparent)]
    Yaml(Box<serde_saphyr::Error>),
    #[error("no {setting}")]
    Missing { setting: &'static str },
    #[error("{setting}: {source}")]
    InvalidBase64 {
        setting: &'static str,
        source: base64::DecodeError,
    },
    #[error("{setting}: {source}")]
    UnreadableFile {
        setting: &'static str,
        source: FileError,
    },
    #[error(transparent)]
    Tls(#[from] TlsError),
}

#[derive(Clone)]
pub(super) struct ApiAccess {
    pub(super) server: String,
    pub(super) tls: Arc<ClientConfig>,
    /// An API server ignores a token if the client has a certificate.
    pub(super) tls_for_token: Arc<ClientConfig>,
}

impl ApiAccess {
    /// Reads the server and the credentials from the kubeconfig at this path. The result for [`ADMIN_CONF`] is cached until that
    /// file changes, so that TLS sessions can be resumed.
    pub(super) fn load(kubeconfig: &str) -> Result<Self, KubeconfigError> {
        if kubeconfig != ADMIN_CONF {
            return Self::read(kubeconfig);
        }

        let file_modified = fs::metadata(kubeconfig)?.modified()?;
        let mut cache = lock(&ADMIN_CACHE);
        if let Some(cached) = &*cache
            && cached.file_modified == file_modified
        {
            return Ok(cached.access.clone());
        }

        let access = Self::read(kubeconfig)?;
        *cache = Some(CachedAccess {
            file_modified,
            access: access.clone(),
        });
        Ok(access)
    }

    /// Reads the kubeconfig at this path, without the cache. It uses the first cluster and the first user, since kubeadm writes
    /// only one of each.
    fn read(kubeconfig: &str) -> Result<Self, KubeconfigError> {
        let text = fs::read_to_string(kubeconfig)?;
        let file: Value = serde_saphyr::from_str(&text)
            .map_err(|error| KubeconfigError::Yaml(Box::new(error)))?;
        let cluster = &file["clusters"][0]["cluster"];
        let user = &file["users"][0]["user"];

        let ca = read_pem(cluster, "certificate-authority")?;
        let cert = read_pem(user, "client-certificate")?;
        let key = read_pem(user, "client-key")?;
        let server = cluster["server"]
            .as_str()
            .ok_or(KubeconfigError::Missing { setting: "server" })?;
        Ok(Self {
            server: server.to_owned(),
            tls: Arc::new(tls::authenticated_client(&ca, &cert, &key)?),
            tls_for_token: Arc::new(tls::client_without_certificate(&ca)?),
        })
    }
}

/// Reads a certificate or key of a kubeconfig's cluster or user `entry`: inline from `SETTING-data`, or else from the file that
/// `SETTING` names.
fn read_pem(entry: &Value, setting: &'static str) -> Result<Vec<u8>, KubeconfigError> {
    if let Some(data) = entry[format!("{setting}-data")].as_str() {
        return STANDARD
            .decode(data)
            .map_err(|source| KubeconfigError::InvalidBase64 { setting, source });
    }

    // The kubelet's kubeconfig refers to files, since its certificate is renewed.
    let path = entry[setting]
        .as_str()
        .ok_or(KubeconfigError::Missing { setting })?;
    read_file(path).map_err(|source| KubeconfigError::UnreadableFile { setting, source })
}
