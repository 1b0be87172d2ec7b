//! What samples show about etcd's members: milestones, connections, leaders.

use std::collections::BTreeSet;
use std::time::Duration;

use super::cluster::LeaderReport;
use super::nodes::MetricsReading;
use super::{ClusterState, LeaderTerm, MemberHistory, Observation, ObservedSince};
use crate::event::upstream::etcd::{self, MIN_CONNECTION_AGE};
use crate::event::{
    EtcdMetrics, EtcdSample, Event, Member, MemberId, MemberMilestone, MemberStatus,
};
use joinder_system::clock::Stamp;

/// Samples are published at least this often, so what a first one shows may have been true for this long already.
pub(super) const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
const METRICS_INTERVAL: Duration = Duration::from_secs(1);

/// A milestone of a member, and when the member reached it.
struct TimedMilestone {
    milestone: MemberMilestone,
    time: Stamp,
}

impl ClusterState {
    /// Updates members and leaders from a sample of a node's etcd member, which was published as event `seq`. Returns an event for
    /// each milestone of a member (added, started, promoted, …) that this sample is the first to show.
    pub fn apply_sample(&mut self, seq: u64, node: &str, sample: &EtcdSample) -> Vec<Event> {
        self.measurements.count_samples(node, sample);
        self.keep_last_sample(node, sample);
        self.record_loss_of_leader(sample.observed_at);

        // what a sample shows may have happened at any time since the previous sample
        let observation = Observation {
            time: sample.observed_at,
            uncertainty: SAMPLE_INTERVAL,
            seq,
        };

        let mut milestones = Vec::new();
        if let Some(status) = &sample.status {
            self.apply_status(node, status, observation);
            milestones.extend(self.detect_caught_up(status, observation));
        }
        if let Some(list) = &sample.members {
            // a sample may say how long ago the previous list was requested, which is more exact
            let time_since_last_list = match sample.ms_since_last_list {
                Some(millis) => Duration::from_millis(millis),
                None => SAMPLE_INTERVAL,
            };
            let list_observation = Observation {
                uncertainty: time_since_last_list,
                ..observation
            };
            milestones.extend(self.apply_member_list(node, list, list_observation));
        }
        milestones
    }

    /// Stores the newest sample of the etcd member on `node`. If the member has not answered, its earlier member list
    /// and the ages of its connections are forgotten.
    fn keep_last_sample(&mut self, node: &str, sample: &EtcdSample) {
        let node_state = self.node_mut(node);
        // any sample shows that joinder can reach the node
        node_state.lost_reason = None;
        node_state.last_sample = Some(sample.clone());

        let has_answered = sample.status.is_some();
        if has_answered {
            return;
        }

        // a removed member stops answering, and its old list, which includes itself, must not count any more
        if sample.members.is_none() {
            node_state.last_list = None;
        }
        // a restart breaks the connections of a member, so their ages are no longer known
        if let Some(id) = node_state.member_id() {
            self.connections.remove(&id);
        }
    }

    /// Stores the metrics of the etcd member on `node`, which show the peers that it is connected to. Returns an event
    /// for each milestone that a new member has reached by that, such as being connected to all voters. `seq` is the
    /// number of the metrics' event.
    pub fn apply_metrics(
        &mut self,
        seq: u64,
        node: &str,
        time: Stamp,
        metrics: &EtcdMetrics,
    ) -> Vec<Event> {
        let node_state = self.node_mut(node);
        node_state.metrics = Some(MetricsReading {
            read_at: time,
            values: metrics.clone(),
        });
        if let Some(id) = node_state.member_id() {
            self.update_connections(id, &metrics.active_peers, time);
        }

        let ids: Vec<MemberId> = self.members.keys().copied().collect();
        ids.into_iter()
            .filter_map(|id| self.record_connection_milestone(id, time, seq))
            .collect()
    }

    /// Records a milestone of a member's connections, such as that all voters are connected to it. Returns its event,
    /// if the milestone is new. `seq` is the number of the event that has reported the connections.
    fn record_connection_milestone(&mut self, id: MemberId, now: Stamp, seq: u64) -> Option<Event> {
        let reached = self.connection_milestone(id, now)?;
        let observation = Observation {
            time: reached.time,
            uncertainty: METRICS_INTERVAL,
            seq,
        };
        let member = self.members.get_mut(&id)?;
        member.record_milestone(id, reached.milestone, observation)
    }

    /// If the members no longer know a leader, adds a period without one to the history of leaders.
    fn record_loss_of_leader(&mut self, time: Stamp) {
        let Some(&current_period) = self.terms.last() else {
            return;
        };

        if current_period.leader.is_some() && self.are_answering_members_leaderless() {
            self.terms.push(LeaderTerm {
                start: time,
                leader: None,
                term: current_period.term,
            });
        }
    }

