//! kubeadm, run in a node by its agent and followed line by line.

use thiserror::Error;
use tokio::time::Instant;

use crate::agent::{Output, Pipe};
use crate::cluster::node::{Node, NodeError, path};
use crate::event::Event;
use crate::event::upstream::kubeadm;
use crate::state::Bus;
use crate::sys::redact::Redactor;
use crate::sys::stop::Stop;

/// How many lines are kept to find the error.
const KEPT: usize = 400;
/// The pieces of a line are joined until it has this many bytes.
const LONGEST_LINE: usize = 256 << 10;

/// Ended by a signal that joinder did not send.
const KILLED: &str = "it was killed";

/// Why a kubeadm command did not succeed.
#[derive(Debug, Error)]
pub enum KubeadmError {
    /// kubeadm failed.
    #[error("kubeadm {command} failed on {node} {}: {error}", kubeadm::in_phase(.phase.as_deref()))]
    Failed {
        /// `init`, `join`.
        command: String,
        /// The node.
        node: String,
        /// The phase that its error names, or else the last one that it announced.
        phase: Option<String>,
        /// Its own error, or its exit code.
        error: String,
    },
    /// It was stopped.
    #[error("kubeadm {command} on {node} was stopped")]
    Stopped {
        /// `init`, `join`.
        command: String,
        /// The node.
        node: String,
    },
    /// The node could not be reached.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// Its configuration could not be written.
    #[error("cannot write kubeadm's configuration for {node}: {why}")]
    Config {
        /// The node.
        node: String,
        /// Why.
        why: String,
    },
}

/// Runs kubeadm commands, and reports what they do.
pub struct Kubeadm {
    /// Receives lines and phases.
    pub events: Bus,
    /// Removes secrets from each line.
    pub redact: Redactor,
    /// A soft stop ends the command in the node.
    pub stop: Stop,
    /// kubeadm's `--v`.
    pub level: u8,
}

impl Kubeadm {
    /// Writes `config` to [`path::KUBEADM_CONFIG`] and runs `kubeadm COMMAND --config … ARGS`; a command may be several words.
    ///
    /// # Errors
    /// [`KubeadmError`]; [`KubeadmError::Failed`] has kubeadm's own error.
    pub async fn run(
        &self,
        node: &Node,
        command: &str,
        config: &str,
        args: &[&str],
    ) -> Result<(), KubeadmError> {
        node.write(path::KUBEADM_CONFIG, 0o600, config.as_bytes())
            .await?;
        let mut all = vec!["--config", path::KUBEADM_CONFIG];
        all.extend(args);
        self.plain(node, command, &all).await
    }

    /// Runs `kubeadm reset`, which takes the node's member out of etcd.
    ///
    /// # Errors
    /// As [`Kubeadm::run`]. If the member could not be removed, kubeadm only warns.
    pub async fn reset(&self, node: &Node) -> Result<(), KubeadmError> {
        self.plain(node, "reset", &["--force", "--cri-socket", path::CRI])
            .await
    }

    /// The same without a configuration.
    ///
    /// # Errors
    /// As [`Kubeadm::run`].
    pub async fn plain(
        &self,
        node: &Node,
        command: &str,
        args: &[&str],
    ) -> Result<(), KubeadmError> {
        let argv = std::iter::once("kubeadm")
            .chain(command.split(' '))
            .chain(args.iter().copied());
        let argv: Vec<String> = argv
            .map(str::to_owned)
            .chain([format!("--v={}", self.level)])
            .collect();
        self.events.publish(Event::KubeadmStarted {
            node: node.name.clone(),
            argv: argv.clone(),
        });
        let began = Instant::now();
        let mut follow = Follow::default();
        let end = self.follow(node, argv, &mut follow).await;
        let code = match &end {
            Ok(End::Exited(code)) => *code,
            _ => None,
        };
        let error = kubeadm::error(&follow.lines).filter(|_| code != Some(0));
        let phase = error
            .as_deref()
            .and_then(kubeadm::failed_phase)
            .map(str::to_owned)
            .or(follow.phase);
        self.events.publish(Event::KubeadmFinished {
            node: node.name.clone(),
            code,
            phase: phase.clone(),
            error: match &end {
                Ok(End::Exited(None)) => error.clone().or_else(|| Some(KILLED.to_owned())),
                _ => error.clone(),
            },
            took: began.elapsed(),
        });
        let (command, node) = (command.to_owned(), node.name.clone());
        match end? {
            End::Exited(Some(0)) => Ok(()),
            End::Stopped => Err(KubeadmError::Stopped { command, node }),
            End::Exited(code) => {
                let exit = code.map_or_else(
                    || KILLED.to_owned(),
                    |c| {
                        format!(
                            "exit code {c}, last line: {}",
                            follow.lines.last().map_or("", |(_, line)| line)
                        )
                    },
                );
                Err(KubeadmError::Failed {
                    command,
                    node,
                    phase,
                    error: error.unwrap_or(exit),
                })
            }
        }
    }

    async fn follow(
        &self,
        node: &Node,
        argv: Vec<String>,
        follow: &mut Follow,
    ) -> Result<End, NodeError> {
        let mut process = node.agent().run(argv);
        let mut redact = self.redact.lines_to_judge();
        loop {
            let Some(output) = process.next_or_stop(&self.stop).await else {
                return Ok(End::Stopped);
            };
            match output? {
                Output::Line {
                    pipe,
                    seen,
                    text,
                    more,
                } => {
                    let line = redact.piece(&text, more);
                    // the raw line: the text that replaces a secret looks like a phase
                    if let Some(phase) =
                        kubeadm::phase(&text).filter(|p| follow.phase.as_deref() != Some(p))
                    {
                        follow.phase = Some(phase.to_owned());
                        self.events.publish(Event::KubeadmPhase {
                            node: node.name.clone(),
                            seen,
                            phase: phase.to_owned(),
                        });
                    }
                    self.events.publish(Event::KubeadmLine {
                        node: node.name.clone(),
                        seen,
                        line: line.clone(),
                    });
                    follow.keep(pipe, line, more);
                }
                Output::Exited { .. } if process.is_stopped() => return Ok(End::Stopped),
                Output::Exited { code, .. } => return Ok(End::Exited(code)),
            }
        }
    }
}

#[derive(Default)]
struct Follow {
    lines: Vec<(Pipe, String)>,
    /// The streams whose last line continues in their next piece.
    unfinished: Vec<Pipe>,
    phase: Option<String>,
}

impl Follow {
    /// Keeps a line, or a piece of a long one.
    fn keep(&mut self, pipe: Pipe, piece: String, continues: bool) {
        let is_rest = self.unfinished.contains(&pipe);
        self.unfinished.retain(|other| *other != pipe);
        self.unfinished.extend(continues.then_some(pipe));

        match self.lines.iter_mut().rfind(|(other, _)| *other == pipe) {
            Some((_, line)) if is_rest && line.len() < LONGEST_LINE => line.push_str(&piece),
            _ => self.lines.push((pipe, piece)),
        }
        if self.lines.len() > KEPT {
            self.lines.remove(0);
        }
    }
}

enum End {
    Exited(Option<i32>),
    Stopped,
}
