//! Starts a node, waits until containerd's CRI answers, and connects to its agent.
//!
//! A node is ready when containerd's CRI answers, not when its socket exists. The socket opens earlier, and kubeadm would fail
//! in between.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::connection::{Node, NodeIdentity};
use super::copy_archive::pack_at;
use super::initial_files::{self, FileOverrides, NodeFile};
use super::node_error::{NodeError, Result};
use super::pod_network::PodNetwork;
use super::{path, permissions};
use crate::agent_client::AgentError;
use crate::layout::mount::CopiedMount;
use joinder_containers::engine::{ContainerEngine, ContainerSpec, Tar};
use joinder_model::event::Role;
use joinder_system::wait::{Attempt, WaitError, WaitOptions, wait};

/// Time limit from a node's start until containerd's CRI answers.
pub(super) const BOOT_TIMEOUT: Duration = Duration::from_mins(2);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How many lines of the container's output an error shows.
const LOG_LINES: usize = 15;

/// gRPC's error for a service that does not exist: containerd could not load its CRI plugin, for example because the host has no
/// inotify instances left (`fs.inotify.max_user_instances`).
const UNKNOWN_SERVICE: &str = "unknown service";

const CRI_ERROR_SCRIPT: &str = include_str!("shell/print_cri_error.sh");

/// How to make a node.
#[derive(Clone, Debug)]
pub struct NodePlan {
    /// Container and node name.
    pub name: String,
    pub role: Role,
    /// Position in the cluster, from 1.
    pub index: u8,
    pub address: IpAddr,
    /// Where CoreDNS sends queries for names outside the cluster.
    pub pod_name_server: IpAddr,
    pub pods: PodNetwork,
    /// Image, network, labels and ports; permissions and mounts are added here.
    pub container: ContainerSpec,
    pub overrides: FileOverrides,
    /// Additional files.
    pub files: Vec<NodeFile>,
    pub copies: BTreeSet<CopiedMount>,
}

impl NodePlan {
    pub(crate) fn has_disks(&self) -> bool {
        self.files
            .iter()
            .any(|file| file.path == path::DISKS_SCRIPT)
    }

    fn identity(&self) -> NodeIdentity {
        NodeIdentity {
            name: self.name.clone(),
            role: self.role,
            index: self.index,
            address: self.address,
            has_disks: self.has_disks(),
        }
    }

    /// Completes the container's specification with the permissions and the entry point that the node's role needs.
    async fn container_spec(&self, engine: &dyn ContainerEngine) -> Result<ContainerSpec> {
        let mut spec = self.container.clone();
        match self.role {
            Role::ControlPlane | Role::Worker | Role::EtcdHost => {
                let engine_info = engine.info().await?;
                permissions::configure_kubernetes_node(&mut spec, &engine_info.host);
                spec.entrypoint = vec!["/bin/bash".into(), path::START_SCRIPT.into()];
            }
            Role::Etcd => permissions::configure_etcd_node(&mut spec),
        }
        Ok(spec)
    }

    /// The files that are written into the container before it starts.
    fn archive(&self) -> io::Result<Tar> {
        match self.role {
            Role::ControlPlane | Role::Worker | Role::EtcdHost => {
                initial_files::kubernetes_node_archive(
                    self.index,
                    self.pod_name_server,
                    &self.pods,
                    &self.overrides,
                    &self.files,
                )
            }
            Role::Etcd => initial_files::etcd_node_archive(&self.overrides, &self.files),
        }
    }
}

impl Node {
    /// Creates the container, writes its files and starts it, without waiting for anything inside.
    ///
    /// # Errors
    /// [`NodeError::Engine`] or [`NodeError::Files`]; the container may then exist.
    pub async fn create(plan: &NodePlan, engine: &Arc<dyn ContainerEngine>) -> Result<()> {
        let spec = plan.container_spec(engine.as_ref()).await?;
        let archive = plan
            .archive()
            .map_err(|source| NodeError::files(&plan.name, source))?;

        engine.create_container(&spec).await?;
        for copy in &plan.copies {
            let packed = pack_at(&copy.source, &copy.target)
                .map_err(|source| NodeError::host_file(&copy.source, source))?;
            engine.upload_archive(&plan.name, packed.tar.into()).await?;
        }
        engine.upload_archive(&plan.name, archive).await?;
        engine.start_container(&plan.name).await?;
        Ok(())
    }

