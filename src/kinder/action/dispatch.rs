//! Runs an action by its name.

use std::sync::Arc;

use super::{
    ActionContext, ActionOptions, Result, certs, config, external_ca, info, init, join,
    load_balancer, reset, smoke, upgrade,
};
use crate::engine::ContainerEngine;
use crate::state::Bus;
use crate::sys::stop::Stop;

/// kinder's actions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KinderAction {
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
pub async fn run_action(
    action: KinderAction,
    mut options: ActionOptions,
    engine: &Arc<dyn ContainerEngine>,
    events: &Bus,
    stop: &Stop,
) -> Result<()> {
    // the configuration may be written before `kubeadm init` has run
    options.kubeadm_overrides.allow_no_ca = action == KinderAction::KubeadmConfig;
    let mut context = ActionContext::connect(options, engine, events, stop).await?;

    match action {
        KinderAction::ClusterInfo => info::show_cluster(&context).await,
        KinderAction::CopyCerts => certs::copy_to_other_control_planes(&context).await,
        KinderAction::KubeadmConfig => config::write_configs(&context).await,
        KinderAction::KubeadmInit => init::init_cluster(&mut context).await,
        KinderAction::KubeadmJoin => join::join_nodes(&mut context).await,
        KinderAction::KubeadmReset => reset::reset_nodes(&context).await,
        KinderAction::KubeadmUpgrade => upgrade::upgrade_nodes(&context).await,
        KinderAction::LoadBalancer => load_balancer::update_backends(&context).await,
        KinderAction::SetupExternalCa => external_ca::set_up_external_ca(&context).await,
        KinderAction::SmokeTest => smoke::run_smoke_test(&context).await,
    }
}
