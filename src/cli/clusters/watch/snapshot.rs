//! From the cluster's state to what is shown. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use joinder_cluster::TrackedNode;
use joinder_model::event::{self, MemberId, MemberMilestone, MemberStatus};
use joinder_model::state::ClusterState;
use joinder_report::{ClusterSnapshot, ComponentUsage, NodeSnapshot, NodeStatus, SlotSnapshot};
use joinder_system::clock::{Stamp, human_duration, to_millis};

/// Samples arrive at least once a second; older ones are out of date.
const MAX_SAMPLE_AGE: Duration = Duration::from_secs(3);

/// Builds what `joinder watch` shows at the time `now`, from the tracked containers (`nodes`) and the samples of etcd in `state`.
pub(super) fn take_snapshot(
    cluster_name: &str,
    kubernetes: &str,
    nodes: &BTreeMap<String, TrackedNode>,
    state: &ClusterState,
    now: Stamp,
) -> ClusterSnapshot {
    let view = ClusterView::new(nodes, state, now);
    let learners = view
        .members
        .iter()
        .filter(|member| member.is_learner)
        .count();

    ClusterSnapshot {
        time: now.wall,
        cluster: cluster_name.to_owned(),
        kubernetes: kubernetes.to_owned(),
        voters: view.members.len() - learners,
        learners,
        leader: view.leader_label(),
        term: view.statuses.values().map(|status| status.term).max(),
        learner_slot: view.learner_slot(),
        alarms: view.alarms(),
        cluster_ids: view.cluster_ids(),
        nodes: view.node_rows(),
        members_without_node: view.members_without_node(),
    }
}

/// A cluster at one moment.
struct ClusterView<'a> {
    nodes: &'a BTreeMap<String, TrackedNode>,
    state: &'a ClusterState,
    now: Stamp,
    /// The newest member list.
    members: Vec<event::Member>,
    /// By the node's name; only those that are up to date.
    statuses: BTreeMap<&'a str, &'a MemberStatus>,
}

impl<'a> ClusterView<'a> {
    fn new(nodes: &'a BTreeMap<String, TrackedNode>, state: &'a ClusterState, now: Stamp) -> Self {
        let mut statuses = BTreeMap::new();
        for name in nodes.keys() {
            if let Some(status) = current_status(state, name, now) {
                statuses.insert(name.as_str(), status);
            }
        }

        let members = state.newest_member_list().cloned().unwrap_or_default();
        Self {
            nodes,
            state,
            now,
            members,
            statuses,
        }
    }

    /// Returns the ID of etcd's leader. If the members disagree, the one with the highest term is believed. Members
    /// that know no leader are ignored.
    fn leader(&self) -> Option<MemberId> {
        let most_recent = self
            .statuses
            .values()
            .filter(|status| status.knows_leader())
            .max_by_key(|status| status.term)?;
        most_recent.leader
    }

    fn leader_label(&self) -> Option<String> {
        let id = self.leader()?;
        match self.member_by_id(id) {
            Some(member) => Some(member.label()),
            None => Some(id.to_string()),
        }
    }

    fn leader_raft_index(&self) -> Option<u64> {
        let leader = self.leader()?;
        let status = self.statuses.values().find(|status| status.id == leader)?;
        Some(status.raft_index)
    }

    fn member_by_id(&self, id: MemberId) -> Option<&event::Member> {
        self.members.iter().find(|member| member.id == id)
    }

    /// The entry of the member list that belongs to this node: the one whose ID the node's etcd reports, or else the one with the
    /// node's name or address.
    fn member_on_node(&self, name: &str, tracked: &TrackedNode) -> Option<&event::Member> {
        if let Some(status) = self.statuses.get(name)
            && let Some(member) = self.member_by_id(status.id)
        {
            return Some(member);
        }

        self.members
            .iter()
            .find(|member| member.name == name || has_address_of(member, tracked))
    }

    /// The members in etcd's list that belong to no container of the cluster, such as those of deleted nodes.
    fn members_without_node(&self) -> Vec<joinder_report::MemberSnapshot> {
        let with_node: BTreeSet<MemberId> = self
            .nodes
            .iter()
            .filter_map(|(name, tracked)| self.member_on_node(name, tracked))
            .map(|member| member.id)
            .collect();

        self.members
            .iter()
            .filter(|member| !with_node.contains(&member.id))
            .map(|member| self.describe_member(member, None))
            .collect()
    }

