//! `kubeadm-upgrade`: the procedure of the step `upgrade`, with the release that each node has in its folder for upgrades.

use super::{ActionContext, Refusal, Result};
use joinder_cluster::node::{Node, path};
use joinder_steps::step::UpgradeProcedure;

/// Upgrades the selected nodes with `kubeadm upgrade` to the version of `--upgrade-version`, whose files must be in
/// each node's upgrade folder.
pub(super) async fn upgrade_nodes(context: &ActionContext) -> Result<()> {
    let requested_version = context.options.upgrade_version.as_deref();
    let version = parse_version(requested_version.unwrap_or_default())?;
    let nodes = context.selected_nodes()?;

    // Check all nodes before any of them is changed.
    for node in &nodes {
        check_upgrade_folder(node, &version).await?;
    }

    context.copy_patches(&nodes).await?;
    let procedure = UpgradeProcedure {
        context: &context.step_context,
        cluster: &context.cluster,
        version: &version,
        expected_etcd_tag: None,
        installs_release: true,
        drain: false,
        takes_shortcuts: false,
        effect_timeout: context.options.wait,
        stop: &context.stop,
    };
    procedure.run(&nodes).await?;
    Ok(())
}

/// Checks the value of `--upgrade-version`, which is empty if the flag is missing, and returns it with a leading `v`.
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

/// Checks that the node's upgrade folder is for this version of Kubernetes, by reading the file `version` in that
/// folder.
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
