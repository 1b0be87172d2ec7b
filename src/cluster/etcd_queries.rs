//! Questions to the etcd member of one node.

use std::time::Duration;

use super::node::Node;
use crate::agent::{Call, CallResult};
use crate::event::{Member, MemberStatus};
use crate::sys::wait::timeout;

const STATUS_TIMEOUT: Duration = Duration::from_secs(3);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// The member list, after a linearizable read: only a member that has a quorum returns it.
pub async fn member_list(node: &Node, limit: Duration) -> Result<Vec<Member>, String> {
    let call = Call::Members {
        etcd: node.etcd_access(),
    };

    match node.agent().request(call, limit).await {
        Ok(CallResult::Members { members }) => Ok(members),
        Ok(other) => Err(format!("{}: {other:?}", node.name)),
        Err(error) => Err(error.to_string()),
    }
}

/// The current status of a node's member: the first sample of a new sampler.
pub async fn member_status(node: &Node) -> Result<MemberStatus, String> {
    let mut replies = node.agent().call(Call::SampleEtcd {
        etcd: node.etcd_access(),
        interval: SAMPLE_INTERVAL,
        joining_interval: SAMPLE_INTERVAL,
    });
    let Ok(reply) = timeout(STATUS_TIMEOUT, replies.next()).await else {
        return Err("no answer in time".into());
    };

    match reply {
        Ok(CallResult::Sample { sample }) => sample
            .status
            .ok_or_else(|| sample.error.unwrap_or_default()),
        Ok(other) => Err(format!("{other:?}")),
        Err(error) => Err(error.to_string()),
    }
}
