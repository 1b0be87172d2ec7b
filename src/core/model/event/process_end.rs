//! How a process has ended, according to whoever supervises it.

use std::fmt;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "kebab-case")]
pub enum ProcessEnd {
    /// On SIGTERM, or by itself without an error.
    Orderly,
    /// By SIGKILL.
    Killed,
    /// The kernel has killed it for lack of memory.
    OutOfMemory,
    /// With a panic or another error.
    Failed {
        /// As a shell reports it: 128 plus the number for a signal.
        exit_code: i32,
        /// The panic or fatal error in its log.
        message: Option<String>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndedContainer {
    /// Such as `kube-scheduler`.
    pub name: String,
    pub end: ProcessEnd,
    pub last_lines: Vec<String>,
}

impl fmt::Display for ProcessEnd {
    /// Completes a sentence that begins with the process.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Orderly => f.write_str("shut down"),
            Self::Killed => f.write_str("was killed by SIGKILL"),
            Self::OutOfMemory => f.write_str("was killed for lack of memory (OOMKilled)"),
            Self::Failed { exit_code, .. } => write!(f, "crashed with exit code {exit_code}"),
        }
    }
}
