//! kubeadm's configuration for a node, without running kubeadm.

use std::sync::Arc;

use super::join::Joiner;
use super::{Commands, Result, World};
use crate::cluster::Cluster;
use crate::cluster::node::Node;
use crate::kubeadm::version_rules::Policy;
use crate::kubeadm::{KubeadmError, config};
use crate::sys::stop::Stop;

/// The configuration for `kubeadm init`, as if the node were the first one.
///
/// # Errors
/// If the cluster's version is invalid.
pub fn init_documents(
    world: &World,
    cluster: &Cluster,
    node: &Node,
    stop: &Stop,
) -> Result<String> {
    let commands = Commands::of(world, cluster, stop)?;
    let made = config::init(
        &commands.shared,
        commands.policy(node),
        &node.name,
        node.address,
    );
    Ok(made.map_err(|why| KubeadmError::Config {
        node: node.name.clone(),
        why,
    })?)
}

/// For `kubeadm init` on the first control plane and `kubeadm join` on the others. Also writes the files that the configuration refers to.
///
/// # Errors
/// As [`init_documents`], or if a node does not answer.
pub async fn documents(
    world: &World,
    cluster: &Arc<Cluster>,
    node: &Node,
    stop: &Stop,
) -> Result<String> {
    if node.index == cluster.first().index {
        return init_documents(world, cluster, node, stop);
    }
    let commands = Commands::of(world, cluster, stop)?;
    Joiner::prepare(cluster.clone(), commands, world.topology.discovery)
        .await?
        .prepare_node(node)
        .await
}

/// For `kubeadm upgrade`; older versions have no such document.
///
/// # Errors
/// As [`init_documents`].
pub(super) fn upgrade_documents(
    world: &World,
    cluster: &Cluster,
    node: &Node,
    version: &str,
    stop: &Stop,
) -> Result<Option<String>> {
    let commands = Commands::of(world, cluster, stop)?;
    let why = |why| KubeadmError::Config {
        node: node.name.clone(),
        why,
    };
    let policy = Policy::of(version).map_err(why)?;
    if !policy.v1beta4() {
        return Ok(None);
    }
    Ok(Some(
        config::upgrade(&commands.shared, &policy, version).map_err(why)?,
    ))
}

/// Runs `kubeadm COMMAND` on a node, with this configuration if there is one.
///
/// # Errors
/// kubeadm's own error line.
pub async fn kubeadm(
    world: &World,
    cluster: &Cluster,
    node: &Node,
    command: &str,
    (documents, args): (Option<&str>, &[&str]),
    stop: &Stop,
) -> Result<()> {
    let commands = Commands::of(world, cluster, stop)?;
    match documents {
        Some(documents) => commands.kubeadm.run(node, command, documents, args).await?,
        None => commands.kubeadm.plain(node, command, args).await?,
    }
    Ok(())
}
