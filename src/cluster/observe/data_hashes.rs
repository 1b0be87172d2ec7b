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

const HASH_TIMEOUT: Duration = Duration::from_secs(4);

/// The observed nodes, by name.
pub(super) type SharedNodes = Arc<Mutex<BTreeMap<String, Arc<Node>>>>;

/// The hash of a member's data between two revisions.
struct DataHash {
    revision: u64,
    compacted_revision: u64,
    hash: u32,
}

/// Asks each answering member for its hash at the newest revision of the first one. Other members are not asked, since their
/// timeouts would delay the next task.
pub(super) async fn compare(nodes: &SharedNodes, events: &Bus) {
    let (has_learner, answering) = events.read_state(|state| {
        (
            state.cluster.has_learner(),
            state.cluster.answering_voter_nodes(),
        )
    });
    // a learner has no hash to compare, and computing hashes reads the whole store of the others
    if has_learner {
        return;
    }

    let are_equal = compare_once(nodes, &answering, events).await;
    // a compaction explains one difference, but not two
    if !are_equal {
        compare_once(nodes, &answering, events).await;
    }
}

/// Returns `false` only if two comparable hashes differ.
async fn compare_once(nodes: &SharedNodes, answering: &BTreeSet<String>, events: &Bus) -> bool {
    let mut remaining: Vec<Arc<Node>> = lock(nodes)
        .values()
        .filter(|node| answering.contains(&node.name))
        .cloned()
        .collect();

    let reference = loop {
        // a single hash has nothing to be compared with
        if remaining.len() < 2 {
            return true;
        }
        let node = remaining.remove(0);
        if let Some(hash) = fetch_hash(&node, None, events).await {
            break hash;
        }
    };

    let requests = remaining
        .iter()
        .map(|node| fetch_hash(node, Some(reference.revision), events));
    let others = join_all(requests).await;
    others
        .into_iter()
        .flatten()
        .filter(|other| other.compacted_revision == reference.compacted_revision)
        .all(|other| other.hash == reference.hash)
}

/// Asks one member for its hash, and publishes the hash or the error. `None` from a learner, or without an answer.
async fn fetch_hash(node: &Node, revision: Option<u64>, events: &Bus) -> Option<DataHash> {
    let call = Call::DataHash {
        etcd: node.etcd_access(),
        revision,
    };

    match node.agent().request(call, HASH_TIMEOUT).await {
        Ok(CallResult::Notice { time: seen, notice }) => {
            let hash = DataHash::from_notice(&notice)?;
            events.publish(Event::Noticed {
                node: node.name.clone(),
                observed_at: seen,
                notice,
            });
            Some(hash)
        }
        Ok(_) => None,
        Err(error) => {
            events.publish(Event::Noticed {
                node: node.name.clone(),
                observed_at: Stamp::now(),
                notice: Notice::NoDataHash {
                    reason: error.to_string(),
                },
            });
            None
        }
    }
}

impl DataHash {
    fn from_notice(notice: &Notice) -> Option<Self> {
        match *notice {
            Notice::DataHash {
                revision,
                compact_revision: compacted,
                hash,
                ..
            } => Some(Self {
                revision,
                compacted_revision: compacted,
                hash,
            }),
            _ => None,
        }
    }
}
