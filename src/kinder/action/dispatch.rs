//! Runs an action by its name.

use std::sync::Arc;

use super::{
    ActionContext, Options, Result, certs, config, external_ca, info, init, join, load_balancer,
    reset, smoke, upgrade,
};
use crate::engine::Runtime;
use crate::state::Bus;
use crate::sys::stop::Stop;

/// kinder's actions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
// RENAME: KinderAction
pub enum Action {
    /// Shows nodes, pods, images and etcd's members.
    ClusterInfo,
    /// Copies the first control plane's certificate authorities to the others.
    CopyCerts,
    /// Writes kubeadm's configuration into the nodes.
    KubeadmConfig,
    /// `kubeadm init`.
    KubeadmInit,
    /// `kubeadm join`.
    KubeadmJoin,
    /// `kubeadm reset`.
    KubeadmReset,
    /// `kubeadm upgrade`, then the kubelets.
    KubeadmUpgrade,
    /// Sets the load balancer's backends to the existing control planes.
    LoadBalancer,
    /// Signs all certificates and removes the CA's key.
    SetupExternalCa,
    /// Runs a pod behind a Service and tests both.
    SmokeTest,
}

/// Runs the action on the cluster that the options name.
// RENAME: run_action
pub async fn act(
    action: Action,
    mut options: Options,
    engine: &Arc<dyn Runtime>,
    events: &Bus,
    stop: &Stop,
) -> Result<()> {
    // the configuration may be written before `kubeadm init` has run
    options.kubeadm_overrides.allow_no_ca = action == Action::KubeadmConfig;
    let mut context = ActionContext::connect(options, engine, events, stop).await?;

    match action {
        Action::ClusterInfo => info::show_cluster(&context).await,
        Action::CopyCerts => certs::copy_to_other_control_planes(&context).await,
        Action::KubeadmConfig => config::write_configs(&context).await,
        Action::KubeadmInit => init::init_cluster(&mut context).await,
        Action::KubeadmJoin => join::join_nodes(&mut context).await,
        Action::KubeadmReset => reset::reset_nodes(&context).await,
        Action::KubeadmUpgrade => upgrade::upgrade_nodes(&context).await,
        Action::LoadBalancer => load_balancer::update_backends(&context).await,
        Action::SetupExternalCa => external_ca::set_up_external_ca(&context).await,
        Action::SmokeTest => smoke::run_smoke_test(&context).await,
    }
}
