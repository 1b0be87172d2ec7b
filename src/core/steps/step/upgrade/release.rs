//! The release that a step brings a cluster to.

use crate::step::{Result, StepError, UpgradeTarget};
use joinder_cluster::ClusterImages;

/// The node image of an upgrade, and its versions.
pub(crate) struct Release {
    pub(crate) node_image: String,
    pub kubernetes: String,
    pub etcd: Option<String>,
}

impl Release {
    /// Looks up the node image that was provided for `target` before the run began.
    pub(crate) fn find(target: UpgradeTarget<'_>, images: &ClusterImages) -> Result<Self> {
        if let Some(image) = images.upgrades.get(&target.key())
            && let Some(kubernetes) = &image.kubernetes
        {
            return Ok(Self {
                node_image: image.node.clone(),
                kubernetes: kubernetes.clone(),
                etcd: image.etcd.clone(),
            });
        }
        Err(StepError::Failed(format!(
            "there is no node image for {}",
            target.kubernetes
        )))
    }

    /// Makes this the release from which later nodes are created.
    pub(crate) fn record_in(&self, images: &mut ClusterImages) {
        images.node.clone_from(&self.node_image);
        images.node_copy = None;
        images.kubernetes = Some(self.kubernetes.clone());
        images.etcd.clone_from(&self.etcd);
    }
}
