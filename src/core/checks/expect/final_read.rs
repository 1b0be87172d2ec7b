//! Everything that joinder's test clients wrote and etcd still has: read once for `lostWrites` and `staleReads`.

use std::time::Duration;

use super::{GatherContext, JudgeContext};
use joinder_cluster::observe::{ReadBackError, read_back_writes};
use joinder_model::event::{ClientCall, Collected, Event, Evidence, FinalRead, NotCollected};

/// How long etcd may need to come back after a fault.
pub const RECOVERY_TIME: Duration = Duration::from_secs(30);

/// Reads back all keys that joinder's test clients have written, and publishes the result as evidence. The
/// expectations of a task share one read, so a second call does nothing.
pub(super) async fn read_back_test_keys(context: &GatherContext<'_>) {
    if context.read_current(has_final_read_in_evidence) {
        return;
    }

    if context.is_cluster_watched() {
        return take_read_of_watcher(context).await;
    }

    let case = context.case;
    let nodes = case
        .cluster
        .as_ref()
        .map_or(&[][..], |cluster| &cluster.nodes);
    let is_kept_down = || context.read_current(|current| current.state.is_quorum_kept_down());
    let result = context
        .sample_until(
            RECOVERY_TIME + context.read_current(|current| current.state.extra_election_time()),
            async || read_back_writes(nodes, &case.run_id, &case.events).await,
            |result| result.as_ref().err().is_none_or(ReadBackError::is_denial) || is_kept_down(),
        )
        .await;
    if let Ok(final_read) = &result {
        // `staleReads` checks the calls of the test clients, and should check these reads too.
        publish_as_client_calls(&final_read.registers, context);
    }

    let read = result.map_err(NotCollected::from_error);
    context.publish(Evidence::FinalRead { read });
}

async fn take_read_of_watcher(context: &GatherContext<'_>) {
    let find_read = async || {
        let is_deleted = context.is_cluster_deleted();
        context.read_current(|current| current.find_last_read(is_deleted).cloned())
    };
    let read = context
        .sample_until(RECOVERY_TIME, find_read, Result::is_ok)
        .await;
    context.publish(Evidence::FinalRead { read });
}

fn has_final_read_in_evidence(context: &JudgeContext<'_>) -> bool {
    find_result(context).is_some()
}

/// Publishes each read as the finished call of a test client.
fn publish_as_client_calls(reads: &[ClientCall], context: &GatherContext<'_>) {
    for call in reads {
        let event = Event::ClientCallFinished { call: call.clone() };
        context.case.events.publish(event);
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