    /// Whether some members have answered their last sample, and none of these knows a leader.
    fn are_answering_members_leaderless(&self) -> bool {
        let is_leader_known = self.last_answers().any(MemberStatus::knows_leader);
        self.last_answers().next().is_some() && !is_leader_known
    }

    /// The status of each member that has answered its last sample.
    fn last_answers(&self) -> impl Iterator<Item = &MemberStatus> {
        self.nodes
            .values()
            .filter_map(|node| node.last_sample.as_ref()?.status.as_ref())
    }

    fn apply_status(&mut self, node: &str, status: &MemberStatus, observation: Observation) {
        self.node_mut(node).last_status = Some(status.clone());
        self.detect_new_term(status, observation.time);
        self.record_leader_report(status, observation);
        self.recover_by_status(node, status, observation.time);
    }

    /// Adds an entry to `terms`, the history of leaders, if this status shows a new leader or a new Raft term. A status
    /// from an older term is ignored, unless it is that of the only leader left: a cluster that replaces another counts from the start.
    fn detect_new_term(&mut self, status: &MemberStatus, time: Stamp) {
        let is_new = match self.terms.last() {
            Some(current) if status.term == current.term => status.leader != current.leader,
            Some(current) if status.term > current.term => true,
            Some(current) => {
                status.leader == Some(status.id)
                    && self.last_answers().all(|answer| answer.term < current.term)
            }
            None => true,
        };
        if is_new && status.knows_leader() {
            self.terms.push(LeaderTerm {
                start: time,
                leader: status.leader,
                term: status.term,
            });
        }
    }

    /// Records which leader and term a member reports, unless it has reported the same the last time.
    fn record_leader_report(&mut self, status: &MemberStatus, observation: Observation) {
        let previous = self
            .leader_reports
            .iter()
            .rfind(|report| report.reporter == status.id);
        if let Some(previous) = previous
            && previous.term == status.term
            && previous.leader == status.leader
        {
            return;
        }

        self.leader_reports.push(LeaderReport {
            time: observation.time,
            seq: observation.seq,
            reporter: status.id,
            term: status.term,
            leader: status.leader,
        });
    }

    /// Returns the event `CaughtUp` if this status is the first to show that a learner has enough of the leader's log for etcd to
    /// promote it.
    fn detect_caught_up(
        &mut self,
        status: &MemberStatus,
        observation: Observation,
    ) -> Option<Event> {
        if !status.is_learner {
            return None;
        }
        // no voter is ahead of the leader, so the highest index stands for the leader's
        let leader_index = self.highest_raft_index_of_voters()?;
        if !etcd::is_in_sync(status.raft_index, leader_index) {
            return None;
        }

        let member = self.members.get_mut(&status.id)?;
        member.record_milestone(status.id, MemberMilestone::CaughtUp, observation)
    }

    /// The highest Raft index that any voter has reported. It is used as the leader's index.
    fn highest_raft_index_of_voters(&self) -> Option<u64> {
        self.nodes
            .values()
            .filter_map(|node| node.last_status.as_ref())
            .filter(|status| !status.is_learner && status.raft_index > 0)
            .map(|status| status.raft_index)
            .max()
    }

    /// Applies the member list that the member on `node` has returned. Returns an event for each new milestone in it: a
    /// member was added, started, promoted or removed.
    fn apply_member_list(
        &mut self,
        node: &str,
        list: &[Member],
        observation: Observation,
    ) -> Vec<Event> {
        let mut milestones = Vec::new();
        for member in list {
            milestones.extend(self.apply_list_entry(member, observation));
        }

        self.node_mut(node).last_list = Some(list.to_vec());
        // save the newest list of any node, for times in which no member answers
        self.fallback_member_list = self.newest_member_list().cloned().unwrap_or_default();

        milestones.extend(self.detect_removals(observation));
        milestones
    }

    /// Updates a member's history from its entry in a member list. Returns an event for each milestone (added, started, promoted) that
    /// the entry is the first to show.
    fn apply_list_entry(&mut self, member: &Member, observation: Observation) -> Vec<Event> {
        let node = self.guess_node_of(member).map(str::to_owned);
        let history = self.members.entry(member.id).or_default();
        if let Some(node) = node {
            history.node = Some(node);
        }
        if member.has_started() {
            history.set_name(&member.name);
        }

        let mut events = Vec::new();
        for milestone in milestones_shown_by(member, history) {
            let event_if_new = history.record_milestone(member.id, milestone, observation);
            events.extend(event_if_new);
        }
        events
    }

