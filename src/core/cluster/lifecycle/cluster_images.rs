//! The images of a cluster.

use std::collections::BTreeMap;

use joinder_model::event::UsedImage;

/// Images that were chosen for a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterImages {
    /// The node image's name.
    pub node: String,
    /// Its copy with unpacked images or for installers, of which the nodes are made if there is one.
    pub node_copy: Option<String>,
    /// Whether it or the image of an upgrade is the user's own build, and not the image of a release.
    pub is_custom_build: bool,
    /// Whether the user has named the image that the last upgrade goes to, and with it the binaries that it installs.
    pub is_upgrade_image_named: bool,
    /// What the record says of it.
    pub used: Option<UsedImage>,
    /// What the record says of the image that the last upgrade goes to.
    pub last_upgrade: Option<UsedImage>,
    /// Its Kubernetes version, `v1.36.3`; `None`: read it from a node, since the image has no label.
    pub kubernetes: Option<String>,
    /// Its etcd version, `3.6.16`; `None`: kubeadm's default.
    pub etcd: Option<String>,
    /// Node images for nodes with their own version, by the version that the workflow names.
    pub skewed_node_images: BTreeMap<String, Self>,
    /// Images for etcd versions that members are started with later, if the cluster is etcd alone.
    pub etcd_images: BTreeMap<String, String>,
    /// Node images that later steps upgrade to, by the versions of Kubernetes and etcd that the steps name.
    pub upgrades: BTreeMap<UpgradeVersions, Self>,
    /// The node images whose Machines Cluster API has replaced, by their versions of Kubernetes.
    pub replaced_releases: BTreeMap<String, String>,
    /// The node image with Cluster API's managers.
    pub management: Option<Box<Self>>,
}

impl ClusterImages {
    /// The image from which the containers of nodes are created.
    pub fn for_nodes(&self) -> &str {
        self.node_copy.as_ref().unwrap_or(&self.node)
    }
}

/// The versions that an upgrade step asks for, as the workflow writes them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UpgradeVersions {
    pub kubernetes: String,
    /// `None` if the step names no version of etcd.
    pub etcd: Option<String>,
}
