//! What joinder collects when a kubeadm command has failed, before anything is cleaned up. `cause` draws the conclusions.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::inspection::Certificate;
use super::{Collected, Member, MemberStatus};
use joinder_system::repeated_lines::FoldedLine;
use joinder_system::string_enum;

/// The certificates that kubeadm issues, in `pki` and `pki/etcd`.
const KUBEADM_CERTIFICATES: [&str; 9] = [
    "/ca.crt",
    "/apiserver.crt",
    "/apiserver-etcd-client.crt",
    "/apiserver-kubelet-client.crt",
    "/front-proxy-ca.crt",
    "/front-proxy-client.crt",
    "/etcd/server.crt",
    "/etcd/peer.crt",
    "/etcd/healthcheck-client.crt",
];

/// The cluster right after a kubeadm command has failed, or after a task has failed while a component was down.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FailureFacts {
    /// `HOST:PORT` at which kubeadm has looked for an API server.
    pub endpoint: String,
    pub kubeadm_output: Vec<FoldedLine>,
    /// `None` if it has printed none.
    pub kubeadm_error: Option<String>,
    /// The node on which it failed, and all control planes; by name.
    pub nodes: BTreeMap<String, Collected<NodeFacts>>,
    /// `None` if no API server has answered, and in records before joinder 0.8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored: Option<StoredSettings>,
}

/// What a join reads from the `ConfigMap` objects `kubeadm-config` and `cluster-info`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoredSettings {
    pub control_plane_endpoint: Option<String>,
    /// As `HOST:PORT`.
    pub server_in_cluster_info: Option<String>,
    pub flags_of_one_node: Vec<SharedFlag>,
}

/// A flag that etcd or the API server gets on all control-plane nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SharedFlag {
    pub program: Program,
    pub name: String,
    pub value: String,
}

/// What one node knows.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeFacts {
    pub clock: Timestamp,
    /// The addresses of all its interfaces, also loopback.
    pub addresses: Vec<IpAddr>,
    /// The address in its manifests, if it has any.
    pub advertised_address: Option<IpAddr>,
    pub connections: Vec<Connection>,
    pub components: BTreeMap<Program, ComponentFacts>,
    /// Whether a kubeadm command still runs on it.
    pub runs_kubeadm: bool,
    /// By their default paths.
    pub certificates: BTreeMap<String, Certificate>,
    /// Those of `certificates` that a manifest names.
    #[serde(default)]
    pub certificates_in_manifests: Vec<String>,
    /// kubeadm's files, and the entries of etcd's data folder, that are older than the failed command.
    pub older_files: Vec<String>,
    /// The list of its own etcd member.
    pub members: Collected<Vec<Member>>,
    pub etcd_status: Collected<MemberStatus>,
}

string_enum! {
    /// A program whose output can show why a join has failed.
    #[derive(PartialOrd, Ord)]
    Program {
        /// kubeadm.
        Kubeadm = "kubeadm",
        /// The kubelet.
        Kubelet = "kubelet",
        /// etcd.
        Etcd = "etcd",
        /// The API server.
        ApiServer = "kube-apiserver",
    }
}

/// What an installer has done wrong on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum InstallerMistake {
    ResetTookQuorum,
    FailedJoinIgnored,
}

impl InstallerMistake {
    pub fn describe(self, node: &str) -> String {
        match self {
            Self::ResetTookQuorum => format!(
                "etcd has lost its quorum: kubeadm reset has wiped {node}, which is still a voter"
            ),
            Self::FailedJoinIgnored => {
                format!("the installer reports success although a join has failed, on {node}")
            }
        }
    }
}

/// etcd, an API server or a kubelet that kubeadm has set up, and that does not work.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UnavailableComponent {
    pub node: String,
    pub program: Program,
}

/// etcd, the API server or the kubelet of a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ComponentFacts {
    pub state: Collected<ProcessState>,
    /// What it has logged since the failed command began.
    pub log: Collected<Vec<FoldedLine>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProcessState {
    /// It has no container, or systemd does not try to run it.
    NotStarted,
    Running,
    /// A signal has suspended it.
    Suspended,
    /// With this code. It may be started again.
    Exited(i32),
}

/// An attempt to open a TCP connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connection {
    pub target: ConnectionTarget,
    pub result: ConnectionResult,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectionTarget {
    /// The node that should answer; `None` for the endpoint.
    pub node: Option<String>,
    pub listener: Listener,
    /// A name or an address, without brackets.
    pub host: String,
    pub port: u16,
}

impl ConnectionTarget {
    pub fn host_and_port(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }

    /// Parses `HOST:PORT` or `[IPV6]:PORT`, also in a URL. Returns `None` if it has no valid port.
    pub fn parse(endpoint: &str, listener: Listener) -> Option<Self> {
        let without_scheme = endpoint.rsplit("://").next()?;
        let (host, port) = without_scheme.trim_end_matches('/').rsplit_once(':')?;

        Some(Self {
            node: None,
            listener,
            host: host.trim_matches(['[', ']']).to_owned(),
            port: port.parse().ok()?,
        })
    }
}

/// What should listen on a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Listener {
    ApiServer,
    EtcdClients,
    EtcdPeers,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ConnectionResult {
    Open,
    /// Something accepts it, and closes it without a response, as a load balancer without a backend does.
    Closed,
    Refused,
    TimedOut,
    NoRoute,
    UnknownName,
}

impl fmt::Display for ConnectionResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Open => "answers",
            Self::Closed => "closes connections without a response",
            Self::Refused => "refuses connections",
            Self::TimedOut => "does not respond",
            Self::NoRoute => "has no route",
            Self::UnknownName => "has no address",
        })
    }
}

impl NodeFacts {
    /// Leaves out backups and other files that nothing reads.
    pub fn certificates_in_use(&self) -> impl Iterator<Item = (&String, &Certificate)> {
        self.certificates.iter().filter(|(path, _)| {
            self.certificates_in_manifests.contains(path)
                || KUBEADM_CERTIFICATES.iter().any(|name| path.ends_with(name))
        })
    }

    /// Its attempt to connect to a listener of `node`, or to the endpoint if that is `None`.
    pub fn connection(&self, node: Option<&str>, listener: Listener) -> Option<&Connection> {
        self.connections.iter().find(|Connection { target, .. }| {
            target.node.as_deref() == node && target.listener == listener
        })
    }

    pub fn reaches(&self, node: Option<&str>, listener: Listener) -> bool {
        self.connection(node, listener)
            .is_some_and(|connection| connection.result == ConnectionResult::Open)
    }

    /// Whether the peer URL of `member` leads to this node.
    pub fn has_member(&self, member: &Member) -> bool {
        member
            .peer_addresses()
            .any(|address| self.is_reached_at(address))
    }

    /// Whether an address leads to this node. Every node has the loopback addresses, so they count only if advertised.
    fn is_reached_at(&self, address: IpAddr) -> bool {
        let is_on_interface = self.addresses.contains(&address) && !address.is_loopback();
        is_on_interface || Some(address) == self.advertised_address
    }
}
