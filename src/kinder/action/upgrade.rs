//! `kubeadm-upgrade`: the procedure of the step `upgrade`, with the release that each node has in its folder for upgrades.

use super::{ActionContext, ActionError, Result};
use crate::cluster::node::{Node, path};
use crate::step::Upgrading;

/// Upgrades from the running version to the one in the nodes' upgrade folder.
pub(super) async fn upgrade(context: &ActionContext) -> Result<()> {
    let version = wanted(context)?;
    let nodes = context.meant()?;
    for node in &nodes {
        check(node, &version).await?;
    }
    context.patches(&nodes).await?;
    let (world, cluster, limit, stop) = (
        &context.world,
        &context.cluster,
        context.options.wait,
        &context.stop,
    );
    Ok(Upgrading {
        world,
        cluster,
        version: &version,
        etcd: None,
        drain: false,
        limit,
        stop,
    }
    .run(&nodes)
    .await?)
}

/// The requested version, with a leading `v`.
fn wanted(context: &ActionContext) -> Result<String> {
    let text = context.options.upgrade.as_deref().unwrap_or_default();
    if text.is_empty() {
        return Err(ActionError::Not(
            "--upgrade-version is needed; use the version in the nodes' folder /kinder/upgrade"
                .into(),
        ));
    }
    let version = text.trim_start_matches('v');
    semver::Version::parse(version).map_err(|e| {
        ActionError::Not(format!(
            "--upgrade-version {text:?} is no version such as v1.37.2: {e}"
        ))
    })?;
    Ok(format!("v{version}"))
}

/// Checks a node's upgrade folder, before any node is changed.
async fn check(node: &Node, version: &str) -> Result<()> {
    let file = format!("{}/version", path::UPGRADE);
    let there = node
        .read_if_there(&file)
        .await?
        .map(|bytes| String::from_utf8_lossy(&bytes).trim().to_owned());
    match there {
        Some(there) if there == version => Ok(()),
        Some(there) => Err(ActionError::Not(format!(
            "{}:{file} says {there}, and not {version}",
            node.name
        ))),
        None => Err(ActionError::Not(format!(
            "{} has no {file}, so it cannot be upgraded to {version}; docs/reference/kinder.md lists the files that an upgrade needs",
            node.name
        ))),
    }
}
