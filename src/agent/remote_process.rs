//! The host's end of a process in a node.

use std::collections::BTreeMap;

use super::client::{Agent, AgentError, Replies};
use super::protocol::{Call, CallResult};
use crate::sys::clock::Stamp;
use crate::sys::process::Pipe;
use crate::sys::stop::Stop;

/// A process that an agent runs. Dropping it ends the process with its group.
pub struct RemoteProcess {
    replies: Replies,
    is_stopped: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProcessEvent {
    /// It wrote a line.
    Line {
        pipe: Pipe,
        /// When the agent read it.
        time: Stamp,
        /// Without the newline; a long line in pieces.
        text: String,
        /// Does the line continue in the next piece?
        continues: bool,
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
    pub fn run(&self, argv: Vec<String>) -> RemoteProcess {
        self.run_with_env(argv, BTreeMap::new())
    }

    /// The same, with additional environment variables.
    pub fn run_with_env(&self, argv: Vec<String>, env: BTreeMap<String, String>) -> RemoteProcess {
        RemoteProcess {
            replies: self.call(Call::Run { argv, env }),
            is_stopped: false,
        }
    }
}

impl RemoteProcess {
    /// The next event. After a soft `stop` the process group is asked to end, and [`ProcessEvent::Exited`] still comes. After a hard one, returns
    /// `None`: the agent kills the group after its grace period.
    ///
    /// # Errors
    /// [`AgentError::Refused`] if it could not be started; [`AgentError::Lost`] if the connection was lost.
    pub async fn next_or_stop(&mut self, stop: &Stop) -> Option<Result<ProcessEvent, AgentError>> {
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
    pub async fn next(&mut self) -> Result<ProcessEvent, AgentError> {
        loop {
            match self.replies.next().await? {
                CallResult::Line {
                    pipe,
                    time: seen,
                    text,
                    continues: more,
                } => {
                    return Ok(ProcessEvent::Line {
                        pipe,
                        time: seen,
                        text,
                        continues: more,
                    });
                }
                CallResult::Exited { code, signal } => {
                    return Ok(ProcessEvent::Exited { code, signal });
                }
                _ => {}
            }
        }
    }
}