    /// Marks the members that are no longer in the list of any node as removed. Returns an event for each that was not marked before.
    fn detect_removals(&mut self, observation: Observation) -> Vec<Event> {
        let listed = self.members_listed_by_any_node();

        let mut removals = Vec::new();
        for (id, member) in &mut self.members {
            if !listed.contains(id) {
                let new_event = member.record_milestone(*id, MemberMilestone::Removed, observation);
                removals.extend(new_event);
            }
        }
        removals
    }

    fn members_listed_by_any_node(&self) -> BTreeSet<MemberId> {
        self.nodes
            .values()
            .filter_map(|node| node.last_list.as_ref())
            .flatten()
            .map(|member| member.id)
            .collect()
    }

    /// Records that the member `id` is connected to exactly these `peers` at `time`. Connections that it had before keep their start time.
    fn update_connections(&mut self, id: MemberId, peers: &[MemberId], time: Stamp) {
        // unlike `connections`, this list is kept when the member stops answering
        self.last_reported_peers.insert(id, peers.to_vec());

        // in a member's first report, a connection may already be of any age
        let has_reported_before = self.connections.contains_key(&id);
        let since = ObservedSince {
            time,
            is_start_observed: has_reported_before,
        };

        let connections = self.connections.entry(id).or_default();
        connections.retain(|peer, _| peers.contains(peer));
        for peer in peers {
            connections.entry(*peer).or_insert(since);
        }
    }

    /// The milestone that a new etcd member has reached by its connections, if any.
    ///
    /// First all voters connect to the member. Once it is promoted and those connections are 5 s old, etcd considers
    /// the cluster healthy enough to add the next member.
    fn connection_milestone(&self, id: MemberId, now: Stamp) -> Option<TimedMilestone> {
        let member = self.members.get(&id)?;
        let was_added_as_learner = member.has_reached(MemberMilestone::Announced);
        if !member.is_listed() || !was_added_as_learner {
            return None;
        }

        let Some(connected) = member.observation_of(MemberMilestone::ConnectedToVoters) else {
            return self
                .are_all_voters_connected_to(id)
                .then_some(TimedMilestone {
                    milestone: MemberMilestone::ConnectedToVoters,
                    time: now,
                });
        };

        let is_promoted = member.has_reached(MemberMilestone::Promoted);
        let are_old_enough = now.since(connected.time) >= MIN_CONNECTION_AGE;
        if !is_promoted || !are_old_enough {
            return None;
        }
        Some(TimedMilestone {
            milestone: MemberMilestone::ConnectionsOldEnough,
            time: connected.time.after(MIN_CONNECTION_AGE),
        })
    }

    /// Whether every other voter has last reported a connection to the member `peer`.
    fn are_all_voters_connected_to(&self, peer: MemberId) -> bool {
        for (id, member) in &self.members {
            let is_other_voter = *id != peer && member.is_voter();
            if is_other_voter && !self.has_reported_connection(*id, peer) {
                return false;
            }
        }
        true
    }

    fn has_reported_connection(&self, reporter: MemberId, peer: MemberId) -> bool {
        self.last_reported_peers
            .get(&reporter)
            .is_some_and(|peers| peers.contains(&peer))
    }
}

