//! An etcd that kubeadm does not manage: services with TLS in nodes, or kinder's single container without TLS.

use serde_json::{Value, json};

use crate::layout::addresses::{ClusterNetwork, url_host};
use crate::layout::topology::Topology;
use crate::node::path;
use joinder_model::event::Role;
use joinder_model::workflow::EtcdPlacement;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExternalEtcd {
    /// kinder's, which joinder does not sample.
    Container { url: String },
    /// One member on each node of this role.
    Services { role: Role, urls: Vec<String> },
}

impl ExternalEtcd {
    /// The services that the workflow's `etcd.external` asks for, if any.
    pub(crate) fn from_topology(topology: &Topology, network: &ClusterNetwork) -> Option<Self> {
        let role = match topology.spec.etcd.external? {
            EtcdPlacement::OwnNodes => Role::EtcdHost,
            EtcdPlacement::ControlPlanes => Role::ControlPlane,
        };
        let urls = topology
            .nodes
            .iter()
            .filter(|node| node.role == role)
            .map(|node| url_host(network.address(node.host())))
            .map(|host| format!("https://{host}:{}", path::ETCD_CLIENT_PORT))
            .collect();
        Some(Self::Services { role, urls })
    }

    pub fn urls(&self) -> &[String] {
        match self {
            Self::Container { url } => std::slice::from_ref(url),
            Self::Services { urls, .. } => urls,
        }
    }

    /// The value of `etcd` in a `ClusterConfiguration`.
    pub fn kubeadm_setting(&self) -> Value {
        let files = path::ETCD_ONLY_CLIENT;
        match self {
            Self::Container { url } => json!({"external": {"endpoints": [url]}}),
            Self::Services { urls, .. } => json!({"external": {
                "endpoints": urls,
                "caFile": files.ca,
                "certFile": files.cert,
                "keyFile": files.key,
            }}),
        }
    }
}
