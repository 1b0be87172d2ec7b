//! `kubeadm join` on one node, from its files to the load balancer.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio_util::sync::CancellationToken;

use super::kubelet_restart;
use crate::step::kubeadm_context::config_error;
use crate::step::{KubeadmContext, Result, StepError};
use joinder_cluster::kubeadm::discovery::{Discovery, DiscoveryInput};
use joinder_cluster::kubeadm::overrides::DiscoveryMode;
use joinder_cluster::kubeadm::{config, phases};
use joinder_cluster::node::{Node, NodeError, Role, path};
use joinder_cluster::{Cluster, NodeSetup};
use joinder_model::event::Operation;
use joinder_model::workflow;
use joinder_system::clock::Stamp;
use joinder_system::wait::pause;

/// Shared by all joins of a step.
pub(crate) struct Joiner {
    cluster: Arc<Cluster>,
    kubeadm: KubeadmContext,
    credentials: Discovery,
    changes: JoinChanges,
}

/// What one step changes about `kubeadm join`.
#[derive(Clone, Debug, Default)]
pub(super) struct JoinChanges {
    /// Changes to the `JoinConfiguration`.
    pub(super) config_patch: Option<String>,
    /// Further arguments.
    pub(super) args: Vec<String>,
}

impl Joiner {
    /// Prepares the joins of a step: reads the credentials with which the new nodes find and trust the cluster.
    pub(in crate::step) async fn prepare(
        cluster: Arc<Cluster>,
        kubeadm: KubeadmContext,
        workflow_mode: workflow::Discovery,
    ) -> Result<Self> {
        let command_line_mode = kubeadm.settings.kubeadm_overrides.discovery;
        let mode = command_line_mode.unwrap_or(discovery_mode(workflow_mode));
        let credentials = read_discovery(&cluster, &kubeadm.settings, mode).await?;

        Ok(Self {
            cluster,
            kubeadm,
            credentials,
            changes: JoinChanges::default(),
        })
    }

    pub(super) fn with_changes(self, changes: JoinChanges) -> Self {
        Self { changes, ..self }
    }

    /// Cancelled when ordinary work should stop.
    pub(super) fn soft_stop(&self) -> &CancellationToken {
        &self.kubeadm.runner.stop.soft
    }

    /// Waits for `delay`, and then joins the node. If the step is stopped first, returns `Ok` without joining.
    pub(super) async fn join_after(&self, delay: Duration, node: &Node) -> Result<()> {
        let was_interrupted = pause(&node.name, delay, self.soft_stop()).await.is_err();
        if was_interrupted || self.soft_stop().is_cancelled() {
            return Ok(());
        }
        self.join(node).await
    }

    /// Runs `kubeadm join` on a node, as one command or phase by phase, and adds a control plane to the load balancer.
    pub(super) async fn join(&self, node: &Node) -> Result<()> {
        let began = Stamp::now();
        let config = self.prepare_node(node).await?;
        self.announce_to_load_balancer(node).await?;

        self.with_kubelet_restart(node, self.run_join_commands(node, &config))
            .await?;
        self.finish_join(node, began).await
    }

    /// Runs `kubeadm join` on a node, as one command or as one command for each phase.
    async fn run_join_commands(&self, node: &Node, config: &str) -> Result<()> {
        let settings = &self.kubeadm.settings;
        let is_control_plane = node.role == Role::ControlPlane;
        // "Stacked" is kubeadm's word for an etcd that runs on the control planes.
        let has_stacked_etcd = settings.external_etcd.is_none();
        let commands = phases::join_commands(
            settings.kubeadm_overrides.run_phases_separately,
            is_control_plane,
            self.kubeadm.version_rules(node),
            has_stacked_etcd,
        )
        .map_err(|reason| StepError::failed("join by phases", reason))?;

        for phases::Invocation { command, flags } in commands {
            self.run_kubeadm(node, command, config, flags).await?;
        }
        Ok(())
    }

    /// Tells the load balancer of a node that is about to join, if it is of the kind that knows nodes in advance.
    pub(super) async fn announce_to_load_balancer(&self, node: &Node) -> Result<()> {
        Ok(self.cluster.add_backend_in_advance(node).await?)
    }

