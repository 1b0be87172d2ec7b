//! `kubeadm-upgrade`: the procedure of the step `upgrade`, with the release that each node has in its folder for upgrades.

use super::{ActionContext, Refusal, Result};
use crate::cluster::node::{Node, path};
use crate::step::UpgradeProcedure;

/// Upgrades from the running version to the one in the nodes' upgrade folder.
pub(super) async fn upgrade_nodes(context: &ActionContext) -> Result<()> {
    let version = parse_version(
        context
            .options
            .upgrade_version
            .as_deref()
            .unwrap_or_default(),
    )?;
    let nodes = context.selected_nodes()?;
    // before any node is changed
    for node in &nodes {
        check_upgrade_folder(node, &version).await?;
    }

    context.copy_patches(&nodes).await?;
    let procedure = UpgradeProcedure {
        context: &context.world,
        cluster: &context.cluster,
        version: &version,
        expected_etcd_tag: None,
        drain: false,
        effect_timeout: context.options.wait,
        stop: &context.stop,
    };
    procedure.run(&nodes).await?;
    Ok(())
}

/// Returns the version with a leading `v`.
fn parse_version(text: &str) -> Result<String, Refusal> {
    if text.is_empty() {
        return Err(Refusal::NoUpgradeVersion);
    }

    let number = text.trim_start_matches('v');
    match semver::Version::parse(number) {
        Ok(_) => Ok(format!("v{number}")),
        Err(cause) => Err(Refusal::InvalidUpgradeVersion {
            text: text.to_owned(),
            cause,
        }),
    }
}

async fn check_upgrade_folder(node: &Node, version: &str) -> Result<()> {
    let file = format!("{}/version", path::UPGRADE_DIR);
    let Some(content) = node.read_file_if_exists(&file).await? else {
        let refusal = Refusal::NoUpgradeFiles {
            node: node.name.clone(),
            file,
            version: version.to_owned(),
        };
        return Err(refusal.into());
    };

    let actual = String::from_utf8_lossy(&content).trim().to_owned();
    if actual != version {
        let refusal = Refusal::OtherUpgradeVersion {
            node: node.name.clone(),
            file,
            actual,
            expected: version.to_owned(),
        };
        return Err(refusal.into());
    }
    Ok(())
}
