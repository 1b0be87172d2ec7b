//! Runs commands and scripts in a node.

use std::collections::BTreeMap;
use std::time::Duration;

use super::connection::Node;
use super::path;
use crate::agent_client::RemoteProcess;
use crate::agent_client::{AgentError, ProcessEvent};
use joinder_model::event::Role;
use joinder_system::wait::timeout;

impl Node {
    /// Starts a command in the node, with the variables of [`Node::env`] and `extra_env`. The latter take precedence.
    pub fn spawn(&self, argv: Vec<String>, extra_env: BTreeMap<String, String>) -> RemoteProcess {
        let mut env = self.env();
        env.extend(extra_env);
        self.agent().run_with_env(argv, env)
    }

    /// Returns the environment variables for commands in this node.
    ///
    /// On a control plane they point kubectl to the administrator's kubeconfig, as in kind's nodes. On a node with only
    /// etcd, they point etcdctl to its member.
    pub fn env(&self) -> BTreeMap<String, String> {
        match self.role {
            Role::ControlPlane => BTreeMap::from([
                ("KUBECONFIG".into(), path::ADMIN_CONF.into()),
                // for images/node/etcdctl
                ("JOINDER_EXEC".into(), "1".into()),
            ]),
            Role::Etcd | Role::EtcdHost => BTreeMap::from([
                (
                    "ETCDCTL_ENDPOINTS".into(),
                    format!("https://{}", path::ETCD_ADDRESS),
                ),
                ("ETCDCTL_CACERT".into(), path::ETCD_ONLY_CLIENT.ca.into()),
                ("ETCDCTL_CERT".into(), path::ETCD_ONLY_CLIENT.cert.into()),
                ("ETCDCTL_KEY".into(), path::ETCD_ONLY_CLIENT.key.into()),
            ]),
            Role::Worker => BTreeMap::new(),
        }
    }

    /// Runs a command; returns its output.
    ///
    /// # Errors
    /// [`AgentError::Refused`] with the command and its output, if the exit code is not 0.
    pub async fn run(&self, argv: &[&str], limit: Duration) -> Result<String, AgentError> {
        let error_prefix = format!("{}: ", argv.join(" "));
        self.run_with_error_prefix(argv, &error_prefix, limit).await
    }

    /// Runs a script with `sh`, and returns its output. The script gets `args` from `$1` on.
    ///
    /// # Errors
    /// [`AgentError::Refused`] with its output, if the exit code is not 0.
    pub async fn run_script(
        &self,
        script: &str,
        args: &[&str],
        limit: Duration,
    ) -> Result<String, AgentError> {
        // the word after the script becomes its `$0`
        let mut argv = vec!["sh", "-c", script, "joinder"];
        argv.extend(args);
        let no_error_prefix = "";
        self.run_with_error_prefix(&argv, no_error_prefix, limit)
            .await
    }

    /// Runs a command in the node for at most `limit`, and returns its standard output and standard error together.
    ///
    /// # Errors
    /// [`AgentError::Refused`] if the exit code is not 0. Its reason is `error_prefix`, followed by the output.
    pub async fn run_with_error_prefix(
        &self,
        argv: &[&str],
        error_prefix: &str,
        limit: Duration,
    ) -> Result<String, AgentError> {
        let argv = argv.iter().copied().map(str::to_owned).collect();
        let mut process = self.agent().run(argv);

        let Ok(result) = timeout(limit, wait_with_output(&mut process)).await else {
            return Err(AgentError::TimedOut {
                node: self.name.clone(),
                limit,
            });
        };
        let finished = result?;

        if finished.exit_code != Some(0) {
            return Err(AgentError::Refused {
                node: self.name.clone(),
                reason: format!("{error_prefix}{}", finished.output.trim()),
            });
        }
        Ok(finished.output)
    }
}

struct FinishedCommand {
    exit_code: Option<i32>,
    /// Standard output and standard error together.
    output: String,
}

/// Collects the output of a process until it exits. A long line arrives in several pieces, which are joined again.
async fn wait_with_output(process: &mut RemoteProcess) -> Result<FinishedCommand, AgentError> {
    let mut output = String::new();
    loop {
        match process.next().await? {
            ProcessEvent::Line {
                text, continues, ..
            } => {
                output.push_str(&text);
                if !continues {
                    output.push('\n');
                }
            }
            ProcessEvent::Exited { code, .. } => {
                return Ok(FinishedCommand {
                    exit_code: code,
                    output,
                });
            }
        }
    }
}
