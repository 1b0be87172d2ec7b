//! A running node, and the connection to its agent.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use semver::Version;
use tokio::sync::{Mutex, watch};

use super::clock_check::check_clock;
use super::node_error::{NodeError, Result};
use super::packet_filter::PacketFilters;
use super::path;
use crate::agent_client::{Agent, AgentError};
use joinder_agent::{Call, CallResult, EtcdAccess};
use joinder_containers::engine::{ContainerEngine, EngineError};
use joinder_model::event::Role;
use joinder_system::clock::Stamp;
use joinder_system::wait::patience_factor;

/// The agent of 0.1.0 has another protocol.
const OLDEST_SUPPORTED_AGENT: Version = Version::new(0, 2, 0);

/// A running node with its agent.
pub struct Node {
    pub name: String,
    pub role: Role,
    /// Position in the cluster, from 1.
    pub index: u8,
    /// Stays the same after a restart.
    pub address: IpAddr,
    pub(super) engine: Arc<dyn ContainerEngine>,
    /// Replaced after each restart.
    agent: watch::Sender<Arc<Agent>>,
    /// Whether it was created with disks of its own.
    pub(super) has_disks: bool,
    /// Whether a fault limits the writes to its disk.
    pub(super) has_disk_limit: AtomicBool,
    /// A container with its name is then another node.
    pub(super) is_removed: AtomicBool,
    /// Also locked while the container is stopped, started, paused or resumed, so that this never interrupts a change of the filters.
    pub(super) packet_filters: Mutex<PacketFilters>,
}

/// What is known of a [`Node`] before there is a connection to it.
#[derive(Clone, Debug)]
pub struct NodeIdentity {
    pub name: String,
    pub role: Role,
    pub index: u8,
    pub address: IpAddr,
    /// Whether it was created with disks of its own.
    pub has_disks: bool,
}

/// Why the container of a node does not run. Its text continues a sentence: `has exited with code 137`, `is paused`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ContainerProblem {
    Exited {
        code: i64,
    },
    Paused,
    /// Any other state than `running`, as the engine names it.
    OtherState(String),
}

impl ContainerProblem {
    /// The container's state without a verb: `paused`, `exited (code 137)`.
    pub(crate) fn state(&self) -> String {
        match self {
            Self::Exited { code } => format!("exited (code {code})"),
            Self::Paused => "paused".to_owned(),
            Self::OtherState(state) => state.clone(),
        }
    }
}

impl fmt::Display for ContainerProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exited { code } => write!(f, "has exited with code {code}"),
            Self::Paused => f.write_str("is paused"),
            Self::OtherState(state) => write!(f, "is {state}"),
        }
    }
}

impl Node {
    /// Connects to the agent of a running node.
    ///
    /// # Errors
    /// [`NodeError::OtherVersion`] if its agent is not supported; [`NodeError::Clock`] if its monotonic clock
    /// differs from this machine's, as in a virtual machine.
    pub async fn attach(
        identity: NodeIdentity,
        engine: &Arc<dyn ContainerEngine>,
        connect_timeout: Duration,
    ) -> Result<Self> {
        let agent = connect(&identity.name, engine.as_ref(), connect_timeout).await?;

        Ok(Self {
            name: identity.name,
            role: identity.role,
            index: identity.index,
            address: identity.address,
            has_disks: identity.has_disks,
            engine: engine.clone(),
            agent: watch::Sender::new(Arc::new(agent)),
            // only records the limits that this process sets later
            has_disk_limit: AtomicBool::new(false),
            is_removed: AtomicBool::new(false),
            packet_filters: Mutex::default(),
        })
    }

    /// Connects to the agent again, after the old connection ended with its container, and restores the node's packet filters.
    ///
    /// # Errors
    /// As [`Node::attach`].
    pub async fn reconnect(&self, limit: Duration) -> Result<()> {
        let mut filters = self.packet_filters.lock().await;
        self.reconnect_and_restore(&mut filters, limit).await
    }

    /// [`Node::reconnect`] for a caller that has locked the filters.
    pub(super) async fn reconnect_and_restore(
        &self,
        filters: &mut PacketFilters,
        limit: Duration,
    ) -> Result<()> {
        let agent = connect(&self.name, self.engine.as_ref(), limit).await?;
        self.agent.send_replace(Arc::new(agent));

        filters.mark_unloaded();
        Ok(self.apply_pending_changes(filters).await?)
    }

