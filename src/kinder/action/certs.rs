//! `copy-certs`: copies the certificate authorities of the first control plane to the others.

use std::sync::Arc;

use super::{ActionContext, ActionError, Refusal, Result};
use crate::cluster::node::{Node, Role, path};

/// Files below the PKI folder, with their modes.
const CLUSTER_CA_FILES: &[(&str, u32)] = &[("ca.crt", 0o644), ("ca.key", 0o600)];
const CONTROL_PLANE_FILES: &[(&str, u32)] = &[
    ("front-proxy-ca.crt", 0o644),
    ("front-proxy-ca.key", 0o600),
    ("sa.pub", 0o644),
    ("sa.key", 0o600),
];
const STACKED_ETCD_FILES: &[(&str, u32)] = &[("etcd/ca.crt", 0o644), ("etcd/ca.key", 0o600)];

pub(super) async fn copy_to_other_control_planes(context: &ActionContext) -> Result<()> {
    let others: Vec<Arc<Node>> = context
        .cluster
        .control_planes()
        .filter(|node| !context.is_first(node))
        .cloned()
        .collect();
    if others.is_empty() {
        context.note("there is only one control plane; nothing to copy");
    }

    copy_authorities(context, &others).await
}

/// Copies from the first control plane to these nodes. If one is a worker, they only get the cluster's CA.
pub(super) async fn copy_authorities(context: &ActionContext, nodes: &[Arc<Node>]) -> Result<()> {
    let first = context.cluster.first_node();

    for (file, mode) in files_to_copy(context, nodes) {
        let path = format!("{}/{file}", path::PKI_DIR);
        let Some(bytes) = first.read_file_if_exists(&path).await? else {
            accept_missing_file(context, path)?;
            continue;
        };
        for node in nodes {
            node.write_file(&path, mode, &bytes).await?;
        }
    }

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

fn files_to_copy(context: &ActionContext, nodes: &[Arc<Node>]) -> Vec<(&'static str, u32)> {
    if nodes.iter().any(|node| node.role == Role::Worker) {
        CLUSTER_CA_FILES.to_vec()
    } else if context.cluster.external_etcd.is_some() {
        [CLUSTER_CA_FILES, CONTROL_PLANE_FILES].concat()
    } else {
        [CLUSTER_CA_FILES, CONTROL_PLANE_FILES, STACKED_ETCD_FILES].concat()
    }
}

/// Reports a file that the first control plane lacks, and fails unless there is a good reason for that.
fn accept_missing_file(context: &ActionContext, path: String) -> Result<()> {
    let node = context.cluster.first_node().name.clone();

    if path.ends_with("ca.key") {
        // with an external CA, its key is not on the node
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
