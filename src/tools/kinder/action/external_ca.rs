//! `setup-external-ca`: signs all certificates before kubeadm runs, then removes the CA's key from all nodes.

use std::time::Duration;

use super::{ActionContext, Result, copy_certs};
use joinder_cluster::node::{Node, Role, path};
use joinder_steps::step;

const SCRIPT_TIMEOUT: Duration = Duration::from_secs(30);

const SET_SERVER_SCRIPT: &str = include_str!("shell/set_server.sh");

const KUBELET_CONF: &str = "/etc/kubernetes/kubelet.conf";
/// Only the first control plane has one.
const SUPER_ADMIN_CONF: &str = "/etc/kubernetes/super-admin.conf";

/// Simulates an external CA, whose key kubeadm never sees: signs the certificates and kubeconfigs of each node with
/// kubeadm's own phases, and then removes `ca.key` from all nodes.
pub(super) async fn set_up_external_ca(context: &ActionContext) -> Result<()> {
    for node in &context.cluster.nodes {
        if !context.is_first(node) {
            copy_certs::copy_authorities(context, std::slice::from_ref(node)).await?;
        }
        if node.role == Role::Worker {
            create_worker_kubeconfig(context, node).await?;
        } else {
            sign_for_control_plane(context, node).await?;
        }
    }

    let ca_key_path = format!("{}/ca.key", path::PKI_DIR);
    for node in &context.cluster.nodes {
        remove_file(context, node, &ca_key_path).await?;
    }
    context.note(format!(
        "all certificates are signed, and {ca_key_path} is removed from all nodes"
    ));
    Ok(())
}

/// Creates the kubelet's kubeconfig on a worker, with the cluster's endpoint as its server.
async fn create_worker_kubeconfig(context: &ActionContext, node: &Node) -> Result<()> {
    run_init_phase(context, node, "kubeconfig kubelet").await?;

    // kubeadm has written the node's own address as the server, but a worker runs no API server.
    let server = format!("https://{}", context.cluster.endpoint);
    context
        .run_script(
            node,
            SET_SERVER_SCRIPT,
            &[KUBELET_CONF, &server],
            SCRIPT_TIMEOUT,
        )
        .await?;
    Ok(())
}

/// Creates all certificates and kubeconfigs of a control plane. `super-admin.conf` stays only on the first one, as
/// after an ordinary init and join.
async fn sign_for_control_plane(context: &ActionContext, node: &Node) -> Result<()> {
    run_init_phase(context, node, "certs all").await?;
    run_init_phase(context, node, "kubeconfig all").await?;
    if !context.is_first(node) {
        remove_file(context, node, SUPER_ADMIN_CONF).await?;
    }
    Ok(())
}

/// Runs `kubeadm init phase PHASE` on a node, with the configuration that `kubeadm init` would get there.
async fn run_init_phase(context: &ActionContext, node: &Node, phase: &str) -> Result<()> {
    let ActionContext {
        step_context,
        cluster,
        stop,
        ..
    } = context;

    let config = step::kubeadm_init_config(step_context, cluster, node, stop)?;
    let command = format!("init phase {phase}");
    step::run_kubeadm(step_context, cluster, node, &command, &config, stop).await?;
    Ok(())
}

async fn remove_file(context: &ActionContext, node: &Node, path: &str) -> Result<()> {
    context
        .run_script(node, r#"rm -f "$1""#, &[path], SCRIPT_TIMEOUT)
        .await?;
    Ok(())
}
