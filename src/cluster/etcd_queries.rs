//! Questions to the etcd member of one node.

use std::time::Duration;

use thiserror::Error;

use super::node::Node;
use crate::agent::{AgentError, Call, CallResult};
use crate::event::{Member, MemberStatus};
use crate::sys::wait::timeout;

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
pub(crate) async fn member_list(
    node: &Node,
    limit: Duration,
) -> Result<Vec<Member>, EtcdQueryError> {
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

/// Asks the node's etcd member for its current status.
///
/// The agent has no call for a single status, so this starts its periodic sampling and takes the first sample.
pub(crate) async fn member_status(node: &Node) -> Result<MemberStatus, EtcdQueryError> {
    let mut replies = node.agent().call(Call::SampleEtcd {
        etcd: node.etcd_access(),
        interval: SAMPLE_INTERVAL,
        joining_interval: SAMPLE_INTERVAL,
    });
    let Ok(first_reply) = timeout(STATUS_TIMEOUT, replies.next()).await else {
        return Err(EtcdQueryError::TimedOut);
    };

    let sample = match first_reply? {
        CallResult::Sample { sample } => sample,
        other => return Err(EtcdQueryError::NotASample(Box::new(other))),
    };
    match sample.status {
        Some(status) => Ok(status),
        None => Err(EtcdQueryError::NoStatus(sample.error.unwrap_or_default())),
    }
}