    /// The current connection to its agent.
    pub fn agent(&self) -> Arc<Agent> {
        self.agent.borrow().clone()
    }

    /// Returns a channel that has the current connection to the node's agent, and gets the new one after each restart.
    pub fn watch_agent(&self) -> watch::Receiver<Arc<Agent>> {
        self.agent.subscribe()
    }

    /// Asks the engine why the node's container does not run. Returns `None` if it does run.
    pub async fn container_problem(&self) -> Result<Option<ContainerProblem>, EngineError> {
        let container = self.engine.inspect_container(&self.name).await?;

        let problem = match container.state.as_str() {
            "running" => return Ok(None),
            "paused" => ContainerProblem::Paused,
            "exited" => match container.exit_code {
                Some(code) => ContainerProblem::Exited { code },
                None => ContainerProblem::OtherState(container.state),
            },
            _ => ContainerProblem::OtherState(container.state),
        };
        Ok(Some(problem))
    }

    /// The address and the client certificate with which the agent in this node connects to the node's own etcd member.
    pub fn etcd_access(&self) -> EtcdAccess {
        let files = match self.role {
            Role::ControlPlane | Role::Worker => path::ETCD_HEALTHCHECK_CLIENT,
            Role::Etcd | Role::EtcdHost => path::ETCD_ONLY_CLIENT,
        };

        EtcdAccess {
            address: path::ETCD_ADDRESS.into(),
            ca: files.ca.into(),
            cert: Some(files.cert.into()),
            key: files.key.into(),
        }
    }

    /// Returns the file to which etcd logs on a node without Kubernetes. Returns `None` for other nodes, where etcd is a pod.
    pub fn etcd_log(&self) -> Option<&'static str> {
        match self.role {
            Role::Etcd => Some(path::ETCD_LOG),
            Role::ControlPlane | Role::Worker | Role::EtcdHost => None,
        }
    }

    /// Checks that containerd's CRI answers.
    pub async fn check_containerd(&self, limit: Duration) -> Result<(), AgentError> {
        let call = Call::CheckCri {
            socket: path::CONTAINERD_SOCKET.into(),
        };
        self.agent().request(call, limit).await?;
        Ok(())
    }
}

/// Starts an agent in a running container and greets it. The reply shows whether the agent has a supported version, and whether the
/// container has the host's monotonic clock.
async fn connect(name: &str, engine: &dyn ContainerEngine, limit: Duration) -> Result<Agent> {
    let agent = start_agent(name, engine).await?;

    let sent = Stamp::now();
    let reply = agent.request(Call::Hello, limit).await?;
    let CallResult::Hello {
        version,
        now: node_time,
    } = reply
    else {
        return Err(NodeError::Agent(AgentError::Refused {
            node: name.to_owned(),
            reason: "no greeting".into(),
        }));
    };

    if !is_supported_agent(&version) {
        return Err(NodeError::OtherVersion {
            node: name.to_owned(),
            agent_version: version,
        });
    }
    let received = Stamp::now();
    check_clock(name, sent, node_time, received)?;
    Ok(agent)
}

/// A running cluster keeps the agent of the joinder that created it, so those of earlier releases are supported too.
fn is_supported_agent(version: &str) -> bool {
    let (Ok(agent), Ok(host)) = (
        Version::parse(version),
        Version::parse(env!("CARGO_PKG_VERSION")),
    ) else {
        return false;
    };
    // Releases 0.4.0 and 0.5.0 were made without changing their versions.
    let is_release = agent.pre.is_empty() || matches!(version, "0.4.0-dev" | "0.5.0-dev");
    agent == host || (is_release && (OLDEST_SUPPORTED_AGENT..host).contains(&agent))
}

/// Starts joinder's agent in a running container, and connects to its standard input and output. The agent gets this process's
/// `--patience`, the factor by which time limits are multiplied on a slow machine.
async fn start_agent(name: &str, engine: &dyn ContainerEngine) -> Result<Agent> {
    let argv = [
        joinder_agent::PROGRAM_PATH.into(),
        joinder_agent::SUBCOMMAND.into(),
        "--patience".into(),
        patience_factor().to_string(),
    ];
    let exec = engine.exec(name, &argv).await?;
    Ok(Agent::connect(name, exec.input, exec.output))
}
