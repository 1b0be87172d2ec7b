//! Nodes whose resource use should have been measured, and was not, or not all the time.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::expect::Component;
use joinder_model::event::upstream::etcd::metric;
use joinder_model::event::{EtcdMetrics, MemberMilestone, MemberStatus};
use joinder_model::state::{ClusterState, Measure, MemberHistory, NodeState};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// What has run for this long has been measured: that happens once a second.
const TIME_TO_FIRST_MEASUREMENT: Duration = Duration::from_secs(2);

/// Why a node's amount is unknown. What was measured of it is only a lower bound.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Unmeasured {
    /// joinder lost its connection to the node, for this reason.
    ConnectionLost(String),
    /// etcd has no metric with this name.
    NoMetric(&'static str),
    /// The component runs, but there is no value.
    NoValue,
    /// The last value is from before the end of the step, and nothing shows that the component has ended.
    NoFreshValue,
    /// The component ran before the task, but there is no value from then.
    NoEarlierValue,
}

impl fmt::Display for Unmeasured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ConnectionLost(reason) => write!(f, "was not measured until the end: {reason}"),
            Self::NoMetric(name) => write!(
                f,
                "was not measured: its etcd does not report the metric {name}"
            ),
            Self::NoValue => f.write_str("was not measured"),
            Self::NoFreshValue => f.write_str("was not measured after the step"),
            Self::NoEarlierValue => f.write_str("was not measured before the step"),
        }
    }
}

/// One measure of one component over a time.
pub(super) struct MeasurementQuery<'a> {
    pub(super) state: &'a ClusterState,
    pub(super) component: Component,
    pub(super) measure: Measure,
    pub(super) range: TimeRange,
    pub(super) step_ended: Stamp,
    /// Whether values from before that time are needed too.
    pub(super) needs_earlier_values: bool,
}

