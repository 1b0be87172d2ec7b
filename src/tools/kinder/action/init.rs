//! `kubeadm-init`: the first control plane.

use std::time::Duration;

use super::node_comparison::store_first_inspection;
use super::{ActionContext, Result, pod_subnet};
use joinder_cluster::node::{Node, path};
use joinder_steps::step::{Init, RunStep, StepError, TaskContext};
use joinder_system::wait::{Attempt, WaitError, WaitOptions, wait};

const UNTAINT_TIMEOUT: Duration = Duration::from_secs(30);

const CLUSTER_INFO: &str = "/api/v1/namespaces/kube-public/configmaps/cluster-info";
/// The start of a signature's key in that `ConfigMap`.
const SIGNATURE_KEY: &str = "jws-kubeconfig-";
const SIGNATURE_TIMEOUT: Duration = Duration::from_mins(1);

const UNTAINT_SCRIPT: &str = include_str!("shell/untaint.sh");
const CONTROL_PLANE_TAINT: &str = "node-role.kubernetes.io/control-plane";

/// Runs `kubeadm init` on the first control plane, which also writes the kubeconfig to this machine. Waits until the
/// node is ready, and other nodes can join it.
pub(super) async fn init_cluster(context: &mut ActionContext) -> Result<()> {
    let first = context.cluster.first_node().clone();
    pod_subnet::assign_pod_ranges(context).await?;
    context.copy_patches(std::slice::from_ref(&first)).await?;

    // Run the workflow step `init`, although there is no workflow here.
    let stop = context.stop.clone();
    let task = TaskContext::without_task(&stop);
    let init_step = Init {};
    init_step
        .run_alone(&mut context.step_context, &task)
        .await?;
    store_first_inspection(context).await?;

    // Without a worker, pods have to run on the control planes.
    if !context.has_workers() {
        remove_taint(context, &first).await?;
    }
    if let Some(file) = &context.step_context.kubeconfig {
        context.note(format!("wrote the kubeconfig to {}", file.display()));
    }

    context.wait_until_ready(&first).await?;
    wait_for_cluster_info_signature(context).await
}

/// Removes the taint that keeps ordinary pods off a control plane, if the node has it.
async fn remove_taint(context: &ActionContext, node: &Node) -> Result<()> {
    let name = context
        .cluster
        .node_object_name(node)
        .await
        .map_err(StepError::from)?;

    let args = [path::ADMIN_CONF, &name, CONTROL_PLANE_TAINT];
    context
        .run_script(node, UNTAINT_SCRIPT, &args, UNTAINT_TIMEOUT)
        .await?;
    Ok(())
}

/// Waits until the controller manager has signed the `ConfigMap` `cluster-info`, unless `--wait` is 0. A node that
/// joins with a token verifies the cluster by that signature.
///
/// Workflows run `kubeadm join --dry-run` as soon as the first node is Ready, and that fails without the signature.
async fn wait_for_cluster_info_signature(context: &ActionContext) -> Result<()> {
    if context.options.wait.is_zero() {
        return Ok(());
    }

    let condition = "a token's signature in the ConfigMap cluster-info";
    let options = WaitOptions {
        limit: context.options.wait.min(SIGNATURE_TIMEOUT),
        ..context.wait_options()
    };
    match wait(condition, &options, || {
        check_cluster_info_is_signed(context)
    })
    .await
    {
        Ok(()) => {}
        Err(error @ WaitError::Stopped { .. }) => return Err(error.into()),
        // This is not an error, because a configuration may leave out the token or the controller that signs with it.
        Err(error) => context.warn(error.to_string()),
    }
    Ok(())
}

async fn check_cluster_info_is_signed(context: &ActionContext) -> Attempt<()> {
    match context.cluster.get_from_api(CLUSTER_INFO).await {
        Ok(body) if body.contains(SIGNATURE_KEY) => Attempt::Done(()),
        Ok(_) => Attempt::NotYet("the controller manager has signed none".to_owned()),
        Err(error) => Attempt::NotYet(error.to_string()),
    }
}
