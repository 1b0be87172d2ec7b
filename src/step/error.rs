//! Why a step failed.

use thiserror::Error;

use crate::cluster::node::NodeError;
use crate::cluster::{CreateError, KubeconfigError, SelectError};
use crate::event::StepFailure;
use crate::fault::ArmError;
use crate::kubeadm::KubeadmError;
use crate::sys::wait::WaitError;

/// The result of a step, or of a part of it.
pub type Result<T, E = StepError> = std::result::Result<T, E>;

/// A failed step.
#[derive(Debug, Error)]
pub enum StepError {
    /// The nodes could not be created.
    #[error(transparent)]
    Create(#[from] CreateError),
    /// kubeadm failed.
    #[error(transparent)]
    Kubeadm(#[from] KubeadmError),
    /// A node did not answer.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// The kubeconfig could not be saved.
    #[error(transparent)]
    Kubeconfig(#[from] KubeconfigError),
    /// A condition was not met in time.
    #[error(transparent)]
    Wait(#[from] WaitError),
    /// Some nodes did not join; the others did.
    #[error("{} of {of} nodes did not join{}", failures.len(), list(.failures))]
    Joins {
        /// Why, for each.
        failures: Vec<StepError>,
        /// The number of nodes that should join.
        of: usize,
    },
    /// A selector matches nothing.
    #[error(transparent)]
    Select(#[from] SelectError),
    /// The step's faults could not be prepared.
    #[error(transparent)]
    Arm(#[from] ArmError),
    /// A command could not be started.
    #[error("cannot start {what}: {why}")]
    NotStarted {
        /// The command.
        what: String,
        /// The system's error message.
        why: String,
    },
    /// A step failed on some nodes.
    #[error("{step} failed on {} of {of} nodes{}{}", failures.len(), list(.failures), not_tried(.untried))]
    Nodes {
        /// The step.
        step: &'static str,
        /// Why, for each.
        failures: Vec<StepError>,
        /// How many nodes there are.
        of: usize,
        /// Nodes that were not tried.
        untried: Vec<String>,
    },
    /// etcd refused a membership change.
    #[error("{what}: {why}")]
    Refused {
        /// The change, and the node that was asked.
        what: String,
        /// etcd's error message.
        why: String,
    },
    /// There is no folder for logs.
    #[error("no folder for the logs: say `to`, or run with --artifacts")]
    NoFolder,
    /// A step that creates or removes nodes was in a group.
    #[error("a step that changes the nodes cannot be in a group")]
    NotInGroup,
    /// The step was stopped.
    #[error("stopped")]
    Stopped,
    /// There is no cluster, because an earlier step failed or deleted it.
    #[error("there is no cluster")]
    NoCluster,
    /// Anything else that went wrong.
    #[error("{0}")]
    Failed(String),
}

impl StepError {
    /// The errors that this one consists of: one for each node on which the step failed, or itself.
    pub fn failures(&self) -> Vec<StepFailure> {
        let (headline, each) = match self {
            Self::Joins { failures, of } => (
                format!("{} of {of} nodes did not join", failures.len()),
                failures,
            ),
            Self::Nodes {
                step, failures, of, ..
            } => (
                format!("{step} failed on {} of {of} nodes", failures.len()),
                failures,
            ),
            _ => {
                return vec![StepFailure {
                    node: self.kubeadm_node(),
                    reason: self.to_string(),
                }];
            }
        };
        each.iter()
            .map(|error| StepFailure {
                node: error.kubeadm_node(),
                reason: format!("{headline}: {error}"),
            })
            .collect()
    }

    /// The node on which kubeadm failed, if that is the error.
    fn kubeadm_node(&self) -> Option<String> {
        if let Self::Kubeadm(KubeadmError::Failed { node, .. }) = self {
            Some(node.clone())
        } else {
            None
        }
    }
}

fn not_tried(untried: &[String]) -> String {
    if untried.is_empty() {
        String::new()
    } else {
        format!("\n  not tried: {}", untried.join(", "))
    }
}

fn list(failures: &[StepError]) -> String {
    failures.iter().fold(String::new(), |text, failure| {
        text + "\n  " + &failure.to_string()
    })
}
