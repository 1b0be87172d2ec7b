//! The cluster that a workflow describes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{DurationSpec, OrderedMap, Scalar, Selector};

/// The cluster to create.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ClusterSpec {
    /// The cluster's name. `--name` overrides it. Default: `joinder`.
    pub name: Option<String>,
    /// Kubernetes version: `v1.36.3` is exactly this version, `v1.36` any patch version. Locally built node images are preferred to those
    /// published by kind. Default: any patch version of joinder's default minor version.
    pub kubernetes: Option<String>,
    /// Settings of etcd.
    #[serde(default)]
    pub etcd: EtcdSpec,
    /// The number of control planes. Default: 1.
    pub control_planes: Option<u8>,
    /// The number of workers.
    #[serde(default)]
    pub workers: u8,
    /// A load balancer in front of the API servers. Default: only with more than one control plane.
    pub load_balancer: Option<bool>,
    /// The name of the node image, instead of choosing one by version.
    pub image: Option<String>,
    /// How joining nodes find the cluster.
    #[serde(default)]
    pub discovery: Discovery,
    /// A custom /24 subnet, such as `10.213.7.0/24`. Default: the next free one.
    pub subnet: Option<String>,
    /// kubeadm's own timeouts.
    #[serde(default)]
    pub timeouts: Timeouts,
    /// Changes to kubeadm's configuration, as YAML documents of the kinds `ClusterConfiguration`, `InitConfiguration`, `JoinConfiguration`,
    /// `KubeletConfiguration` and `KubeProxyConfiguration`. Their keys replace joinder's own, lists as a whole (RFC 7386), but
    /// `extraArgs` by name.
    pub kubeadm: Option<String>,
    /// Nodes with another version of kubeadm and kubelet than the cluster.
    #[serde(default)]
    pub versions: Vec<NodeVersion>,
    /// Shortens the waits around kubeadm's joins, as `--fast` does. It leaves RSA keys and the kubelet's own retries untested.
    #[serde(default)]
    pub fast: bool,
}

/// The version of kubeadm and kubelet on some nodes.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeVersion {
    /// The nodes. The first control plane always has the cluster's version.
    pub nodes: Selector,
    /// Kubernetes version, such as `v1.35.4`. The two programs are taken from its node image.
    pub kubernetes: String,
}

/// kubeadm's timeouts, with kubeadm's names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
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
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EtcdSpec {
    /// The version, such as `3.6.16`. It selects the image. Default, also if it is empty: that of the node image, or joinder's default.
    #[serde(default, deserialize_with = "none_if_empty")]
    pub version: Option<String>,
    /// The number of founding members, for a cluster of etcd without Kubernetes.
    pub members: Option<u8>,
    /// For etcd without Kubernetes: the number of nodes, some of which may become members later. Default: as many as `members`.
    pub nodes: Option<u8>,
    /// Flags of every member, without the dashes: `snapshot-count: 100`. With Kubernetes, they are set as kubeadm's `extraArgs`.
    #[serde(default)]
    pub args: OrderedMap<Scalar>,
    /// For etcd without Kubernetes: environment variables of every member.
    #[serde(default)]
    pub env: OrderedMap<Scalar>,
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