    /// The current learner, and for how long it has been seen in the member list. `None` if there is no learner. etcd allows only
    /// one at a time, so it holds the "slot" that other joins wait for.
    fn learner_slot(&self) -> Option<SlotSnapshot> {
        let learner = self.members.iter().find(|member| member.is_learner)?;
        let history = self.state.members.get(&learner.id);
        // A member counts as `Announced` once it is in the member list.
        let first_seen =
            history.and_then(|history| history.observation_of(MemberMilestone::Announced));
        let observed_for = match first_seen {
            Some(observation) => self.now.since(observation.time),
            None => Duration::ZERO,
        };

        Some(SlotSnapshot {
            holder: learner.label(),
            started: learner.has_started(),
            observed_ms: to_millis(observed_for),
        })
    }

    fn alarms(&self) -> Vec<String> {
        let distinct: BTreeSet<&String> = self
            .statuses
            .values()
            .flat_map(|status| &status.errors)
            .collect();
        distinct.into_iter().cloned().collect()
    }

    /// The different cluster IDs that the members report. More than one means that etcd has split into several clusters.
    fn cluster_ids(&self) -> Vec<String> {
        let ids: BTreeSet<MemberId> = self
            .statuses
            .values()
            .filter_map(|status| status.cluster_id)
            .collect();
        ids.iter().map(ToString::to_string).collect()
    }

    fn node_rows(&self) -> Vec<NodeSnapshot> {
        let mut nodes: Vec<_> = self.nodes.iter().collect();
        nodes.sort_by_key(|(_name, tracked)| tracked.index);
        nodes
            .into_iter()
            .map(|(name, tracked)| self.node_row(name, tracked))
            .collect()
    }

    /// Describes one node: whether it answers, its etcd member if it has one, and its resource use.
    fn node_row(&self, name: &str, tracked: &TrackedNode) -> NodeSnapshot {
        let member = self
            .member_on_node(name, tracked)
            .map(|member| self.describe_member(member, self.status_of_member(member, name)));
        let health = self.node_health(name, tracked);

        NodeSnapshot {
            name: name.to_owned(),
            role: tracked.role.as_str().into(),
            state: health.state,
            error: health.problem,
            member,
            usage: self.resource_usage(name),
        }
    }

    /// The status that the etcd on `node` reports, unless that etcd is not `member`: it may belong to another cluster.
    fn status_of_member(&self, member: &event::Member, node: &str) -> Option<&MemberStatus> {
        let status = *self.statuses.get(node)?;
        (status.id == member.id).then_some(status)
    }

    /// Compares a member's raft index with the leader's. Returns `None` if the leader's is unknown.
    fn progress_compared_to_leader(&self, status: &MemberStatus) -> Option<Progress> {
        let leader_index = self.leader_raft_index()?;
        Some(Progress {
            lag: leader_index.saturating_sub(status.raft_index),
            sync_percent: sync_percent(status.raft_index, leader_index),
        })
    }

    /// Describes an entry of the member list. `status` is what that member reports about itself; `None` if it does not answer,
    /// and then its progress is unknown.
    fn describe_member(
        &self,
        member: &event::Member,
        status: Option<&MemberStatus>,
    ) -> joinder_report::MemberSnapshot {
        let progress = status.and_then(|status| self.progress_compared_to_leader(status));

        joinder_report::MemberSnapshot {
            id: member.id.to_string(),
            name: member.name.clone(),
            learner: member.is_learner,
            started: member.has_started(),
            is_leader: self.leader() == Some(member.id),
            is_answering: status.is_some(),
            index: status.map(|status| status.raft_index),
            lag: progress.map(|progress| progress.lag),
            in_sync: progress.map(|progress| progress.sync_percent),
            db_size: status.map(|status| status.db_size),
            version: status
                .map(|status| status.version.clone())
                .unwrap_or_default(),
        }
    }

    /// Whether a node runs and answers, and if not, why. It looks at the container, then at the connection to the node's agent,
    /// then at the age of the last sample of etcd.
    fn node_health(&self, name: &str, tracked: &TrackedNode) -> NodeHealth {
        if !tracked.is_running() {
            return NodeHealth {
                state: NodeStatus::ContainerNotRunning(tracked.state.clone()),
                problem: None,
            };
        }
        // The connection to the agent may have failed, have been lost, or not be made yet.
        if let Some(error) = &tracked.connect_error {
            return NodeHealth::not_answering(error.clone());
        }
        if let Some(reason) = self.state.lost_reason(name) {
            return NodeHealth::not_answering(reason.to_owned());
        }
        let is_connected = tracked.node.is_some();
        if !is_connected {
            return NodeHealth::not_answering("connecting".to_owned());
        }
        let Some(sample) = self.state.last_sample(name) else {
            // Workers have no samples of etcd, and other nodes may have had no time for one.
            let member_error = None;
            return NodeHealth::running(member_error);
        };

        let age = self.now.since(sample.observed_at);
        if age > MAX_SAMPLE_AGE {
            NodeHealth::not_answering(format!("no response for {}", human_duration(age)))
        } else {
            NodeHealth::running(sample.error.clone())
        }
    }

