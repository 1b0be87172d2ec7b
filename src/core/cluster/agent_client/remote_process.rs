//! The host's end of a process in a node.

use std::collections::BTreeMap;

use super::host_connection::{Agent, AgentError, Replies};
use joinder_agent::{Call, CallResult};
use joinder_system::clock::Stamp;
use joinder_system::process::Pipe;
use joinder_system::stop::Stop;

/// A process that an agent runs. Dropping it ends the process with its group.
pub struct RemoteProcess {
    replies: Replies,
    was_asked_to_end: bool,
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

    /// Starts a process in the node, with these environment variables in addition to the agent's.
    pub fn run_with_env(&self, argv: Vec<String>, env: BTreeMap<String, String>) -> RemoteProcess {
        RemoteProcess {
            replies: self.call(Call::Run { argv, env }),
            was_asked_to_end: false,
        }
    }
}

impl RemoteProcess {
    /// Waits for the next line of the process or its exit, while watching for stop requests.
    ///
    /// A soft stop (the first Ctrl-C) asks the process to end; its remaining lines and its exit still arrive. After a hard stop,
    /// this returns `None` at once, and the agent kills the process after its grace period.
    ///
    /// # Errors
    /// [`AgentError::Refused`] if it could not be started; [`AgentError::Lost`] if the connection was lost.
    pub async fn next_or_stop(&mut self, stop: &Stop) -> Option<Result<ProcessEvent, AgentError>> {
        loop {
            tokio::select! {
                event = self.next() => return Some(event),
                // The process is asked to end only once. The loop then goes on waiting for an event or a hard stop.
                () = stop.soft.cancelled(), if !self.was_asked_to_end => {
                    self.was_asked_to_end = true;
                    // Cancelling the call makes the agent end the process. Its replies go on until the exit.
                    self.replies.cancel();
                }
                () = stop.hard.cancelled() => return None,
            }
        }
    }

    /// Whether a stop request has asked the process to end.
    pub fn is_stopped(&self) -> bool {
        self.was_asked_to_end
    }

    /// Waits for the next line of the process or its exit, regardless of any stop request.
    ///
    /// # Errors
    /// As [`Self::next_or_stop`].
    pub async fn next(&mut self) -> Result<ProcessEvent, AgentError> {
        loop {
            match self.replies.next().await? {
                CallResult::Line {
                    pipe,
                    time,
                    text,
                    continues,
                } => {
                    return Ok(ProcessEvent::Line {
                        pipe,
                        time,
                        text,
                        continues,
                    });
                }
                CallResult::Exited { code, signal } => {
                    return Ok(ProcessEvent::Exited { code, signal });
                }
                // The only other reply says that the process has started.
                _ => {}
            }
        }
    }
}
