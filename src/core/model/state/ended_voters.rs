//! A busy machine can keep a member from responding, but does not end its process.

use std::time::Duration;

use super::ClusterState;
use joinder_system::time_range::TimeRange;

/// A running process is measured once a second.
const MAX_MEASUREMENT_AGE: Duration = Duration::from_secs(5);

impl ClusterState {
    /// The nodes whose voters do not respond, and are kept down or have no process of etcd.
    pub fn voters_without_process(&self) -> Vec<String> {
        let running = |component| {
            (self.measurements).nodes_running_before(component, self.now, MAX_MEASUREMENT_AGE)
        };
        let (measured_nodes, nodes_with_etcd) = (running("node"), running("etcd"));

        let mut nodes = self.silent_voter_nodes();
        nodes.retain(|node| {
            self.is_kept_down(node)
                || (measured_nodes.contains(node) && !nodes_with_etcd.contains(node))
        });
        nodes
    }

    /// Whether too few voters still have a process for a quorum, although the workflow does not intend that.
    pub fn have_most_voters_ended(&self) -> bool {
        let ended = self.voters_without_process().len();
        ended > 0 && !self.has_quorum_without(ended) && !self.is_quorum_kept_down()
    }

    /// Whether timeouts in this time, which has just ended, can be the machine's fault.
    pub fn can_overload_explain(&self, time: TimeRange) -> bool {
        self.measurements.starvation.is_severe_during(time) && !self.have_most_voters_ended()
    }
}
