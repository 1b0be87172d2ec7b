//! Do all voters hold the same data? Publishes their hashes at one revision; an invariant compares them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::join_all;

use crate::node::Node;
use joinder_agent::{Call, CallResult};
use joinder_model::event::{Event, Notice};
use joinder_model::state::Bus;
use joinder_system::clock::Stamp;
use joinder_system::lock;

const HASH_TIMEOUT: Duration = Duration::from_secs(4);

/// The observed nodes, by name.
pub(super) type SharedNodes = Arc<Mutex<BTreeMap<String, Arc<Node>>>>;

/// The hash of a member's data between two revisions.
struct DataHash {
    revision: u64,
    compacted_revision: u64,
    hash: u32,
}

/// Asks a member for the hash at whichever revision it has reached.
const NEWEST_REVISION: Option<u64> = None;

/// Whether the hashes of the voters' data have shown a difference.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Comparison {
    /// Also if there were no two hashes to compare.
    NoDifference,
    Different,
}

/// Publishes the hash of each voter's data, all at the same revision, so that a later check can tell whether they hold the same data.
///
/// Voters that currently do not answer are not asked, because waiting for their timeouts would delay the caller.
pub(super) async fn publish_hashes(nodes: &SharedNodes, events: &Bus) {
    let (has_learner, answering_voters) = events.read_state(|state| {
        let cluster = &state.cluster;
        (cluster.has_learner(), cluster.answering_voter_nodes())
    });
    // a learner has no hash, and hashing would make the others read their whole store during its join
    if has_learner {
        return;
    }

    let comparison = publish_and_compare(nodes, &answering_voters, events).await;

    // Hashes also differ if etcd compacts its history between the requests. So the later check only counts a difference
    // that a second round confirms.
    if comparison == Comparison::Different {
        publish_and_compare(nodes, &answering_voters, events).await;
    }
}

/// Fetches and publishes a hash of the data of each of these etcd voters, and compares the hashes.
///
/// Only hashes of the same revision can be compared. So the voters are asked in turn until one gives its newest hash, and
/// the remaining ones are then asked for their hashes at that revision.
async fn publish_and_compare(
    nodes: &SharedNodes,
    voter_names: &BTreeSet<String>,
    events: &Bus,
) -> Comparison {
    let voters: Vec<Arc<Node>> = lock(nodes)
        .values()
        .filter(|node| voter_names.contains(&node.name))
        .cloned()
        .collect();

    for (position, voter) in voters.iter().enumerate() {
        let later_voters = &voters[position + 1..];
        // A comparison needs at least two hashes.
        if later_voters.is_empty() {
            break;
        }

        if let Some(reference) = fetch_hash(voter, NEWEST_REVISION, events).await {
            return compare_with(&reference, later_voters, events).await;
        }
    }
    // there were no two hashes to compare
    Comparison::NoDifference
}

/// Fetches and publishes the hashes of these voters' data at the revision of `reference`, in parallel, and compares them with it. Voters
/// that give no hash are ignored.
async fn compare_with(reference: &DataHash, voters: &[Arc<Node>], events: &Bus) -> Comparison {
    let requests = voters
        .iter()
        .map(|voter| fetch_hash(voter, Some(reference.revision), events));
    let replies: Vec<Option<DataHash>> = join_all(requests).await;

    for other in replies.into_iter().flatten() {
        // a hash covers the revisions since the last compaction, so equal data has different hashes after different compactions
        let is_comparable = other.compacted_revision == reference.compacted_revision;
        if is_comparable && other.hash != reference.hash {
            return Comparison::Different;
        }
    }
    Comparison::NoDifference
}

/// Asks the node's etcd member for the hash of its data at `revision`, or at its newest revision, and publishes the
/// hash or the error.
///
/// Returns `None` after an error, and for a learner, which has no hash.
async fn fetch_hash(node: &Node, revision: Option<u64>, events: &Bus) -> Option<DataHash> {
    let call = Call::DataHash {
        etcd: node.etcd_access(),
        revision,
    };

    match node.agent().request(call, HASH_TIMEOUT).await {
        Ok(CallResult::Notice { time, notice }) => {
            // the agent sends the hash as a `Notice`, its type for observations
            let hash = DataHash::from_notice(&notice)?;
            publish_notice(node, time, notice, events);
            Some(hash)
        }
        Ok(_reply_without_hash) => None,
        Err(error) => {
            let reason = error.to_string();
            publish_notice(node, Stamp::now(), Notice::NoDataHash { reason }, events);
            None
        }
    }
}

pub(super) fn publish_notice(node: &Node, observed_at: Stamp, notice: Notice, events: &Bus) {
    events.publish(Event::Noticed {
        node: node.name.clone(),
        observed_at,
        notice,
    });
}

impl DataHash {
    /// The hash in an agent's notice; `None` for a notice of another kind.
    fn from_notice(notice: &Notice) -> Option<Self> {
        match *notice {
            Notice::DataHash {
                revision,
                compact_revision,
                hash,
                ..
            } => Some(Self {
                revision,
                compacted_revision: compact_revision,
                hash,
            }),
            _ => None,
        }
    }
}
