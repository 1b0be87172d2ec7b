//! The operations on nodes and clusters whose durations are recorded.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Operation {
    /// Creating the network, the nodes and the load balancer, until containerd's CRI answers on each node.
    CreateNodes,
    /// One node: creating the container, writing files, starting it.
    CreateNode,
    /// From start until containerd's CRI answers.
    Boot,
    /// `kubeadm init`.
    Init,
    /// One `kubeadm join`.
    Join,
    /// All joins of a step.
    #[serde(rename = "joins")]
    AllJoins,
    /// From the end of the last join until all nodes are Ready.
    #[serde(rename = "ready")]
    WaitForReady,
    /// Saving etcd's data.
    Backup,
    /// Removing everything.
    Delete,
}

impl Operation {
    /// Its name in verbose output. Events store another spelling, such as `create-node`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::CreateNodes => "CreateNodes",
            Self::CreateNode => "CreateNode",
            Self::Boot => "Boot",
            Self::Init => "Init",
            Self::Join => "Join",
            Self::AllJoins => "Joins",
            Self::WaitForReady => "Ready",
            Self::Backup => "Backup",
            Self::Delete => "Delete",
        }
    }

    /// Whether it applies to the whole cluster and not to one node.
    pub fn is_cluster_wide(self) -> bool {
        matches!(
            self,
            Self::CreateNodes | Self::AllJoins | Self::WaitForReady | Self::Backup | Self::Delete
        )
    }
}
