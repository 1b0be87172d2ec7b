//! Paths and ports inside a node: joinder's own, kinder's and kubeadm's. Other code uses these constants.
//!
//! kubeadm's are its defaults. `Node::layout` says where a configuration has moved them.

// kinder's paths

/// kubeadm's configuration, written just before use.
pub const KUBEADM_CONFIG: &str = "/kind/kubeadm.conf";
/// For discovery by file.
pub(crate) const DISCOVERY_KUBECONFIG: &str = "/kinder/discovery.conf";
/// The client's certificate and key, if they are not in that kubeconfig.
pub(crate) const DISCOVERY_CLIENT_CERT: &str = "/kinder/discovery-client-cert.pem";
pub(crate) const DISCOVERY_CLIENT_KEY: &str = "/kinder/discovery-client-key.pem";
/// Patches for kubeadm.
pub const PATCHES_DIR: &str = "/kinder/patches";
/// Has one folder for each version, and the file `version`.
pub const UPGRADE_DIR: &str = "/kinder/upgrade";
/// The Kubernetes version of the image, one line.
pub const VERSION_FILE: &str = "/kind/version";

// joinder's paths

/// The first process of a node.
pub(crate) const START_SCRIPT: &str = "/kind/start";
/// Runs in a new node once containerd answers.
pub(crate) const PREPARE_SCRIPT: &str = "/kind/prepare";
/// Sets the routes to the other nodes' pods, at each boot.
pub(crate) const NETWORK_SCRIPT: &str = "/kind/network.sh";
/// The rules of nftables that keep traffic to pods and Services in the cluster. A node loads all files of this folder at each boot.
pub(crate) const CLUSTER_SUBNETS_RULES: &str = "/kind/firewall/cluster-subnets.nft";
/// The rules that keep all traffic in the cluster. Only offline nodes have them.
pub(crate) const OFFLINE_RULES: &str = "/kind/firewall/offline.nft";
/// The gateway of the default route for each version of IP, one a line. Only nodes with two interfaces have it.
pub(crate) const DEFAULT_GATEWAYS: &str = "/kind/default-gateways";
/// The ranges of the node's pods, separated by a comma.
pub(crate) const POD_RANGE: &str = "/kind/pod-range";
/// Writes that range into the Node object, at each start of the kubelet.
pub(crate) const SET_POD_CIDR_SCRIPT: &str = "/kind/set-pod-cidr";
pub(crate) const DEVICES_SLICE: &str = "/etc/systemd/system/kubepods-devices.slice";
pub(crate) const DEVICES_SLICE_DROP_IN: &str =
    "/etc/systemd/system/joinder-network.service.d/devices.conf";
pub(crate) const POD_RESOLV_CONF: &str = "/kind/resolv.conf";
pub(crate) const ETCDCTL_WRAPPER: &str = "/usr/local/sbin/etcdctl";
pub const CNI_CONFIG: &str = "/etc/cni/net.d/10-pods.conflist";
/// Mounts a control plane's own disks, if it has any.
pub(crate) const DISKS_SCRIPT: &str = "/kind/disks";
pub const LIMIT_DISK_SCRIPT: &str = "/kind/limit-disk";
/// The file system that each disk begins with.
pub(crate) const EMPTY_DISK: &str = "/kind/empty-disk.tar.gz";
/// Where a node packs its files for `joinder save`.
pub(crate) const SAVE_DIR: &str = "/kind/save";
/// The files of a saved node, which a fork unpacks when it starts.
pub(crate) const FORK_ARCHIVE: &str = "/kind/fork.tar";
/// What `joinder do kubeadm-init` has found on this node.
pub const FIRST_INSPECTION: &str = "/kind/inspection.json";
/// Where a custom etcd waits to be imported into the image store.
pub const ETCD_OVERRIDE: &str = "/kind/override/etcd";
/// Exists if kubeadm is the user's, which may want other images than the node has.
pub(crate) const KUBEADM_OVERRIDE_MARK: &str = "/kind/override/has-kubeadm";
/// Where files are staged on their way in or out; the engine's archives include this folder.
pub(crate) const STAGING_DIR: &str = "/kind/copy";
/// These are empty at each start of a node.
pub(crate) const TMPFS_DIRS: [&str; 2] = ["/tmp", "/run"];

// Kubernetes' and containerd's paths

pub const KUBEADM: &str = "/usr/bin/kubeadm";
pub const KUBELET: &str = "/usr/bin/kubelet";
pub const KUBERNETES_DIR: &str = "/etc/kubernetes";
/// The administrator's kubeconfig.
pub const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";
pub const KUBELET_CONF: &str = "/etc/kubernetes/kubelet.conf";
pub(crate) const API_SERVER_MANIFEST: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";
pub const PKI_DIR: &str = "/etc/kubernetes/pki";
pub const CLUSTER_CA: &str = "/etc/kubernetes/pki/ca.crt";
pub const ETCD_CA: &str = "/etc/kubernetes/pki/etcd/ca.crt";
/// Only control planes have it.
pub const ETCD_CA_KEY: &str = "/etc/kubernetes/pki/etcd/ca.key";
pub const ETCD_HEALTHCHECK_CLIENT: TlsFiles = TlsFiles {
    ca: ETCD_CA,
    cert: "/etc/kubernetes/pki/etcd/healthcheck-client.crt",
    key: "/etc/kubernetes/pki/etcd/healthcheck-client.key",
};
pub(crate) const CONTAINERD_SOCKET: &str = "/run/containerd/containerd.sock";
/// The same, in the kubelet's format.
pub(crate) const CRI_ENDPOINT: &str = "unix:///run/containerd/containerd.sock";

// Ports and addresses

pub(crate) const API_PORT: u16 = 6443;
pub const ETCD_CLIENT_PORT: u16 = 2379;
pub const ETCD_PEER_PORT: u16 = 2380;
/// Where the node's etcd member serves clients, including kubeadm.
pub const ETCD_ADDRESS: &str = "127.0.0.1:2379";
/// Where etcd serves its metrics, also while it serves no clients.
pub(crate) const ETCD_METRICS_ADDRESS: &str = "127.0.0.1:2381";

// Paths of an etcd that kubeadm does not manage

const ETCD_ONLY_CA: &str = "/etc/etcd/pki/ca.crt";
pub(crate) const ETCD_ONLY_CLIENT: TlsFiles = TlsFiles {
    ca: ETCD_ONLY_CA,
    cert: "/etc/etcd/pki/client.crt",
    key: "/etc/etcd/pki/client.key",
};
/// The member uses them with clients and with peers.
pub(crate) const ETCD_ONLY_SERVER: TlsFiles = TlsFiles {
    ca: ETCD_ONLY_CA,
    cert: "/etc/etcd/pki/server.crt",
    key: "/etc/etcd/pki/server.key",
};
pub const ETCD_PROGRAM: &str = "/usr/local/bin/etcd";
/// Has one data folder for each time that the node was made a member.
pub const ETCD_DATA: &str = "/var/lib/etcd";
pub(crate) const ETCD_LOG_DIR: &str = "/var/log/etcd";
pub const ETCD_LOG: &str = "/var/log/etcd/etcd.log";

/// The files of one side of a TLS connection.
#[derive(Clone, Copy, Debug)]
pub struct TlsFiles {
    pub ca: &'static str,
    pub cert: &'static str,
    pub key: &'static str,
}
