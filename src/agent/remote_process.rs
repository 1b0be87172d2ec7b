//! The host's end of a process in a node.

use std::collections::BTreeMap;

use super::client::{Agent, AgentError, Replies};
use super::protocol::{Call, CallResult};
use crate::sys::clock::Stamp;
use crate::sys::process::Pipe;
use crate::sys::stop::Stop;

/// A process that an agent runs. Dropping it ends the process with its group.
// RENAME: RemoteProcess
pub struct Process {
    replies: Replies,
    is_stopped: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
// RENAME: ProcessEvent
pub enum Output {
    /// It wrote a line.
    Line {
        pipe: Pipe,
        /// When the agent read it.
        // RENAME: time
        seen: Stamp,
        /// Without the newline; a long line in pieces.
        text: String,
        /// Does the line continue in the next piece?
        // RENAME: continues
        more: bool,
    },
    /// It has exited; nothing follows.
    Exited {
        /// Exit code; `None` if a signal ended it.
        code: Option<i32>,
        /// The signal that ended it.
        signal: Option<i32>,
    },
}

impl Agent {
    /// Starts a process in the node.
    pub fn run(&self, argv: Vec<String>) -> Process {
        self.run_with(argv, BTreeMap::new())
    }

    /// The same, with additional environment variables.
    // RENAME: run_with_env
    pub fn run_with(&self, argv: Vec<String>, env: BTreeMap<String, String>) -> Process {
        Process {
            replies: self.call(Call::Run { argv, env }),
            is_stopped: false,
        }
    }
}

impl Process {
    /// The next event. After a soft `stop` the process group is asked to end, and [`Output::Exited`] still comes. After a hard one, returns
    /// `None`: the agent kills the group after its grace period.
    ///
    /// # Errors
    /// [`AgentError::Refused`] if it could not be started; [`AgentError::Lost`] if the connection was lost.
    pub async fn next_or_stop(&mut self, stop: &Stop) -> Option<Result<Output, AgentError>> {
        loop {
            tokio::select! {
                output = self.next() => return Some(output),
                () = stop.soft.cancelled(), if !self.is_stopped => {
                    self.is_stopped = true;
                    self.replies.cancel();
                }
                () = stop.hard.cancelled() => return None,
            }
        }
    }

    /// Was it asked to end?
    pub fn is_stopped(&self) -> bool {
        self.is_stopped
    }

    /// The next event, regardless of any stop.
    ///
    /// # Errors
    /// As [`Self::next_or_stop`].
    pub async fn next(&mut self) -> Result<Output, AgentError> {
        loop {
            match self.replies.next().await? {
                CallResult::Line {
                    pipe,
                    seen,
                    text,
                    more,
                } => {
                    return Ok(Output::Line {
                        pipe,
                        seen,
                        text,
                        more,
                    });
                }
                CallResult::Exited { code, signal } => return Ok(Output::Exited { code, signal }),
                _ => {}
            }
        }
    }
}
