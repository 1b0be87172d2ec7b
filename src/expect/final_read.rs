//! Everything that joinder's test clients wrote and etcd still has: read once for `lostWrites` and `staleReads`.

use std::time::Duration;

use thiserror::Error;

use super::{Ask, Seen};
use crate::agent::{AgentError, Call, CallResult};
use crate::cluster::node::Node;
use crate::cluster::observe::Pace;
use crate::event::{Event, Evidence, Kept};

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
pub(super) async fn gather(context: &Ask<'_>) {
    if context.seen(|current| find_result(current).is_some()) {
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
                .publish(Event::Called { call: call.clone() });
        }
    }
    context.publish(Evidence::Kept {
        kept: result.map_err(|error| error.to_string()),
    });
}

async fn read_through(node: &Node, context: &Ask<'_>) -> Result<Kept, ReadError> {
    let call = Call::Kept {
        etcd: Pace::access(node),
        prefix: Pace::prefix(&context.world.run),
        node: node.name.clone(),
    };

    match node.agent().ask(call, READ_TIMEOUT).await? {
        CallResult::Kept { kept } => Ok(kept),
        reply => Err(ReadError::UnexpectedReply {
            node: node.name.clone(),
            reply: Box::new(reply),
        }),
    }
}

/// What [`gather`] has published; `None` if it did not run.
pub(super) fn find_result<'a>(context: &Seen<'a>) -> Option<&'a Result<Kept, String>> {
    context.last_evidence(|evidence| match evidence {
        Evidence::Kept { kept } => Some(kept),
        _ => None,
    })
}
