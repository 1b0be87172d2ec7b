//! `kubeadm-init`: the first control plane.

use std::time::Duration;

use super::{ActionContext, Result, pod_subnet};
use crate::cluster::node::path;
use crate::step::{Init, RunStep, StepError, TaskContext};

const LIMIT: Duration = Duration::from_secs(30);

/// A cluster without a worker runs pods on control planes.
const UNTAINT: &str = r#"kubectl --kubeconfig "$1" get node "$2" -o 'jsonpath={.spec.taints[*].key}' | grep -q "$3" || exit 0
kubectl --kubeconfig "$1" taint nodes "$2" "$3-" 2>&1"#;
const TAINT: &str = "node-role.kubernetes.io/control-plane";

/// Runs `kubeadm init`, writes the kubeconfig to the host, and waits until the node is ready.
pub(super) async fn init(context: &mut ActionContext) -> Result<()> {
    let first = context.cluster.first().clone();
    pod_subnet::apply(context).await?;
    context.patches(std::slice::from_ref(&first)).await?;
    let stop = context.stop.clone();
    Init {}.run_alone(&mut context.world, &TaskContext::without_task(&stop)).await?;
    if context.workers().next().is_none() {
        let name = context.cluster.node_object_name(&first).await.map_err(StepError::Failed)?;
        context.script(&first, UNTAINT, &[path::ADMIN_CONF, &name, TAINT], LIMIT).await?;
    }
    if let Some(file) = &context.world.kubeconfig {
        context.note(format!("wrote the kubeconfig to {}", file.display()));
    }
    context.settled(&first).await
}
