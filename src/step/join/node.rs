//! `kubeadm join` on one node, from its files to the load balancer.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::cluster::Cluster;
use crate::cluster::node::{Node, NodeError, Role, path};
use crate::event::Work;
use crate::kubeadm::discovery::{Discovery, Known};
use crate::kubeadm::overrides::DiscoveryMode;
use crate::kubeadm::{KubeadmError, config, phases};
use crate::step::{Commands, Result, StepError};
use crate::sys::clock::Stamp;
use crate::sys::wait::pause;
use crate::workflow;

/// Reads a file from a control plane. If `may_be_missing`, a missing file counts as empty.
async fn read(node: &Node, path: &str, may_be_missing: bool) -> Result<Bytes, NodeError> {
    if may_be_missing {
        Ok(node.read_if_there(path).await?.unwrap_or_default())
    } else {
        node.read(path).await
    }
}

/// Shared by all joins of a step.
pub(in crate::step) struct Joiner {
    cluster: Arc<Cluster>,
    commands: Commands,
    discovery: Discovery,
}

impl Joiner {
    /// Reads the CA from a control plane whose API server is ready.
    pub(in crate::step) async fn prepare(
        cluster: Arc<Cluster>,
        commands: Commands,
        discovery: workflow::Discovery,
    ) -> Result<Self> {
        // the first one may have been replaced, and joins itself
        let first = cluster.serving().await.unwrap_or(cluster.first());
        let early = commands.shared.kubeadm_overrides.allow_no_ca;
        let ca = read(first, path::CA, early).await?;
        let discover = commands
            .shared
            .kubeadm_overrides
            .discovery
            .unwrap_or(match discovery {
                workflow::Discovery::File => DiscoveryMode::File,
                workflow::Discovery::Token => DiscoveryMode::Token,
            });
        let admin = if discover.wants_admin() {
            read(first, path::ADMIN_CONF, early).await?
        } else {
            Bytes::new()
        };
        let admin = String::from_utf8_lossy(&admin);
        let known = Known {
            endpoint: &cluster.endpoint,
            token: &commands.shared.secrets.token,
            ca: &ca,
            admin: &admin,
        };
        let discovery = Discovery::of(discover, &known).map_err(|why| KubeadmError::Config {
            node: first.name.clone(),
            why,
        })?;
        Ok(Self {
            cluster,
            commands,
            discovery,
        })
    }

    /// Should ordinary work stop?
    pub(super) fn stopped(&self) -> bool {
        self.commands.kubeadm.stop.soft.is_cancelled()
    }

    /// Waits until ordinary work should stop.
    pub(super) async fn until_stopped(&self) {
        self.commands.kubeadm.stop.soft.cancelled().await;
    }

    /// Joins one node after a delay, unless the step is stopped first.
    pub(super) async fn join_after(&self, delay: Duration, node: &Node) -> Result<()> {
        let waited = pause(&node.name, delay, &self.commands.kubeadm.stop.soft).await;
        if waited.is_err() || self.stopped() {
            Ok(())
        } else {
            self.join(node).await
        }
    }

    /// Joins one node.
    pub(super) async fn join(&self, node: &Node) -> Result<()> {
        let began = Stamp::now();
        let document = self.prepare_node(node).await?;
        let (shared, policy) = (&self.commands.shared, self.commands.policy(node));
        let local = shared.external_etcd.is_none();
        for (command, args) in phases::join(
            shared.kubeadm_overrides.phases,
            node.role == Role::ControlPlane,
            policy,
            local,
        ) {
            self.kubeadm(node, command, &document, args).await?;
        }
        self.joined(node, began).await
    }

    /// Checks that this node's kubeadm supports joining in stages.
    pub(super) fn stages(&self, node: &Node) -> Result<()> {
        self.commands
            .policy(node)
            .stages()
            .map_err(|why| StepError::Failed(format!("order staged: {why}")))
    }

    /// Runs kubeadm once on a prepared node.
    pub(super) async fn kubeadm(
        &self,
        node: &Node,
        command: &str,
        document: &str,
        args: &[&str],
    ) -> Result<()> {
        Ok(self
            .commands
            .kubeadm
            .run(node, command, document, args)
            .await?)
    }

    /// Writes the files that the node needs to find the cluster; returns kubeadm's configuration.
    pub(in crate::step) async fn prepare_node(&self, node: &Node) -> Result<String> {
        let commands = &self.commands;
        let control_plane = node.role == Role::ControlPlane;
        let document = config::join(
            &commands.shared,
            commands.policy(node),
            &node.name,
            node.address,
            control_plane,
            &self.discovery.document,
        )
        .map_err(|why| KubeadmError::Config {
            node: node.name.clone(),
            why,
        })?;
        for (path, bytes) in &self.discovery.files {
            node.write(path, 0o600, bytes).await?;
        }
        Ok(document)
    }

    /// Publishes the successful join, adds a control plane to the load balancer, and inspects it.
    pub(super) async fn joined(&self, node: &Node, began: Stamp) -> Result<()> {
        let commands = &self.commands;
        commands
            .kubeadm
            .events
            .worked(Work::Join, &node.name, began);
        if node.role == Role::ControlPlane {
            self.cluster.admit(node, &commands.patience()).await?;
            commands
                .inspect(&self.cluster, node, Work::Join, began)
                .await;
        }
        commands.wait_for_pod_cidr(node).await;
        Ok(())
    }
}
