//! Paths and ports inside a node: joinder's own, kinder's and kubeadm's. Other code uses these constants.

/// kubeadm's configuration, written just before use (kinder's path).
pub const KUBEADM_CONFIG: &str = "/kind/kubeadm.conf";
/// Kubeconfig for discovery by file (kinder's path).
pub const DISCOVERY: &str = "/kinder/discovery.conf";
/// Client certificate and key for discovery, if they are not in that file (kinder's paths).
pub const DISCOVERY_CLIENT: [&str; 2] = [
    "/kinder/discovery-client-cert.pem",
    "/kinder/discovery-client-key.pem",
];
/// Patches for kubeadm (kinder's path).
pub const PATCHES: &str = "/kinder/patches";
/// The folder for upgrades: one folder for each version, and the file `version` (kinder's paths).
pub const UPGRADE: &str = "/kinder/upgrade";
/// The Kubernetes version of the image, one line.
pub const VERSION: &str = "/kind/version";
/// Resolver file for pods.
pub const RESOLV: &str = "/kind/resolv.conf";
/// Routes to the other nodes' pods, run at each boot.
pub const NETWORK: &str = "/kind/network.sh";
/// The range of the node's pods, one line.
pub const POD_RANGE: &str = "/kind/pod-range";
/// Writes that range into the Node object, at each start of the kubelet.
pub const SET_POD_CIDR: &str = "/kind/set-pod-cidr";
/// The first process of a node.
pub const START: &str = "/kind/start";
/// Runs in a new node once containerd answers.
pub const PREPARE: &str = "/kind/prepare";
/// The folder in which a node packs its files for `joinder save`.
pub const SAVE: &str = "/kind/save";
/// The files of a saved node, which a fork unpacks when it starts.
pub const FORK: &str = "/kind/fork.tar";
/// The pods' network.
pub const CNI: &str = "/etc/cni/net.d/10-pods.conflist";
/// The working directory for kubeadm.
pub const KUBEADM: &str = "/usr/bin/kubeadm";
/// Where the kubelet is started.
pub const KUBELET: &str = "/usr/bin/kubelet";
/// Where a custom etcd waits to be imported into the image store.
pub const ETCD_OVERRIDE: &str = "/kind/override/etcd";
/// Where files are staged on their way in or out; the engine's archives include this folder.
pub const COPY: &str = "/kind/copy";
/// The administrator's kubeconfig.
pub const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";
/// The API server's manifest.
pub const API_MANIFEST: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";
/// The cluster's CA.
pub const CA: &str = "/etc/kubernetes/pki/ca.crt";
/// Certificates and keys.
pub const PKI: &str = "/etc/kubernetes/pki";
/// etcd's CA.
pub const ETCD_CA: &str = "/etc/kubernetes/pki/etcd/ca.crt";
/// Its private key, which only control planes have.
pub const ETCD_CA_KEY: &str = "/etc/kubernetes/pki/etcd/ca.key";
/// containerd's socket.
pub const CONTAINERD: &str = "/run/containerd/containerd.sock";
/// The same, in the kubelet's format.
pub const CRI: &str = "unix:///run/containerd/containerd.sock";
/// The API server's port.
pub const API_PORT: u16 = 6443;
/// Where the node's own etcd member serves clients, including kubeadm.
pub const ETCD: &str = "127.0.0.1:2379";
/// etcd's port for clients.
pub const CLIENT_PORT: u16 = 2379;
/// etcd's port for peers.
pub const PEER_PORT: u16 = 2380;
/// Where etcd serves its metrics, also while it serves no clients.
pub const ETCD_METRICS: &str = "127.0.0.1:2381";
/// CA, certificate and key of etcd's health check, as kubeadm writes them.
pub const KUBEADM_ETCD: [&str; 3] = [
    ETCD_CA,
    "/etc/kubernetes/pki/etcd/healthcheck-client.crt",
    "/etc/kubernetes/pki/etcd/healthcheck-client.key",
];
/// CA, certificate and key of a client, on nodes with etcd alone.
pub const ETCD_CLIENT: [&str; 3] = [
    "/etc/etcd/pki/ca.crt",
    "/etc/etcd/pki/client.crt",
    "/etc/etcd/pki/client.key",
];
/// Certificate and key of the member, for clients and peers, on nodes with etcd alone.
pub const ETCD_SERVER: [&str; 2] = ["/etc/etcd/pki/server.crt", "/etc/etcd/pki/server.key"];
/// The etcd binary, on nodes with etcd alone.
pub const ETCD_PROGRAM: &str = "/usr/local/bin/etcd";
/// Data folders on nodes with etcd alone: one for each time that the node was made a member.
pub const ETCD_DATA: &str = "/var/lib/etcd";
/// etcd's log, on nodes with etcd alone.
pub const ETCD_LOG: &str = "/var/log/etcd/etcd.log";
/// The folder of that log.
pub const ETCD_LOGS: &str = "/var/log/etcd";
