//! The cluster that a workflow describes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    DurationSpec, Endpoint, IpFamily, OrderedMap, Ports, Scalar, SecondInterface, Selector,
};
use joinder_system::string_enum;

/// The cluster to create.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a setting of its own"
)]
pub struct ClusterSpec {
    /// The cluster's name. `--name` overrides it. Default: `joinder`.
    pub name: Option<String>,
    /// Kubernetes version: `v1.36.3` is exactly this version, `v1.36` any patch version. Locally built node images are preferred to those
    /// published by kind. A label such as `ci/latest` is looked up. Default: any patch version of joinder's default minor version.
    pub kubernetes: Option<String>,
    /// Settings of etcd.
    #[serde(default, skip_serializing_if = "is_default")]
    pub etcd: EtcdSpec,
    /// The number of control-plane nodes. Default: 1.
    pub control_planes: Option<u8>,
    /// The number of workers.
    #[serde(default)]
    pub workers: u8,
    /// With [a configuration file](config-files.md#what-the-file-decides), the cluster has at least as many nodes of each role as that file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub all_config_nodes: bool,
    /// Short for `endpoint`: `true` is `load-balancer`, and `false` is `first-node`.
    pub load_balancer: Option<bool>,
    /// Where nodes reach an API server: kubeadm's `controlPlaneEndpoint`. Default: `load-balancer` with more than one control-plane node,
    /// else `first-node`.
    pub endpoint: Option<Endpoint>,
    /// The ports of the API servers and of the endpoint.
    pub ports: Option<Ports>,
    /// The IP family of nodes, pods and Services. Default: `ipv4`.
    pub ip_family: Option<IpFamily>,
    /// Connects each node to a second network, as `eth1`. Default: only `eth0`.
    pub second_interface: Option<SecondInterface>,
    /// Nodes and pods reach nothing but the cluster's own networks, and resolve no external names. `--online` and `--offline` override
    /// it. Default: `true`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub offline: Option<bool>,
    /// The name of the node image, instead of choosing one by version.
    pub image: Option<String>,
    /// Nodes get SSH, Python and sudo, and [tolerate what installers do](../reference/installers.md#what-the-nodes-tolerate). joinder derives that image once.
    #[serde(default, skip_serializing_if = "is_default")]
    pub for_installer: bool,
    /// Whether a fault slows down the network. The planner derives it.
    #[serde(skip)]
    pub shapes_traffic: bool,
    /// How joining nodes find the cluster.
    #[serde(default)]
    pub discovery: Discovery,
    /// A custom /24 subnet, such as `10.213.7.0/24`. Default: the next free one.
    pub subnet: Option<String>,
    /// kubeadm's own timeouts.
    #[serde(default, skip_serializing_if = "is_default")]
    pub timeouts: Timeouts,
    /// Changes to kubeadm's configuration, as YAML documents of the kinds `ClusterConfiguration`, `InitConfiguration`, `JoinConfiguration`,
    /// `KubeletConfiguration` and `KubeProxyConfiguration`. They are merged into joinder's own (RFC 7386): a list replaces the whole list,
    /// except that `extraArgs` are merged by name. Or the path of [a configuration file](config-files.md), relative to the workflow.
    pub kubeadm: Option<String>,
    /// Settings for some of the nodes. If several entries select a node, the later one wins.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeSettings>,
    /// Nodes with a different version of kubeadm and kubelet from the cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub versions: Vec<NodeVersion>,
    /// Shortens the waits around joins and upgrades, as `--fast` does. It leaves RSA keys and the kubelet's own retries untested.
    #[serde(default)]
    pub fast: bool,
    /// Gives control-plane nodes disks of their own, for etcd's data and for `/etc/kubernetes`. A workflow whose faults need them gets them anyway.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disks: bool,
}

impl ClusterSpec {
    /// Returns whether the cluster is etcd alone, without Kubernetes.
    pub fn is_etcd_only(&self) -> bool {
        self.etcd.members.is_some()
    }

