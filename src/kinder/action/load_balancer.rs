//! `loadbalancer`: sets the backends to the current control planes.

use super::{ActionContext, Result};

/// Uses the control planes that have an API server.
pub(super) async fn balance(context: &ActionContext) -> Result<()> {
    match context.cluster.balance().await? {
        None => context.note(format!(
            "cluster {:?} has no load balancer",
            context.cluster.name
        )),
        Some(names) if names.is_empty() => {
            context.note("no control plane has an API server: the load balancer has no backends")
        }
        Some(names) => context.note(format!(
            "the load balancer forwards to {}",
            names.join(", ")
        )),
    }
    Ok(())
}
