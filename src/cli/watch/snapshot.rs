//! From the cluster's state to what is shown. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::cluster::Followed;
use crate::event::{self, MemberId, MemberStatus, Moment};
use crate::report::{self, Board, Row, Slot, Use};
use crate::state::ClusterState;
use crate::sys::clock::{Stamp, human};

/// Samples arrive at least once a second; older ones are out of date.
const MAX_SAMPLE_AGE: Duration = Duration::from_secs(3);

/// What a member reports if it has no leader, and an older agent in place of the cluster's ID.
const NO_ID: MemberId = MemberId(0);

pub(super) fn take_snapshot(
    cluster_name: &str,
    kubernetes: &str,
    nodes: &BTreeMap<String, Followed>,
    state: &ClusterState,
    now: Stamp,
) -> Board {
    let view = ClusterView::new(nodes, state, now);
    let learners = view.members.iter().filter(|member| member.learner).count();

    Board {
        at: now.wall,
        cluster: cluster_name.to_owned(),
        kubernetes: kubernetes.to_owned(),
        voters: view.members.len() - learners,
        learners,
        leader: view.leader_label(),
        term: view.statuses.values().map(|status| status.term).max(),
        slot: view.learner_slot(),
        alarms: view.alarms(),
        clusters: view.cluster_ids(),
        nodes: view.node_rows(),
        strangers: view.members_without_node(),
    }
}

/// A cluster at one moment.
struct ClusterView<'a> {
    nodes: &'a BTreeMap<String, Followed>,
    state: &'a ClusterState,
    now: Stamp,
    /// The newest member list.
    members: Vec<event::Member>,
    /// By the node's name; only those that are up to date.
    statuses: BTreeMap<&'a str, &'a MemberStatus>,
}

impl<'a> ClusterView<'a> {
    fn new(nodes: &'a BTreeMap<String, Followed>, state: &'a ClusterState, now: Stamp) -> Self {
        let mut statuses = BTreeMap::new();
        for name in nodes.keys() {
            if let Some(status) = current_status(state, name, now) {
                statuses.insert(name.as_str(), status);
            }
        }

        let members = state.newest_list().cloned().unwrap_or_default();
        Self {
            nodes,
            state,
            now,
            members,
            statuses,
        }
    }

    /// According to the member with the highest term.
    fn leader(&self) -> Option<MemberId> {
        let with_leader = self
            .statuses
            .values()
            .filter(|status| status.leader != NO_ID);
        with_leader
            .max_by_key(|status| status.term)
            .map(|status| status.leader)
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
        Some(status.index)
    }

    fn member_by_id(&self, id: MemberId) -> Option<&event::Member> {
        self.members.iter().find(|member| member.id == id)
    }

    /// The member that answers on this node, else the one with its name or address.
    fn member_on_node(&self, name: &str, tracked: &Followed) -> Option<&event::Member> {
        if let Some(status) = self.statuses.get(name)
            && let Some(member) = self.member_by_id(status.id)
        {
            return Some(member);
        }

        let address = tracked.node.as_ref().map(|node| node.address);
        self.members.iter().find(|member| {
            member.name == name || address.is_some_and(|address| member.is_at(address))
        })
    }

