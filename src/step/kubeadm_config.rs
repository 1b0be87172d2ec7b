//! kubeadm's configuration for a node, and single kubeadm commands that use it.

use std::sync::Arc;

use super::join::Joiner;
use super::kubeadm_context::config_error;
use super::{KubeadmContext, Result, World};
use crate::cluster::Cluster;
use crate::cluster::node::Node;
use crate::kubeadm::config;
use crate::kubeadm::version_rules::Policy;
use crate::sys::stop::Stop;

/// The configuration for `kubeadm init`, as if the node were the first one.
///
/// # Errors
/// If the cluster's version is invalid.
// RENAME: kubeadm_init_config
pub fn init_documents(
    context: &World,
    cluster: &Cluster,
    node: &Node,
    stop: &Stop,
) -> Result<String> {
    let kubeadm = KubeadmContext::new(context, cluster, stop)?;
    config::init(
        &kubeadm.settings,
        kubeadm.version_rules(node),
        &node.name,
        node.address,
    )
    .map_err(|reason| config_error(&node.name, reason).into())
}

/// For `kubeadm init` on the first control plane and `kubeadm join` on the others. Also writes the files that the configuration refers to.
///
/// # Errors
/// As [`init_documents`], or if a node does not answer.
// RENAME: prepare_kubeadm_config
pub async fn documents(
    context: &World,
    cluster: &Arc<Cluster>,
    node: &Node,
    stop: &Stop,
) -> Result<String> {
    if node.index == cluster.first().index {
        return init_documents(context, cluster, node, stop);
    }

    let kubeadm = KubeadmContext::new(context, cluster, stop)?;
    let joiner = Joiner::prepare(cluster.clone(), kubeadm, context.topology.discovery).await?;
    joiner.prepare_node(node).await
}

/// For `kubeadm upgrade`; older versions have no such document.
///
/// # Errors
/// As [`init_documents`].
pub(super) fn kubeadm_upgrade_config(
    context: &World,
    cluster: &Cluster,
    node: &Node,
    version: &str,
    stop: &Stop,
) -> Result<Option<String>> {
    let kubeadm = KubeadmContext::new(context, cluster, stop)?;
    let rules = Policy::of(version).map_err(|reason| config_error(&node.name, reason))?;
    if !rules.v1beta4() {
        return Ok(None);
    }

    let documents = config::upgrade(&kubeadm.settings, &rules, version)
        .map_err(|reason| config_error(&node.name, reason))?;
    Ok(Some(documents))
}

/// Runs `kubeadm COMMAND` on a node, with this configuration if there is one.
///
/// # Errors
/// kubeadm's own error line.
// RENAME: run_kubeadm
pub async fn kubeadm(
    context: &World,
    cluster: &Cluster,
    node: &Node,
    command: &str,
    (config, args): (Option<&str>, &[&str]),
    stop: &Stop,
) -> Result<()> {
    let runner = KubeadmContext::new(context, cluster, stop)?.runner;
    match config {
        Some(config) => runner.run(node, command, config, args).await?,
        None => runner.plain(node, command, args).await?,
    }
    Ok(())
}
