//! Do all voters hold the same data? Publishes their hashes at one revision; an invariant compares them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::join_all;

use crate::agent::{Call, CallResult};
use crate::cluster::node::Node;
use crate::event::{Event, Notice};
use crate::state::Bus;
use crate::sys::clock::Stamp;
use crate::sys::lock;

/// Timeout of one member's answer.
const ASK: Duration = Duration::from_secs(4);

/// The observed nodes, by name.
pub(super) type Watched = Arc<Mutex<BTreeMap<String, Arc<Node>>>>;

/// Asks each answering member for its hash at the newest revision of the first one. If they differ, asks once more: a compaction
/// explains one difference, but not two. Other members are not asked, since their timeouts would delay the next task. Not while there is a
/// learner: it has no hash to compare, and computing hashes reads the whole store of the others.
pub(super) async fn compare(nodes: &Watched, events: &Bus) {
    let (learning, answering) =
        events.state(|state| (state.cluster.learning(), state.cluster.answering()));
    if !learning && !round(nodes, &answering, events).await {
        round(nodes, &answering, events).await;
    }
}

/// Are the hashes equal, as far as can be seen?
async fn round(nodes: &Watched, answering: &BTreeSet<String>, events: &Bus) -> bool {
    let mut nodes: Vec<Arc<Node>> = lock(nodes)
        .values()
        .filter(|node| answering.contains(&node.name))
        .cloned()
        .collect();
    // a single hash has nothing to be compared with
    let mut first = None;
    while first.is_none() && nodes.len() > 1 {
        first = ask(&nodes.remove(0), None, events).await;
    }
    let Some((revision, compacted, hash)) = first else {
        return true;
    };
    let others = join_all(nodes.iter().map(|node| ask(node, Some(revision), events))).await;
    let hashes: BTreeSet<u32> = others
        .into_iter()
        .flatten()
        .filter(|other| other.1 == compacted)
        .map(|other| other.2)
        .chain([hash])
        .collect();
    hashes.len() == 1
}

/// One member's revision, compacted revision and hash; `None` from a learner, or without an answer.
async fn ask(node: &Node, revision: Option<u64>, events: &Bus) -> Option<(u64, u64, u32)> {
    let (seen, notice) = match node
        .agent()
        .ask(
            Call::DataHash {
                etcd: node.etcd(),
                revision,
            },
            ASK,
        )
        .await
    {
        Ok(CallResult::Noticed { seen, notice }) => (seen, notice),
        Ok(_) => return None,
        Err(e) => {
            let notice = Notice::NoDataHash { why: e.to_string() };
            events.publish(Event::Noticed {
                node: node.name.clone(),
                seen: Stamp::now(),
                notice,
            });
            return None;
        }
    };
    let Notice::DataHash {
        revision,
        compacted,
        hash,
        ..
    } = notice
    else {
        return None;
    };
    events.publish(Event::Noticed {
        node: node.name.clone(),
        seen,
        notice,
    });
    Some((revision, compacted, hash))
}