/// The milestones that a member's entry in a member list shows, given its `history` so far. The result can include
/// milestones that the member has reached before.
///
/// A member that is first seen as a learner is `Announced`, and later `Promoted`. One that is first seen as a voter is
/// `Founded`. Either is also `Started` once it runs.
fn milestones_shown_by(member: &Member, history: &MemberHistory) -> Vec<MemberMilestone> {
    let is_new = history.milestones.is_empty();
    let is_voter = !member.is_learner;
    let was_added_as_learner = history.has_reached(MemberMilestone::Announced);

    let mut milestones = Vec::new();
    if is_new && member.is_learner {
        milestones.push(MemberMilestone::Announced);
    }
    if is_new && is_voter {
        milestones.push(MemberMilestone::Founded);
    }
    if member.has_started() {
        milestones.push(MemberMilestone::Started);
    }
    if was_added_as_learner && is_voter {
        milestones.push(MemberMilestone::Promoted);
    }
    milestones
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::EventRecord;
    use crate::state::fixture::{at_seconds, empty_sample};

    fn voter(id: u64, name: &str) -> Member {
        Member {
            id: MemberId(id),
            name: name.into(),
            ..Member::default()
        }
    }

    fn learner(id: u64, name: &str) -> Member {
        Member {
            is_learner: true,
            ..voter(id, name)
        }
    }

    fn list_sample(members: &[Member]) -> EtcdSample {
        EtcdSample {
            members: Some(members.to_vec()),
            ms_since_last_list: Some(50),
            ..empty_sample(Stamp::now())
        }
    }

    /// A sample without a list. Member 1 is the leader, and member 2 a learner.
    fn status_sample(id: u64, index: u64, term: u64) -> EtcdSample {
        let status = MemberStatus {
            id: MemberId(id),
            raft_index: index,
            term,
            is_learner: id == 2,
            leader: Some(MemberId(1)),
            ..MemberStatus::default()
        };
        EtcdSample {
            status: Some(status),
            ..empty_sample(Stamp::now())
        }
    }

    /// The member, its milestone, and the second in which it was observed.
    fn milestone_of(event: &Event) -> (u64, MemberMilestone, u64) {
        let Event::MemberMilestone {
            id,
            milestone,
            observed_at,
            ..
        } = event
        else {
            panic!("{event:?}")
        };
        (id.0, *milestone, observed_at.mono / 1_000_000_000)
    }

    /// A cluster whose events are numbered from 1. Each method returns the new milestones.
    #[derive(Default)]
    struct Recorder {
        cluster: ClusterState,
        seq: u64,
    }

    impl Recorder {
        fn add_sample(&mut self, node: &str, sample: &EtcdSample) -> Vec<(u64, MemberMilestone)> {
            self.seq += 1;
            let events = self.cluster.apply_sample(self.seq, node, sample);
            events
                .iter()
                .map(milestone_of)
                .map(|(id, milestone, _)| (id, milestone))
                .collect()
        }

        fn add_list(&mut self, node: &str, members: &[Member]) -> Vec<(u64, MemberMilestone)> {
            self.add_sample(node, &list_sample(members))
        }

        fn add_peers(
            &mut self,
            second: u64,
            node: &str,
            peers: &[u64],
        ) -> Vec<(u64, MemberMilestone, u64)> {
            self.seq += 1;
            let metrics = EtcdMetrics {
                active_peers: peers.iter().copied().map(MemberId).collect(),
                ..EtcdMetrics::default()
            };
            let events = self
                .cluster
                .apply_metrics(self.seq, node, at_seconds(second), &metrics);
            events.iter().map(milestone_of).collect()
        }
    }

    #[test]
    fn a_learner_is_announced_started_promoted_each_once() {
        let mut recorder = Recorder::default();
        let alone = [voter(1, "a")];
        let announced = [voter(1, "a"), learner(2, "")];
        let started = [voter(1, "a"), learner(2, "b")];
        let promoted = [voter(1, "a"), voter(2, "b")];

        assert_eq!(
            recorder.add_list("a", &alone),
            [(1, MemberMilestone::Founded), (1, MemberMilestone::Started)]
        );
        assert_eq!(
            recorder.add_list("a", &announced),
            [(2, MemberMilestone::Announced)]
        );
        assert_eq!(
            recorder.add_list("a", &started),
            [(2, MemberMilestone::Started)]
        );
        assert_eq!(
            recorder.add_list("b", &promoted),
            [(2, MemberMilestone::Promoted)]
        );
        assert_eq!(recorder.add_list("a", &promoted), []);
        assert_eq!(
            recorder.add_list("a", &alone),
            [],
            "b's list still holds it"
        );
        assert_eq!(
            recorder.add_list("b", &alone),
            [(2, MemberMilestone::Removed)]
        );

        let promotion =
            recorder.cluster.members[&MemberId(2)].observation_of(MemberMilestone::Promoted);
        assert_eq!(promotion.map(|observation| observation.seq), Some(4));
    }

    #[test]
    fn a_member_that_was_reset_is_removed_though_its_last_list_held_it() {
        let mut recorder = Recorder::default();
        let both = [voter(1, "a"), voter(2, "b")];
        recorder.add_list("a", &both);
        recorder.add_list("b", &both);

        assert_eq!(
            recorder.add_list("a", &both[..1]),
            [],
            "b's list still holds it"
        );
        assert_eq!(recorder.add_sample("b", &empty_sample(Stamp::now())), []);
        assert_eq!(
            recorder.add_list("a", &both[..1]),
            [(2, MemberMilestone::Removed)]
        );
    }

    #[test]
    fn a_list_that_lags_does_not_announce_again() {
        let mut recorder = Recorder::default();
        recorder.add_list("a", &[voter(1, "a"), voter(2, "b")]);
        assert_eq!(
            recorder.add_list("b", &[voter(1, "a"), learner(2, "b")]),
            []
        );
    }

    #[test]
    fn connections_show_who_is_active_and_when_the_gate_is_passed() {
        let mut recorder = Recorder::default();
        for (node, id) in [("a", 1), ("b", 2)] {
            let status = MemberStatus {
                id: MemberId(id),
                raft_index: 100,
                term: 2,
                leader: Some(MemberId(1)),
                ..MemberStatus::default()
            };
            let sample = EtcdSample {
                observed_at: at_seconds(1),
                status: Some(status),
                ..list_sample(&[voter(1, "a"), learner(2, "b")])
            };
            recorder.add_sample(node, &sample);
        }

        assert_eq!(recorder.add_peers(2, "a", &[]), []);
        assert_eq!(
            recorder.add_peers(3, "a", &[2]),
            [(2, MemberMilestone::ConnectedToVoters, 3)]
        );
        assert_eq!(recorder.add_peers(9, "b", &[]), [], "it is not a voter yet");

        let promoted = EtcdSample {
            observed_at: at_seconds(10),
            ..list_sample(&[voter(1, "a"), voter(2, "b")])
        };
        recorder.add_sample("a", &promoted);
        assert_eq!(recorder.add_peers(11, "b", &[]).len(), 1);

        let gate = recorder.cluster.members[&MemberId(2)]
            .observation_of(MemberMilestone::ConnectionsOldEnough);
        assert_eq!(
            gate.map(|observation| observation.time.mono),
            Some(at_seconds(8).mono),
            "5 s after the connection"
        );
    }

    #[test]
    fn a_learner_has_caught_up_at_90_percent_and_only_changes_of_leaders_are_recorded() {
        let mut recorder = Recorder::default();
        recorder.add_list("a", &[voter(1, "a"), learner(2, "b")]);

        assert_eq!(recorder.add_sample("a", &status_sample(1, 1_000, 2)), []);
        assert_eq!(recorder.add_sample("b", &status_sample(2, 899, 2)), []);
        assert_eq!(
            recorder.add_sample("b", &status_sample(2, 900, 2)),
            [(2, MemberMilestone::CaughtUp)]
        );
        assert_eq!(recorder.add_sample("b", &status_sample(2, 950, 3)), []);

        let reports: Vec<(u64, u64)> = recorder
            .cluster
            .leader_reports
            .iter()
            .map(|report| (report.reporter.0, report.term))
            .collect();
        assert_eq!(reports, [(1, 2), (2, 2), (2, 3)]);
    }

    #[test]
    fn the_newest_list_is_from_the_largest_cluster_however_far_another_is() {
        let mut cluster = ClusterState::default();
        for (node, id, cluster_id, index, members) in [
            ("a", 1, 7, 10, vec![voter(1, "a"), voter(2, "b")]),
            (
                "b",
                2,
                7,
                11,
                vec![voter(1, "a"), voter(2, "b"), learner(3, "")],
            ),
            ("c", 9, 8, 999, vec![voter(9, "c")]),
        ] {
            let status = MemberStatus {
                id: MemberId(id),
                cluster_id: Some(MemberId(cluster_id)),
                raft_index: index,
                term: index,
                ..MemberStatus::default()
            };
            let sample = EtcdSample {
                status: Some(status),
                ..list_sample(&members)
            };
            cluster.apply_sample(1, node, &sample);
        }
        assert_eq!(cluster.newest_member_list().map(Vec::len), Some(3));

        for node in ["a", "b", "c"] {
            cluster.mark_lost(node, "its agent was lost");
        }
        assert!(
            cluster
                .newest_member_list()
                .is_some_and(|list| !list.is_empty()),
            "the last known list"
        );
        assert_eq!(ClusterState::default().newest_member_list(), None);
    }

    #[test]
    fn a_member_with_another_name_belongs_to_the_node_at_its_address() {
        let mut cluster = ClusterState::default();
        cluster.node_mut("cp-1").address = Some([10, 0, 0, 1].into());
        let member = Member {
            peer_urls: vec!["https://10.0.0.1:2380".into()],
            ..voter(1, "master")
        };
        let status = MemberStatus {
            id: member.id,
            leader: Some(member.id),
            ..MemberStatus::default()
        };
        let sample = EtcdSample {
            status: Some(status),
            ..list_sample(&[member])
        };

        for event in cluster.apply_sample(1, "cp-1", &sample) {
            cluster.apply(&EventRecord {
                seq: 2,
                time: Stamp::now(),
                event,
            });
        }

        assert_eq!(cluster.voter_nodes(), ["cp-1".to_owned()].into());
        assert_eq!(cluster.leader_at(Stamp::now()).as_deref(), Some("cp-1"));
    }
}
