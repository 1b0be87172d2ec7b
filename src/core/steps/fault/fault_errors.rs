//! Why a fault could not be armed, injected or healed.

use std::error::Error;
use std::fmt;

use thiserror::Error;

use joinder_agent::pki::PkiError;
use joinder_cluster::SelectError;
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::NodeError;

/// Why the faults of a task could not be prepared; its step does not run then.
#[derive(Debug, Error)]
pub enum ArmError {
    /// A selector selects nothing.
    #[error("fault {id:?}: {source}")]
    Select { id: String, source: SelectError },
    /// A proxy did not start.
    #[error(transparent)]
    Proxy(#[from] AgentError),
}

/// Why a fault was not injected. Its verdict is inconclusive if it does not apply, and failed otherwise.
#[derive(Debug, Error)]
pub(super) enum InjectError {
    #[error(transparent)]
    NotApplicable(#[from] NotApplicable),
    #[error(transparent)]
    Select(#[from] SelectError),
    #[error(transparent)]
    Agent(#[from] AgentError),
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error(transparent)]
    Nodes(#[from] NodeErrors),
    #[error("{node}: {source}")]
    Certificate { node: String, source: PkiError },
    #[error("no {process} runs on {}", .nodes.join(", "))]
    NoProcess {
        process: &'static str,
        nodes: Vec<String>,
    },
    #[error("Cluster API does not run, because no `capi` step has started it")]
    NoManagementCluster,
    #[error("`from` and `to` select the same node, so nothing would be disconnected")]
    PartitionOfOneNode,
    #[error("only the proxies inject it")]
    OnlyByProxies,
    /// The fault was partly injected, and that part remains.
    #[error("{source}; what was done could not be undone: {heal_errors}")]
    NotUndone {
        source: Box<InjectError>,
        heal_errors: NodeErrors,
    },
}

/// Why a fault does not apply to this cluster or machine.
#[derive(Debug, Error)]
pub(super) enum NotApplicable {
    /// The script that injects it has printed the reason.
    #[error(transparent)]
    Script(AgentError),
    #[error("kubeadm does not make the certificates of an external etcd")]
    ExternalEtcd,
    #[error("{node}: there is no {path}")]
    MissingFile { node: String, path: String },
}

/// One error for each node on which some work has failed.
#[derive(Debug, Default)]
pub(super) struct NodeErrors(Vec<Box<dyn Error + Send + Sync>>);

impl NodeErrors {
    pub(super) fn push(&mut self, error: impl Error + Send + Sync + 'static) {
        self.0.push(Box::new(error));
    }

    /// `Ok` if no node has failed.
    pub(super) fn into_result(self) -> Result<(), Self> {
        if self.0.is_empty() { Ok(()) } else { Err(self) }
    }
}

impl fmt::Display for NodeErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let messages: Vec<String> = self.0.iter().map(ToString::to_string).collect();
        f.write_str(&messages.join("; "))
    }
}

impl Error for NodeErrors {}
