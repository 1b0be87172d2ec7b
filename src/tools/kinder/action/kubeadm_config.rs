//! `kubeadm-config`: writes kubeadm's configuration without using it.

use super::{ActionContext, Result, pod_subnet};
use joinder_cluster::node::path;
use joinder_steps::step;

/// Writes kubeadm's configuration file into each selected node: the one for `kubeadm init` on the first control plane,
/// and the one for `kubeadm join` on the others.
pub(super) async fn write_configs(context: &ActionContext) -> Result<()> {
    for node in context.selected_nodes()? {
        // The configuration for `kubeadm init` may have another pod subnet than the nodes were created with.
        if context.is_first(&node) {
            pod_subnet::assign_pod_ranges(context).await?;
        }

        let config = step::prepare_kubeadm_config(
            &context.step_context,
            &context.cluster,
            &node,
            &context.stop,
        )
        .await?;
        node.write_file(path::KUBEADM_CONFIG, 0o600, config.as_bytes())
            .await?;
        // In a dry run, the engine has only printed the write.
        if !context.options.dry_run {
            context.note(format!("wrote {} on {}", path::KUBEADM_CONFIG, node.name));
        }
    }
    Ok(())
}
