//! The sources of intended harm.

use serde::{Deserialize, Serialize};

/// Who intends harm.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "by", rename_all = "kebab-case")]
pub enum IntentSource {
    /// A task as a whole: by its key `breaks`, or by the purpose of its step.
    Task {
        index: usize,
    },
    /// An expectation of this task allows it.
    Expectation {
        index: usize,
    },
    /// A built-in step, while it keeps etcd stopped.
    Step,
    Fault {
        index: usize,
        id: String,
    },
    /// The container engine has stopped, paused or removed a node of a cluster that commands create.
    Engine,
    /// `kubeadm reset`.
    Reset,
    /// `kubeadm upgrade`.
    Upgrade,
    /// The step `restore`.
    Restore,
    /// The user, who works on the nodes while the case is paused.
    Pause,
}

impl IntentSource {
    /// Whether nothing is expected to undo its harm, so that it lasts until the node serves again.
    pub fn does_lasting_harm(&self) -> bool {
        matches!(self, Self::Task { .. } | Self::Reset)
    }

    /// Whether it harms one container, and not whichever has the node's name.
    pub fn acts_on_container(&self) -> bool {
        matches!(self, Self::Fault { .. } | Self::Step | Self::Engine)
    }

    /// Whether it follows from the workflow alone, so that a replay can work it out again.
    pub fn is_planned(&self) -> bool {
        matches!(self, Self::Task { .. } | Self::Expectation { .. })
    }
}
