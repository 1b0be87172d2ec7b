//! The default versions in a node image. Only their checksums are pinned under `images/`.

/// Kubernetes.
pub const KUBERNETES: &str = "v1.36.3";

/// Its minor version: `v1.36`.
pub fn kubernetes_minor() -> &'static str {
    KUBERNETES
        .rsplit_once('.')
        .map_or(KUBERNETES, |(minor, _)| minor)
}
/// etcd.
pub const ETCD: &str = "3.6.16";
/// CoreDNS for versions of Kubernetes that are not in [`COREDNS_FOR`]; its image still gets the name that kubeadm expects.
pub const COREDNS: &str = "v1.14.2";
/// CoreDNS by minor version of Kubernetes: `CoreDNSVersion` in kubeadm's `constants.go` (1.33.13, 1.34.4, 1.35.4, 1.36.3,
/// 1.37.2, 1.38.0-beta.0).
pub const COREDNS_FOR: &[(&str, &str)] = &[
    ("1.33", "v1.12.0"),
    ("1.34", "v1.12.1"),
    ("1.35", "v1.13.1"),
    ("1.36", "v1.14.2"),
    ("1.37", "v1.14.6"),
    ("1.38", "v1.15.0"),
];
/// crictl.
pub const CRICTL: &str = "v1.37.0";
/// containerd: the line that is supported until 2028.
pub const CONTAINERD: &str = "v2.3.7";
/// The Debian release of the root file system.
pub const DEBIAN: &str = "trixie";

/// Name of node images, without the tag.
pub const NODE_NAME: &str = "joinder/node";
/// Name of images of etcd without Kubernetes, without the tag.
pub const ETCD_NAME: &str = "joinder/etcd";
/// Name of node images that are derived from published ones, without the tag.
pub const RELEASE_NAME: &str = "joinder/release";
/// Name of images of etcd without Kubernetes that are derived from published ones, without the tag.
pub const RELEASE_ETCD_NAME: &str = "joinder/release-etcd";
/// The value of [`crate::engine::label::IMAGE`] on a node image.
pub const NODE: &str = "node";
/// The value of [`crate::engine::label::IMAGE`] on an image of etcd without Kubernetes.
pub const ETCD_ALONE: &str = "etcd";
/// Cluster API.
pub const CLUSTER_API: &str = "v1.14.2";
/// The name of images with Cluster API's managers, without the tag.
pub(crate) const CLUSTER_API_NAME: &str = "joinder/cluster-api";
