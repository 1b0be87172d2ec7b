//! What a control plane looks like after kubeadm has set it up. Keys and credentials are not part of it, only their fingerprints.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use thiserror::Error;

/// Something that joinder tried to read, or why it could not.
pub type Collected<T> = Result<T, NotCollected>;

/// Why something could not be read or done.
#[derive(Clone, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
#[error("{0}")]
pub struct NotCollected(pub String);

impl NotCollected {
    /// From an error that occurred in a node or on the way there.
    pub fn from_error(error: impl std::fmt::Display) -> Self {
        Self(error.to_string())
    }
}

/// A control plane at the end of `kubeadm init` or `kubeadm join`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Inspection {
    /// The name that kubeadm has given to its Node object and its etcd member.
    pub name: String,
    /// The address of its container.
    pub address: IpAddr,
    /// What kubeadm was asked to do.
    #[serde(rename = "inputs")]
    pub kubeadm_inputs: KubeadmInputs,
    /// The files and folders that are kubeadm's business, by path.
    pub files: BTreeMap<String, InspectedFile>,
    pub node_object: Collected<NodeObject>,
    /// Where its etcd keeps the database and the log.
    pub etcd_storage: Collected<Vec<StoredFile>>,
    /// What was tried on it; `None` after `init`.
    pub probes: Option<ProbeResults>,
}

/// Everything that decides what kubeadm writes on a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct KubeadmInputs {
    /// kubeadm's version; `None` if it does not say.
    pub version: Option<String>,
    pub node: NodeSettings,
    /// The patches in the folder that the configuration names.
    pub patches: Vec<Patch>,
    /// The `ClusterConfiguration` and the `KubeletConfiguration` in kubeadm's file, unless joinder has written that.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub callers_documents: Vec<Value>,
    /// The `ClusterConfiguration` that is stored in the cluster.
    pub cluster: Collected<Value>,
    /// The `KubeletConfiguration` that is stored in the cluster.
    pub kubelet: Collected<Value>,
}

/// The part of an `InitConfiguration` or a `JoinConfiguration` that shows in what kubeadm writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSettings {
    /// The address that the API server and etcd advertise.
    pub advertise_address: Option<String>,
    /// The API server's port, if it is configured. Records before joinder 0.6 lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bind_port: Option<u16>,
    /// The socket of the container runtime.
    pub cri_socket: Option<String>,
    /// The taints, each as `KEY=VALUE:EFFECT`; `None` for kubeadm's default.
    pub taints: Option<BTreeSet<String>>,
    /// Additional flags of the kubelet, by name.
    pub kubelet_args: BTreeMap<String, String>,
    /// Phases that do not run.
    pub skipped_phases: Vec<String>,
    /// How long a static pod may take to start.
    pub health_check_timeout: Option<String>,
}

/// One of kubeadm's patches.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Patch {
    /// The name of its file, which begins with its target, as in `etcd0+json.yaml`.
    pub file: String,
    pub kind: PatchKind,
    /// One document of the file.
    pub body: Value,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PatchKind {
    /// Like `kubectl patch`.
    Strategic,
    /// RFC 7386.
    Merge,
    /// RFC 6902.
    Json,
}

/// A file or a folder.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InspectedFile {
    /// Its permissions.
    pub mode: u32,
    /// `USER:GROUP`, as numbers.
    pub owner: String,
    /// Whether it was written, or as a folder created, while kubeadm ran. Otherwise it is the user's or the image's.
    pub is_new: bool,
    pub content: FileContent,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileContent {
    Folder,
    /// A manifest or the kubelet's configuration. The kubelet's flags are a document with the list `command`.
    Document(Value),
    Kubeconfig(Box<Kubeconfig>),
    /// One certificate, or a bundle.
    Certificates(Vec<Certificate>),
    /// A private key, with the fingerprint of its public key; `None` if joinder does not know the algorithm.
    PrivateKey(Option<String>),
    /// A public key, by its fingerprint.
    PublicKey(String),
    /// Not what its name promises; with the reason.
    Invalid(String),
    Other,
}

impl FileContent {
    /// The fingerprints of the public keys that belong to the certificates or the key in this file; empty for other files.
    pub fn public_keys(&self) -> BTreeSet<String> {
        match self {
            Self::Certificates(certificates) => certificates
                .iter()
                .map(|certificate| certificate.public_key.clone())
                .collect(),
            // A private key is also stored as the fingerprint of its public key.
            Self::PrivateKey(Some(fingerprint)) | Self::PublicKey(fingerprint) => {
                BTreeSet::from([fingerprint.clone()])
            }
            _ => BTreeSet::new(),
        }
    }
}

/// The cluster and the user of a kubeconfig's current context.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kubeconfig {
    /// The URL of the API server.
    pub server: String,
    /// The fingerprints of the CAs that it trusts.
    pub authorities: BTreeSet<String>,
    /// The user's certificate.
    pub client: Option<Certificate>,
    /// The names of all other settings of the cluster and the user, such as `insecure-skip-tls-verify` or `token`.
    pub other_settings: BTreeSet<String>,
}

