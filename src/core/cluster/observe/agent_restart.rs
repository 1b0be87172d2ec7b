//! Waits for the agent that a node gets when it is restarted.

use std::ops::ControlFlow;
use std::sync::Arc;

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::agent_client::Agent;

/// Waits until a restarted node has a new agent. Returns `Break` if `stop` fires or the node is gone.
pub(super) async fn wait_for_new_agent(
    agent_updates: &mut watch::Receiver<Arc<Agent>>,
    stop: &CancellationToken,
) -> ControlFlow<()> {
    tokio::select! {
        () = stop.cancelled() => ControlFlow::Break(()),
        update = agent_updates.changed() => match update {
            Ok(()) => ControlFlow::Continue(()),
            Err(_node_dropped) => ControlFlow::Break(()),
        },
    }
}
