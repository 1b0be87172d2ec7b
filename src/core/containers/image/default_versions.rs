//! The default versions in a node image, and the names of joinder's images. Only the checksums of the defaults are pinned under `images/`.
//!
//! `scripts/lib.sh` reads the lines of `KUBERNETES` and `ETCD`.

pub const KUBERNETES: &str = "v1.36.3";
pub const ETCD: &str = "3.6.16";
/// For versions of Kubernetes that are not in [`crate::image::kubernetes_releases`]; its image still gets the name that kubeadm expects.
pub const COREDNS: &str = "v1.14.2";
pub const CRICTL: &str = "v1.37.0";
/// The line that is supported until 2028.
pub const CONTAINERD: &str = "v2.3.7";
pub const CLUSTER_API: &str = "v1.14.2";
/// The Debian release of the root file system.
pub const DEBIAN_RELEASE: &str = "trixie";

pub(super) const NODE_REPOSITORY: &str = "joinder/node";
/// For images of etcd without Kubernetes.
pub(super) const ETCD_REPOSITORY: &str = "joinder/etcd";
/// For node images that are derived from published ones.
pub(super) const RELEASE_REPOSITORY: &str = "joinder/release";
/// For images of etcd without Kubernetes that are derived from published ones.
pub(super) const RELEASE_ETCD_REPOSITORY: &str = "joinder/release-etcd";
/// For copies of node images like kind's in which the components' images are unpacked.
pub(super) const UNPACKED_REPOSITORY: &str = "joinder/unpacked";
/// For the names that keep the node images of saved clusters.
pub(super) const SAVED_REPOSITORY: &str = "joinder/saved";
/// For node images with Cluster API's managers.
pub(super) const CLUSTER_API_REPOSITORY: &str = "joinder/cluster-api";

/// The value of [`crate::engine::label::IMAGE`] on a node image.
pub(super) const NODE_IMAGE_KIND: &str = "node";
/// The value of [`crate::engine::label::IMAGE`] on an image of etcd without Kubernetes.
pub(super) const ETCD_IMAGE_KIND: &str = "etcd";

/// The default version of Kubernetes without its patch number: `v1.36`.
pub fn kubernetes_minor() -> &'static str {
    KUBERNETES
        .rsplit_once('.')
        .map_or(KUBERNETES, |(minor, _patch)| minor)
}
