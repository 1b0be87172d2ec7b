//! `loadbalancer`: sets the backends to the current control planes.

use super::{ActionContext, Result};

/// Makes the load balancer forward to the control planes that have an API server, and tells the user the result.
pub(super) async fn update_backends(context: &ActionContext) -> Result<()> {
    let message = match context.cluster.sync_backends().await? {
        None => format!("cluster {:?} has no load balancer", context.cluster.name),
        Some(backends) if backends.is_empty() => {
            "no control-plane node has an API server: the load balancer has no backends".to_owned()
        }
        Some(backends) => format!("the load balancer forwards to {}", backends.join(", ")),
    };
    context.note(message);
    Ok(())
}
