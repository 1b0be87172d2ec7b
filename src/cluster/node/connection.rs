//! A running node, and the connection to its agent.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use tokio::sync::watch;

use super::clock::check_clock;
use super::error::{NodeError, Result};
use super::path;
use crate::agent::{self, Agent, AgentError, Call, CallResult, EtcdAccess};
use crate::engine::{ContainerEngine, EngineError};
use crate::event::Role;
use crate::sys::clock::Stamp;
use crate::sys::wait::patience_factor;

/// A running node with its agent.
pub struct Node {
    pub name: String,
    pub role: Role,
    /// Position in the cluster, from 1.
    pub index: u8,
    /// Stays the same after a restart.
    pub address: Ipv4Addr,
    pub(super) runtime: Arc<dyn ContainerEngine>,
    /// Replaced after each restart.
    agent: watch::Sender<Arc<Agent>>,
}

/// What is known of a [`Node`] before there is a connection to it.
#[derive(Clone, Debug)]
pub struct NodeIdentity {
    pub name: String,
    pub role: Role,
    pub index: u8,
    pub address: Ipv4Addr,
}

impl Node {
    /// Connects to the agent of a running node.
    ///
    /// # Errors
    /// [`NodeError::OtherVersion`] if another version of joinder made it; [`NodeError::Clock`] if it runs on another kernel.
    pub async fn attach(
        identity: NodeIdentity,
        runtime: &Arc<dyn ContainerEngine>,
        limit: Duration,
    ) -> Result<Self> {
        let agent = connect(&identity.name, runtime.as_ref(), limit).await?;

        Ok(Self {
            name: identity.name,
            role: identity.role,
            index: identity.index,
            address: identity.address,
            runtime: runtime.clone(),
            agent: watch::Sender::new(Arc::new(agent)),
        })
    }

    /// Connects to the agent again, after the old connection ended with its container.
    ///
    /// # Errors
    /// As [`Node::attach`].
    pub async fn reconnect(&self, limit: Duration) -> Result<()> {
        let agent = connect(&self.name, self.runtime.as_ref(), limit).await?;
        self.agent.send_replace(Arc::new(agent));
        Ok(())
    }

    /// The current connection to its agent.
    pub fn agent(&self) -> Arc<Agent> {
        self.agent.borrow().clone()
    }

    /// The current connection, and each later one.
    pub fn watch_agent(&self) -> watch::Receiver<Arc<Agent>> {
        self.agent.subscribe()
    }

    /// What is wrong with its container: `is paused`, `has exited with code 137`. `None` if it runs.
    pub async fn container_problem(&self) -> Result<Option<String>, EngineError> {
        let container = self.runtime.inspect_container(&self.name).await?;

        Ok(match (container.state.as_str(), container.exit_code) {
            ("running", _) => None,
            ("exited", Some(code)) => Some(format!("has exited with code {code}")),
            (state, _) => Some(format!("is {state}")),
        })
    }

    /// How to reach the node's etcd member from inside the node.
    pub fn etcd_access(&self) -> EtcdAccess {
        let files = match self.role {
            Role::ControlPlane | Role::Worker => path::ETCD_HEALTHCHECK_CLIENT,
            Role::Etcd => path::ETCD_ONLY_CLIENT,
        };

        EtcdAccess {
            address: path::ETCD_ADDRESS.into(),
            ca: files.ca.into(),
            cert: Some(files.cert.into()),
            key: files.key.into(),
        }
    }

    /// The file that its etcd logs to, if etcd is not a pod.
    pub fn etcd_log(&self) -> Option<&'static str> {
        match self.role {
            Role::Etcd => Some(path::ETCD_LOG),
            Role::ControlPlane | Role::Worker => None,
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

/// Starts an agent in a running container, and checks its version and its clock.
async fn connect(name: &str, runtime: &dyn ContainerEngine, limit: Duration) -> Result<Agent> {
    let agent = start_agent(name, runtime).await?;

    let sent = Stamp::now();
    let CallResult::Hello { version, now } = agent.request(Call::Hello, limit).await? else {
        return Err(NodeError::Agent(AgentError::Refused {
            node: name.to_owned(),
            reason: "no greeting".into(),
        }));
    };

    if version != env!("CARGO_PKG_VERSION") {
        return Err(NodeError::OtherVersion {
            node: name.to_owned(),
            agent_version: version,
        });
    }
    check_clock(name, sent, now, Stamp::now())?;
    Ok(agent)
}

async fn start_agent(name: &str, runtime: &dyn ContainerEngine) -> Result<Agent> {
    let argv = [
        agent::PROGRAM_PATH.into(),
        agent::SUBCOMMAND.into(),
        "--patience".into(),
        patience_factor().to_string(),
    ];
    let exec = runtime.exec(name, &argv).await?;

    let output = exec
        .output
        .map(|chunk| chunk.map_err(|error| error.to_string()));
    Ok(Agent::connect(name, exec.input, output.boxed()))
}
