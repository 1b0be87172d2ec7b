//! Questions to the etcd member of one node.

use std::time::Duration;

use thiserror::Error;

use crate::agent_client::AgentError;
use crate::node::Node;
use joinder_agent::{Call, CallResult};
use joinder_model::event::{EtcdSample, Member, MemberStatus};
use joinder_system::wait::timeout;

const STATUS_TIMEOUT: Duration = Duration::from_secs(3);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// Why the etcd member of a node gave no usable answer.
#[derive(Debug, Error)]
pub enum EtcdQueryError {
    #[error(transparent)]
    Agent(#[from] AgentError),
    #[error("{node}: {reply:?}")]
    NotAMemberList {
        node: String,
        reply: Box<CallResult>,
    },
    #[error("{0:?}")]
    NotASample(Box<CallResult>),
    /// The agent has asked the member for its status, and got this error.
    #[error("{0}")]
    NoStatus(String),
    #[error("no answer in time")]
    TimedOut,
}

/// Asks the node's etcd member for the member list. The read is linearizable, so only a member that has a quorum answers.
pub async fn member_list(node: &Node, limit: Duration) -> Result<Vec<Member>, EtcdQueryError> {
    let call = Call::Members {
        etcd: node.etcd_access(),
    };

    match node.agent().request(call, limit).await? {
        CallResult::Members { members } => Ok(members),
        other => Err(EtcdQueryError::NotAMemberList {
            node: node.name.clone(),
            reply: Box::new(other),
        }),
    }
}

/// Asks the node's etcd member for its local copy of the member list, which it can give without a quorum. Returns `None`
/// if the member does not answer with a list.
pub(crate) async fn own_member_list(node: &Node) -> Option<Vec<Member>> {
    take_sample(node).await.ok()?.members
}

/// Asks the node's etcd member for its current status.
pub async fn member_status(node: &Node) -> Result<MemberStatus, EtcdQueryError> {
    let sample = take_sample(node).await?;
    match sample.status {
        Some(status) => Ok(status),
        None => Err(EtcdQueryError::NoStatus(sample.error.unwrap_or_default())),
    }
}

/// Takes one sample of the node's etcd member: its status and its member list.
///
/// The agent has no call for a single sample, so this starts its periodic sampling and returns the first result.
async fn take_sample(node: &Node) -> Result<EtcdSample, EtcdQueryError> {
    let mut replies = node.agent().call(Call::SampleEtcd {
        etcd: node.etcd_access(),
        interval: SAMPLE_INTERVAL,
        joining_interval: SAMPLE_INTERVAL,
    });
    let Ok(first_reply) = timeout(STATUS_TIMEOUT, replies.next()).await else {
        return Err(EtcdQueryError::TimedOut);
    };

    match first_reply? {
        CallResult::Sample { sample } => Ok(sample),
        other => Err(EtcdQueryError::NotASample(Box::new(other))),
    }
}
