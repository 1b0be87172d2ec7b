//! Why an action did not succeed.

use thiserror::Error;

use crate::agent::AgentError;
use crate::cluster::node::NodeError;
use crate::cluster::{InventoryError, PodSubnetError};
use crate::step::StepError;
use crate::sys::wait::WaitError;

/// The result of an action, or of a part of it.
pub(super) type Result<T, E = ActionError> = std::result::Result<T, E>;

/// A failed action.
#[derive(Debug, Error)]
pub enum ActionError {
    /// There is no such cluster, or it cannot be reached.
    #[error(transparent)]
    Inventory(#[from] InventoryError),
    /// kubeadm failed, or another part of a step.
    #[error(transparent)]
    Step(#[from] StepError),
    /// A node could not be reached.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// A node's agent could not be reached.
    #[error(transparent)]
    Agent(#[from] AgentError),
    /// A wait ended without success.
    #[error(transparent)]
    Wait(#[from] WaitError),
    /// The configuration has no usable subnet for pods.
    #[error("--config-patch: {0}")]
    PodSubnet(#[from] PodSubnetError),
    /// This cluster does not support the action.
    #[error("{0}")]
    Not(String),
    /// It was stopped.
    #[error("stopped")]
    Stopped,
    /// A check or a command in a node failed.
    #[error("{what}: {saw}")]
    Saw {
        /// What is wrong.
        what: String,
        /// What was seen.
        saw: String,
    },
}

impl ActionError {
    /// Was the request itself wrong, so that nothing was tried?
    pub fn is_unusable(&self) -> bool {
        matches!(self, Self::Inventory(_) | Self::PodSubnet(_) | Self::Not(_))
    }
}
