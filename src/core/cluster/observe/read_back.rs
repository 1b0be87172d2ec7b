//! Reads back what joinder's clients have written to etcd.

use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;

use super::LoadSettings;
use crate::node::Node;
use joinder_agent::{Call, CallResult};
use joinder_model::event::upstream::denial::is_denial;
use joinder_model::event::{FinalRead, Server};
use joinder_model::state::{Bus, ClusterState, UniqueWrites};

const BASE_TIMEOUT: Duration = Duration::from_secs(10);
/// Listing takes a few microseconds for each key on an idle machine.
const TIMEOUT_PER_KEY: Duration = Duration::from_micros(100);

#[derive(Debug, Error)]
pub enum ReadBackError {
    #[error("no voter of etcd has a leader")]
    NoLeader,
    /// The error of each voter that was asked.
    #[error("{}", .0.join("; "))]
    Failed(Vec<String>),
}

impl ReadBackError {
    /// Whether etcd works, but no voter lets joinder read.
    pub fn is_denial(&self) -> bool {
        matches!(self, Self::Failed(errors) if errors.iter().all(|it| is_denial(Server::Etcd, it)))
    }
}

/// Asks one voter after the other. Those without a leader are left out, because they would only let the call time out.
pub async fn read_back_writes(
    nodes: &[Arc<Node>],
    run_id: &str,
    events: &Bus,
) -> Result<FinalRead, ReadBackError> {
    let mut voters = nodes.to_vec();
    let timeout = events.read_state(|state| {
        let names = state.cluster.serving_voter_nodes();
        voters.retain(|node| names.contains(&node.name));
        timeout_for(&state.cluster)
    });
    if voters.is_empty() {
        return Err(ReadBackError::NoLeader);
    }

    let mut errors = Vec::new();
    for node in voters {
        let call = Call::FinalRead {
            etcd: LoadSettings::etcd_access(&node),
            prefix: LoadSettings::key_prefix(run_id),
            node: node.name.clone(),
        };
        match node.agent().request(call, timeout).await {
            Ok(CallResult::FinalRead { final_read }) => return Ok(final_read),
            Ok(reply) => errors.push(format!("{}: {reply:?}", node.name)),
            Err(error) => errors.push(error.to_string()),
        }
    }
    Err(ReadBackError::Failed(errors))
}

fn timeout_for(state: &ClusterState) -> Duration {
    let writes = state.client_history.unique_writes.values();
    let key_count: usize = writes.map(UniqueWrites::count).sum();
    BASE_TIMEOUT + TIMEOUT_PER_KEY.saturating_mul(key_count.try_into().unwrap_or(u32::MAX))
}
