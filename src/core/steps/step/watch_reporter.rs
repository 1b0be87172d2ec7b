//! Tells an installer's author what joinder adds to kubeadm's commands, and when a reset has cost etcd its quorum.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use joinder_agent::kubeadm_watch::AddedFlag;
use joinder_model::event::Event;
use joinder_model::event::failure::InstallerMistake;
use joinder_model::state::{Bus, ClusterState};
use joinder_system::lock;

/// A leader without a quorum steps down after two election timeouts.
const STEP_DOWN_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// One for all nodes of a watched command, so that it says each thing once.
pub(super) struct WatchReporter {
    events: Bus,
    reported_flags: Mutex<BTreeSet<AddedFlag>>,
    pub(super) quorum_lost: CancellationToken,
}

impl WatchReporter {
    pub(super) fn new(events: Bus) -> Self {
        Self {
            events,
            reported_flags: Mutex::default(),
            quorum_lost: CancellationToken::new(),
        }
    }

    pub(super) fn report_added_flags(&self, flags: &[AddedFlag]) {
        for flag in flags {
            if lock(&self.reported_flags).insert(*flag) {
                self.events.note(format!(
                    "joinder adds {} to kubeadm, {}",
                    flag.to_argument(),
                    flag.reason()
                ));
            }
        }
    }

    /// Returns at once if the reset has removed the node's member, or if it had no voter.
    pub(super) async fn check_quorum_after_reset(&self, node: &str, stop: &CancellationToken) {
        let deadline = Instant::now() + STEP_DOWN_TIMEOUT;
        while Instant::now() < deadline && !stop.is_cancelled() && !self.quorum_lost.is_cancelled()
        {
            match self
                .events
                .read_state(|state| judge_quorum_without(node, &state.cluster))
            {
                Quorum::Unaffected => return,
                Quorum::Undecided => sleep(POLL_INTERVAL).await,
                Quorum::Lost => {
                    self.events.publish(Event::InstallerErred {
                        node: node.to_owned(),
                        mistake: InstallerMistake::ResetTookQuorum,
                    });
                    self.quorum_lost.cancel();
                }
            }
        }
    }
}

enum Quorum {
    Unaffected,
    Undecided,
    Lost,
}

fn judge_quorum_without(wiped_node: &str, cluster: &ClusterState) -> Quorum {
    let voters = cluster.voter_nodes();
    let mut survivors = cluster.answering_voter_nodes();
    survivors.remove(wiped_node);
    if !voters.contains(wiped_node) || voters.len() == 1 || survivors.len() * 2 > voters.len() {
        return Quorum::Unaffected;
    }

    // A survivor must confirm it: the samples may lag behind a removal, or the installer may be taking the whole cluster apart.
    let mut statuses = survivors
        .iter()
        .filter_map(|node| cluster.last_status(node));
    if statuses.any(|status| status.leader.is_none()) {
        Quorum::Lost
    } else {
        Quorum::Undecided
    }
}
