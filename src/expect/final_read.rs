//! Everything that joinder's own clients wrote and etcd still has: read once for `lostWrites` and `staleReads`.

use std::time::Duration;

use super::{Ask, Seen};
use crate::agent::{Call, CallResult};
use crate::cluster::observe::Pace;
use crate::event::{Event, Evidence, Kept};

/// Time limit for reading everything that was written in an hour.
const READ: Duration = Duration::from_secs(20);

/// Reads it, unless that was done before.
pub(super) async fn read(ask: &Ask<'_>) {
    if ask.seen(|seen| of(seen).is_some()) {
        return;
    }
    let kept = ask.first_answer(async |node| {
        let call = Call::Kept {
            etcd: Pace::access(node),
            prefix: Pace::prefix(&ask.world.run),
            node: node.name.clone(),
        };
        match node.agent().ask(call, READ).await {
            Ok(CallResult::Kept { kept }) => Ok(kept),
            Ok(other) => Err(format!("{}: {other:?}", node.name)),
            Err(e) => Err(e.to_string()),
        }
    });
    let kept = kept.await;
    // these reads are part of the clients' history
    for read in kept.iter().flat_map(|kept| &kept.registers) {
        ask.world
            .events
            .publish(Event::Called { call: read.clone() });
    }
    ask.publish(Evidence::Kept { kept });
}

/// The result.
pub(super) fn of<'a>(seen: &Seen<'a>) -> Option<&'a Result<Kept, String>> {
    seen.last(|evidence| {
        if let Evidence::Kept { kept } = evidence {
            Some(kept)
        } else {
            None
        }
    })
}
