//! kubeadm, run in a node by its agent and followed line by line.

use thiserror::Error;

use super::config::ConfigError;
use super::failure_facts::FailureInspector;
use super::recording::Recording;
use super::transcript::{Exit, KILLED_MESSAGE, Transcript};
use crate::agent_client::ProcessEvent;
use crate::node::{Node, NodeError, path};
use joinder_model::event::Event;
use joinder_model::event::upstream::kubeadm;
use joinder_model::state::Bus;
use joinder_system::clock::Stamp;
use joinder_system::secret::Redactor;
use joinder_system::stop::Stop;

/// Why a kubeadm command did not succeed.
#[derive(Debug, Error)]
pub enum KubeadmError {
    #[error("kubeadm {command} failed on {node} {}: {error}", kubeadm::describe_phase(.phase.as_deref()))]
    Failed {
        /// `init`, `join`.
        command: String,
        node: String,
        /// The phase that its error names, or else the last one that it announced.
        phase: Option<String>,
        /// Its own error, or its exit code.
        error: String,
    },
    #[error("kubeadm {command} on {node} was stopped")]
    Stopped { command: String, node: String },
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error("cannot write kubeadm's configuration for {node}: {reason}")]
    Config { node: String, reason: ConfigError },
}

impl KubeadmError {
    pub fn node(&self) -> Option<&str> {
        match self {
            Self::Failed { node, .. } | Self::Stopped { node, .. } | Self::Config { node, .. } => {
                Some(node)
            }
            Self::Node(_) => None,
        }
    }
}

/// Runs kubeadm commands, and reports what they do.
pub struct Kubeadm {
    /// Receives lines and phases.
    pub events: Bus,
    /// Removes secrets from each line.
    pub redactor: Redactor,
    /// A soft stop ends the command in the node.
    pub stop: Stop,
    /// kubeadm's `--v`.
    pub log_level: u8,
    /// Asks the nodes for facts if a command fails.
    pub failure_inspector: FailureInspector,
}

impl Kubeadm {
    /// Writes `config` to [`path::KUBEADM_CONFIG`] and runs `kubeadm COMMAND --config … ARGS`; a command may be several words.
    ///
    /// # Errors
    /// [`KubeadmError`]; [`KubeadmError::Failed`] has kubeadm's own error.
    pub async fn run_with_config(
        &self,
        node: &Node,
        command: &str,
        config: &str,
        args: &[&str],
    ) -> Result<(), KubeadmError> {
        node.write_file(path::KUBEADM_CONFIG, 0o600, config.as_bytes())
            .await?;

        let args = [&["--config", path::KUBEADM_CONFIG], args].concat();
        self.run_without_config(node, command, &args).await
    }

    /// Runs `kubeadm reset`, which takes the node's member out of etcd.
    ///
    /// # Errors
    /// As [`Kubeadm::run_with_config`]. It is no error if the member could not be removed: kubeadm only warns then.
    pub async fn reset(&self, node: &Node) -> Result<(), KubeadmError> {
        self.run_without_config(
            node,
            "reset",
            &["--force", "--cri-socket", path::CRI_ENDPOINT],
        )
        .await
    }

    /// Runs `kubeadm COMMAND ARGS` in a node without writing a configuration file first. Publishes its start, its lines
    /// and phases, and its end.
    ///
    /// # Errors
    /// [`KubeadmError::Failed`] has kubeadm's own error message, and the phase in which it failed.
    pub async fn run_without_config(
        &self,
        node: &Node,
        command: &str,
        args: &[&str],
    ) -> Result<(), KubeadmError> {
        let argv = self.command_line(command, args);
        let mut recording =
            Recording::start(&self.events, &self.redactor, node, None, argv.clone());
        let began = Stamp::now();
        let exit_result = self.follow_process(node, argv, &mut recording).await;

        // the end is published even if the connection to the node was lost; the exit is unknown then
        let transcript = recording.finish(exit_result.as_ref().ok().copied());

        let exit = exit_result?;
        // Boxed, because the steps' futures are nested almost as deeply as the compiler allows.
        Box::pin(self.inspect_if_failed(node, began, exit, &transcript)).await;
        check_exit(exit, &transcript, command, node)
    }

