//! The images that a step needs in addition to those of the cluster's nodes.

use thiserror::Error;

use super::versions::kubernetes_minor;
use joinder_cluster::UpgradeVersions;

/// An image that must be in [`ClusterImages`](joinder_cluster::ClusterImages) before the step runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImageNeed<'a> {
    /// An image of etcd, from which a node without Kubernetes gets the program.
    Etcd { version: &'a str },
    /// A node image, from which nodes get a new release.
    Upgrade(UpgradeTarget<'a>),
    /// A node image with Cluster API's managers.
    ClusterApi { version: &'a str },
}

/// The versions that an upgrade names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UpgradeTarget<'a> {
    pub kubernetes: &'a str,
    /// `None` for that of the node image.
    pub etcd: Option<&'a str>,
}

/// An upgrade that would skip a minor version of Kubernetes.
#[derive(Debug, Error)]
#[error(
    "kubeadm changes one minor version at a time, and not {running} to {target}; upgrade to v1.{next_minor} in an earlier task"
)]
pub struct VersionGapError {
    running: String,
    target: String,
    next_minor: u64,
}

impl UpgradeTarget<'_> {
    /// Its key in [`ClusterImages::upgrades`](joinder_cluster::ClusterImages::upgrades).
    pub fn key(self) -> UpgradeVersions {
        UpgradeVersions {
            kubernetes: self.kubernetes.to_owned(),
            etcd: self.etcd.map(str::to_owned),
        }
    }

    /// Checks that the target is at most one minor version away from the Kubernetes version `running`, as kubeadm requires.
    /// Versions that cannot be parsed pass.
    pub fn check_reachable_from(self, running: &str) -> Result<(), VersionGapError> {
        let Some(from) = kubernetes_minor(running) else {
            return Ok(());
        };
        let Some(to) = kubernetes_minor(self.kubernetes) else {
            return Ok(());
        };
        if from.abs_diff(to) <= 1 {
            return Ok(());
        }

        Err(VersionGapError {
            running: running.to_owned(),
            target: self.kubernetes.to_owned(),
            next_minor: if from < to { from + 1 } else { from - 1 },
        })
    }
}
