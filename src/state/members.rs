//! What samples show about etcd's members: milestones, connections, leaders.

use std::collections::BTreeSet;
use std::time::Duration;

use super::cluster::LeaderReport;
use super::{ClusterState, LeaderTerm, Life, Sight, Since};
use crate::event::upstream::etcd::{self, CONNECTED_FOR};
use crate::event::{EtcdMetrics, EtcdSample, Event, Member, MemberId, MemberStatus, Moment};
use crate::sys::clock::Stamp;

/// Samples are published at least this often, so what a first one shows may have been true for this long already.
pub(super) const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
const METRICS_INTERVAL: Duration = Duration::from_secs(1);

impl ClusterState {
    /// Adds a sample that was published as event `seq`. Returns the milestones that it is the first to show.
    // RENAME: apply_sample
    pub fn sample(&mut self, seq: u64, node: &str, sample: &EtcdSample) -> Vec<Event> {
        self.measures.looked(node, sample);
        let node_state = self.node_mut(node);
        node_state.lost_reason = None;
        node_state.last_sample = Some(sample.clone());

        // after a restart, its connections are new
        if sample.status.is_none()
            && let Some(id) = node_state.member_id()
        {
            self.connections.remove(&id);
        }
        self.detect_lost_leader(sample.seen);

        let mut milestones = Vec::new();
        if let Some(status) = &sample.status {
            let observation = Sight {
                at: sample.seen,
                unsure: SAMPLE_INTERVAL,
                seq,
            };
            self.apply_status(node, status, observation);
            milestones.extend(self.detect_caught_up(status, observation));
        }

        if let Some(list) = &sample.members {
            let uncertainty = sample.gap_ms.map_or(SAMPLE_INTERVAL, Duration::from_millis);
            let observation = Sight {
                at: sample.seen,
                unsure: uncertainty,
                seq,
            };
            milestones.extend(self.apply_member_list(node, list, observation));
        } else if sample.status.is_none() {
            // A learner has a status, but returns no list. The last list of a member that does not answer no longer counts: the
            // member may have been removed, which the next lists of the others will show.
            self.node_mut(node).last_list = None;
        }
        milestones
    }

    /// Adds a member's connections, published as event `seq`. Returns the milestones that they are the first to show.
    // RENAME: apply_metrics
    pub fn metrics(
        &mut self,
        seq: u64,
        node: &str,
        time: Stamp,
        metrics: &EtcdMetrics,
    ) -> Vec<Event> {
        let node = self.node_mut(node);
        node.metrics = Some((time, metrics.clone()));
        if let Some(id) = node.member_id() {
            self.update_connections(id, &metrics.active_peers, time);
        }

        let mut milestones = Vec::new();
        let ids: Vec<MemberId> = self.lives.keys().copied().collect();
        for id in ids {
            if let Some((milestone, reached)) = self.connection_milestone(id, time)
                && let Some(member) = self.lives.get_mut(&id)
            {
                let observation = Sight {
                    at: reached,
                    unsure: METRICS_INTERVAL,
                    seq,
                };
                milestones.extend(member.record_milestone(id, milestone, observation));
            }
        }
        milestones
    }

    /// Ends the current leader's term if members answer, and none of them knows a leader.
    fn detect_lost_leader(&mut self, time: Stamp) {
        let statuses: Vec<&MemberStatus> = self
            .nodes
            .values()
            .filter_map(|node| node.last_sample.as_ref()?.status.as_ref())
            .collect();
        if statuses.is_empty() || statuses.iter().any(|status| status.knows_leader()) {
            return;
        }

        if let Some(&current) = self.terms.last()
            && current.leader != MemberId::NONE
        {
            self.terms.push(LeaderTerm {
                from: time,
                leader: MemberId::NONE,
                term: current.term,
            });
        }
    }

    fn apply_status(&mut self, node: &str, status: &MemberStatus, observation: Sight) {
        self.node_mut(node).last_status = Some(status.clone());
        self.detect_new_term(status, observation.at);
        self.record_leader_report(status, observation);
        self.end_downtimes(node, observation.at);
    }

    fn detect_new_term(&mut self, status: &MemberStatus, time: Stamp) {
        let is_new = self.terms.last().is_none_or(|current| {
            status.term > current.term
                || (status.term == current.term && status.leader != current.leader)
        });
        if is_new && status.knows_leader() {
            self.terms.push(LeaderTerm {
                from: time,
                leader: status.leader,
                term: status.term,
            });
        }
    }

    fn record_leader_report(&mut self, status: &MemberStatus, observation: Sight) {
        let previous = self
            .leaders
            .iter()
            .rfind(|report| report.member == status.id);
        if previous.is_some_and(|previous| {
            previous.term == status.term && previous.leader == status.leader
        }) {
            return;
        }

        self.leaders.push(LeaderReport {
            at: observation.at,
            seq: observation.seq,
            member: status.id,
            term: status.term,
            leader: status.leader,
        });
    }