    /// Asks the nodes for facts that may explain why kubeadm has failed on `node`, and publishes them. Publishes nothing
    /// if the user interrupts the run first.
    pub(super) async fn inspect_if_failed(
        &self,
        node: &Node,
        began: Stamp,
        exit: Exit,
        transcript: &Transcript,
    ) {
        let is_stopped_by_failure = exit == Exit::Stopped && self.stop.has_failed.is_cancelled();
        if !exit.has_error_code() && !is_stopped_by_failure {
            return;
        }

        // That failure has already used the soft stop.
        let (error, interruption) = match exit {
            Exit::Stopped => (Some(transcript.describe_stop()), &self.stop.hard),
            _ => (transcript.find_error(Some(exit)), &self.stop.soft),
        };
        let output = transcript.folded_lines();
        let collect_facts = self
            .failure_inspector
            .collect_facts(node, began, output, error);

        if let Some(facts) = interruption.run_until_cancelled(collect_facts).await {
            self.events.publish(Event::FailureInspected {
                node: node.name.clone(),
                facts: Box::new(facts),
            });
        }
    }

    fn command_line(&self, command: &str, args: &[&str]) -> Vec<String> {
        let verbosity = format!("--v={}", self.log_level);

        let mut argv = vec!["kubeadm"];
        argv.extend(command.split(' '));
        argv.extend(args);
        argv.push(&verbosity);
        argv.into_iter().map(str::to_owned).collect()
    }

    /// Starts kubeadm in the node and waits for its end. Each line goes to the `recording`.
    ///
    /// The first Ctrl-C ends the process, and the second one gives up waiting for that. Both return [`Exit::Stopped`].
    async fn follow_process(
        &self,
        node: &Node,
        argv: Vec<String>,
        recording: &mut Recording<'_>,
    ) -> Result<Exit, NodeError> {
        let mut process = node.agent().run(argv);
        while let Some(event) = process.next_or_stop(&self.stop).await {
            match event? {
                ProcessEvent::Line {
                    pipe,
                    time,
                    text,
                    continues,
                } => recording.add_line(pipe, time, &text, continues),
                // the first Ctrl-C
                ProcessEvent::Exited { .. } if process.is_stopped() => return Ok(Exit::Stopped),
                ProcessEvent::Exited {
                    code: Some(code), ..
                } => return Ok(Exit::Code(code)),
                ProcessEvent::Exited { code: None, .. } => return Ok(Exit::Killed),
            }
        }
        // the second Ctrl-C
        Ok(Exit::Stopped)
    }
}

/// Checks that a kubeadm command has exited with code 0.
///
/// # Errors
/// [`KubeadmError::Stopped`] if joinder has ended it. Otherwise [`KubeadmError::Failed`], with the error message in kubeadm's output or, if
/// that has no such message, with how the process ended.
pub(super) fn check_exit(
    exit: Exit,
    transcript: &Transcript,
    command: &str,
    node: &Node,
) -> Result<(), KubeadmError> {
    let command = command.to_owned();
    let node = node.name.clone();

    let how_it_ended = match exit {
        Exit::Code(0) => return Ok(()),
        Exit::Stopped => return Err(KubeadmError::Stopped { command, node }),
        Exit::Code(code) => format!("exit code {code}, last line: {}", transcript.last_line()),
        Exit::Killed => KILLED_MESSAGE.to_owned(),
    };

    let error_message = transcript.find_error(Some(exit));
    Err(KubeadmError::Failed {
        command,
        node,
        phase: transcript.final_phase(error_message.as_deref()),
        error: error_message.unwrap_or(how_it_ended),
    })
}
