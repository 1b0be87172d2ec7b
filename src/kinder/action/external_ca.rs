//! `setup-external-ca`: signs all certificates before kubeadm runs, then removes the CA's key from all nodes.

use std::time::Duration;

use super::{ActionContext, Result, certs};
use crate::cluster::node::{Node, Role, path};
use crate::step;

const LIMIT: Duration = Duration::from_secs(30);
/// kubeadm writes the node's own address into the kubelet's kubeconfig, as if the node were a control plane (always since 1.35,
/// before by a feature gate). A worker has no API server at that address.
const SERVER: &str = r#"name=$(kubectl --kubeconfig "$1" config view -o 'jsonpath={.clusters[0].name}')
kubectl --kubeconfig "$1" config set-cluster "$name" --server="$2" 2>&1"#;
const KUBELET: &str = "/etc/kubernetes/kubelet.conf";
/// Only the first control plane has one.
const SUPER_ADMIN: &str = "/etc/kubernetes/super-admin.conf";

/// Signs what each node needs with kubeadm's own phases, then removes `ca.key` from all nodes.
pub(super) async fn setup(context: &ActionContext) -> Result<()> {
    let first = context.cluster.first().clone();
    for node in &context.cluster.nodes {
        let is_first = node.index == first.index;
        if !is_first {
            certs::copy(context, std::slice::from_ref(node)).await?;
        }
        if node.role == Role::Worker {
            phase(context, node, "kubeconfig kubelet").await?;
            context
                .script(
                    node,
                    SERVER,
                    &[KUBELET, &format!("https://{}", context.cluster.endpoint)],
                    LIMIT,
                )
                .await?;
            continue;
        }
        phase(context, node, "certs all").await?;
        phase(context, node, "kubeconfig all").await?;
        if !is_first {
            context
                .script(node, r#"rm -f "$1""#, &[SUPER_ADMIN], LIMIT)
                .await?;
        }
    }
    let key = format!("{}/ca.key", path::PKI);
    for node in &context.cluster.nodes {
        context
            .script(node, r#"rm -f "$1""#, &[&key], LIMIT)
            .await?;
    }
    context.note(format!(
        "all certificates are signed, and {key} is removed from all nodes"
    ));
    Ok(())
}

async fn phase(context: &ActionContext, node: &Node, phase: &str) -> Result<()> {
    let documents = step::init_documents(&context.world, &context.cluster, node, &context.stop)?;
    let command = format!("init phase {phase}");
    Ok(step::kubeadm(
        &context.world,
        &context.cluster,
        node,
        &command,
        (Some(&documents), &[]),
        &context.stop,
    )
    .await?)
}