    fn members_without_node(&self) -> Vec<report::Member> {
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

    fn learner_slot(&self) -> Option<Slot> {
        let learner = self.members.iter().find(|member| member.learner)?;
        let history = self.state.lives.get(&learner.id);
        let held_for = match history.and_then(|history| history.sight(Moment::Announced)) {
            Some(announcement) => self.now.since(announcement.at),
            None => Duration::ZERO,
        };

        Some(Slot {
            holder: learner.label(),
            started: learner.started(),
            seen_ms: u64::try_from(held_for.as_millis()).unwrap_or(u64::MAX),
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

    fn cluster_ids(&self) -> Vec<String> {
        let mut ids: BTreeSet<MemberId> = self
            .statuses
            .values()
            .map(|status| status.cluster)
            .collect();
        ids.remove(&NO_ID);
        ids.iter().map(ToString::to_string).collect()
    }

    fn node_rows(&self) -> Vec<Row> {
        let mut nodes: Vec<_> = self.nodes.iter().collect();
        nodes.sort_by_key(|(_, tracked)| tracked.index);
        nodes
            .into_iter()
            .map(|(name, tracked)| self.node_row(name, tracked))
            .collect()
    }

    fn node_row(&self, name: &str, tracked: &Followed) -> Row {
        let member = self.member_on_node(name, tracked).map(|member| {
            // the node may answer for a member of another cluster
            let status = self
                .statuses
                .get(name)
                .filter(|status| status.id == member.id);
            self.describe_member(member, status.copied())
        });
        let health = self.node_health(name, tracked);

        Row {
            node: name.to_owned(),
            role: tracked.role.as_str().into(),
            state: health.state,
            why: health.problem,
            member,
            used: self.resource_usage(name),
        }
    }

    fn describe_member(
        &self,
        member: &event::Member,
        status: Option<&MemberStatus>,
    ) -> report::Member {
        let index = status.map(|status| status.index);
        let with_leader_index = index.zip(self.leader_raft_index());

        report::Member {
            id: member.id.to_string(),
            name: member.name.clone(),
            learner: member.learner,
            started: member.started(),
            leads: self.leader() == Some(member.id),
            answers: status.is_some(),
            index,
            lag: with_leader_index.map(|(index, leader_index)| leader_index.saturating_sub(index)),
            in_sync: with_leader_index
                .map(|(index, leader_index)| sync_percent(index, leader_index)),
            db_size: status.map(|status| status.db_size),
            version: status
                .map(|status| status.version.clone())
                .unwrap_or_default(),
        }
    }

    fn node_health(&self, name: &str, tracked: &Followed) -> NodeHealth {
        if tracked.state != "running" {
            return NodeHealth {
                state: tracked.state.clone(),
                problem: None,
            };
        }
        if let Some(error) = tracked.why.as_deref().or(self.state.lost(name)) {
            return NodeHealth::not_answering(error.to_owned());
        }
        if tracked.node.is_none() {
            return NodeHealth::not_answering("connecting".to_owned());
        }
        let Some(sample) = self.state.last(name) else {
            return NodeHealth::running(None);
        };

        let age = self.now.since(sample.seen);
        if age > MAX_SAMPLE_AGE {
            NodeHealth::not_answering(format!("no answer for {}", human(age)))
        } else {
            NodeHealth::running(sample.error.clone())
        }
    }

    /// By component.
    fn resource_usage(&self, node: &str) -> BTreeMap<String, Use> {
        let mut components = BTreeMap::new();
        for (component, latest) in self.state.measures.latest(node) {
            if self.now.since(latest.seen) <= MAX_SAMPLE_AGE {
                let usage = Use {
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

struct NodeHealth {
    state: String,
    /// Why the node or its member does not answer.
    problem: Option<String>,
}

impl NodeHealth {
    fn running(member_error: Option<String>) -> Self {
        Self {
            state: "running".to_owned(),
            problem: member_error,
        }
    }

    fn not_answering(reason: String) -> Self {
        Self {
            state: "not answering".to_owned(),
            problem: Some(reason),
        }
    }
}

fn current_status<'a>(state: &'a ClusterState, node: &str, now: Stamp) -> Option<&'a MemberStatus> {
    let sample = state.last(node)?;
    if state.lost(node).is_some() || now.since(sample.seen) > MAX_SAMPLE_AGE {
        return None;
    }
    sample.status.as_ref()
}

#[expect(
    clippy::cast_precision_loss,
    reason = "raft indexes are far below 2^53"
)]
fn sync_percent(index: u64, leader_index: u64) -> f64 {
    // the leader's sample may be older
    if index >= leader_index {
        100.0
    } else {
        index as f64 * 100.0 / leader_index as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::node::Role;
    use crate::event::{EtcdSample, Usage};

    const LEARNER_ID: u64 = 3;

    fn at_ms(ms: u64) -> Stamp {
        Stamp {
            mono: ms * 1_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    /// The nodes `cp-N`, by their numbers and the states of their containers.
    fn control_planes(states: &[(u8, &str)]) -> BTreeMap<String, Followed> {
        let mut nodes = BTreeMap::new();
        for &(number, state) in states {
            let mut tracked = Followed::new(Role::ControlPlane, number);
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
            learner: id == LEARNER_ID,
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
            cluster: MemberId(0xc),
            leader: MemberId(1),
            term: 2,
            index: raft_index,
            db_size: 4_096,
            learner: id == LEARNER_ID,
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
            seen: at_ms(ms),
            members,
            status: Some(status),
            error: None,
            gap_ms: Some(100),
            looks: 1,
            missed: 0,
        };
        state.sample(ms, node, &sample);
    }

    #[test]
    fn members_leader_lag_and_slot_are_as_the_samples_say() {
        let mut state = ClusterState::default();
        let members = Some(two_voters_and_learner("cp-3"));
        add_sample(&mut state, 1_000, "cp-1", status(1, 1_000), members.clone());
        add_sample(&mut state, 1_100, "cp-2", status(2, 990), members);
        add_sample(&mut state, 1_200, "cp-3", status(LEARNER_ID, 400), None);
        for (ms, cpu_us) in [(1_000, 0), (2_000, 250_000)] {
            let usage = Usage {
                cpu_us,
                rss: 7,
                ..Usage::default()
            };
            state.measures.used("cp-1", "etcd", at_ms(ms), &usage);
        }
        let nodes = control_planes(&[(1, "running"), (2, "running"), (3, "running")]);

        let snapshot = take_snapshot("c", "v1.36.3", &nodes, &state, at_ms(3_000));

        assert_eq!(snapshot.voters, 2);
        assert_eq!(snapshot.learners, 1);
        assert_eq!(snapshot.term, Some(2));
        assert_eq!(snapshot.leader.as_deref(), Some("cp-1"));
        assert_eq!(
            snapshot.slot,
            Some(Slot {
                holder: "cp-3".into(),
                started: true,
                seen_ms: 2_000
            })
        );
        assert_eq!(
            snapshot.nodes[0].used["etcd"],
            Use {
                cores: Some(0.25),
                rss: 7,
                working_set: 0
            }
        );
        assert_eq!(snapshot.clusters, ["c"]);
        assert!(snapshot.strangers.is_empty());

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
        state.lose("cp-2", "lost the agent in cp-2");
        let nodes = control_planes(&[(1, "running"), (2, "running"), (4, "exited")]);

        let first = take_snapshot("c", "", &nodes, &state, at_ms(1_500));

        let silent = &first.nodes[1];
        assert_eq!(silent.state, "not answering");
        assert_eq!(silent.why.as_deref(), Some("lost the agent in cp-2"));
        assert!(
            silent.member.as_ref().is_some_and(|member| !member.answers),
            "its member stays in the list"
        );
        assert_eq!(first.nodes[2].state, "exited");
        assert_eq!(first.nodes[2].member, None);
        assert_eq!(first.strangers.len(), 1);
        assert_eq!(first.strangers[0].id, "3");
        assert!(!first.strangers[0].started);

        let mut nodes = control_planes(&[(1, "running"), (2, "running"), (4, "paused")]);
        nodes.get_mut("cp-2").expect("tracked").why = Some("no agent".into());

        let later = take_snapshot("c", "", &nodes, &state, at_ms(60_000));

        assert_eq!(
            (later.term, later.leader),
            (None, None),
            "what is old says nothing of now"
        );
        assert_eq!(later.nodes[1].why.as_deref(), Some("no agent"));
    }

    #[test]
    fn a_member_of_another_cluster_is_noticed() {
        let mut state = ClusterState::default();
        let foreign = MemberStatus {
            id: MemberId(9),
            cluster: MemberId(0xd),
            term: 7,
            ..MemberStatus::default()
        };
        add_sample(&mut state, 1_000, "cp-1", status(1, 10), Some(two_voters()));
        add_sample(&mut state, 1_000, "cp-2", foreign, None);
        let nodes = control_planes(&[(1, "running"), (2, "running")]);

        let snapshot = take_snapshot("c", "", &nodes, &state, at_ms(1_000));

        assert_eq!(snapshot.clusters, ["c", "d"]);
        assert!(
            snapshot.nodes[1]
                .member
                .as_ref()
                .is_some_and(|member| !member.answers),
            "it speaks for another member"
        );
    }
}
