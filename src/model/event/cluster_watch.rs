//! The watch of a cluster that a workflow's commands create: what is planned, and what joinder finds.

use serde::{Deserialize, Serialize};

use super::FinalRead;

/// The flag that sets [`ClusterWatch::is_enforced`], for messages.
pub const ENFORCE_FLAG: &str = "--enforce-invariants";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterWatch {
    /// The name in the labels of its containers.
    pub cluster: String,
    /// Whether its invariants count. Only then does joinder write to etcd, and wrap kubeadm.
    #[serde(rename = "enforced")]
    pub is_enforced: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "notice", rename_all = "kebab-case")]
pub enum WatchNotice {
    /// joinder has attached to the first node of a new cluster.
    Attached {
        image: String,
        /// Empty if the node does not say.
        kubernetes: String,
    },
    /// The cluster has a container for its etcd, so its control-plane nodes have no members.
    ExternalEtcd,
    /// A kubeadm has changed a node, and its output and its result are unknown.
    UnrecordedKubeadm {
        node: String,
        /// Empty if only its effects were seen.
        argv: Vec<String>,
    },
    /// Only in old records, for [`super::Event::WritesReadBack`].
    WritesReadBack { read: FinalRead },
    /// Some or all of the cluster is not watched.
    Failed { reason: String },
}