    /// The latest CPU and memory use of each component on the node, by the component's name. Measurements that are out of date
    /// are left out.
    fn resource_usage(&self, node: &str) -> BTreeMap<String, ComponentUsage> {
        let mut components = BTreeMap::new();
        for (component, latest) in self.state.measurements.latest_usage(node) {
            if self.now.since(latest.observed_at) <= MAX_SAMPLE_AGE {
                let usage = ComponentUsage {
                    cores: latest.cores,
                    rss: latest.usage.rss,
                    working_set: latest.usage.working_set,
                };
                components.insert(component.to_owned(), usage);
            }
        }
        components
    }
}

/// Whether the member has the node's address, which is only known once the node is connected.
fn has_address_of(member: &event::Member, tracked: &TrackedNode) -> bool {
    match &tracked.node {
        Some(node) => member.has_address(node.address),
        None => false,
    }
}

/// How far a member has caught up with the leader.
#[derive(Clone, Copy)]
struct Progress {
    /// In entries of the raft log.
    lag: u64,
    sync_percent: f64,
}

struct NodeHealth {
    state: NodeStatus,
    /// Why the node or its member does not answer.
    problem: Option<String>,
}

impl NodeHealth {
    fn running(member_error: Option<String>) -> Self {
        Self {
            state: NodeStatus::Running,
            problem: member_error,
        }
    }

    fn not_answering(reason: String) -> Self {
        Self {
            state: NodeStatus::NotAnswering,
            problem: Some(reason),
        }
    }
}

/// The status that the node's etcd member last reported; `None` if that is out of date, or the connection to the node is lost.
fn current_status<'a>(state: &'a ClusterState, node: &str, now: Stamp) -> Option<&'a MemberStatus> {
    let sample = state.last_sample(node)?;
    if state.lost_reason(node).is_some() || now.since(sample.observed_at) > MAX_SAMPLE_AGE {
        return None;
    }
    sample.status.as_ref()
}