    /// An answer from before a member was released does not show that it has recovered.
    fn end_downtimes(&mut self, node: &str, answered: Stamp) {
        for downtime in &mut self.downs {
            let was_released = downtime
                .told_back
                .is_some_and(|released| released < answered);
            if downtime.node == node && was_released {
                downtime.back.get_or_insert(answered);
            }
        }
    }

    fn detect_caught_up(&mut self, status: &MemberStatus, observation: Sight) -> Option<Event> {
        if !status.learner || !etcd::is_in_sync(status.index, self.highest_voter_index()?) {
            return None;
        }

        let member = self.lives.get_mut(&status.id)?;
        member.record_milestone(status.id, Moment::CaughtUp, observation)
    }

    /// Stands for the Raft index of the leader.
    fn highest_voter_index(&self) -> Option<u64> {
        self.nodes
            .values()
            .filter_map(|node| node.last_status.as_ref())
            .filter(|status| !status.learner && status.index > 0)
            .map(|status| status.index)
            .max()
    }

    fn apply_member_list(&mut self, node: &str, list: &[Member], observation: Sight) -> Vec<Event> {
        let mut milestones = Vec::new();
        for member in list {
            milestones.extend(self.apply_list_entry(member, observation));
        }

        self.node_mut(node).last_list = Some(list.to_vec());
        self.last_known_list = self.newest_list().cloned().unwrap_or_default();

        milestones.extend(self.detect_removals(observation));
        milestones
    }

    fn apply_list_entry(&mut self, member: &Member, observation: Sight) -> Vec<Event> {
        let node = self.guess_node_of(member).map(str::to_owned);
        let history = self.lives.entry(member.id).or_default();
        if node.is_some() {
            history.node = node;
        }
        if member.started() {
            history.set_name(&member.name);
        }

        milestones_shown_by(member, history)
            .into_iter()
            .filter_map(|milestone| history.record_milestone(member.id, milestone, observation))
            .collect()
    }

    /// A member is removed once no member lists it.
    fn detect_removals(&mut self, observation: Sight) -> Vec<Event> {
        let listed: BTreeSet<MemberId> = self
            .nodes
            .values()
            .filter_map(|node| node.last_list.as_ref())
            .flatten()
            .map(|member| member.id)
            .collect();

        self.lives
            .iter_mut()
            .filter(|(id, _)| !listed.contains(id))
            .filter_map(|(id, member)| member.record_milestone(*id, Moment::Removed, observation))
            .collect()
    }

    fn update_connections(&mut self, id: MemberId, peers: &[MemberId], time: Stamp) {
        self.active_peers.insert(id, peers.to_vec());

        let since = Since {
            at: time,
            begin_seen: self.connections.contains_key(&id),
        };
        let connections = self.connections.entry(id).or_default();
        connections.retain(|peer, _| peers.contains(peer));
        for peer in peers {
            connections.entry(*peer).or_insert(since);
        }
    }

    /// The milestone that the connections show for a member that was added as a learner, and when it was reached.
    fn connection_milestone(&self, id: MemberId, now: Stamp) -> Option<(Moment, Stamp)> {
        let member = self.lives.get(&id)?;
        if !member.is_listed() || !member.has_reached(Moment::Announced) {
            return None;
        }

        match member.sight(Moment::PeerActive) {
            None if self.are_all_voters_connected_to(id) => Some((Moment::PeerActive, now)),
            Some(active)
                if member.has_reached(Moment::Promoted)
                    && now.since(active.at) >= CONNECTED_FOR =>
            {
                Some((Moment::GatePassed, active.at.after(CONNECTED_FOR)))
            }
            _ => None,
        }
    }

    fn are_all_voters_connected_to(&self, peer: MemberId) -> bool {
        let mut other_voters = self
            .lives
            .iter()
            .filter(|(id, member)| **id != peer && member.is_voter());
        other_voters.all(|(id, _)| {
            self.active_peers
                .get(id)
                .is_some_and(|peers| peers.contains(&peer))
        })
    }
}

