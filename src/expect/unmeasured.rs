//! Nodes whose resource use should have been measured, and was not, or not all the time.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::event::upstream::etcd::metric;
use crate::event::{EtcdMetrics, MemberId, Moment};
use crate::state::{ClusterState, Life, Measure, NodeState};
use crate::sys::clock::Stamp;

/// What has run for this long has been measured: that happens once a second.
const FIRST_MEASUREMENT: Duration = Duration::from_secs(2);

/// Why a node's amount is unknown. What was measured of it is only a lower bound.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Unmeasured {
    /// joinder lost its connection to the node, for this reason.
    Lost(String),
    /// etcd has no metric with this name.
    NoMetric(&'static str),
    /// The component runs, but there is no value.
    NoValue,
    /// The component ran before the task, but there is no value from then.
    NoEarlierValue,
}

impl fmt::Display for Unmeasured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lost(why) => write!(f, "was not measured until the end: {why}"),
            Self::NoMetric(name) => write!(
                f,
                "was not measured: its etcd does not report the metric {name}"
            ),
            Self::NoValue => f.write_str("was not measured"),
            Self::NoEarlierValue => f.write_str("was not measured before the step"),
        }
    }
}

/// One measure of one component over a time.
pub(super) struct Coverage<'a> {
    pub(super) state: &'a ClusterState,
    pub(super) component: &'a str,
    pub(super) measure: Measure,
    pub(super) from: Stamp,
    pub(super) to: Stamp,
    /// Whether values from before that time are needed too.
    pub(super) needs_earlier: bool,
}

impl Coverage<'_> {
    /// The nodes whose amounts are unknown. Nodes that the workflow has removed or keeps down are not among them.
    pub(super) fn unmeasured_nodes(&self) -> BTreeMap<String, Unmeasured> {
        let is_kept_down = |name: &str| {
            self.state
                .downs
                .iter()
                .any(|down| down.node == name && down.told_back.is_none())
        };
        let nodes = self
            .state
            .nodes
            .iter()
            .filter(|(name, node)| !node.gone && !is_kept_down(name));

        nodes
            .filter_map(|(name, node)| Some((name.clone(), self.check_node(name, node)?)))
            .collect()
    }

    fn check_node(&self, name: &str, node: &NodeState) -> Option<Unmeasured> {
        if let Some(metric) = self.missing_metric(name, node) {
            return Some(Unmeasured::NoMetric(metric));
        }
        if !self.should_run(name, node) {
            return None;
        }
        if let Some(why) = self.state.lost(name) {
            return Some(Unmeasured::Lost(why.to_owned()));
        }
        if !self.has_value(name, self.component, self.measure) {
            return Some(Unmeasured::NoValue);
        }

        let earlier = self
            .state
            .measures
            .before(self.component, self.measure, self.from);
        let lacks_earlier =
            self.needs_earlier && !earlier.contains_key(name) && self.ran_before(name, node);
        lacks_earlier.then_some(Unmeasured::NoEarlierValue)
    }

    /// Whether the component runs on the node, as far as that is known.
    fn should_run(&self, name: &str, node: &NodeState) -> bool {
        let was_ever_measured = |component| {
            self.state
                .measures
                .latest(name)
                .any(|(other, _)| other == component)
        };
        let is_observed =
            node.has_member || self.state.lost(name).is_some() || was_ever_measured("node");

        match self.component {
            "node" => is_observed,
            "etcd" => self
                .state
                .last(name)
                .is_some_and(|sample| sample.status.is_some()),
            "kube-apiserver" if !node.has_member => false,
            component if self.has_value(name, component, Measure::Cpu) => true,
            component => {
                // if the node is measured, and the component only was, then its process has ended
                let has_ended =
                    was_ever_measured(component) && self.has_value(name, "node", Measure::Cpu);
                is_observed && joined_at(node).is_some() && !has_ended
            }
        }
    }

    fn has_value(&self, name: &str, component: &str, measure: Measure) -> bool {
        self.state
            .measures
            .of(component, measure, self.from, self.to)
            .contains_key(name)
    }

    fn ran_before(&self, name: &str, node: &NodeState) -> bool {
        let member_started = self
            .state
            .moments(name)
            .and_then(|moments| moments.get(&Moment::Started))
            .map(|sight| sight.at);
        let since = match self.component {
            "etcd" => member_started,
            _ => joined_at(node).or(member_started),
        };
        since.is_some_and(|since| since.after(FIRST_MEASUREMENT) < self.from)
    }

    /// A metric that the node's member must have, and that reads as nothing.
    fn missing_metric(&self, name: &str, node: &NodeState) -> Option<&'static str> {
        let (seen, metrics) = node.metrics.as_ref().filter(|_| self.component == "etcd")?;
        if *seen < self.from && !self.should_run(name, node) {
            return None;
        }

        match self.measure {
            Measure::DbSize if metrics.db_size == 0 => Some(metric::DB_SIZE),
            Measure::FsyncP99 if metrics.fsync_p99.is_none() => Some(metric::FSYNC),
            Measure::PeerBytes if metrics.peer_sent == 0 && self.has_peer(name, metrics) => {
                Some(metric::PEER_SENT)
            }
            Measure::PeerBytes if metrics.peer_received == 0 && self.has_peer(name, metrics) => {
                Some(metric::PEER_RECEIVED)
            }
            _ => None,
        }
    }

    /// Whether the node's member talks to another one. etcd only creates the counters of peers then.
    fn has_peer(&self, name: &str, metrics: &EtcdMetrics) -> bool {
        let is_running = |life: &&Life| {
            life.sight(Moment::Started).is_some() && life.sight(Moment::Removed).is_none()
        };
        let running = self.state.lives.values().filter(is_running).count();
        let knows_leader = self
            .state
            .last_status(name)
            .is_some_and(|status| status.leader != MemberId(0));

        !metrics.active_peers.is_empty() || running > 1 && knows_leader
    }
}

/// When kubeadm made the node a part of the cluster, unless it was reset since.
fn joined_at(node: &NodeState) -> Option<Stamp> {
    let run = node
        .kubeadm
        .iter()
        .rfind(|run| matches!(run.command.as_str(), "init" | "join" | "reset"))?;
    run.ended.filter(|_| run.passed() && run.command != "reset")
}
