//! `kubeadm-join`: the other nodes.

use std::sync::Arc;
use std::time::Duration;

use super::{ActionContext, ActionError, Result, certs, secrets};
use crate::cluster::node::{Node, Role, path};
use crate::kubeadm::overrides::{CopyCerts, DiscoveryMode};
use crate::step::{Join, Order, RunStep, TaskContext};
use crate::workflow::{Pick, Selector};

/// Timeout: kubeadm sends only a few requests to its API server.
const LIMIT: Duration = Duration::from_mins(1);

/// A token expires after a day, and a cluster that was created otherwise has another one.
const ENSURE_TOKEN: &str = r#"kubectl --kubeconfig "$1" -n kube-system get secret "bootstrap-token-${2%%.*}" >/dev/null 2>&1 ||
kubeadm --kubeconfig "$1" token create "$2" --ttl 24h 2>&1"#;
/// Uploaded certificates expire after two hours. Only kubeadm's configuration shows which key they were encrypted with.
const ENSURE_CERTS: &str = r#"grep -qs "certificateKey: .*$2" "$3" && kubectl --kubeconfig "$1" -n kube-system get secret kubeadm-certs >/dev/null 2>&1 ||
kubeadm init phase upload-certs --kubeconfig "$1" --upload-certs --certificate-key "$2" 2>&1"#;

/// Joins all nodes except the first, or only the one that was named. In kinder's order, each is ready before the next begins.
pub(super) async fn join(context: &mut ActionContext) -> Result<()> {
    let first = context.cluster.first().clone();
    let nodes: Vec<Arc<Node>> = context
        .meant()?
        .into_iter()
        .filter(|node| node.index != first.index)
        .collect();
    if nodes.is_empty() {
        if let Some(name) = &context.options.only_node {
            return Err(ActionError::Not(format!(
                "{name} is created by `kubeadm init` and cannot join"
            )));
        }
        context.note("there is only one node; nothing to join");
        return Ok(());
    }
    let control_planes: Vec<Arc<Node>> = nodes
        .iter()
        .filter(|node| node.role == Role::ControlPlane)
        .cloned()
        .collect();
    context.patches(&nodes).await?;
    let kubeadm_overrides = &context.options.kubeadm_overrides;
    if matches!(
        kubeadm_overrides.discovery,
        None | Some(DiscoveryMode::Token | DiscoveryMode::File | DiscoveryMode::FileWithToken)
    ) {
        ensure_token(context).await?;
    }
    match kubeadm_overrides.copy_certs {
        _ if control_planes.is_empty() => {}
        CopyCerts::Auto => ensure_certs(context).await?,
        CopyCerts::Manual => certs::copy(context, &control_planes).await?,
        CopyCerts::None => {}
    }
    if context.options.order == Order::Staged {
        // the next join starts when samples show the promotion of the learner before it
        let cluster = context.cluster.clone();
        context.world.watch(&cluster);
    }
    let turns: Vec<&[Arc<Node>]> = match context.options.order {
        Order::Serial => nodes.chunks(1).collect(),
        Order::Parallel | Order::Staged => vec![&nodes],
    };
    for turn in turns {
        let names = turn
            .iter()
            .map(|node| Pick::Name(node.name.clone()))
            .collect();
        let join = Join {
            nodes: Some(Selector(names)),
            order: context.options.order,
            ..Join::default()
        };
        join.run(&context.world, &TaskContext::without_task(&context.stop))
            .await?;
        for node in turn {
            context.settled(node).await?;
        }
    }
    Ok(())
}

/// Makes sure that nodes can join with the token.
async fn ensure_token(context: &ActionContext) -> Result<()> {
    let node = context.serving().await?;
    context
        .script(
            &node,
            ENSURE_TOKEN,
            &[path::ADMIN_CONF, secrets::TOKEN],
            LIMIT,
        )
        .await
        .map(drop)
}

/// Makes sure that control planes can download the certificates.
async fn ensure_certs(context: &ActionContext) -> Result<()> {
    let node = context.serving().await?;
    context
        .script(
            &node,
            ENSURE_CERTS,
            &[
                path::ADMIN_CONF,
                &secrets::certificate_key(),
                path::KUBEADM_CONFIG,
            ],
            LIMIT,
        )
        .await
        .map(drop)
}
