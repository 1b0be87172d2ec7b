//! All nodes run kubeadm's phases in parallel, except etcd's: the next node may start that only after the previous one's promotion.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::Joiner;
use crate::cluster::node::{Node, Role};
use crate::cluster::observe::Observer;
use crate::kubeadm::version_rules::{SKIPPED_AFTER_ETCD, SKIPPED_BEFORE_ETCD};
use crate::step::{Result, StepError};
use crate::sys::clock::Stamp;
use crate::sys::wait::{FOREVER, Patience, last_seen};

/// How often to check for a promotion; etcd is sampled at the same rate while there is a learner.
const GLANCE: Duration = Duration::from_millis(50);

/// Joins all nodes; returns the failures in the order of the nodes.
///
/// # Errors
/// If this kubeadm has no such phases; no node was changed then.
pub(super) async fn run(
    joiner: &Arc<Joiner>,
    nodes: &[Arc<Node>],
    observer: Option<&Observer>,
) -> Result<Vec<StepError>> {
    for node in nodes.iter().filter(|node| node.role == Role::ControlPlane) {
        joiner.stages(node)?;
    }
    let ticket = Semaphore::new(1);
    let joins = nodes.iter().map(async |node| match node.role {
        Role::ControlPlane => control_plane(joiner, node, &ticket, observer).await,
        Role::Worker | Role::Etcd => joiner.join(node).await,
    });
    Ok(join_all(joins)
        .await
        .into_iter()
        .filter_map(Result::err)
        .collect())
}

async fn control_plane(
    joiner: &Joiner,
    node: &Node,
    ticket: &Semaphore,
    observer: Option<&Observer>,
) -> Result<()> {
    let began = Stamp::now();
    let document = joiner.prepare_node(node).await?;
    joiner
        .kubeadm(
            node,
            "join",
            &document,
            &["--skip-phases", SKIPPED_BEFORE_ETCD],
        )
        .await?;
    let turn = tokio::select! {
        () = joiner.until_stopped() => return Err(StepError::Stopped),
        turn = ticket.acquire() => turn,
    };
    let since = Stamp::now();
    let etcd = joiner.kubeadm(node, "join phase etcd-join", &document, &[]);
    tokio::pin!(etcd);
    // The learner slot is free once the learner is promoted; the next node need not wait for the rest of the phase.
    let ended = tokio::select! {
        ended = &mut etcd => Some(ended),
        () = promoted(observer, &node.name, since) => None,
    };
    drop(turn);
    match ended {
        Some(ended) => ended?,
        None => etcd.await?,
    }
    joiner
        .kubeadm(
            node,
            "join",
            &document,
            &["--skip-phases", SKIPPED_AFTER_ETCD],
        )
        .await?;
    joiner.joined(node, began).await
}

/// Waits until the node's member has been promoted; forever if etcd is not sampled.
async fn promoted(observer: Option<&Observer>, node: &str, since: Stamp) {
    let Some(observer) = observer else {
        return std::future::pending().await;
    };
    let patience = Patience {
        limit: FOREVER,
        every: GLANCE,
        stop: CancellationToken::new(),
    };
    last_seen(
        &patience,
        async || observer.promoted(node, since),
        |promoted| *promoted,
    )
    .await;
}
