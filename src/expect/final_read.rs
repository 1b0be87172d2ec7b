//! Everything that joinder's test clients wrote and etcd still has: read once for `lostWrites` and `staleReads`.

use std::time::Duration;

use thiserror::Error;

use super::{GatherContext, JudgeContext};
use crate::agent::{AgentError, Call, CallResult};
use crate::cluster::node::Node;
use crate::cluster::observe::LoadSettings;
use crate::event::{Event, Evidence, FinalRead};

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

/// Reads from etcd and publishes the result, unless another expectation of the task has done so.
pub(super) async fn gather(context: &GatherContext<'_>) {
    if context.read_current(|current| find_result(current).is_some()) {
        return;
    }

    let result = context
        .query_any_member(async |node| read_through(node, context).await)
        .await;

    // These reads are part of the clients' history.
    if let Ok(final_read) = &result {
        for call in &final_read.registers {
            context
                .world
                .events
                .publish(Event::ClientCallFinished { call: call.clone() });
        }
    }
    context.publish(Evidence::FinalRead {
        read: result.map_err(|error| error.to_string()),
    });
}

async fn read_through(node: &Node, context: &GatherContext<'_>) -> Result<FinalRead, ReadError> {
    let call = Call::FinalRead {
        etcd: LoadSettings::etcd_access(node),
        prefix: LoadSettings::key_prefix(&context.world.run_id),
        node: node.name.clone(),
    };

    match node.agent().request(call, READ_TIMEOUT).await? {
        CallResult::FinalRead { final_read: kept } => Ok(kept),
        reply => Err(ReadError::UnexpectedReply {
            node: node.name.clone(),
            reply: Box::new(reply),
        }),
    }
}

/// What [`gather`] has published; `None` if it did not run.
pub(super) fn find_result<'a>(context: &JudgeContext<'a>) -> Option<&'a Result<FinalRead, String>> {
    context.last_evidence(|evidence| match evidence {
        Evidence::FinalRead { read: kept } => Some(kept),
        _ => None,
    })
}
