//! The token and the certificate key for joining a cluster that another process has created.

use std::sync::Arc;
use std::time::Duration;

use crate::step::{CaseContext, KubeadmContext, Result, StepError, kubeadm_init_config};
use joinder_cluster::node::{Node, path};
use joinder_cluster::{Cluster, Secrets};
use joinder_system::stop::Stop;

/// As long as kubeadm keeps uploaded certificates.
const TOKEN_LIFETIME: &str = "2h";
const TOKEN_TIMEOUT: Duration = Duration::from_mins(1);

/// Lets nodes join a cluster whose secrets only another process of joinder knew: creates a new token, and uploads the
/// certificates with a new key. Does nothing if this process knows the secrets.
pub(crate) async fn renew_secrets_if_unknown(context: &mut CaseContext, stop: &Stop) -> Result<()> {
    let old_cluster = context.cluster()?;
    let knows_secrets = !old_cluster.secrets.token.is_empty();
    if knows_secrets {
        return Ok(());
    }

    let cluster = Arc::new(with_new_secrets(&old_cluster)?);
    context.cluster = Some(cluster.clone());

    let node = cluster.wait_for_ready_control_plane(stop).await?;
    create_token(node, &cluster.secrets.token).await?;
    upload_certificates(context, &cluster, node, stop).await
}

fn with_new_secrets(cluster: &Cluster) -> Result<Cluster> {
    let mut cluster = cluster.clone();
    cluster.secrets =
        Secrets::random().map_err(|error| StepError::failed("cannot make a token", error))?;
    Ok(cluster)
}

async fn create_token(node: &Node, token: &str) -> Result<()> {
    let argv = [
        "kubeadm",
        "token",
        "create",
        token,
        "--ttl",
        TOKEN_LIFETIME,
        "--kubeconfig",
        path::ADMIN_CONF,
    ];
    node.run_with_error_prefix(&argv, "kubeadm token create: ", TOKEN_TIMEOUT)
        .await?;
    Ok(())
}

async fn upload_certificates(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
    stop: &Stop,
) -> Result<()> {
    // The configuration has the key that encrypts the certificates, and says where they are.
    let config = kubeadm_init_config(context, cluster, node, stop)?;
    let kubeadm = KubeadmContext::new(context, cluster, stop)?.runner;
    kubeadm
        .run_with_config(
            node,
            "init phase upload-certs",
            &config,
            &["--upload-certs"],
        )
        .await?;
    Ok(())
}
