//! `kubeadm-join`: the other nodes.

use std::sync::Arc;
use std::time::Duration;

use super::error::ActionError;
use super::node_comparison::NodeComparison;
use super::{ActionContext, Refusal, Result, copy_certs, secrets};
use joinder_cluster::kubeadm::overrides::{CopyCerts, DiscoveryMode};
use joinder_cluster::node::{Node, Role, path};
use joinder_model::workflow::{Selector, SelectorTerm};
use joinder_steps::step::{Join, Order, RunStep, TaskContext};

/// kubeadm sends only a few requests to its API server.
const SCRIPT_TIMEOUT: Duration = Duration::from_mins(1);

const CREATE_TOKEN_IF_MISSING_SCRIPT: &str = include_str!("shell/create_token_if_missing.sh");
const UPLOAD_CERTS_IF_MISSING_SCRIPT: &str = include_str!("shell/upload_certs_if_missing.sh");

/// Runs `kubeadm join` on all nodes except the first control plane, or only on the one named by `--only-node`.
pub(super) async fn join_nodes(context: &mut ActionContext) -> Result<()> {
    let nodes = nodes_to_join(context)?;
    if nodes.is_empty() {
        context.note("there is only one node; nothing to join");
        return Ok(());
    }

    context.copy_patches(&nodes).await?;
    if joins_with_token(context) {
        ensure_token(context).await?;
    }
    provide_certificates(context, &nodes).await?;

    let comparison = NodeComparison::start(context).await?;
    Box::pin(join_in_order(context, &nodes)).await?;
    comparison.finish(context)
}

async fn join_in_order(context: &mut ActionContext, nodes: &[Arc<Node>]) -> Result<()> {
    match context.options.order {
        Order::Serial => {
            // As in kinder, each node is ready before the next one begins to join.
            for node in nodes {
                join_and_wait(context, std::slice::from_ref(node)).await?;
            }
            Ok(())
        }
        Order::Parallel => join_and_wait(context, nodes).await,
        Order::Staged => {
            // `join_and_wait` follows `options.order`, and so starts each join once etcd has promoted the previous
            // join's learner. It needs the observer to detect the promotions.
            let cluster = context.cluster.clone();
            context.step_context.start_observer(&cluster);
            join_and_wait(context, nodes).await
        }
    }
}

/// Returns the selected nodes without the first control plane. It is an error if `--only-node` names that node.
fn nodes_to_join(context: &ActionContext) -> Result<Vec<Arc<Node>>> {
    let mut nodes = context.selected_nodes()?;
    nodes.retain(|node| !context.is_first(node));

    if nodes.is_empty()
        && let Some(node) = context.options.only_node.clone()
    {
        return Err(ActionError::Refused(Refusal::FirstNodeCannotJoin { node }));
    }
    Ok(nodes)
}

/// Joins these nodes with the workflow step `join`, in the order that the options give, and waits until all are ready.
async fn join_and_wait(context: &ActionContext, nodes: &[Arc<Node>]) -> Result<()> {
    let names = nodes
        .iter()
        .map(|node| SelectorTerm::Name(node.name.clone()))
        .collect();
    let join = Join {
        nodes: Some(Selector(names)),
        order: context.options.order,
        ..Join::default()
    };
    join.run(
        &context.step_context,
        &TaskContext::without_task(&context.stop),
    )
    .await?;

    for node in nodes {
        context.wait_until_ready(node).await?;
    }
    Ok(())
}

/// Returns whether joining nodes need a bootstrap token with the chosen discovery mode. They do with the default
/// mode.
fn joins_with_token(context: &ActionContext) -> bool {
    matches!(
        context.options.kubeadm_overrides.discovery,
        None | Some(DiscoveryMode::Token | DiscoveryMode::File | DiscoveryMode::FileWithToken)
    )
}

/// Makes the certificate authorities available to the control planes among `nodes`. Depending on `--copy-certs`, they
/// are uploaded to the cluster, copied as files, or not provided at all.
async fn provide_certificates(context: &ActionContext, nodes: &[Arc<Node>]) -> Result<()> {
    let mut control_planes = nodes.to_vec();
    control_planes.retain(|node| node.role == Role::ControlPlane);
    if control_planes.is_empty() {
        return Ok(());
    }

    match context.options.kubeadm_overrides.copy_certs {
        CopyCerts::Auto => ensure_uploaded_certificates(context).await,
        CopyCerts::Manual => copy_certs::copy_authorities(context, &control_planes).await,
        CopyCerts::None => Ok(()),
    }
}

/// Creates kinder's fixed bootstrap token in the cluster, unless it exists.
async fn ensure_token(context: &ActionContext) -> Result<()> {
    let node = context.node_with_ready_api_server().await?;

    let args = [path::ADMIN_CONF, secrets::TOKEN];
    context
        .run_script(&node, CREATE_TOKEN_IF_MISSING_SCRIPT, &args, SCRIPT_TIMEOUT)
        .await?;
    Ok(())
}

/// Uploads the control plane's certificates, encrypted with kinder's fixed key, unless they are already in the cluster
/// with that key.
async fn ensure_uploaded_certificates(context: &ActionContext) -> Result<()> {
    let node = context.node_with_ready_api_server().await?;

    let key = secrets::certificate_key();
    let args = [path::ADMIN_CONF, &key, path::KUBEADM_CONFIG];
    context
        .run_script(&node, UPLOAD_CERTS_IF_MISSING_SCRIPT, &args, SCRIPT_TIMEOUT)
        .await?;
    Ok(())
}
