//! `kubeadm-reset`: resets all nodes, the last one first, or only the one that was named.

use super::{ActionContext, Result};
use joinder_model::workflow::{Selector, SelectorTerm};
use joinder_steps::step::{Reset, RunStep, TaskContext};

/// Runs `kubeadm reset`, and removes each node from the cluster.
pub(super) async fn reset_nodes(context: &ActionContext) -> Result<()> {
    let names = context
        .selected_nodes()?
        .iter()
        .map(|node| SelectorTerm::Name(node.name.clone()))
        .collect();
    let reset = Reset {
        nodes: Selector(names),
        allow_empty: false,
        only: None,
    };

    reset
        .run(
            &context.step_context,
            &TaskContext::without_task(&context.stop),
        )
        .await?;
    Ok(())
}
