//! What the host can choose about a watch.

use serde::{Deserialize, Serialize};

/// What a watch does with the files of kubeadm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KubeadmFiles {
    Wrapped,
    Untouched,
}

/// A watch in a node that another process has created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Visit {
    pub kubeadm_files: KubeadmFiles,
    /// Whether the agent was copied into the node for this visit.
    pub removes_agent: bool,
    /// Whether it fails if the node is watched already, and so does not take that watch's socket.
    #[serde(default)]
    pub yields_to_other_watch: bool,
}