/// An X.509 certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// The subject's common name: for Kubernetes, the user.
    pub common_name: String,
    /// The subject's organizations: for Kubernetes, the groups.
    pub organizations: BTreeSet<String>,
    /// The host names and addresses that it is valid for.
    #[serde(rename = "names")]
    pub alt_names: BTreeSet<String>,
    /// What it may be used for, as in `client auth`.
    pub usages: BTreeSet<String>,
    /// The algorithm and size of its key, as in `RSA-2048`.
    pub key_type: String,
    /// The fingerprint of its public key.
    pub public_key: String,
    /// The identifier by which certificates that it has signed refer to it.
    pub key_id: Option<String>,
    /// That identifier of the certificate that has signed it.
    pub issuer_key_id: Option<String>,
    pub not_before: Timestamp,
    pub not_after: Timestamp,
    /// The time from when its file was written until it expires.
    pub lifetime: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeObject {
    pub labels: BTreeMap<String, String>,
    /// Its taints, each as `KEY=VALUE:EFFECT`.
    pub taints: BTreeSet<String>,
}

/// A file that etcd has open.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredFile {
    /// Its path in etcd's container.
    pub path: String,
    /// Its path on the node; `None` if it exists only in the container.
    #[serde(rename = "on_node")]
    pub node_path: Option<String>,
    /// The type of its file system.
    pub file_system: String,
}

/// What was tried on a control plane that has joined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeResults {
    /// Each socket on which its etcd listens, asked without a certificate.
    pub listeners: Collected<Vec<Listener>>,
    /// A write to its etcd.
    pub etcd_write: Collected<()>,
    /// A write to its API server.
    pub api_write: Collected<()>,
    /// If its API server has refused that: the other nodes whose API servers accept the same write.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub api_write_accepted_by: Vec<String>,
    /// And those that have neither accepted nor refused it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub api_write_unanswered_by: Vec<String>,
    /// The URLs that it advertises.
    pub advertised: Collected<BTreeSet<AdvertisedUrl>>,
    /// What the other control planes see, by node.
    pub neighbours: BTreeMap<String, Collected<NeighbourView>>,
}

/// A socket of etcd.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listener {
    pub address: SocketAddr,
    /// The schemes, of `http` and `https`, with which it has served a client or peer that had no certificate.
    pub served_anonymously: Vec<String>,
}

/// A URL at which a control plane tells the others to reach it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AdvertisedUrl {
    /// What should answer there.
    pub service: Service,
    pub url: String,
}

/// A server on a control plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Service {
    /// etcd, for clients or peers.
    Etcd,
    ApiServer,
}

/// What another control plane sees.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NeighbourView {
    /// For each advertised URL, the address at which a server with a valid certificate answered.
    pub reached: BTreeMap<String, Collected<IpAddr>>,
    /// The fingerprints in its own files of [`SHARED_KEYS`], by path.
    pub shared_keys: BTreeMap<String, BTreeSet<String>>,
}

pub const CLUSTER_CA: &str = "/etc/kubernetes/pki/ca.crt";
pub const ETCD_CA: &str = "/etc/kubernetes/pki/etcd/ca.crt";
/// The files that all control planes must have in common.
pub const SHARED_KEYS: [&str; 8] = [
    CLUSTER_CA,
    "/etc/kubernetes/pki/ca.key",
    "/etc/kubernetes/pki/front-proxy-ca.crt",
    "/etc/kubernetes/pki/front-proxy-ca.key",
    ETCD_CA,
    "/etc/kubernetes/pki/etcd/ca.key",
    "/etc/kubernetes/pki/sa.key",
    "/etc/kubernetes/pki/sa.pub",
];
/// The folder of the manifests of static pods.
pub const MANIFESTS_DIR: &str = "/etc/kubernetes/manifests";
/// The kubelet's configuration, and the part of it that belongs to one node.
pub const KUBELET_CONFIGS: [&str; 2] = [
    "/var/lib/kubelet/config.yaml",
    "/var/lib/kubelet/instance-config.yaml",
];
pub const KUBELET_FLAGS: &str = "/var/lib/kubelet/kubeadm-flags.env";

impl Inspection {
    /// The document in the file with this path.
    pub fn document(&self, path: &str) -> Option<&Value> {
        match &self.files.get(path)?.content {
            FileContent::Document(document) => Some(document),
            _ => None,
        }
    }

    /// The certificates in the file with this path; none if there is no such file.
    pub fn certificates(&self, path: &str) -> &[Certificate] {
        match self.files.get(path).map(|file| &file.content) {
            Some(FileContent::Certificates(certificates)) => certificates,
            _ => &[],
        }
    }
}
