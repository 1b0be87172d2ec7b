//! Questions to the etcd member of one node.

use std::time::Duration;

use super::node::Node;
use crate::agent::{Call, CallResult};
use crate::event::{Member, MemberStatus};
use crate::sys::wait::timeout;

/// Timeout of a question about the status.
const ASK: Duration = Duration::from_secs(3);

/// The member list, after a linearizable read: only a member that has a quorum returns it.
///
/// # Errors
/// Why there is no list.
pub async fn member_list(node: &Node, limit: Duration) -> Result<Vec<Member>, String> {
    match node
        .agent()
        .ask(Call::Members { etcd: node.etcd() }, limit)
        .await
    {
        Ok(CallResult::Members { members }) => Ok(members),
        Ok(other) => Err(format!("{}: {other:?}", node.name)),
        Err(e) => Err(e.to_string()),
    }
}

/// The current status of a node's member: the first sample of a new sampler.
///
/// # Errors
/// Why there is no status.
pub async fn status(node: &Node) -> Result<MemberStatus, String> {
    let every = Duration::from_secs(1);
    let mut replies = node.agent().call(Call::Watch {
        etcd: node.etcd(),
        every,
        busy: every,
    });
    match timeout(ASK, replies.next()).await {
        Ok(Ok(CallResult::Sample { sample })) => sample
            .status
            .ok_or_else(|| sample.error.unwrap_or_default()),
        Ok(Ok(other)) => Err(format!("{other:?}")),
        Ok(Err(e)) => Err(e.to_string()),
        Err(_) => Err("no answer in time".into()),
    }
}
