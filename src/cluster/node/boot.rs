//! Starts a node, waits until containerd's CRI answers, and connects to its agent.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use thiserror::Error;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::clock::{ClockMismatch, check_clock};
use super::files::{self, NodeFile, Overrides};
use super::linking::LinkingError;
use super::{PodNetwork, path, permissions};
use crate::agent::{self, Agent, AgentError, Call, CallResult, EtcdAccess, Output};
use crate::engine::{ContainerSpec, Fault, Runtime, RuntimeError, Tar, api};
use crate::event::Role;
use crate::sys::clock::Stamp;
use crate::sys::wait::{Attempt, Patience, WaitError, patience, timeout, wait};

/// Time limit from a node's start until containerd's CRI answers.
pub(super) const BOOT: Duration = Duration::from_mins(2);

/// gRPC's error for a service that does not exist: containerd could not load its CRI plugin, for example because the host has no
/// inotify instances left (`fs.inotify.max_user_instances`).
const NO_CRI: &str = "unknown service";

/// Prints the reason.
const WHY_NO_CRI: &str = "journalctl --no-pager -b -o cat -u containerd -n 1 -g 'failed to load plugin.*cri' 2>/dev/null |
sed -n 's/.*error=//p'";

/// How to make a node.
#[derive(Clone, Debug)]
pub struct NodePlan {
    /// Container and node name.
    pub name: String,
    /// Its role.
    pub role: Role,
    /// Position in the cluster, from 1.
    pub index: u8,
    /// Its fixed address.
    pub address: Ipv4Addr,
    /// The network's gateway.
    pub gateway: Ipv4Addr,
    /// Its pods' range, and the routes to the other nodes' pods.
    pub pods: PodNetwork,
    /// Image, network, labels and ports; permissions and mounts are added here.
    pub container: ContainerSpec,
    /// Custom binaries.
    pub overrides: Overrides,
    /// Additional files.
    pub files: Vec<NodeFile>,
}

/// The result of work on a node.
pub(super) type Result<T, E = NodeError> = std::result::Result<T, E>;