    /// Awaits the kubeadm `commands` of a node's join. In a cluster with the setting `fast`, a control plane's kubelet
    /// is restarted meanwhile, which cuts short its pauses between attempts to reach the API server.
    pub(super) async fn with_kubelet_restart(
        &self,
        node: &Node,
        commands: impl Future<Output = Result<()>>,
    ) -> Result<()> {
        let restarts_kubelet =
            self.cluster.kubeadm_settings.is_fast && node.role == Role::ControlPlane;
        if !restarts_kubelet {
            return commands.await;
        }

        let mut commands = pin!(commands);
        let events = &self.kubeadm.runner.events;
        tokio::select! {
            result = &mut commands => result,
            () = kubelet_restart::restart_when_api_server_answers(node, events) => commands.await,
        }
    }

    /// Checks that this node's kubeadm supports joining in stages.
    pub(super) fn check_supports_stages(&self, node: &Node) -> Result<()> {
        let rules = self.kubeadm.version_rules(node);
        rules
            .check_can_join_in_stages()
            .map_err(|reason| StepError::failed("order staged", reason))
    }

    /// Runs kubeadm once on a prepared node.
    pub(super) async fn run_kubeadm(
        &self,
        node: &Node,
        command: &str,
        config: &str,
        args: &[&str],
    ) -> Result<()> {
        let mut all_args = args.to_vec();
        all_args.extend(self.changes.args.iter().map(String::as_str));

        self.kubeadm
            .runner
            .run_with_config(node, command, config, &all_args)
            .await?;
        Ok(())
    }

    /// Writes the files that the node needs to find the cluster; returns kubeadm's configuration.
    pub(in crate::step) async fn prepare_node(&self, node: &Node) -> Result<String> {
        let is_control_plane = node.role == Role::ControlPlane;
        let mut node_settings = config::ConfiguredNode::new(&self.cluster, node);
        node_settings
            .patches
            .extend(self.changes.config_patch.clone());

        let join_yaml = config::join_document(
            &self.kubeadm.settings,
            self.kubeadm.version_rules(node),
            &node_settings,
            is_control_plane,
            &self.credentials.document,
        )
        .map_err(|reason| config_error(&node.name, reason))?;

        for file in &self.credentials.files {
            node.write_file(&file.path, file.mode, &file.contents)
                .await?;
        }
        Ok(join_yaml)
    }

    /// Publishes the successful join. A control plane is then added to the load balancer, and its files and processes
    /// are recorded for later checks.
    pub(super) async fn finish_join(&self, node: &Node, began: Stamp) -> Result<()> {
        let kubeadm = &self.kubeadm;
        let setup = NodeSetup::by_joinder(Operation::Join, began);
        Box::pin(kubeadm.finish_setup(&self.cluster, node, &setup)).await?;
        // The node gets its range of pod addresses in the background, and not from kubeadm.
        kubeadm.wait_for_pod_cidr(node).await;
        Ok(())
    }
}

/// Reads from a control plane what `kubeadm join` needs to find and trust the cluster: the CA, and for some modes of
/// discovery the administrator's kubeconfig.
async fn read_discovery(
    cluster: &Cluster,
    settings: &config::ClusterSettings,
    mode: DiscoveryMode,
) -> Result<Discovery> {
    // Prefer a ready control plane: the first node may have been replaced, and then has no such files yet.
    let source = cluster
        .first_ready_control_plane()
        .await
        .unwrap_or(cluster.first_node());

    // With this option, the configuration for a join can be made before `kubeadm init` has created the CA and the
    // kubeconfig. Missing files then count as empty.
    let may_be_missing = settings.kubeadm_overrides.allow_no_ca;
    let ca_path = source.layout().await?.actual_path(path::CLUSTER_CA);
    let ca = read_file(source, &ca_path, may_be_missing).await?;
    let admin_conf = if mode.needs_admin_kubeconfig() {
        read_file(source, path::ADMIN_CONF, may_be_missing).await?
    } else {
        Bytes::new()
    };

    let input = DiscoveryInput {
        endpoint: &cluster.endpoint,
        token: &settings.secrets.token,
        ca: &ca,
        admin_kubeconfig: &String::from_utf8_lossy(&admin_conf),
    };
    let discovery =
        Discovery::new(mode, &input).map_err(|reason| config_error(&source.name, reason))?;
    Ok(discovery)
}

fn discovery_mode(discovery: workflow::Discovery) -> DiscoveryMode {
    match discovery {
        workflow::Discovery::File => DiscoveryMode::File,
        workflow::Discovery::Token => DiscoveryMode::Token,
    }
}

/// Reads a file in a node. If `may_be_missing` is set, a missing file counts as empty.
async fn read_file(node: &Node, path: &str, may_be_missing: bool) -> Result<Bytes, NodeError> {
    if may_be_missing {
        Ok(node.read_file_if_exists(path).await?.unwrap_or_default())
    } else {
        node.read_file(path).await
    }
}