    /// Connects to the agent of a node that [`Node::create`] has started, and waits until the node is ready for kubeadm.
    ///
    /// # Errors
    /// [`NodeError::Boot`] if `stop` fires, or with the container's last lines if it exits or is not ready in time.
    pub async fn boot(
        plan: &NodePlan,
        engine: &Arc<dyn ContainerEngine>,
        stop: &CancellationToken,
    ) -> Result<Self> {
        tokio::select! {
            () = stop.cancelled() => Err(boot_stopped_error(&plan.name)),
            result = Self::attach_and_prepare(plan, engine, stop) => result,
        }
    }

    /// Connects to the node's agent. In a control plane or worker, then waits for containerd and runs the script that
    /// prepares the node.
    async fn attach_and_prepare(
        plan: &NodePlan,
        engine: &Arc<dyn ContainerEngine>,
        stop: &CancellationToken,
    ) -> Result<Self> {
        let node = match Self::attach(plan.identity(), engine, BOOT_TIMEOUT).await {
            Ok(node) => node,
            Err(error) => {
                return Err(explain_failed_attach(error, &plan.name, engine.as_ref()).await);
            }
        };

        if matches!(
            node.role,
            Role::ControlPlane | Role::Worker | Role::EtcdHost
        ) {
            node.wait_for_containerd(stop).await?;
            node.run(&["bash", path::PREPARE_SCRIPT], BOOT_TIMEOUT)
                .await?;
        }
        Ok(node)
    }

    /// Waits until containerd's CRI answers.
    ///
    /// # Errors
    /// [`NodeError::Boot`] with the last lines of the container's output.
    pub(super) async fn wait_for_containerd(&self, stop: &CancellationToken) -> Result<()> {
        let condition = format!("containerd's CRI in {}", self.name);
        let wait_options = boot_wait_options(stop);

        match wait(condition, &wait_options, || self.poll_containerd()).await {
            Ok(()) => Ok(()),
            Err(error) => Err(NodeError::Boot {
                wait: error,
                log: read_last_lines(self.engine.as_ref(), &self.name).await,
            }),
        }
    }

    /// Checks once whether containerd answers on the CRI, the API that the kubelet uses.
    async fn poll_containerd(&self) -> Attempt<()> {
        let Err(error) = self.check_containerd(BOOT_TIMEOUT).await else {
            return Attempt::Done(());
        };

        let message = error.to_string();
        match error {
            AgentError::Lost { .. } => Attempt::Never(message),
            // containerd runs without its CRI plugin. It loads all plugins before it listens, so waiting will not help.
            AgentError::Refused { .. } if message.contains(UNKNOWN_SERVICE) => {
                Attempt::Never(self.read_cri_error().await.unwrap_or(message))
            }
            _ => Attempt::NotYet(message),
        }
    }

    /// Why containerd could not load its CRI plugin, if its journal says so.
    async fn read_cri_error(&self) -> Option<String> {
        let output = self
            .run_script(CRI_ERROR_SCRIPT, &[], BOOT_TIMEOUT)
            .await
            .ok()?;
        match output.trim() {
            "" => None,
            reason => Some(reason.to_owned()),
        }
    }
}

pub(super) fn boot_wait_options(stop: &CancellationToken) -> WaitOptions {
    WaitOptions {
        limit: BOOT_TIMEOUT,
        interval: POLL_INTERVAL,
        stop: stop.clone(),
    }
}

fn boot_stopped_error(name: &str) -> NodeError {
    NodeError::Boot {
        wait: WaitError::Stopped {
            condition: format!("boot of {name}"),
        },
        log: String::new(),
    }
}

/// Chooses the error to report when a new node's agent cannot be reached. If the container no longer runs, its state and its last
/// lines explain more than `error`, and replace it.
async fn explain_failed_attach(
    error: NodeError,
    name: &str,
    engine: &dyn ContainerEngine,
) -> NodeError {
    let container = match engine.inspect_container(name).await {
        Ok(container) if !container.is_running() => container,
        _ => return error,
    };

    let reason = match container.exit_code {
        Some(code) => format!("the container {} with code {code}", container.state),
        None => format!("the container {}", container.state),
    };
    NodeError::Boot {
        wait: WaitError::Never {
            condition: format!("boot of {name}"),
            reason,
        },
        log: read_last_lines(engine, name).await,
    }
}

/// The last lines of a container's output; empty if they cannot be read.
async fn read_last_lines(engine: &dyn ContainerEngine, container: &str) -> String {
    let output = engine.container_logs(container, LOG_LINES).await;
    output.unwrap_or_default()
}