/// A member's raft index as a percentage of the leader's.
#[expect(
    clippy::cast_precision_loss,
    reason = "raft indexes are far below 2^53"
)]
fn sync_percent(index: u64, leader_index: u64) -> f64 {
    // The member can seem to be ahead, because the leader's sample may be older.
    if index >= leader_index {
        100.0
    } else {
        index as f64 * 100.0 / leader_index as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_cluster::node::Role;
    use joinder_model::event::{EtcdSample, ResourceUsage};

    const LEARNER_ID: u64 = 3;

    fn at_ms(ms: u64) -> Stamp {
        Stamp {
            mono: ms * 1_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    /// The nodes `cp-N`, by their numbers and the states of their containers.
    fn control_planes(states: &[(u8, &str)]) -> BTreeMap<String, TrackedNode> {
        let mut nodes = BTreeMap::new();
        for &(number, state) in states {
            let mut tracked = TrackedNode::new(Role::ControlPlane, number);
            tracked.state = state.into();
            nodes.insert(format!("cp-{number}"), tracked);
        }
        nodes
    }

    fn member(id: u64, name: &str) -> event::Member {
        event::Member {
            id: MemberId(id),
            name: name.into(),
            peer_urls: vec![],
            is_learner: id == LEARNER_ID,
        }
    }

    fn two_voters() -> Vec<event::Member> {
        vec![member(1, "cp-1"), member(2, "cp-2")]
    }

    fn two_voters_and_learner(name: &str) -> Vec<event::Member> {
        let mut members = two_voters();
        members.push(member(LEARNER_ID, name));
        members
    }

    fn status(id: u64, raft_index: u64) -> MemberStatus {
        MemberStatus {
            id: MemberId(id),
            cluster_id: Some(MemberId(0xc)),
            leader: Some(MemberId(1)),
            term: 2,
            raft_index,
            db_size: 4_096,
            is_learner: id == LEARNER_ID,
            ..MemberStatus::default()
        }
    }

    fn add_sample(
        state: &mut ClusterState,
        ms: u64,
        node: &str,
        status: MemberStatus,
        members: Option<Vec<event::Member>>,
    ) {
        let sample = EtcdSample {
            observed_at: at_ms(ms),
            members,
            status: Some(status),
            error: None,
            ms_since_last_list: Some(100),
            samples_taken: 1,
            samples_missed: 0,
        };
        state.apply_sample(ms, node, &sample);
    }

    #[test]
    fn members_leader_lag_and_slot_are_as_the_samples_say() {
        let mut state = ClusterState::default();
        let members = Some(two_voters_and_learner("cp-3"));
        add_sample(&mut state, 1_000, "cp-1", status(1, 1_000), members.clone());
        add_sample(&mut state, 1_100, "cp-2", status(2, 990), members);
        add_sample(&mut state, 1_200, "cp-3", status(LEARNER_ID, 400), None);
        for (ms, cpu_us) in [(1_000, 0), (2_000, 250_000)] {
            let usage = ResourceUsage {
                cpu_us,
                rss: 7,
                ..ResourceUsage::default()
            };
            state
                .measurements
                .record_usage("cp-1", "etcd", at_ms(ms), &usage);
        }
        let nodes = control_planes(&[(1, "running"), (2, "running"), (3, "running")]);

        let snapshot = take_snapshot("c", "v1.36.3", &nodes, &state, at_ms(3_000));

        assert_eq!(snapshot.voters, 2);
        assert_eq!(snapshot.learners, 1);
        assert_eq!(snapshot.term, Some(2));
        assert_eq!(snapshot.leader.as_deref(), Some("cp-1"));
        assert_eq!(
            snapshot.learner_slot,
            Some(SlotSnapshot {
                holder: "cp-3".into(),
                started: true,
                observed_ms: 2_000
            })
        );
        assert_eq!(
            snapshot.nodes[0].usage["etcd"],
            ComponentUsage {
                cores: Some(0.25),
                rss: 7,
                working_set: 0
            }
        );
        assert_eq!(snapshot.cluster_ids, ["c"]);
        assert!(snapshot.members_without_node.is_empty());

        let members = snapshot.nodes.iter().filter_map(|row| row.member.as_ref());
        let progress: Vec<_> = members
            .map(|member| (member.lag, member.in_sync, member.learner))
            .collect();
        assert_eq!(
            progress,
            [
                (Some(0), Some(100.0), false),
                (Some(10), Some(99.0), false),
                (Some(600), Some(40.0), true)
            ]
        );
    }

    #[test]
    fn stopped_nodes_silent_nodes_and_members_without_a_node_are_shown() {
        let mut state = ClusterState::default();
        let members = Some(two_voters_and_learner(""));
        add_sample(&mut state, 1_000, "cp-1", status(1, 1_000), members.clone());
        add_sample(&mut state, 1_000, "cp-2", status(2, 1_000), members);
        state.mark_lost("cp-2", "lost the agent in cp-2");
        let nodes = control_planes(&[(1, "running"), (2, "running"), (4, "exited")]);

        let first = take_snapshot("c", "", &nodes, &state, at_ms(1_500));

        let silent = &first.nodes[1];
        assert_eq!(silent.state, NodeStatus::NotAnswering);
        assert_eq!(silent.error.as_deref(), Some("lost the agent in cp-2"));
        assert!(
            silent
                .member
                .as_ref()
                .is_some_and(|member| !member.is_answering),
            "its member stays in the list"
        );
        assert_eq!(
            first.nodes[2].state,
            NodeStatus::ContainerNotRunning("exited".into())
        );
        assert_eq!(first.nodes[2].member, None);
        assert_eq!(first.members_without_node.len(), 1);
        assert_eq!(first.members_without_node[0].id, "3");
        assert!(!first.members_without_node[0].started);

        let mut nodes = control_planes(&[(1, "running"), (2, "running"), (4, "paused")]);
        nodes.get_mut("cp-2").expect("tracked").connect_error = Some("no agent".into());

        let later = take_snapshot("c", "", &nodes, &state, at_ms(60_000));

        assert_eq!(
            (later.term, later.leader),
            (None, None),
            "what is old says nothing of now"
        );
        assert_eq!(later.nodes[1].error.as_deref(), Some("no agent"));
    }

    #[test]
    fn a_member_of_another_cluster_is_noticed() {
        let mut state = ClusterState::default();
        let foreign = MemberStatus {
            id: MemberId(9),
            cluster_id: Some(MemberId(0xd)),
            term: 7,
            ..MemberStatus::default()
        };
        add_sample(&mut state, 1_000, "cp-1", status(1, 10), Some(two_voters()));
        add_sample(&mut state, 1_000, "cp-2", foreign, None);
        let nodes = control_planes(&[(1, "running"), (2, "running")]);

        let snapshot = take_snapshot("c", "", &nodes, &state, at_ms(1_000));

        assert_eq!(snapshot.cluster_ids, ["c", "d"]);
        assert!(
            snapshot.nodes[1]
                .member
                .as_ref()
                .is_some_and(|member| !member.is_answering),
            "it speaks for another member"
        );
    }
}
