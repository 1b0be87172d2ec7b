//! `copy-certs`: copies the certificate authorities of the first control plane to the others.

use std::ffi::OsStr;
use std::path::Path;
use std::sync::Arc;

use super::error::ActionError;
use super::{ActionContext, Refusal, Result};
use joinder_cluster::node::{Node, Role, path};

// The paths are relative to kubeadm's PKI folder.
const CLUSTER_CA_FILES: &[&str] = &["ca.crt", "ca.key"];
const CONTROL_PLANE_FILES: &[&str] = &[
    "front-proxy-ca.crt",
    "front-proxy-ca.key",
    "sa.pub",
    "sa.key",
];
const STACKED_ETCD_FILES: &[&str] = &["etcd/ca.crt", "etcd/ca.key"];

/// The action `copy-certs`: copies the certificate authorities from the first control plane, which has run `kubeadm init`, to
/// all others.
pub(super) async fn copy_to_other_control_planes(context: &ActionContext) -> Result<()> {
    let others: Vec<Arc<Node>> = context
        .cluster
        .control_planes()
        .filter(|node| !context.is_first(node))
        .cloned()
        .collect();
    if others.is_empty() {
        context.note("there is only one control-plane node; nothing to copy");
    }

    // Even without other control planes, this checks that the first one has its certificates.
    copy_authorities(context, &others).await
}

/// Copies the certificates and keys of the certificate authorities from the first control plane to these nodes.
pub(super) async fn copy_authorities(context: &ActionContext, nodes: &[Arc<Node>]) -> Result<()> {
    let first = context.cluster.first_node();

    for file in files_to_copy(context, nodes) {
        let path = format!("{}/{file}", path::PKI_DIR);
        let Some(bytes) = first.read_file_if_exists(&path).await? else {
            warn_or_refuse_missing_file(context, path)?;
            continue;
        };
        for node in nodes {
            node.write_file(&path, file_mode(file), &bytes).await?;
        }
    }

    // In a dry run, the engine has only printed the writes.
    if !nodes.is_empty() && !context.options.dry_run {
        let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
        context.note(format!(
            "copied the certificate authorities of {} to {}",
            first.name,
            names.join(", ")
        ));
    }
    Ok(())
}

/// Returns the certificate and key files to copy to these nodes.
///
/// If any of the nodes is a worker, only the cluster's CA is copied. Control planes also get the front proxy's CA and
/// the service account keys, and with stacked etcd they get etcd's CA.
fn files_to_copy(context: &ActionContext, nodes: &[Arc<Node>]) -> Vec<&'static str> {
    if nodes.iter().any(|node| node.role == Role::Worker) {
        CLUSTER_CA_FILES.to_vec()
    } else if context.cluster.external_etcd.is_some() {
        [CLUSTER_CA_FILES, CONTROL_PLANE_FILES].concat()
    } else {
        [CLUSTER_CA_FILES, CONTROL_PLANE_FILES, STACKED_ETCD_FILES].concat()
    }
}

/// Returns the mode for a copied file. Private keys are readable only by their owner.
fn file_mode(file: &str) -> u32 {
    let is_private_key = Path::new(file).extension() == Some(OsStr::new("key"));
    if is_private_key { 0o600 } else { 0o644 }
}

/// Handles a file that should be copied but does not exist on the first control plane.
///
/// A missing CA key gives a warning, and any other missing file in a dry run gives a note. Otherwise this fails.
fn warn_or_refuse_missing_file(context: &ActionContext, path: String) -> Result<()> {
    let node = context.cluster.first_node().name.clone();

    if path.ends_with("ca.key") {
        // The key of an external CA is not on the node.
        context.warn(format!("{path} does not exist on {node} and is not copied"));
    } else if context.options.dry_run {
        context.note(format!("copy {path} from {node}, once it is there"));
    } else {
        return Err(ActionError::Refused(Refusal::MissingCertificate {
            path,
            node,
        }));
    }
    Ok(())
}