/// The milestones that an entry of a member list shows, given what is known of the member.
fn milestones_shown_by(member: &Member, history: &Life) -> Vec<Moment> {
    let mut milestones = Vec::new();
    if history.moments.is_empty() {
        milestones.push(if member.learner {
            Moment::Announced
        } else {
            Moment::Founded
        });
    }
    if member.started() {
        milestones.push(Moment::Started);
    }
    if !member.learner && history.has_reached(Moment::Announced) {
        milestones.push(Moment::Promoted);
    }
    milestones
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::Entry;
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
            learner: true,
            ..voter(id, name)
        }
    }

    fn list_sample(members: &[Member]) -> EtcdSample {
        EtcdSample {
            members: Some(members.to_vec()),
            gap_ms: Some(50),
            ..empty_sample(Stamp::now())
        }
    }

    /// A sample without a list. Member 1 is the leader, and member 2 a learner.
    fn status_sample(id: u64, index: u64, term: u64) -> EtcdSample {
        let status = MemberStatus {
            id: MemberId(id),
            index,
            term,
            learner: id == 2,
            leader: MemberId(1),
            ..MemberStatus::default()
        };
        EtcdSample {
            status: Some(status),
            ..empty_sample(Stamp::now())
        }
    }

    /// The member, its milestone, and the second in which it was observed.
    fn milestone_of(event: &Event) -> (u64, Moment, u64) {
        let Event::Member {
            id,
            moment: milestone,
            seen: observed_at,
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
        fn add_sample(&mut self, node: &str, sample: &EtcdSample) -> Vec<(u64, Moment)> {
            self.seq += 1;
            let events = self.cluster.sample(self.seq, node, sample);
            events
                .iter()
                .map(milestone_of)
                .map(|(id, milestone, _)| (id, milestone))
                .collect()
        }

        fn add_list(&mut self, node: &str, members: &[Member]) -> Vec<(u64, Moment)> {
            self.add_sample(node, &list_sample(members))
        }

        fn add_peers(&mut self, second: u64, node: &str, peers: &[u64]) -> Vec<(u64, Moment, u64)> {
            self.seq += 1;
            let metrics = EtcdMetrics {
                active_peers: peers.iter().copied().map(MemberId).collect(),
                ..EtcdMetrics::default()
            };
            let events = self
                .cluster
                .metrics(self.seq, node, at_seconds(second), &metrics);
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
            [(1, Moment::Founded), (1, Moment::Started)]
        );
        assert_eq!(recorder.add_list("a", &announced), [(2, Moment::Announced)]);
        assert_eq!(recorder.add_list("a", &started), [(2, Moment::Started)]);
        assert_eq!(recorder.add_list("b", &promoted), [(2, Moment::Promoted)]);
        assert_eq!(recorder.add_list("a", &promoted), []);
        assert_eq!(
            recorder.add_list("a", &alone),
            [],
            "b's list still holds it"
        );
        assert_eq!(recorder.add_list("b", &alone), [(2, Moment::Removed)]);

        let promotion = recorder.cluster.lives[&MemberId(2)].sight(Moment::Promoted);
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
        assert_eq!(recorder.add_list("a", &both[..1]), [(2, Moment::Removed)]);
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
                index: 100,
                term: 2,
                leader: MemberId(1),
                ..MemberStatus::default()
            };
            let sample = EtcdSample {
                seen: at_seconds(1),
                status: Some(status),
                ..list_sample(&[voter(1, "a"), learner(2, "b")])
            };
            recorder.add_sample(node, &sample);
        }

        assert_eq!(recorder.add_peers(2, "a", &[]), []);
        assert_eq!(
            recorder.add_peers(3, "a", &[2]),
            [(2, Moment::PeerActive, 3)]
        );
        assert_eq!(recorder.add_peers(9, "b", &[]), [], "it is not a voter yet");

        let promoted = EtcdSample {
            seen: at_seconds(10),
            ..list_sample(&[voter(1, "a"), voter(2, "b")])
        };
        recorder.add_sample("a", &promoted);
        assert_eq!(recorder.add_peers(11, "b", &[]).len(), 1);

        let gate = recorder.cluster.lives[&MemberId(2)].sight(Moment::GatePassed);
        assert_eq!(
            gate.map(|observation| observation.at.mono),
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
            [(2, Moment::CaughtUp)]
        );
        assert_eq!(recorder.add_sample("b", &status_sample(2, 950, 3)), []);

        let reports: Vec<(u64, u64)> = recorder
            .cluster
            .leaders
            .iter()
            .map(|report| (report.member.0, report.term))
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
                cluster: MemberId(cluster_id),
                index,
                term: index,
                ..MemberStatus::default()
            };
            let sample = EtcdSample {
                status: Some(status),
                ..list_sample(&members)
            };
            cluster.sample(1, node, &sample);
        }
        assert_eq!(cluster.newest_list().map(Vec::len), Some(3));

        for node in ["a", "b", "c"] {
            cluster.lose(node, "its agent was lost");
        }
        assert!(
            cluster.newest_list().is_some_and(|list| !list.is_empty()),
            "the last known list"
        );
        assert_eq!(ClusterState::default().newest_list(), None);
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
            leader: member.id,
            ..MemberStatus::default()
        };
        let sample = EtcdSample {
            status: Some(status),
            ..list_sample(&[member])
        };

        for event in cluster.sample(1, "cp-1", &sample) {
            cluster.apply(&Entry {
                seq: 2,
                at: Stamp::now(),
                event,
            });
        }

        assert_eq!(cluster.voting(), ["cp-1".to_owned()].into());
        assert_eq!(cluster.leader_at(Stamp::now()).as_deref(), Some("cp-1"));
    }
}
