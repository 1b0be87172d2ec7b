//! What samples show about etcd's members: moments in their lives, connections, leaders.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{ClusterState, Down, LeaderTerm, Led, Life, Sight, Since};
use crate::event::upstream::etcd::{self, CONNECTED_FOR};
use crate::event::{EtcdMetrics, EtcdSample, Event, MemberId, Moment};
use crate::sys::clock::Stamp;

/// A member's first list may have been true for this long already: samples are published at least once a second.
pub(super) const FIRST_LIST: Duration = Duration::from_secs(1);
/// Metrics are read once a second.
const METRICS: Duration = Duration::from_secs(1);

impl Life {
    /// Records a moment of the member `id`; returns the event that reports it, if it is the first of its kind.
    fn record(&mut self, id: MemberId, moment: Moment, sight: Sight) -> Option<Event> {
        if self.moments.contains_key(&moment) {
            return None;
        }
        self.moments.insert(moment, sight);
        Some(Event::Member {
            id,
            name: self.name.clone(),
            moment,
            seen: sight.at,
        })
    }
}

impl ClusterState {
    /// Adds a sample that was published as event `seq`. Returns the moments that it is the first to show.
    pub fn sample(&mut self, seq: u64, node: &str, sample: &EtcdSample) -> Vec<Event> {
        self.measures.looked(node, sample);
        let own = self.node(node);
        own.lost = None;
        own.last = Some(sample.clone());
        if let (None, Some(id)) = (&sample.status, own.last_status.as_ref().map(|own| own.id)) {
            // after a restart, its connections are new
            self.held.remove(&id);
        }
        self.lead(sample);
        let caught_up = self.status(seq, node, sample);
        caught_up
            .into_iter()
            .chain(self.list(seq, node, sample))
            .collect()
    }

    /// Updates the leader according to the members that answer.
    fn lead(&mut self, sample: &EtcdSample) {
        let mut said = self
            .nodes
            .values()
            .filter_map(|node| node.last.as_ref()?.status.as_ref())
            .peekable();
        let nobody = said.peek().is_some() && said.all(|status| status.leader == MemberId(0));
        let last = self.terms.last().copied();
        if let Some(last) = last.filter(|last| nobody && last.leader != MemberId(0)) {
            self.terms.push(LeaderTerm {
                from: sample.seen,
                leader: MemberId(0),
                term: last.term,
            });
        }
        if let Some(status) = sample
            .status
            .as_ref()
            .filter(|status| status.leader != MemberId(0))
        {
            let new = |last: &LeaderTerm| {
                (status.term, status.leader) != (last.term, last.leader) && status.term >= last.term
            };
            if self.terms.last().is_none_or(new) {
                self.terms.push(LeaderTerm {
                    from: sample.seen,
                    leader: status.leader,
                    term: status.term,
                });
            }
        }
    }

    fn status(&mut self, seq: u64, node: &str, sample: &EtcdSample) -> Option<Event> {
        let status = sample.status.as_ref()?;
        let back = |down: &&mut Down| {
            down.node == node
                && down.back.is_none()
                && down.told_back.is_some_and(|at| at < sample.seen)
        };
        self.downs
            .iter_mut()
            .filter(back)
            .for_each(|down| down.back = Some(sample.seen));
        self.node(node).last_status = Some(status.clone());
        let led = Led {
            at: sample.seen,
            seq,
            member: status.id,
            term: status.term,
            leader: status.leader,
        };
        let before = self
            .leaders
            .iter()
            .rev()
            .find(|led| led.member == status.id);
        if before.is_none_or(|before| (before.term, before.leader) != (led.term, led.leader)) {
            self.leaders.push(led);
        }
        let leader = self
            .nodes
            .values()
            .filter_map(|node| node.last_status.as_ref())
            .filter(|own| !own.learner && own.index > 0)
            .map(|own| own.index)
            .max();
        let caught_up =
            status.learner && leader.is_some_and(|leader| etcd::is_in_sync(status.index, leader));
        let sight = Sight {
            at: sample.seen,
            unsure: FIRST_LIST,
            seq,
        };
        self.lives
            .get_mut(&status.id)
            .filter(|_| caught_up)?
            .record(status.id, Moment::CaughtUp, sight)
    }

