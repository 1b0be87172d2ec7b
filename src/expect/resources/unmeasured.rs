//! Nodes whose resource use should have been measured, and was not, or not all the time.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::event::upstream::etcd::metric;
use crate::event::{EtcdMetrics, MemberId, MemberMilestone};
use crate::expect::Component;
use crate::state::{ClusterState, Measure, MemberHistory, NodeState};
use crate::sys::clock::Stamp;
use crate::sys::time_range::TimeRange;

/// What has run for this long has been measured: that happens once a second.
const TIME_TO_FIRST_MEASUREMENT: Duration = Duration::from_secs(2);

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
            Self::Lost(reason) => write!(f, "was not measured until the end: {reason}"),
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
    pub(super) component: Component,
    pub(super) measure: Measure,
    pub(super) range: TimeRange,
    /// Whether values from before that time are needed too.
    pub(super) needs_earlier: bool,
}

impl Coverage<'_> {
    /// The nodes whose amounts are unknown. Nodes that the workflow has removed or keeps down are not among them.
    pub(super) fn unmeasured_nodes(&self) -> BTreeMap<String, Unmeasured> {
        let mut unmeasured = BTreeMap::new();
        for (name, node) in &self.state.nodes {
            if node.is_removed || self.is_held_down(name) {
                continue;
            }
            if let Some(reason) = self.check_node(name, node) {
                unmeasured.insert(name.clone(), reason);
            }
        }
        unmeasured
    }

    fn is_held_down(&self, name: &str) -> bool {
        self.state
            .downtimes
            .iter()
            .any(|down| down.node == name && down.released.is_none())
    }

    fn check_node(&self, name: &str, node: &NodeState) -> Option<Unmeasured> {
        if let Some(metric) = self.missing_metric(name, node) {
            return Some(Unmeasured::NoMetric(metric));
        }
        if !self.should_run(name, node) {
            return None;
        }
        if let Some(reason) = self.state.lost_reason(name) {
            return Some(Unmeasured::Lost(reason.to_owned()));
        }
        if !self.has_value(name, self.component, self.measure) {
            return Some(Unmeasured::NoValue);
        }

        if self.needs_earlier && !self.has_earlier_value(name) && self.ran_before(name, node) {
            return Some(Unmeasured::NoEarlierValue);
        }
        None
    }

    /// Whether the component runs on the node, as far as that is known.
    fn should_run(&self, name: &str, node: &NodeState) -> bool {
        let is_observed = node.has_member
            || self.state.lost_reason(name).is_some()
            || self.was_ever_measured(name, Component::Node);

        match self.component {
            Component::Node => is_observed,
            Component::Etcd => self
                .state
                .last_sample(name)
                .is_some_and(|sample| sample.status.is_some()),
            Component::KubeApiserver if !node.has_member => false,
            component if self.has_value(name, component, Measure::Cpu) => true,
            component => {
                // If the node is measured, and the component only was, then its process has ended.
                let has_ended = self.was_ever_measured(name, component)
                    && self.has_value(name, Component::Node, Measure::Cpu);
                is_observed && joined_at(node).is_some() && !has_ended
            }
        }
    }

    fn was_ever_measured(&self, name: &str, component: Component) -> bool {
        self.state
            .measurements
            .latest_usage(name)
            .any(|(measured, _)| measured == component.as_str())
    }

    fn has_value(&self, name: &str, component: Component, measure: Measure) -> bool {
        let TimeRange { start, end } = self.range;
        let values =
            self.state
                .measurements
                .amounts_between(component.as_str(), measure, start, end);
        values.contains_key(name)
    }

    fn has_earlier_value(&self, name: &str) -> bool {
        let measures = &self.state.measurements;
        let values =
            measures.values_before(self.component.as_str(), self.measure, self.range.start);
        values.contains_key(name)
    }

    fn ran_before(&self, name: &str, node: &NodeState) -> bool {
        let member_started = self
            .state
            .milestones_on_node(name)
            .and_then(|moments| moments.get(&MemberMilestone::Started))
            .map(|started| started.time);
        let since = match self.component {
            Component::Etcd => member_started,
            _ => joined_at(node).or(member_started),
        };
        since.is_some_and(|since| since.after(TIME_TO_FIRST_MEASUREMENT) < self.range.start)
    }

    /// A metric that the node's member must have, and that reads as nothing.
    fn missing_metric(&self, name: &str, node: &NodeState) -> Option<&'static str> {
        let (Component::Etcd, Some((read_at, metrics))) = (self.component, &node.metrics) else {
            return None;
        };
        if *read_at < self.range.start && !self.should_run(name, node) {
            return None;
        }

        match self.measure {
            Measure::DbSize if metrics.db_size == 0 => Some(metric::DB_SIZE),
            Measure::FsyncP99 if metrics.fsync_p99.is_none() => Some(metric::FSYNC),
            Measure::PeerBytes if metrics.peer_sent_bytes == 0 && self.has_peer(name, metrics) => {
                Some(metric::PEER_SENT)
            }
            Measure::PeerBytes
                if metrics.peer_received_bytes == 0 && self.has_peer(name, metrics) =>
            {
                Some(metric::PEER_RECEIVED)
            }
            _ => None,
        }
    }

    /// Whether the node's member talks to another one. etcd only creates the counters of peers then.
    fn has_peer(&self, name: &str, metrics: &EtcdMetrics) -> bool {
        let running_members = self
            .state
            .members
            .values()
            .filter(|member| is_running(member))
            .count();
        let knows_leader = self
            .state
            .last_status(name)
            .is_some_and(|status| status.leader != MemberId(0));

        !metrics.active_peers.is_empty() || (running_members > 1 && knows_leader)
    }
}

fn is_running(member: &MemberHistory) -> bool {
    member.observation_of(MemberMilestone::Started).is_some()
        && member.observation_of(MemberMilestone::Removed).is_none()
}

/// When kubeadm made the node a part of the cluster, unless it was reset since.
fn joined_at(node: &NodeState) -> Option<Stamp> {
    let run = node
        .kubeadm_runs
        .iter()
        .rfind(|run| matches!(run.command.as_str(), "init" | "join" | "reset"))?;

    if run.passed() && run.command != "reset" {
        run.ended
    } else {
        None
    }
}
