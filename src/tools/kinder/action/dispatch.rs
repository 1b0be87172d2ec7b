//! Runs an action by its name.

use std::sync::Arc;

use super::context::ActionOptions;
use super::{
    ActionContext, Result, cluster_info, copy_certs, external_ca, init, join, kubeadm_config,
    load_balancer, reset, smoke_test, upgrade,
};
use joinder_containers::engine::ContainerEngine;
use joinder_model::state::Bus;
use joinder_system::stop::Stop;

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
    // Only `kubeadm-config` works without a CA: it may write the configuration before `kubeadm init` has created one.
    options.kubeadm_overrides.allow_no_ca = action == KinderAction::KubeadmConfig;
    let mut context = ActionContext::connect(options, engine, events, stop).await?;

    match action {
        KinderAction::ClusterInfo => cluster_info::show_cluster(&context).await,
        KinderAction::CopyCerts => copy_certs::copy_to_other_control_planes(&context).await,
        KinderAction::KubeadmConfig => kubeadm_config::write_configs(&context).await,
        KinderAction::KubeadmInit => init::init_cluster(&mut context).await,
        KinderAction::KubeadmJoin => join::join_nodes(&mut context).await,
        KinderAction::KubeadmReset => reset::reset_nodes(&context).await,
        KinderAction::KubeadmUpgrade => upgrade::upgrade_nodes(&context).await,
        KinderAction::LoadBalancer => load_balancer::update_backends(&context).await,
        KinderAction::SetupExternalCa => external_ca::set_up_external_ca(&context).await,
        KinderAction::SmokeTest => smoke_test::run_smoke_test(&context).await,
    }
}