    /// Adds a member's connections, published as event `seq`. Returns the moments that they are the first to show.
    pub fn metrics(
        &mut self,
        seq: u64,
        node: &str,
        seen: Stamp,
        metrics: &EtcdMetrics,
    ) -> Vec<Event> {
        self.node(node).metrics = Some((seen, metrics.clone()));
        if let Some(id) = self
            .nodes
            .get(node)
            .and_then(|node| node.last_status.as_ref())
            .map(|own| own.id)
        {
            self.peers.insert(id, metrics.active_peers.clone());
            let begin_seen = self.held.contains_key(&id);
            let held = self.held.entry(id).or_default();
            held.retain(|peer, _| metrics.active_peers.contains(peer));
            for peer in &metrics.active_peers {
                held.entry(*peer).or_insert(Since {
                    at: seen,
                    begin_seen,
                });
            }
        }
        let here = |life: &Life| !life.moments.is_empty() && life.sight(Moment::Removed).is_none();
        let votes = |life: &Life| here(life) && life.vote().is_some();
        let voters: Vec<MemberId> = self
            .lives
            .iter()
            .filter(|(_, life)| votes(life))
            .map(|(id, _)| *id)
            .collect();
        let held = |id: MemberId| {
            voters
                .iter()
                .filter(|voter| **voter != id)
                .all(|v| self.peers.get(v).is_some_and(|p| p.contains(&id)))
        };
        let joined = self
            .lives
            .iter()
            .filter(|(_, life)| here(life) && life.sight(Moment::Announced).is_some());
        let mut due = Vec::new();
        for (id, life) in joined {
            match (life.sight(Moment::PeerActive), life.sight(Moment::Promoted)) {
                (None, _) if held(*id) => due.push((*id, Moment::PeerActive, seen)),
                (Some(active), Some(_)) if seen.since(active.at) >= CONNECTED_FOR => {
                    due.push((*id, Moment::GatePassed, active.at.after(CONNECTED_FOR)));
                }
                (None | Some(_), _) => {}
            }
        }
        let sight = |at| Sight {
            at,
            unsure: METRICS,
            seq,
        };
        due.into_iter()
            .filter_map(|(id, moment, at)| self.lives.get_mut(&id)?.record(id, moment, sight(at)))
            .collect()
    }

