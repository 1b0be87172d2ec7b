//! `kubeadm-config`: writes kubeadm's configuration without using it.

use super::{ActionContext, Result, pod_subnet};
use crate::cluster::node::path;
use crate::step;

/// For `init` on the first control plane, for `join` on the others.
pub(super) async fn config(context: &ActionContext) -> Result<()> {
    for node in context.meant()? {
        if node.index == context.cluster.first().index {
            pod_subnet::apply(context).await?;
        }
        let documents =
            step::documents(&context.world, &context.cluster, &node, &context.stop).await?;
        node.write(path::KUBEADM_CONFIG, 0o600, documents.as_bytes())
            .await?;
        if !context.options.dry_run {
            context.note(format!("wrote {} on {}", path::KUBEADM_CONFIG, node.name));
        }
    }
    Ok(())
}