    /// The planner writes a workflow's default into `offline`. Without a value, as in `create cluster`, the nodes are online.
    pub fn is_offline(&self) -> bool {
        self.offline == Some(true)
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// How some nodes differ from the others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeSettings {
    /// The nodes, including those that `scale` adds later.
    pub nodes: Selector,
    /// The host name, from which kubeadm takes the names of the Node and of its etcd member. Default: the container's name.
    pub hostname: Option<String>,
    /// Environment of kubeadm, of the kubelet and containerd, and of `exec`.
    #[serde(default, skip_serializing_if = "OrderedMap::is_empty")]
    pub env: OrderedMap<Scalar>,
    /// Files that exist before the node boots: the text for each absolute path. A path that ends with `/` is an empty directory.
    #[serde(default, skip_serializing_if = "OrderedMap::is_empty")]
    pub files: OrderedMap<Scalar>,
    /// Files or directories of the engine's machine, as `FROM:TO` or `FROM:TO:ro`; `FROM:TO:copy` gives each node a copy. If `FROM` begins with `.`, it is relative to the workflow.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mounts: Vec<String>,
    /// Changes to their `InitConfiguration` or `JoinConfiguration`, after those of the cluster.
    pub kubeadm: Option<String>,
}

impl NodeSettings {
    /// An entry for these nodes that changes nothing yet.
    pub fn for_nodes(nodes: Selector) -> Self {
        Self {
            nodes,
            hostname: None,
            env: OrderedMap::default(),
            files: OrderedMap::default(),
            mounts: Vec::new(),
            kubeadm: None,
        }
    }
}

/// The version of kubeadm and kubelet on some nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeVersion {
    /// The nodes. The first control-plane node always has the cluster's version.
    pub nodes: Selector,
    /// Kubernetes version, such as `v1.35.4` or `v1.35`. The two binaries are taken from its node image.
    pub kubernetes: String,
}

/// kubeadm's timeouts, with kubeadm's names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Timeouts {
    /// How long it retries each call to etcd. Default: 2m.
    #[serde(rename = "etcdAPICall")]
    pub etcd_api_call: Option<DurationSpec>,
    /// How long it waits for the kubelet's certificate. Default: 5m.
    #[serde(rename = "tlsBootstrap")]
    pub tls_bootstrap: Option<DurationSpec>,
    /// How long it tries to find the cluster. Default: 5m.
    pub discovery: Option<DurationSpec>,
}

/// Settings of etcd.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EtcdSpec {
    /// The version, such as `3.6.16`. It selects the image. If it is missing or empty, the node image's version is used, or else joinder's
    /// default.
    #[serde(default, deserialize_with = "none_if_empty")]
    pub version: Option<String>,
    /// Run an [external etcd](../guides/external-etcd.md) with TLS, as a systemd service. Default: kubeadm's stacked etcd.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external: Option<EtcdPlacement>,
    /// The number of founding members, for a cluster of etcd without Kubernetes.
    pub members: Option<u8>,
    /// For etcd without Kubernetes: the number of nodes, some of which may become members later. Default: as many as `members`.
    pub nodes: Option<u8>,
    /// Flags of every member, without the dashes: `snapshot-count: 100`. With Kubernetes, they are set as kubeadm's `extraArgs`.
    #[serde(default, skip_serializing_if = "OrderedMap::is_empty")]
    pub args: OrderedMap<Scalar>,
    /// For etcd without Kubernetes: environment variables of every member.
    #[serde(default, skip_serializing_if = "OrderedMap::is_empty")]
    pub env: OrderedMap<Scalar>,
}

string_enum! {
    /// Where the members of an external etcd run.
    #[derive(clap::ValueEnum)]
    EtcdPlacement {
        /// On three nodes of their own: `etcd1`, `etcd2` and `etcd3`.
        OwnNodes = "own-nodes",
        /// One on each control-plane node.
        ControlPlanes = "control-planes",
    }
}

/// Reads an empty text as `None`. A value that comes from a template cannot be left out, so an empty one asks for the default.
fn none_if_empty<'de, D: serde::Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<String>, D::Error> {
    let text = Option::<String>::deserialize(deserializer)?;
    Ok(text.filter(|text| !text.is_empty()))
}

/// How joining nodes find the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Discovery {
    /// With a kubeconfig file without credentials: no waiting.
    #[default]
    File,
    /// With a token, as `kubeadm join` is usually called. Right after init, it waits 5–10 s for the token's signature.
    Token,
}