impl MeasurementQuery<'_> {
    /// Returns what was measured on each node within the query's time range.
    pub(super) fn values_by_node(&self) -> BTreeMap<String, u64> {
        let recorded = &self.state.measurements;
        recorded.amounts_between(self.component.as_str(), self.measure, self.range)
    }

    /// Returns each node's last value from before the query's time range.
    pub(super) fn earlier_values_by_node(&self) -> BTreeMap<String, u64> {
        let recorded = &self.state.measurements;
        recorded.values_before(self.component.as_str(), self.measure, self.range.start)
    }

    /// Returns the nodes for which the measurement should exist and is missing or incomplete, each
    /// with the reason. Nodes that the workflow has removed or keeps down are left out.
    pub(super) fn unmeasured_nodes(&self) -> BTreeMap<String, Unmeasured> {
        let mut unmeasured = BTreeMap::new();
        for (node_name, node) in &self.state.nodes {
            if node.is_removed || self.state.is_kept_down(node_name) {
                continue;
            }
            if let Some(reason) = self.reason_if_unmeasured(node_name, node) {
                unmeasured.insert(node_name.clone(), reason);
            }
        }
        unmeasured
    }

    /// Whether a node that joinder can reach has yet to send a sample from after the step. That includes nodes that are
    /// kept down, because a member that is only disconnected still runs.
    pub(super) fn awaits_fresh_sample(&self) -> bool {
        self.state.nodes.iter().any(|(node_name, node)| {
            let is_reachable = !node.is_removed && self.state.lost_reason(node_name).is_none();
            is_reachable && self.is_stale(node_name)
        })
    }

    /// Returns why the measurement is missing or incomplete for this node, or `None` if nothing is missing.
    fn reason_if_unmeasured(&self, node_name: &str, node: &NodeState) -> Option<Unmeasured> {
        // This comes first because it also applies to an etcd that has stopped during the time range.
        if let Some(metric) = self.missing_metric(node_name, node) {
            return Some(Unmeasured::NoMetric(metric));
        }
        // Where the component does not run, there is nothing to measure.
        if self.is_expected_to_run(node_name, node)
            && let Some(reason) = self.reason_if_value_is_missing(node_name, node)
        {
            return Some(reason);
        }
        // An etcd that does not answer may still run, so this also applies where it is not expected to.
        self.is_stale(node_name).then_some(Unmeasured::NoFreshValue)
    }

    /// Returns why a value is missing on a node that runs the component.
    fn reason_if_value_is_missing(&self, node_name: &str, node: &NodeState) -> Option<Unmeasured> {
        if let Some(reason) = self.state.lost_reason(node_name) {
            return Some(Unmeasured::ConnectionLost(reason.to_owned()));
        }
        if !self.has_value(node_name, self.component, self.measure) {
            return Some(Unmeasured::NoValue);
        }

        // Bounds such as `max: 150%` refer to the value before the task, which should exist if the component ran
        // then.
        let should_have_earlier_value =
            self.needs_earlier_values && self.ran_before(node_name, node);
        if should_have_earlier_value && !self.has_earlier_value(node_name) {
            return Some(Unmeasured::NoEarlierValue);
        }
        None
    }

    /// Whether the node has a value that may lack the last part of the step.
    fn is_stale(&self, node_name: &str) -> bool {
        // A process that has ended uses nothing more. A node's own sample is published after those of its components, so
        // none of them is still to come.
        let has_ended = self.has_fresh_sample(node_name, Component::Node, Measure::Cpu)
            && !self.has_fresh_sample(node_name, self.component, Measure::Cpu);

        self.has_value(node_name, self.component, self.measure)
            && !self.has_fresh_sample(node_name, self.component, self.measure)
            && !has_ended
    }

    /// Whether the query's time range has a sample that was taken after the step.
    fn has_fresh_sample(&self, node_name: &str, component: Component, measure: Measure) -> bool {
        let after_step = TimeRange::new(self.step_ended, self.range.end);
        let recorded = &self.state.measurements;
        recorded.has_sample_in(node_name, component.as_str(), measure, after_step)
    }

    /// Whether the component should be running on this node, as far as the events show, so that
    /// there should be measurements of it.
    fn is_expected_to_run(&self, node_name: &str, node: &NodeState) -> bool {
        match self.component {
            Component::Node => self.has_resource_monitor(node_name, node),
            Component::Etcd => {
                // etcd runs if it has answered joinder's last request for its status.
                let last_sample = self.state.last_sample(node_name);
                last_sample.is_some_and(|sample| sample.status.is_some())
            }
            // Only control planes, which are the nodes with an etcd member, have an API server.
            Component::KubeApiserver => {
                node.has_member && self.should_kubernetes_process_run(node_name, node)
            }
            Component::Kubelet | Component::Kubeadm => {
                self.should_kubernetes_process_run(node_name, node)
            }
        }
    }

    /// Whether joinder measures this node. It does on all control planes. Of another node, a
    /// measurement or a lost connection shows that it did.
    fn has_resource_monitor(&self, node_name: &str, node: &NodeState) -> bool {
        node.has_member
            || self.state.lost_reason(node_name).is_some()
            || self.was_ever_measured(node_name, Component::Node)
    }

    /// Whether the process that the query is about, such as the kubelet, should be running on this node. It should if
    /// it was measured in the query's time range. Otherwise it should on a monitored node that has joined the
    /// cluster, unless it has ended.
    fn should_kubernetes_process_run(&self, node_name: &str, node: &NodeState) -> bool {
        if self.was_measured_in_range(node_name, self.component) {
            return true;
        }

        let has_joined = joined_at(node).is_some();
        self.has_resource_monitor(node_name, node)
            && has_joined
            && !self.has_process_ended(node_name)
    }

    /// Whether the process that the query is about has ended: joinder once measured it, but in the query's time range
    /// only the node as a whole.
    fn has_process_ended(&self, node_name: &str) -> bool {
        self.was_ever_measured(node_name, self.component)
            && !self.was_measured_in_range(node_name, self.component)
            && self.was_measured_in_range(node_name, Component::Node)
    }

    /// Whether the component was measured on this node within the query's time range. Every
    /// measurement includes the CPU time.
    fn was_measured_in_range(&self, node_name: &str, component: Component) -> bool {
        self.has_value(node_name, component, Measure::Cpu)
    }

    fn was_ever_measured(&self, node_name: &str, component: Component) -> bool {
        self.state
            .measurements
            .latest_usage(node_name)
            .any(|(measured, _)| measured == component.as_str())
    }

    /// Whether this measure of this component was taken on the node within the query's time range.
    fn has_value(&self, node_name: &str, component: Component, measure: Measure) -> bool {
        let recorded = &self.state.measurements;
        recorded.has_sample_in(node_name, component.as_str(), measure, self.range)
    }

    fn has_earlier_value(&self, node_name: &str) -> bool {
        self.earlier_values_by_node().contains_key(node_name)
    }

    /// Whether the component had been running on this node for long enough before the query's time
    /// range that it should have been measured then.
    fn ran_before(&self, node_name: &str, node: &NodeState) -> bool {
        let member_started = member_started_at(self.state, node_name);
        let running_since = match self.component {
            Component::Etcd => member_started,
            _ => joined_at(node).or(member_started),
        };
        running_since.is_some_and(|since| since.after(TIME_TO_FIRST_MEASUREMENT) < self.range.start)
    }

    /// If the query's measure comes from a Prometheus metric that this node's etcd does not report, returns the name
    /// of that metric.
    fn missing_metric(&self, node_name: &str, node: &NodeState) -> Option<&'static str> {
        if self.component != Component::Etcd {
            return None;
        }
        let metrics = self.relevant_metrics(node_name, node)?;

        // A size or a byte counter that etcd does not report is recorded as zero.
        match self.measure {
            Measure::DbSize if metrics.db_size == 0 => Some(metric::DB_SIZE),
            Measure::FsyncP99 if metrics.fsync_p99.is_none() => Some(metric::FSYNC),
            // etcd only creates these counters once it talks to a peer.
            Measure::PeerBytes if self.has_peer(node_name, metrics) => {
                if metrics.peer_sent_bytes == 0 {
                    Some(metric::PEER_SENT)
                } else if metrics.peer_received_bytes == 0 {
                    Some(metric::PEER_RECEIVED)
                } else {
                    None
                }
            }
            _ => None,
        }
    }

    /// Returns the latest metrics of the node's etcd, unless that etcd had stopped before the query's time range.
    fn relevant_metrics<'n>(
        &self,
        node_name: &str,
        node: &'n NodeState,
    ) -> Option<&'n EtcdMetrics> {
        let reading = node.metrics.as_ref()?;
        let has_stopped_earlier =
            reading.read_at < self.range.start && !self.is_expected_to_run(node_name, node);
        if has_stopped_earlier {
            None
        } else {
            Some(&reading.values)
        }
    }

    /// Whether the node's member talks to another one: its metrics show an active peer, or it knows
    /// the leader of a cluster with several running members.
    fn has_peer(&self, node_name: &str, metrics: &EtcdMetrics) -> bool {
        let running_members = self
            .state
            .members
            .values()
            .filter(|member| is_running(member))
            .count();
        let knows_leader = self
            .state
            .last_status(node_name)
            .is_some_and(MemberStatus::knows_leader);

        !metrics.active_peers.is_empty() || (running_members > 1 && knows_leader)
    }
}

fn is_running(member: &MemberHistory) -> bool {
    member.has_reached(MemberMilestone::Started) && !member.has_reached(MemberMilestone::Removed)
}

fn member_started_at(state: &ClusterState, node: &str) -> Option<Stamp> {
    let started = state
        .milestones_on_node(node)?
        .get(&MemberMilestone::Started)?;
    Some(started.time)
}

/// Returns when the node's `kubeadm init` or `kubeadm join` ended. Returns `None` if its last such
/// command failed or is still running, or if it was reset since.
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
