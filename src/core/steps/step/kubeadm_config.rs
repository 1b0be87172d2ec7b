//! kubeadm's configuration for a node, and single kubeadm commands that use it.

use std::sync::Arc;

use super::join::Joiner;
use super::kubeadm_context::config_error;
use super::{CaseContext, KubeadmContext, Result};
use joinder_cluster::Cluster;
use joinder_cluster::kubeadm::config;
use joinder_cluster::kubeadm::version_rules::VersionRules;
use joinder_cluster::node::Node;
use joinder_system::stop::Stop;

/// The configuration for `kubeadm init`, as if the node were the first one.
///
/// # Errors
/// If the cluster's version is invalid.
pub fn kubeadm_init_config(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
    stop: &Stop,
) -> Result<String> {
    let kubeadm = KubeadmContext::new(context, cluster, stop)?;
    config::init_documents(
        &kubeadm.settings,
        kubeadm.version_rules(node),
        &config::ConfiguredNode::new(cluster, node),
    )
    .map_err(|reason| config_error(&node.name, reason).into())
}

/// Returns kubeadm's configuration for a node: that for `kubeadm init` on the first control plane, and that for `kubeadm join` on
/// the others. For a join, also writes the discovery files that the configuration refers to.
///
/// # Errors
/// If the cluster's version is invalid, or a node does not answer.
pub async fn prepare_kubeadm_config(
    context: &CaseContext,
    cluster: &Arc<Cluster>,
    node: &Node,
    stop: &Stop,
) -> Result<String> {
    if node.index == cluster.first_node().index {
        return kubeadm_init_config(context, cluster, node, stop);
    }

    let kubeadm = KubeadmContext::new(context, cluster, stop)?;
    let joiner = Joiner::prepare(cluster.clone(), kubeadm, context.topology.discovery).await?;
    joiner.prepare_node(node).await
}

/// The configuration for `kubeadm upgrade` to `version`. `None` if that version of kubeadm is older than the configuration API
/// v1beta4, which introduced `UpgradeConfiguration`.
///
/// # Errors
/// If the cluster's version or `version` is invalid.
pub(super) fn kubeadm_upgrade_config(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
    version: &str,
    stop: &Stop,
) -> Result<Option<String>> {
    let kubeadm = KubeadmContext::new(context, cluster, stop)?;
    let rules =
        VersionRules::for_version(version).map_err(|reason| config_error(&node.name, reason))?;
    if !rules.uses_v1beta4() {
        return Ok(None);
    }

    let documents = config::upgrade_document(&kubeadm.settings, &rules, version)
        .map_err(|reason| config_error(&node.name, reason))?;
    Ok(Some(documents))
}

/// Runs `kubeadm COMMAND` on a node, with `config` as its configuration file.
///
/// # Errors
/// kubeadm's own error line.
pub async fn run_kubeadm(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
    command: &str,
    config: &str,
    stop: &Stop,
) -> Result<()> {
    let runner = KubeadmContext::new(context, cluster, stop)?.runner;
    runner.run_with_config(node, command, config, &[]).await?;
    Ok(())
}
