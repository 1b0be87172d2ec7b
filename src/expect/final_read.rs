//! Everything that joinder's test clients wrote and etcd still has: read once for `lostWrites` and `staleReads`.

use std::time::Duration;

use thiserror::Error;

use super::{GatherContext, JudgeContext};
use crate::agent::{AgentError, Call, CallResult};
use crate::cluster::node::Node;
use crate::cluster::observe::LoadSettings;
use crate::event::{Collected, Event, Evidence, FinalRead, NotCollected};

/// Enough to read everything that was written in an hour.
const READ_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug, Error)]
enum ReadError {
    #[error(transparent)]
    Agent(#[from] AgentError),
    #[error("{node}: {reply:?}")]
    UnexpectedReply {
        node: String,
        reply: Box<CallResult>,
    },
}

/// Reads back all keys that joinder's test clients have written, from the first etcd member that
/// answers, and publishes the result as evidence. Does nothing if another expectation of the task
/// has already done so.
pub(super) async fn gather(context: &GatherContext<'_>) {
    let is_already_read = context.read_current(|current| find_result(current).is_some());
    if is_already_read {
        return;
    }

    let result = context
        .query_any_member(async |node| read_test_keys(node, context).await)
        .await;

    // Some test keys (`registers`) are overwritten again and again. Their reads are published like
    // those of any test client, so that they are checked for stale values too.
    if let Ok(final_read) = &result {
        for call in &final_read.registers {
            context
                .case
                .events
                .publish(Event::ClientCallFinished { call: call.clone() });
        }
    }
    context.publish(Evidence::FinalRead {
        read: result.map_err(NotCollected::from_error),
    });
}

/// Asks the agent in this node to read all keys of joinder's test clients from the node's etcd
/// member.
async fn read_test_keys(node: &Node, context: &GatherContext<'_>) -> Result<FinalRead, ReadError> {
    let call = Call::FinalRead {
        etcd: LoadSettings::etcd_access(node),
        prefix: LoadSettings::key_prefix(&context.case.run_id),
        node: node.name.clone(),
    };

    match node.agent().request(call, READ_TIMEOUT).await? {
        CallResult::FinalRead { final_read } => Ok(final_read),
        reply => Err(ReadError::UnexpectedReply {
            node: node.name.clone(),
            reply: Box::new(reply),
        }),
    }
}

/// Returns the keys that were read back from etcd after the step, or why that failed. `None` if no
/// read was attempted.
pub(super) fn find_result<'a>(context: &JudgeContext<'a>) -> Option<&'a Collected<FinalRead>> {
    context.last_evidence(|evidence| match evidence {
        Evidence::FinalRead { read } => Some(read),
        _ => None,
    })
}