/// Why a node could not be started or used.
#[derive(Debug, Error)]
pub enum NodeError {
    /// The engine reported an error.
    #[error(transparent)]
    Engine(#[from] RuntimeError),
    /// The agent could not be reached, or reported an error.
    #[error(transparent)]
    Agent(#[from] AgentError),
    /// A condition was not met in time.
    #[error(transparent)]
    Wait(#[from] WaitError),
    /// It did not start.
    #[error("{wait}{}", last_lines(.log))]
    Boot {
        /// The wait that failed.
        wait: WaitError,
        /// The last lines of its output.
        log: String,
    },
    /// A file for it could not be read.
    #[error("cannot prepare the files of {node}: {source}")]
    Files {
        /// The node.
        node: String,
        /// Why.
        source: std::io::Error,
    },
    /// A file on this machine could not be read or written while copying.
    #[error("{file}: {source}")]
    Here {
        /// The file or folder.
        file: String,
        /// Why not.
        source: std::io::Error,
    },
    /// It runs on another kernel.
    #[error(transparent)]
    Clock(#[from] ClockMismatch),
    /// joinder cannot start in its image.
    #[error(transparent)]
    Linking(#[from] LinkingError),
    /// Its agent belongs to another version of joinder.
    #[error("{node} runs the agent of joinder {theirs}, this is {}: delete the cluster with the joinder that made it", env!("CARGO_PKG_VERSION"))]
    OtherVersion {
        /// The node.
        node: String,
        /// The agent's version.
        theirs: String,
    },
}

fn last_lines(log: &str) -> String {
    // systemd exits without a message if it cannot watch its control groups
    if log.is_empty() {
        "; it wrote no output. `joinder doctor` checks what the machine may lack".to_owned()
    } else {
        format!("\nits last lines:\n{}", log.trim_end())
    }
}

/// A running node with its agent.
pub struct Node {
    /// Its name.
    pub name: String,
    /// Its role.
    pub role: Role,
    /// Position in the cluster, from 1.
    pub index: u8,
    /// Its fixed address.
    pub address: Ipv4Addr,
    pub(super) runtime: Arc<dyn Runtime>,
    /// Replaced after each restart.
    agent: watch::Sender<Arc<Agent>>,
}

impl Node {
    /// Creates the container, writes its files and starts it, without waiting for anything inside.
    ///
    /// # Errors
    /// [`NodeError::Engine`] or [`NodeError::Files`]; the container may then exist.
    pub async fn create(plan: &NodePlan, runtime: &Arc<dyn Runtime>) -> Result<()> {
        let mut spec = plan.container.clone();
        let packed = match plan.role {
            Role::ControlPlane | Role::Worker => {
                permissions::unprivileged(&mut spec, &runtime.engine().await?.host);
                spec.entrypoint = vec!["/bin/bash".into(), path::START.into()];
                files::archive(
                    plan.index,
                    plan.gateway,
                    &plan.pods,
                    &plan.overrides,
                    &plan.files,
                )
            }
            Role::Etcd => {
                permissions::etcd_alone(&mut spec);
                files::archive_of_etcd(&plan.overrides, &plan.files)
            }
        };
        let tar = packed.map_err(|source| NodeError::Files {
            node: plan.name.clone(),
            source,
        })?;
        runtime.create(&spec).await?;
        runtime.put(&plan.name, tar).await?;
        runtime.start(&plan.name).await?;
        Ok(())
    }

    /// Waits for containerd, brings up the pods' routes, and returns the node.
    ///
    /// # Errors
    /// [`NodeError::Boot`] with the container's last lines, if it exits or is not ready in time.
    pub async fn boot(
        plan: &NodePlan,
        runtime: &Arc<dyn Runtime>,
        stop: &CancellationToken,
    ) -> Result<Self> {
        let stopped = || WaitError::Stopped {
            what: format!("boot of {}", plan.name),
        };
        tokio::select! {
            () = stop.cancelled() => Err(NodeError::Boot { wait: stopped(), log: String::new() }),
            node = Self::come_up(plan, runtime, stop) => node,
        }
    }

    async fn come_up(
        plan: &NodePlan,
        runtime: &Arc<dyn Runtime>,
        stop: &CancellationToken,
    ) -> Result<Self> {
        let node = match Self::attach(
            plan.name.clone(),
            plan.role,
            plan.index,
            plan.address,
            runtime,
            BOOT,
        )
        .await
        {
            Ok(node) => node,
            Err(e) => return Err(explain(e, &plan.name, runtime).await),
        };
        if node.role == Role::Etcd {
            return Ok(node);
        }
        node.until_containerd(stop).await?;
        node.run_quietly(&["bash", path::PREPARE], BOOT).await?;
        Ok(node)
    }

    /// Connects to the agent of a running node.
    ///
    /// # Errors
    /// [`NodeError::OtherVersion`] if another version of joinder made it; [`NodeError::Clock`] if it runs on another kernel.
    pub async fn attach(
        name: String,
        role: Role,
        index: u8,
        address: Ipv4Addr,
        runtime: &Arc<dyn Runtime>,
        limit: Duration,
    ) -> Result<Self> {
        let agent = connect(&name, runtime, limit).await?;
        Ok(Self {
            name,
            role,
            index,
            address,
            runtime: runtime.clone(),
            agent: watch::Sender::new(Arc::new(agent)),
        })
    }

    /// Waits for containerd's CRI.
    ///
    /// # Errors
    /// [`NodeError::Boot`] with the container's last lines.
    pub(super) async fn until_containerd(&self, stop: &CancellationToken) -> Result<()> {
        let patience = Patience {
            limit: BOOT,
            every: Duration::from_millis(50),
            stop: stop.clone(),
        };
        let up = wait(
            format!("containerd's CRI in {}", self.name),
            &patience,
            || async {
                match self.containerd(BOOT).await {
                    Ok(()) => Attempt::Done(()),
                    Err(e @ AgentError::Lost { .. }) => Attempt::Never(e.to_string()),
                    // containerd registers all services before it listens
                    Err(e @ AgentError::Refused { .. }) if e.to_string().contains(NO_CRI) => {
                        match self.script(WHY_NO_CRI, &[], BOOT).await {
                            Ok(why) if !why.trim().is_empty() => {
                                Attempt::Never(why.trim().to_owned())
                            }
                            _ => Attempt::Never(e.to_string()),
                        }
                    }
                    Err(e) => Attempt::NotYet(e.to_string()),
                }
            },
        );
        let Err(wait) = up.await else { return Ok(()) };
        let log = self.runtime.logs(&self.name, 15).await.unwrap_or_default();
        Err(NodeError::Boot { wait, log })
    }

    /// Runs a command with [`Node::env`], which `env` overrides.
    pub fn command(&self, argv: Vec<String>, env: BTreeMap<String, String>) -> agent::Process {
        let mut all = self.env();
        all.extend(env);
        self.agent().run_with(argv, all)
    }

    /// Variables for commands: on a control plane kubectl finds the administrator's kubeconfig, as in kind's nodes; on a node with etcd
    /// alone, etcdctl finds the member.
    pub fn env(&self) -> BTreeMap<String, String> {
        let mut env = BTreeMap::new();
        let mut add = |name: &str, value: &str| drop(env.insert(name.to_owned(), value.to_owned()));
        match self.role {
            Role::ControlPlane => add("KUBECONFIG", path::ADMIN_CONF),
            Role::Etcd => {
                let [ca, cert, key] = path::ETCD_CLIENT;
                let endpoint = format!("https://{}", path::ETCD);
                for (name, value) in [
                    ("ENDPOINTS", &*endpoint),
                    ("CACERT", ca),
                    ("CERT", cert),
                    ("KEY", key),
                ] {
                    add(&format!("ETCDCTL_{name}"), value);
                }
            }
            Role::Worker => {}
        }
        env
    }

    /// How to reach the node's own etcd member from inside the node.
    pub fn etcd(&self) -> EtcdAccess {
        let [ca, cert, key] = match self.role {
            Role::ControlPlane | Role::Worker => path::KUBEADM_ETCD,
            Role::Etcd => path::ETCD_CLIENT,
        };
        EtcdAccess {
            address: path::ETCD.into(),
            ca: ca.into(),
            cert: Some(cert.into()),
            key: key.into(),
        }
    }

    /// The file that its etcd logs to, if etcd is not a pod.
    pub fn etcd_log(&self) -> Option<&'static str> {
        (self.role == Role::Etcd).then_some(path::ETCD_LOG)
    }

    /// Does containerd's CRI answer?
    ///
    /// # Errors
    /// Why not.
    pub async fn containerd(&self, limit: Duration) -> Result<(), AgentError> {
        self.agent()
            .ask(
                Call::Cri {
                    socket: path::CONTAINERD.into(),
                },
                limit,
            )
            .await
            .map(drop)
    }

    /// Connects to the agent again, after the old connection ended with its container.
    ///
    /// # Errors
    /// As [`Node::attach`].
    pub async fn renew(&self, limit: Duration) -> Result<()> {
        let agent = connect(&self.name, &self.runtime, limit).await?;
        self.agent.send_replace(Arc::new(agent));
        Ok(())
    }

    /// The current connection to its agent.
    pub fn agent(&self) -> Arc<Agent> {
        self.agent.borrow().clone()
    }

    /// The current connection, and each later one.
    pub fn agents(&self) -> watch::Receiver<Arc<Agent>> {
        self.agent.subscribe()
    }

    /// What is wrong with its container: `is paused`, `has exited with code 137`. `None` if it runs.
    ///
    /// # Errors
    /// The engine's.
    pub async fn trouble(&self) -> Result<Option<String>, RuntimeError> {
        let container = self.runtime.container(&self.name).await?;
        Ok(match (container.state.as_str(), container.exit_code) {
            ("running", _) => None,
            ("exited", Some(code)) => Some(format!("has exited with code {code}")),
            (state, _) => Some(format!("is {state}")),
        })
    }

    /// Runs a command that prints nothing if it succeeds; its output is the error.
    ///
    /// # Errors
    /// [`AgentError::Refused`] with its output, if the exit code is not 0.
    pub async fn run_quietly(&self, argv: &[&str], limit: Duration) -> Result<String, AgentError> {
        self.said(argv, &format!("{}: ", argv.join(" ")), limit)
            .await
    }

    /// Runs a command; returns its output.
    ///
    /// # Errors
    /// [`AgentError::Refused`] with its output after `prefix`, if the exit code is not 0.
    pub async fn said(
        &self,
        argv: &[&str],
        prefix: &str,
        limit: Duration,
    ) -> Result<String, AgentError> {
        let node = || self.name.clone();
        let mut process = self
            .agent()
            .run(argv.iter().map(|a| (*a).to_owned()).collect());
        let follow = async {
            let mut said = String::new();
            loop {
                match process.next().await? {
                    Output::Line { text, more, .. } => {
                        said.push_str(&text);
                        if !more {
                            said.push('\n');
                        }
                    }
                    Output::Exited { code: Some(0), .. } => return Ok(said),
                    Output::Exited { .. } => {
                        return Err(AgentError::Refused {
                            node: node(),
                            why: format!("{prefix}{}", said.trim()),
                        });
                    }
                }
            }
        };
        timeout(limit, follow).await.unwrap_or_else(|_| {
            Err(AgentError::Late {
                node: node(),
                limit,
            })
        })
    }

    /// Runs a shell script with these arguments, from `$1` on; returns its output.
    ///
    /// # Errors
    /// [`AgentError::Refused`] with its output, if the exit code is not 0.
    pub async fn script(
        &self,
        script: &str,
        args: &[&str],
        limit: Duration,
    ) -> Result<String, AgentError> {
        let argv: Vec<&str> = ["sh", "-c", script, "joinder"]
            .into_iter()
            .chain(args.iter().copied())
            .collect();
        self.said(&argv, "", limit).await
    }

    /// Writes one file into the node.
    ///
    /// # Errors
    /// The engine's. Paths on tmpfs (`/tmp`, `/run`) cannot be written.
    pub async fn write(&self, path: &str, mode: u32, bytes: &[u8]) -> Result<()> {
        let tar = Tar::of_file(path, mode, bytes).map_err(|source| NodeError::Files {
            node: self.name.clone(),
            source,
        })?;
        self.runtime.put(&self.name, tar).await?;
        Ok(())
    }

    /// A file or folder of the node as a tar archive.
    ///
    /// # Errors
    /// The engine's; `NotFound` if it does not exist.
    pub async fn read_tar(&self, path: &str) -> Result<Vec<u8>> {
        let mut tar = Vec::new();
        self.runtime.get(&self.name, path, &mut tar).await?;
        Ok(tar)
    }

    /// Reads one file of the node.
    ///
    /// # Errors
    /// The engine's; `NotFound` if it does not exist.
    pub async fn read(&self, path: &str) -> Result<Bytes> {
        let tar = self.read_tar(path).await?;
        let bytes = api::only_file(&tar).map_err(|source| NodeError::Files {
            node: self.name.clone(),
            source,
        })?;
        Ok(bytes.into())
    }

    /// Reads one file that may not exist.
    ///
    /// # Errors
    /// The engine's.
    pub async fn read_if_there(&self, path: &str) -> Result<Option<Bytes>> {
        match self.read(path).await {
            Ok(bytes) => Ok(Some(bytes)),
            Err(NodeError::Engine(e)) if e.is(Fault::NotFound) => Ok(None),
            Err(e) => Err(e),
        }
    }
}

/// Starts an agent in a running container and checks its version and its clock.
async fn connect(name: &str, runtime: &Arc<dyn Runtime>, limit: Duration) -> Result<Agent> {
    let argv = [
        agent::PATH,
        agent::COMMAND,
        "--patience",
        &patience().to_string(),
    ]
    .map(str::to_owned);
    let exec = runtime.exec(name, &argv).await?;
    let output = exec.output.map(|piece| piece.map_err(|e| e.to_string()));
    let agent = Agent::over(name, exec.input, output.boxed());

    let sent = Stamp::now();
    let CallResult::Hello { version, now } = agent.ask(Call::Hello, limit).await? else {
        return Err(AgentError::Refused {
            node: name.to_owned(),
            why: "no greeting".into(),
        }
        .into());
    };
    if version != env!("CARGO_PKG_VERSION") {
        return Err(NodeError::OtherVersion {
            node: name.to_owned(),
            theirs: version,
        });
    }
    check_clock(name, sent, now, Stamp::now())?;

    Ok(agent)
}

/// If the agent cannot be reached, the node has often exited: its last lines explain more than the failed exec.
async fn explain(error: NodeError, name: &str, runtime: &Arc<dyn Runtime>) -> NodeError {
    let Ok(container) = runtime.container(name).await else {
        return error;
    };
    if container.state == "running" {
        return error;
    }
    let log = runtime.logs(name, 15).await.unwrap_or_default();
    let code = container
        .exit_code
        .map_or_else(String::new, |c| format!(" with code {c}"));
    let wait = WaitError::Never {
        what: format!("boot of {name}"),
        why: format!("the container {}{code}", container.state),
    };
    NodeError::Boot { wait, log }
}