    fn list(&mut self, seq: u64, node: &str, sample: &EtcdSample) -> Vec<Event> {
        let Some(list) = &sample.members else {
            // A learner has a status, but returns no list. The last list of a member that does not answer no longer counts: the
            // member may have been removed, which the next lists of the others will show.
            if sample.status.is_none() {
                self.node(node).last_list = None;
            }
            return Vec::new();
        };
        let unsure = sample.gap_ms.map_or(FIRST_LIST, Duration::from_millis);
        let sight = Sight {
            at: sample.seen,
            unsure,
            seq,
        };
        let mut fresh = Vec::new();
        for member in list {
            let owner = self.owner_of(member).map(str::to_owned);
            let life = self.lives.entry(member.id).or_default();
            life.node = owner.or(life.node.take());
            if member.started() {
                life.name.clone_from(&member.name);
                life.node.get_or_insert_with(|| member.name.clone());
            }
            let first = if member.learner {
                Moment::Announced
            } else {
                Moment::Founded
            };
            let shown = [
                (first, life.moments.is_empty()),
                (Moment::Started, member.started()),
                (
                    Moment::Promoted,
                    !member.learner && life.moments.contains_key(&Moment::Announced),
                ),
            ];
            for (moment, _) in shown.into_iter().filter(|(_, is_shown)| *is_shown) {
                fresh.extend(life.record(member.id, moment, sight));
            }
        }
        self.node(node).last_list = Some(list.clone());
        self.known = self.newest_list().cloned().unwrap_or_default();
        let held: BTreeSet<MemberId> = self
            .nodes
            .values()
            .filter_map(|node| node.last_list.as_ref())
            .flatten()
            .map(|m| m.id)
            .collect();
        let removed = self.lives.iter_mut().filter(|(id, _)| !held.contains(id));
        fresh.extend(removed.filter_map(|(id, life)| life.record(*id, Moment::Removed, sight)));
        fresh
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{Member, MemberStatus};

    fn sample(members: &[(u64, &str, bool)]) -> EtcdSample {
        let member = |(id, name, learner): &(u64, &str, bool)| Member {
            id: MemberId(*id),
            name: (*name).into(),
            peer_urls: vec![],
            learner: *learner,
        };
        EtcdSample {
            seen: Stamp::now(),
            members: Some(members.iter().map(member).collect()),
            status: None,
            error: None,
            looks: 1,
            gap_ms: Some(50),
            missed: 0,
        }
    }

    /// The member, its moment, and the second in which it was seen.
    fn told(event: &Event) -> (u64, Moment, u64) {
        let Event::Member {
            id, moment, seen, ..
        } = event
        else {
            panic!("{event:?}")
        };
        (id.0, *moment, seen.mono / 1_000_000_000)
    }

    fn fresh(
        record: &mut ClusterState,
        seq: u64,
        node: &str,
        sample: &EtcdSample,
    ) -> Vec<(u64, Moment)> {
        record
            .sample(seq, node, sample)
            .iter()
            .map(told)
            .map(|(id, moment, _)| (id, moment))
            .collect()
    }

    fn moments(
        record: &mut ClusterState,
        seq: u64,
        node: &str,
        members: &[(u64, &str, bool)],
    ) -> Vec<(u64, Moment)> {
        fresh(record, seq, node, &sample(members))
    }

    #[test]
    fn a_learner_is_announced_started_promoted_each_once() {
        let mut record = ClusterState::default();
        let mut see =
            |seq, node, members: &[(u64, &str, bool)]| moments(&mut record, seq, node, members);
        assert_eq!(
            see(1, "a", &[(1, "a", false)]),
            [(1, Moment::Founded), (1, Moment::Started)]
        );
        assert_eq!(
            see(2, "a", &[(1, "a", false), (2, "", true)]),
            [(2, Moment::Announced)]
        );
        assert_eq!(
            see(3, "a", &[(1, "a", false), (2, "b", true)]),
            [(2, Moment::Started)]
        );
        assert_eq!(
            see(4, "b", &[(1, "a", false), (2, "b", false)]),
            [(2, Moment::Promoted)]
        );
        assert_eq!(see(5, "a", &[(1, "a", false), (2, "b", false)]), []);
        assert_eq!(
            see(6, "a", &[(1, "a", false)]),
            [],
            "b's list still holds it"
        );
        assert_eq!(see(7, "b", &[(1, "a", false)]), [(2, Moment::Removed)]);
        assert_eq!(
            record.lives[&MemberId(2)]
                .sight(Moment::Promoted)
                .map(|s| s.seq),
            Some(4)
        );
    }

    #[test]
    fn a_member_that_was_reset_is_removed_though_its_own_last_list_held_it() {
        let mut record = ClusterState::default();
        let both: &[(u64, &str, bool)] = &[(1, "a", false), (2, "b", false)];
        moments(&mut record, 1, "a", both);
        moments(&mut record, 2, "b", both);
        assert_eq!(
            moments(&mut record, 3, "a", &both[..1]),
            [],
            "b's list still holds it"
        );
        let silent = EtcdSample {
            members: None,
            ..sample(&[])
        };
        assert_eq!(fresh(&mut record, 4, "b", &silent), []);
        assert_eq!(
            moments(&mut record, 5, "a", &both[..1]),
            [(2, Moment::Removed)]
        );
    }

    #[test]
    fn a_list_that_lags_does_not_announce_again() {
        let mut record = ClusterState::default();
        moments(&mut record, 1, "a", &[(1, "a", false), (2, "b", false)]);
        assert_eq!(
            moments(&mut record, 2, "b", &[(1, "a", false), (2, "b", true)]),
            []
        );
    }

    #[test]
    fn connections_show_who_is_active_and_when_the_gate_is_passed() {
        let mut record = ClusterState::default();
        let at = |s: u64| Stamp {
            mono: s * 1_000_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        };
        let own = |id| {
            Some(MemberStatus {
                id: MemberId(id),
                index: 100,
                term: 2,
                leader: MemberId(1),
                ..Default::default()
            })
        };
        for (node, id) in [("a", 1), ("b", 2)] {
            let members = sample(&[(1, "a", false), (2, "b", true)]).members;
            record.sample(
                1,
                node,
                &EtcdSample {
                    seen: at(1),
                    members,
                    status: own(id),
                    ..sample(&[])
                },
            );
        }
        let peers = |ids: &[u64]| EtcdMetrics {
            active_peers: ids.iter().map(|id| MemberId(*id)).collect(),
            ..Default::default()
        };
        let mut see = |s, node, ids: &[u64]| {
            record
                .metrics(s, node, at(s), &peers(ids))
                .iter()
                .map(told)
                .collect::<Vec<_>>()
        };
        assert_eq!(see(2, "a", &[]), []);
        assert_eq!(see(3, "a", &[2]), [(2, Moment::PeerActive, 3)]);
        assert_eq!(see(9, "b", &[]), [], "it is not a voter yet");
        let promoted = EtcdSample {
            seen: at(10),
            ..sample(&[(1, "a", false), (2, "b", false)])
        };
        record.sample(4, "a", &promoted);
        assert_eq!(record.metrics(11, "b", at(11), &peers(&[])).len(), 1);
        assert_eq!(
            record.lives[&MemberId(2)]
                .sight(Moment::GatePassed)
                .map(|s| s.at.mono),
            Some(at(8).mono),
            "5 s after the connection"
        );
    }

    #[test]
    fn a_learner_has_caught_up_at_90_percent_and_leaders_are_kept_as_changes() {
        let mut record = ClusterState::default();
        record.sample(1, "a", &sample(&[(1, "a", false), (2, "b", true)]));
        let mut see = |seq, node: &str, id, index, term| {
            let status = Some(MemberStatus {
                id: MemberId(id),
                index,
                term,
                learner: id == 2,
                leader: MemberId(1),
                ..Default::default()
            });
            fresh(
                &mut record,
                seq,
                node,
                &EtcdSample {
                    members: None,
                    status,
                    ..sample(&[])
                },
            )
        };
        assert_eq!(see(2, "a", 1, 1_000, 2), []);
        assert_eq!(see(3, "b", 2, 899, 2), []);
        assert_eq!(see(4, "b", 2, 900, 2), [(2, Moment::CaughtUp)]);
        assert_eq!(see(5, "b", 2, 950, 3), []);
        assert_eq!(
            record
                .leaders
                .iter()
                .map(|led| (led.member.0, led.term))
                .collect::<Vec<_>>(),
            [(1, 2), (2, 2), (2, 3)]
        );
    }

    #[test]
    fn the_list_of_the_cluster_that_most_are_of_is_taken_however_far_another_is() {
        let mut record = ClusterState::default();
        let mut see = |node: &str, id, cluster, index, names: &[(u64, &str, bool)]| {
            let (id, cluster) = (MemberId(id), MemberId(cluster));
            let status = Some(MemberStatus {
                id,
                cluster,
                index,
                term: index,
                ..Default::default()
            });
            record.sample(
                1,
                node,
                &EtcdSample {
                    status,
                    ..sample(names)
                },
            );
        };
        see("a", 1, 7, 10, &[(1, "a", false), (2, "b", false)]);
        see(
            "b",
            2,
            7,
            11,
            &[(1, "a", false), (2, "b", false), (3, "", true)],
        );
        see("c", 9, 8, 999, &[(9, "c", false)]);
        assert_eq!(record.newest_list().map(Vec::len), Some(3));
        for node in ["a", "b", "c"] {
            record.lose(node, "its agent was lost");
        }
        assert!(
            record.newest_list().is_some_and(|list| !list.is_empty()),
            "the last known list"
        );
        assert_eq!(ClusterState::default().newest_list(), None);
    }

    #[test]
    fn a_member_with_a_name_of_its_own_belongs_to_the_node_at_its_address() {
        let mut record = ClusterState::default();
        record.node("cp-1").address = Some([10, 0, 0, 1].into());
        let member = Member {
            id: MemberId(1),
            name: "master".into(),
            peer_urls: vec!["https://10.0.0.1:2380".into()],
            learner: false,
        };
        let status = Some(MemberStatus {
            id: member.id,
            leader: member.id,
            ..MemberStatus::default()
        });

        for event in record.sample(
            1,
            "cp-1",
            &EtcdSample {
                members: Some(vec![member]),
                status,
                ..sample(&[])
            },
        ) {
            record.apply(&crate::event::Entry {
                seq: 2,
                at: Stamp::now(),
                event,
            });
        }

        assert_eq!(record.voting(), ["cp-1".to_owned()].into());
        assert_eq!(record.leader_at(Stamp::now()).as_deref(), Some("cp-1"));
    }
}
