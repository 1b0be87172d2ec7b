//! A program to run, and its result.

use std::fmt;
use std::path::PathBuf;

use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default)]
pub struct Program {
    /// A path, or a name that is searched in `PATH`.
    pub program: String,
    pub args: Vec<String>,
    /// Its working folder; default: that of this process.
    pub dir: Option<PathBuf>,
    /// Variables in addition to those of this process.
    pub env: Vec<(String, String)>,
    /// Sends both output streams through one pipe, which keeps their order: everything is reported as [`Pipe::Out`].
    pub merge_streams: bool,
}

/// Which of its output streams a program wrote to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Pipe {
    Out,
    Err,
}

/// How a program ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProcessExit {
    /// It exited with this code.
    Exited(i32),
    /// It was killed by a signal that joinder did not send.
    Signalled(i32),
    /// It could not be started; contains the system's error.
    NotStarted(String),
    /// joinder stopped it.
    Stopped,
}

impl fmt::Display for ProcessExit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exited(code) => write!(f, "exit code {code}"),
            Self::Signalled(number) => match Signal::try_from(*number) {
                Ok(signal) => write!(f, "killed by {signal}"),
                Err(_) => write!(f, "killed by signal {number}"),
            },
            Self::NotStarted(reason) => write!(f, "not started: {reason}"),
            Self::Stopped => f.write_str("stopped"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessResult {
    pub exit: ProcessExit,
    /// Processes that it left running, as `4711 (sleep 100)`. They were ended, unless they are allowed in the background.
    pub leaked: Vec<String>,
    /// Processes that could not be ended.
    pub survivors: Vec<String>,
}

impl ProcessResult {
    pub fn without_leftovers(exit: ProcessExit) -> Self {
        Self {
            exit,
            leaked: Vec::new(),
            survivors: Vec::new(),
        }
    }
}
