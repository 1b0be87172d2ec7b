//! All nodes run kubeadm's phases in parallel, except etcd's: the next node may start that only after the previous one's promotion.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::Semaphore;

use super::Joiner;
use crate::step::member::wait_for_sample_of_promotion;
use crate::step::{Result, StepError};
use joinder_cluster::kubeadm::version_rules::{PHASES_FROM_ETCD_ON, PHASES_THROUGH_ETCD};
use joinder_cluster::node::{Node, Role};
use joinder_cluster::observe::Observer;
use joinder_system::clock::Stamp;
use joinder_system::wait::{FOREVER, WaitOptions};

/// etcd is sampled at the same rate while there is a learner.
const PROMOTION_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Joins all nodes at the same time, except that control planes take turns in kubeadm's phase `etcd-join`: etcd allows only one
/// learner at a time. Returns the failed joins in the order of the nodes.
///
/// # Errors
/// If the kubeadm of a control plane is too old to have that phase. No node was changed then.
pub(super) async fn join_nodes(
    joiner: &Joiner,
    nodes: &[Arc<Node>],
    observer: Option<&Observer>,
) -> Result<Vec<StepError>> {
    let control_planes = nodes.iter().filter(|node| node.role == Role::ControlPlane);
    for node in control_planes {
        joiner.check_supports_stages(node)?;
    }

    let learner_slot = Semaphore::new(1);
    let joins = nodes.iter().map(async |node| match node.role {
        Role::ControlPlane => join_control_plane(joiner, node, &learner_slot, observer).await,
        Role::Worker | Role::Etcd | Role::EtcdHost => joiner.join(node).await,
    });

    let results = join_all(joins).await;
    Ok(results.into_iter().filter_map(Result::err).collect())
}

/// Joins a control plane with three calls of kubeadm: the phases before `etcd-join`, that phase, and the rest. Only the second
/// call has to wait for `learner_slot`, which lets one node at a time be a learner.
async fn join_control_plane(
    joiner: &Joiner,
    node: &Node,
    learner_slot: &Semaphore,
    observer: Option<&Observer>,
) -> Result<()> {
    let began = Stamp::now();
    let config = joiner.prepare_node(node).await?;
    joiner.announce_to_load_balancer(node).await?;

    let run_stages = async {
        let only_phases_before_etcd = ["--skip-phases", PHASES_FROM_ETCD_ON];
        joiner
            .run_kubeadm(node, "join", &config, &only_phases_before_etcd)
            .await?;

        run_etcd_phase(joiner, node, &config, learner_slot, observer).await?;

        let only_phases_after_etcd = ["--skip-phases", PHASES_THROUGH_ETCD];
        joiner
            .run_kubeadm(node, "join", &config, &only_phases_after_etcd)
            .await
    };
    // In a cluster with the setting `fast`, the kubelet is restarted meanwhile, to cut short its pauses between
    // retries.
    joiner.with_kubelet_restart(node, run_stages).await?;

    joiner.finish_join(node, began).await
}

/// Runs kubeadm's phase `etcd-join`, which adds the node as a learner and promotes it. etcd allows only one learner, so this
/// holds `learner_slot` from the start of the phase until the promotion, or until the phase ends if that comes first.
async fn run_etcd_phase(
    joiner: &Joiner,
    node: &Node,
    config: &str,
    learner_slot: &Semaphore,
    observer: Option<&Observer>,
) -> Result<()> {
    // The semaphore is never closed, so this `Result` always holds the permit.
    let permit = tokio::select! {
        () = joiner.soft_stop().cancelled() => return Err(StepError::Stopped),
        permit = learner_slot.acquire() => permit,
    };

    let began = Stamp::now();
    let phase = joiner.run_kubeadm(node, "join phase etcd-join", config, &[]);
    tokio::pin!(phase);
    tokio::select! {
        result = &mut phase => return result,
        () = wait_for_promotion(observer, &node.name, began) => {}
    }

    // The slot is free once the learner is promoted; the next node need not wait for the rest of the phase.
    drop(permit);
    phase.await
}

/// Returns once the samples of etcd show that the node's member was promoted after `since`. Without an `observer` there are no
/// samples, and it never returns.
async fn wait_for_promotion(observer: Option<&Observer>, node: &str, since: Stamp) {
    let Some(observer) = observer else {
        return std::future::pending().await;
    };

    let wait_options = WaitOptions::without_stop(FOREVER, PROMOTION_POLL_INTERVAL);
    wait_for_sample_of_promotion(observer, node, since, &wait_options).await;
}
