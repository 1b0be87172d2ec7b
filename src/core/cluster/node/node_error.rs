//! Why a node could not be started or used.

use std::io;
use std::path::Path;

use thiserror::Error;

use super::clock_check::ClockMismatch;
use super::dynamic_linking::LinkingError;
use crate::agent_client::AgentError;
use joinder_containers::engine::{EngineError, EngineErrorKind};
use joinder_system::wait::WaitError;

pub(super) type Result<T, E = NodeError> = std::result::Result<T, E>;

/// Why a node could not be started or used.
#[derive(Debug, Error)]
pub enum NodeError {
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Agent(#[from] AgentError),
    #[error(transparent)]
    Wait(#[from] WaitError),
    #[error("{wait}{}", describe_log(.log))]
    Boot {
        wait: WaitError,
        /// The last lines of the container's output.
        log: String,
    },
    #[error("cannot prepare the files of {node}: {source}")]
    Files { node: String, source: io::Error },
    /// A file or folder on this machine could not be read or written while copying.
    #[error("{file}: {source}")]
    HostFile { file: String, source: io::Error },
    /// The target of a copy into a container has no folder, or is of another kind than the source.
    #[error("{container}: {source}")]
    CopyTarget {
        container: String,
        source: io::Error,
    },
    /// It runs on another kernel.
    #[error(transparent)]
    Clock(#[from] ClockMismatch),
    /// joinder cannot start in its image.
    #[error(transparent)]
    Linking(#[from] LinkingError),
    #[error("{node} runs the agent of joinder {agent_version}, this is {}: delete the cluster with the joinder that made it", env!("CARGO_PKG_VERSION"))]
    OtherVersion { node: String, agent_version: String },
}

impl NodeError {
    pub(crate) fn files(node: &str, source: io::Error) -> Self {
        Self::Files {
            node: node.to_owned(),
            source,
        }
    }

    pub(super) fn host_file(file: &Path, source: io::Error) -> Self {
        Self::HostFile {
            file: file.display().to_string(),
            source,
        }
    }

    /// Has the engine reported that the file or the container does not exist?
    pub(crate) fn is_not_found(&self) -> bool {
        matches!(self, Self::Engine(error) if error.has_kind(EngineErrorKind::NotFound))
    }
}

/// The part of a boot error that shows the container's last lines, or a hint if it has written nothing.
fn describe_log(log: &str) -> String {
    // systemd exits without a message if it cannot watch its control groups
    if log.is_empty() {
        "; it wrote no output. `joinder doctor` checks what the machine may lack".to_owned()
    } else {
        format!("\nits last lines:\n{}", log.trim_end())
    }
}
