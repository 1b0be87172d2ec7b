//! The token and the certificate key for joining a cluster that another process has created.

use std::sync::Arc;
use std::time::Duration;

use crate::cluster::node::path;
use crate::cluster::{Cluster, Secrets};
use crate::step::{CaseContext, Result, StepError, kubeadm_init_config, run_kubeadm};
use crate::sys::stop::Stop;

/// As long as kubeadm keeps uploaded certificates.
const TOKEN_LIFETIME: &str = "2h";
const TOKEN_TIMEOUT: Duration = Duration::from_mins(1);

/// Creates a token and uploads the certificates with a new key, unless this process knows the cluster's secrets.
pub(in crate::step) async fn renew_secrets_if_unknown(
    context: &mut CaseContext,
    stop: &Stop,
) -> Result<()> {
    let known = context.cluster()?;
    if !known.secrets.token.is_empty() {
        return Ok(());
    }

    let mut cluster = Cluster::clone(&known);
    cluster.secrets =
        Secrets::random().map_err(|error| StepError::failed("cannot make a token", error))?;
    let cluster = Arc::new(cluster);
    context.cluster = Some(cluster.clone());

    let node = cluster.first_ready_control_plane().await?;
    let token = &cluster.secrets.token;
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

    // The configuration has the key, and says where the certificates are.
    let config = kubeadm_init_config(context, &cluster, node, stop)?;
    run_kubeadm(
        context,
        &cluster,
        node,
        "init phase upload-certs",
        (Some(&config), &["--upload-certs"]),
        stop,
    )
    .await
}
