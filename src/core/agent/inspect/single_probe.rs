//! Tries one thing from this node, once. The host repeats it, and compares the results of all nodes.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tokio::net::TcpStream;

use super::control_plane::connect_to_etcd;
use super::etcd_process::EtcdProcess;
use super::{InspectError, api_objects, static_pods};
use crate::etcd::{EtcdAccess, EtcdError};
use crate::http_client::ApiClient;
use joinder_system::dns::{ResolveError, resolve_at};
use joinder_system::wait::timeout;

/// Packets to a Service are dropped until kube-proxy has written its rules, so a new attempt succeeds sooner than a long one.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Probe {
    /// A linearizable read from the node's member, which needs a quorum.
    EtcdQuorum { etcd: EtcdAccess },
    /// A write through the cluster's endpoint, with the `admin.conf` of this node.
    ApiWrite { node: String },
    /// The same through the API server of this node.
    LocalApiWrite { node: String },
    /// Whether the static pods with these names run as their manifests say.
    StaticPods { names: Vec<String> },
    /// Whether the database and the log that etcd has open still exist.
    EtcdFiles,
    /// A TCP connection.
    Connect { address: SocketAddr },
    /// A DNS query for a fully qualified name.
    Resolve {
        server: IpAddr,
        name: String,
        expected: IpAddr,
    },
}

#[derive(Debug, Error)]
pub(crate) enum ProbeError {
    #[error("no response")]
    TimedOut(#[from] tokio::time::error::Elapsed),
    #[error("the response has {actual:?} instead of {expected}")]
    WrongAddress {
        actual: Vec<IpAddr>,
        expected: IpAddr,
    },
    #[error("etcd still uses {0}")]
    DeletedFile(String),
    #[error("{}", .0.join("; "))]
    StaticPods(Vec<String>),
    /// This says nothing about what the probe tries.
    #[error(transparent)]
    NotTried(InspectError),
    #[error(transparent)]
    Connect(#[from] std::io::Error),
    #[error(transparent)]
    Resolve(#[from] ResolveError),
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    #[error(transparent)]
    Inspect(#[from] InspectError),
}

impl Probe {
    pub(crate) async fn run(self) -> Result<(), ProbeError> {
        match self {
            Self::EtcdQuorum { etcd } => {
                connect_to_etcd(&etcd).await?.linearizable_members().await?;
            }
            Self::ApiWrite { node } => api_objects::write_probe(ApiClient::ADMIN, &node).await?,
            Self::LocalApiWrite { node } => {
                api_objects::write_probe(ApiClient::LOCAL_ADMIN, &node).await?;
            }
            Self::StaticPods { names } => {
                let flaws = static_pods::find_flaws(&names).await;
                let flaws = flaws.map_err(ProbeError::NotTried)?;
                if !flaws.is_empty() {
                    return Err(ProbeError::StaticPods(flaws));
                }
            }
            Self::EtcdFiles => {
                let deleted = EtcdProcess::find().and_then(|etcd| etcd.find_deleted_data());
                if let Some(path) = deleted.map_err(ProbeError::NotTried)? {
                    return Err(ProbeError::DeletedFile(path));
                }
            }
            Self::Connect { address } => {
                timeout(SERVICE_TIMEOUT, TcpStream::connect(address)).await??;
            }
            Self::Resolve {
                server,
                name,
                expected,
            } => {
                let actual = timeout(SERVICE_TIMEOUT, resolve_at(server, &name)).await??;
                if !actual.contains(&expected) {
                    return Err(ProbeError::WrongAddress { actual, expected });
                }
            }
        }
        Ok(())
    }
}
