//! `copy-certs`: copies the certificate authorities of the first control plane to the others.

use std::sync::Arc;

use super::{ActionContext, ActionError, Result};
use crate::cluster::node::{Node, Role, path};

/// The files with their modes.
const SHARED: &[(&str, u32)] = &[
    ("ca.crt", 0o644),
    ("ca.key", 0o600),
    ("front-proxy-ca.crt", 0o644),
    ("front-proxy-ca.key", 0o600),
    ("sa.pub", 0o644),
    ("sa.key", 0o600),
];
/// Only if etcd runs on the control planes.
const OF_ETCD: &[(&str, u32)] = &[("etcd/ca.crt", 0o644), ("etcd/ca.key", 0o600)];

/// Copies them to all control planes except the first.
pub(super) async fn to_others(context: &ActionContext) -> Result<()> {
    let first = context.cluster.first().index;
    let others: Vec<Arc<Node>> = context
        .cluster
        .control_planes()
        .filter(|node| node.index != first)
        .cloned()
        .collect();
    if others.is_empty() {
        context.note("there is only one control plane; nothing to copy");
    }
    copy(context, &others).await
}

/// Copies them to these nodes. Workers only get the CA's certificate and key.
pub(super) async fn copy(context: &ActionContext, nodes: &[Arc<Node>]) -> Result<()> {
    let first = context.cluster.first();
    let of_etcd = if context.cluster.external_etcd.is_none() {
        OF_ETCD
    } else {
        &[]
    };
    let mut files = [SHARED, of_etcd].concat();
    if nodes.iter().any(|node| node.role == Role::Worker) {
        files.truncate(2);
    }
    for (file, mode) in files {
        let at = format!("{}/{file}", path::PKI);
        match first.read_if_there(&at).await? {
            Some(bytes) => {
                for node in nodes {
                    node.write(&at, mode, &bytes).await?;
                }
            }
            // with an external CA, its key is not on the node
            None if file.ends_with("ca.key") => context.warn(format!(
                "{at} does not exist on {} and is not copied",
                first.name
            )),
            None if context.options.dry_run => {
                context.note(format!("copy {at} from {}, once it is there", first.name))
            }
            None => {
                return Err(ActionError::Not(format!(
                    "{at} is not on {}: kubeadm init has not run there",
                    first.name
                )));
            }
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
