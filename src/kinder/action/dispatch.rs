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
///
/// # Errors
/// [`ActionError`](super::ActionError).
pub async fn act(
    action: Action,
    options: Options,
    runtime: &Arc<dyn Runtime>,
    events: &Bus,
    stop: &Stop,
) -> Result<()> {
    let mut options = options;
    // it may be written before `kubeadm init` has run
    options.kubeadm_overrides.allow_no_ca = action == Action::KubeadmConfig;
    let mut context = ActionContext::of(options, runtime, events, stop).await?;
    match action {
        Action::ClusterInfo => info::info(&context).await,
        Action::CopyCerts => certs::to_others(&context).await,
        Action::KubeadmConfig => config::config(&context).await,
        Action::KubeadmInit => init::init(&mut context).await,
        Action::KubeadmJoin => join::join(&mut context).await,
        Action::KubeadmReset => reset::reset(&context).await,
        Action::KubeadmUpgrade => upgrade::upgrade(&context).await,
        Action::LoadBalancer => load_balancer::balance(&context).await,
        Action::SetupExternalCa => external_ca::setup(&context).await,
        Action::SmokeTest => smoke::test(&context).await,
    }
}
