//! What the kubeadm commands in one cluster have in common.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{CaseContext, Result};
use joinder_cluster::kubeadm::config::{ClusterSettings, ConfigError};
use joinder_cluster::kubeadm::overrides::KubeadmOverrides;
use joinder_cluster::kubeadm::version_rules::VersionRules;
use joinder_cluster::kubeadm::{FailureInspector, Kubeadm, KubeadmError};
use joinder_cluster::node::{Node, Role};
use joinder_cluster::{Cluster, NewControlPlane, NodeSetup};
use joinder_system::stop::Stop;
use joinder_system::wait::{WaitOptions, patience_factor};

/// API servers become ready some seconds after kubeadm has ended.
const API_SERVER_TIMEOUT: Duration = Duration::from_mins(2);
const API_SERVER_POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(super) struct KubeadmContext {
    pub(super) settings: ClusterSettings,
    pub(super) runner: Kubeadm,
    cluster_rules: VersionRules,
    /// For nodes with another kubeadm version than the cluster's.
    rules_by_node: BTreeMap<String, VersionRules>,
    inspects_nodes: bool,
}

impl KubeadmContext {
    /// Collects what is needed to configure and run kubeadm in this cluster. The rules that depend on kubeadm's version are
    /// looked up once for the cluster, and once for each node with another version (`cluster.skew`).
    pub(super) fn new(context: &CaseContext, cluster: &Cluster, stop: &Stop) -> Result<Self> {
        let overrides = &context.kubeadm_overrides;
        let cluster_rules =
            look_up_rules(overrides, &cluster.kubernetes, &cluster.first_node().name)?;

        let mut rules_by_node = BTreeMap::new();
        for (node, version) in &cluster.skew {
            rules_by_node.insert(node.clone(), look_up_rules(overrides, version, node)?);
        }

        Ok(Self {
            settings: cluster_settings(cluster, overrides),
            runner: Kubeadm {
                events: context.events.clone(),
                redactor: cluster.redactor(),
                stop: stop.clone(),
                log_level: overrides.log_level(),
                failure_inspector: FailureInspector::of_cluster(cluster),
            },
            cluster_rules,
            rules_by_node,
            inspects_nodes: context.inspects_nodes,
        })
    }

    /// The rules for the kubeadm version on a node.
    pub(super) fn version_rules(&self, node: &Node) -> &VersionRules {
        self.rules_by_node
            .get(&node.name)
            .unwrap_or(&self.cluster_rules)
    }

    /// Publishes a successful `init` or `join`. A control plane is then added to the load balancer, and inspected.
    pub(super) async fn finish_setup(
        &self,
        cluster: &Cluster,
        node: &Node,
        setup: &NodeSetup,
    ) -> Result<()> {
        self.runner
            .events
            .publish_operation(setup.operation, &node.name, setup.began);
        if node.role != Role::ControlPlane {
            return Ok(());
        }

        cluster
            .wait_for_api_server(node, &self.api_server_wait_options())
            .await?;
        // The inspection does not wait for the load balancer, because an installer goes on changing the node.
        let (result, ()) = tokio::join!(
            cluster.add_ready_backend(node),
            self.inspect_control_plane(cluster, node, setup)
        );
        Ok(result?)
    }

    /// Reads the files and processes of a control plane that kubeadm has set up, and publishes them for the invariants
    /// to check.
    pub(super) async fn inspect_control_plane(
        &self,
        cluster: &Cluster,
        node: &Node,
        setup: &NodeSetup,
    ) {
        // No invariant of this workflow would read the result.
        if !self.inspects_nodes {
            return;
        }

        // The user's patches of kubeadm's configuration may name an external etcd, and the node then has no member.
        let external_etcd = self
            .settings
            .kubeadm_overrides
            .cluster_setting("/etcd/external");
        let events = &self.runner.events;
        let has_installers_etcd =
            events.read_state(|state| state.cluster.has_installers_external_etcd());
        let has_member =
            cluster.has_member(node) && external_etcd.is_none() && !has_installers_etcd;
        let control_plane = NewControlPlane {
            cluster,
            node,
            setup,
            has_member,
        };
        control_plane.inspect(events, &self.runner.stop).await;
    }

    /// Waits until the node's Node object has its `podCIDR`. Assigning it is not kubeadm's work, so a failure is only a warning.
    pub(super) async fn wait_for_pod_cidr(&self, node: &Node) {
        let stop = &self.runner.stop.soft;
        let Some(result) = stop.run_until_cancelled(node.wait_for_pod_cidr()).await else {
            return;
        };

        if let Err(error) = result {
            self.runner.events.warn(format!(
                "{} has no podCIDR yet ({error}); see `journalctl -u joinder-pod-cidr` there",
                node.name
            ));
        }
    }

    pub(super) fn api_server_wait_options(&self) -> WaitOptions {
        WaitOptions {
            limit: API_SERVER_TIMEOUT,
            interval: API_SERVER_POLL_INTERVAL,
            stop: self.runner.stop.soft.clone(),
        }
    }
}

/// The rules for this version of kubeadm. `node` is named in the error.
fn look_up_rules(
    overrides: &KubeadmOverrides,
    version: &str,
    node: &str,
) -> Result<VersionRules, KubeadmError> {
    overrides
        .version_rules(version)
        .map_err(|reason| config_error(node, reason))
}

/// The values from which kubeadm's configuration files for this cluster are made. `overrides` are the user's changes to them.
fn cluster_settings(cluster: &Cluster, overrides: &KubeadmOverrides) -> ClusterSettings {
    ClusterSettings {
        kubernetes: cluster.kubernetes.clone(),
        etcd_tag: cluster.etcd_tag.clone(),
        from_workflow: cluster.kubeadm_settings.clone(),
        name: cluster.name.clone(),
        endpoint: cluster.endpoint.clone(),
        network: cluster.network.options,
        secrets: cluster.secrets.clone(),
        external_etcd: cluster.external_etcd.clone(),
        // The option `--patience` multiplies all time limits, for slow machines.
        timeout_factor: patience_factor(),
        kubeadm_overrides: overrides.clone(),
    }
}

/// kubeadm's configuration for this node cannot be made.
pub(super) fn config_error(node: &str, reason: impl Into<ConfigError>) -> KubeadmError {
    KubeadmError::Config {
        node: node.to_owned(),
        reason: reason.into(),
    }
}
