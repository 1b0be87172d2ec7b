//! Why a step failed.

use std::fmt::Display;

use thiserror::Error;

use crate::fault::ArmError;
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::kubeadm::KubeadmError;
use joinder_cluster::node::NodeError;
use joinder_cluster::{ApiError, CreateError, EtcdQueryError, KubeconfigError, SelectError};
use joinder_containers::engine::{EngineError, EngineErrorKind};
use joinder_model::event::StepFailure;
use joinder_model::event::upstream::timeout::reports_timeout;
use joinder_system::wait::WaitError;

/// The result of a step, or of a part of it.
pub type Result<T, E = StepError> = std::result::Result<T, E>;

#[derive(Debug, Error)]
pub enum StepError {
    #[error(transparent)]
    Create(#[from] CreateError),
    #[error(transparent)]
    Kubeadm(#[from] KubeadmError),
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error(transparent)]
    Kubeconfig(#[from] KubeconfigError),
    #[error(transparent)]
    Wait(#[from] WaitError),
    #[error(transparent)]
    EtcdQuery(#[from] EtcdQueryError),
    #[error(transparent)]
    Api(#[from] ApiError),
    /// Some nodes did not join; the others did.
    #[error("{} of {node_count} nodes did not join{}", failures.len(), list_failures(.failures))]
    Joins {
        failures: Vec<StepError>,
        node_count: usize,
    },
    #[error(transparent)]
    Select(#[from] SelectError),
    #[error(transparent)]
    Arm(#[from] ArmError),
    #[error("cannot start {command}: {reason}")]
    NotStarted { command: String, reason: String },
    /// A step failed on some nodes.
    #[error("{step} failed on {} of {node_count} nodes{}{}", failures.len(), list_failures(.failures), list_untried(.untried))]
    Nodes {
        step: &'static str,
        failures: Vec<StepError>,
        node_count: usize,
        untried: Vec<String>,
    },
    /// etcd refused a request.
    #[error("{request}: {reason}")]
    EtcdRefused {
        /// What was asked, and of which node.
        request: String,
        reason: String,
    },
    #[error("no directory for the logs: set `to`, or run with --artifacts")]
    NoLogFolder,
    #[error("a step that changes the nodes cannot be in a group")]
    NotAllowedInGroup,
    #[error("stopped")]
    Stopped,
    /// An earlier step has failed, or has deleted the cluster.
    #[error("there is no cluster")]
    NoCluster,
    /// What the step was doing when `source` occurred.
    #[error("{action}: {source}")]
    During { action: String, source: Box<Self> },
    /// Adds the node to an error whose text already names it.
    #[error("{error}")]
    OnNode { node: String, error: Box<Self> },
    /// Something was not done in time.
    #[error("{0}")]
    TimedOut(String),
    /// A wrong result, which no caller tells apart from others.
    #[error("{0}")]
    Failed(String),
}

impl From<AgentError> for StepError {
    fn from(error: AgentError) -> Self {
        Self::Node(error.into())
    }
}

impl From<EngineError> for StepError {
    fn from(error: EngineError) -> Self {
        Self::Node(error.into())
    }
}

impl StepError {
    /// A [`Self::Failed`] whose message is `ACTION: CAUSE`.
    pub(super) fn failed(action: impl Display, cause: impl Display) -> Self {
        Self::Failed(format!("{action}: {cause}"))
    }

    /// Like [`Self::failed`], for a cause that may be a timeout.
    pub(super) fn during(action: impl Display, source: impl Into<Self>) -> Self {
        Self::During {
            action: action.to_string(),
            source: Box::new(source.into()),
        }
    }

    /// Records the node of an error. Errors that callers tell apart stay as they are.
    pub(super) fn on_node(self, node: &str) -> Self {
        match self {
            Self::Stopped | Self::NotStarted { .. } | Self::Kubeadm(_) => self,
            _ => Self::OnNode {
                node: node.to_owned(),
                error: Box::new(self),
            },
        }
    }

    /// Converts this error into entries for the event that reports a failed step. An error about several nodes gives one entry for each
    /// node that has failed. Any other error gives a single entry.
    pub fn failures(&self) -> Vec<StepFailure> {
        match self {
            Self::Joins {
                failures,
                node_count,
            } => {
                let headline = format!("{} of {node_count} nodes did not join", failures.len());
                failures_with_headline(&headline, failures)
            }
            Self::Nodes {
                step,
                failures,
                node_count,
                ..
            } => {
                let headline = format!("{step} failed on {} of {node_count} nodes", failures.len());
                failures_with_headline(&headline, failures)
            }
            _ => vec![StepFailure {
                node: self.kubeadm_node(),
                reason: self.to_string(),
                is_timeout: self.is_timeout(),
                places: self.places(),
            }],
        }
    }

    pub fn is_timeout(&self) -> bool {
        match self {
            Self::TimedOut(_)
            | Self::Wait(WaitError::TimedOut { .. })
            | Self::EtcdQuery(EtcdQueryError::TimedOut) => true,
            Self::During { source: error, .. } | Self::OnNode { error, .. } => error.is_timeout(),
            Self::Joins { failures, .. } | Self::Nodes { failures, .. } => {
                failures.iter().all(Self::is_timeout)
            }
            Self::Node(error)
            | Self::Create(CreateError::Node(error))
            | Self::Kubeadm(KubeadmError::Node(error))
            | Self::Kubeconfig(KubeconfigError::Node(error)) => is_node_timeout(error),
            Self::Create(CreateError::Engine(error)) => error.has_kind(EngineErrorKind::TimedOut),
            Self::EtcdQuery(EtcdQueryError::Agent(error)) | Self::Arm(ArmError::Proxy(error)) => {
                is_agent_timeout(error)
            }

            // kubeadm, etcd and the API server report their timeouts only as text.
            Self::Kubeadm(KubeadmError::Failed { error: reply, .. })
            | Self::EtcdRefused { reason: reply, .. }
            | Self::EtcdQuery(EtcdQueryError::NoStatus(reply)) => reports_timeout(reply),
            Self::Select(SelectError::NoEtcdAnswer { replies, .. }) => {
                replies.iter().any(|reply| reports_timeout(reply))
            }
            Self::Api(replies @ (ApiError::NoServerAnswers(_) | ApiError::NoServerReady(_))) => {
                reports_timeout(&replies.to_string())
            }
            _ => false,
        }
    }

    fn places(&self) -> Vec<String> {
        match self {
            Self::OnNode { node, .. } => vec![node.clone()],
            Self::Kubeadm(error) => Vec::from_iter(error.node().map(str::to_owned)),
            Self::During { source, .. } => source.places(),
            Self::Joins { failures, .. } | Self::Nodes { failures, .. } => {
                failures.iter().flat_map(Self::places).collect()
            }
            _ => Vec::new(),
        }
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

fn is_node_timeout(error: &NodeError) -> bool {
    match error {
        NodeError::Wait(wait) | NodeError::Boot { wait, .. } => {
            matches!(wait, WaitError::TimedOut { .. })
        }
        NodeError::Engine(error) => error.has_kind(EngineErrorKind::TimedOut),
        NodeError::Agent(error) => is_agent_timeout(error),
        _ => false,
    }
}

fn is_agent_timeout(error: &AgentError) -> bool {
    match error {
        AgentError::TimedOut { .. } => true,
        AgentError::Refused { reason, .. } => reports_timeout(reason),
        AgentError::Lost { .. } => false,
    }
}

/// One entry for each of the errors of single nodes. Each reason begins with the `headline` that they have in common.
fn failures_with_headline(headline: &str, errors: &[StepError]) -> Vec<StepFailure> {
    errors
        .iter()
        .map(|error| StepFailure {
            is_timeout: error.is_timeout(),
            node: error.kubeadm_node(),
            places: error.places(),
            reason: format!("{headline}: {error}"),
        })
        .collect()
}

fn list_untried(nodes: &[String]) -> String {
    if nodes.is_empty() {
        String::new()
    } else {
        format!("\n  not tried: {}", nodes.join(", "))
    }
}

/// The errors as text, each on a new, indented line.
fn list_failures(failures: &[StepError]) -> String {
    let mut text = String::new();
    for failure in failures {
        text.push_str("\n  ");
        text.push_str(&failure.to_string());
    }
    text
}
