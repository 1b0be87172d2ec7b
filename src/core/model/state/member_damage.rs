//! The damage that etcd's member lists show: a voter that never started, a member without its node, and lists that stay different.

use std::time::Duration;

use super::cluster::VoterReport;
use super::{ClusterState, NodeState, StableValue};
use crate::event::upstream::etcd::quorum;
use crate::event::{
    Damage, EtcdSample, Event, EventRecord, Harm, Incident, Member, MemberId, MemberMilestone,
    NodeChange, describe_members,
};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// A member that has received a change of the list applies it within this time.
const APPLY_TIMEOUT: Duration = Duration::from_secs(3);
/// Whoever takes a whole cluster apart need not remove its members, if that takes no longer.
const MAX_TEARDOWN_TIME: Duration = Duration::from_mins(1);

impl ClusterState {
    /// The damage that the members have at this time.
    pub fn find_member_damage(&self) -> Vec<Damage> {
        let members = self.newest_member_list().into_iter().flatten();
        let mut damage: Vec<Damage> = members
            .filter_map(|member| {
                self.find_unstarted_voter(member)
                    .or_else(|| self.find_lost_member(member))
            })
            .collect();
        damage.extend(self.member_damage.disagreements.values().next().cloned());
        damage
    }

    /// When the node of the last started member was reset or deleted; `None` while a member is left.
    fn time_of_teardown(&self) -> Option<Stamp> {
        let members = self.newest_member_list()?.iter();

        let mut last_wipe = None;
        for member in members.filter(|member| member.has_started()) {
            let wipe = self.member_damage.wiped_members.get(&member.id)?;
            last_wipe = last_wipe.max(Some(wipe.incident.time.end));
        }
        last_wipe
    }

    fn find_unstarted_voter(&self, member: &Member) -> Option<Damage> {
        let history = self.members.get(&member.id)?;
        let has_run = history.has_reached(MemberMilestone::Started)
            || self
                .nodes
                .values()
                .any(|node| node.member_id() == Some(member.id));
        if member.is_learner || has_run || self.may_still_be_started(member) {
            return None;
        }

        let became_voter = history.voter_since()?;
        let node = self.node_of(member);
        let place = node.map_or_else(|| member.peer_urls.join(" "), str::to_owned);

        // If the node's own kubeadm may have added it, an earlier task is not to answer for it.
        let earliest = became_voter.time.before(became_voter.uncertainty);
        let runs = node.and_then(|name| self.nodes.get(name)).into_iter();
        let since = runs
            .flat_map(|node| &node.kubeadm_runs)
            .map(|run| run.began)
            .filter(|began| *began <= became_voter.time)
            .fold(earliest, Stamp::max);
        Some(Damage {
            incident: Incident {
                harm: Harm::UnstartedVoter,
                nodes: Vec::from_iter(node.map(str::to_owned)),
                time: TimeRange::new(since, became_voter.time),
            },
            description: format!(
                "the etcd member of {place} counts for the quorum, but has never started, and no join of it is running"
            ),
            ends_quorum: false,
            evidence: vec![became_voter.seq],
        })
    }

    fn may_still_be_started(&self, member: &Member) -> bool {
        // Without kubeadm, the workflow's own steps start members.
        if !self.has_kubeadm || self.last_unseen_kubeadm.is_some() {
            return true;
        }
        match self.node_of(member).and_then(|name| self.nodes.get(name)) {
            Some(node) => node.may_be_joining(),
            None => self.nodes.values().any(NodeState::may_be_joining),
        }
    }

    fn find_lost_member(&self, member: &Member) -> Option<Damage> {
        let mut damage = self.member_damage.wiped_members.get(&member.id)?.clone();
        // An older list may lack the removal of the member.
        let (confirmed_at, seq) = self.member_damage.list_confirmed?;
        damage.evidence.push(seq);
        damage.ends_quorum = !member.is_learner && !self.has_quorum_without_wiped_voters();

        let wiped = damage.incident.time.end;
        let is_part_of_teardown = self.time_of_teardown().is_some_and(|teardown| {
            teardown.since(wiped) <= self.extend_for_slow_machine(MAX_TEARDOWN_TIME)
        });
        (member.has_started() && confirmed_at > wiped && !is_part_of_teardown).then_some(damage)
    }

    fn has_quorum_without_wiped_voters(&self) -> bool {
        let members = self.newest_member_list().into_iter().flatten();
        let (wiped, others): (Vec<&Member>, Vec<&Member>) = members
            .filter(|member| !member.is_learner)
            .partition(|voter| self.member_damage.wiped_members.contains_key(&voter.id));
        others.len() >= quorum(wiped.len() + others.len())
    }

    /// The state must already include the event.
    pub(super) fn track_member_damage(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::KubeadmFinished {
                node,
                pid,
                exit_code: Some(0),
                ..
            } => {
                let run = self.node_mut(node).kubeadm_run_mut(*pid);
                if run.is_some_and(|run| run.wipes_member) {
                    self.mark_member_as_wiped(node, "was reset", entry);
                }
            }
            Event::NodeChanged {
                node,
                change: NodeChange::Removed,
            } => self.mark_member_as_wiped(node, "was deleted", entry),
            Event::EtcdSampled { node, sample } => self.track_sample(node, sample, entry.seq),
            event if event.begins_cluster() => self.member_damage.disagreements.clear(),
            _ => {}
        }
    }

    fn mark_member_as_wiped(&mut self, node: &str, action: &str, entry: &EventRecord) {
        let Some(id) = self.nodes.get(node).and_then(NodeState::member_id) else {
            return;
        };
        let damage = Damage {
            incident: Incident {
                harm: Harm::LostMember,
                nodes: vec![node.to_owned()],
                time: TimeRange::new(entry.time, entry.time),
            },
            description: format!("{node} {action}, but etcd still lists its member {id}"),
            ends_quorum: false,
            evidence: vec![entry.seq],
        };
        self.member_damage.wiped_members.entry(id).or_insert(damage);
    }

    fn track_sample(&mut self, node: &str, sample: &EtcdSample, seq: u64) {
        if sample.members.is_some() && sample.members.as_ref() == self.newest_member_list() {
            self.member_damage.list_confirmed = Some((sample.observed_at, seq));
        }

        let Some(status) = &sample.status else {
            return;
        };
        self.member_damage
            .wiped_members
            .retain(|id, wipe| *id != status.id || wipe.incident.time.end > sample.observed_at);

        let list = self
            .nodes
            .get(node)
            .and_then(|node| node.member_list.as_ref());
        if list.is_some_and(|list| list.sample_count == 1) {
            let indexes = &mut self.member_damage.index_at_list_change;
            indexes.insert(node.to_owned(), status.raft_index);
        }
        self.compare_lists_with(node);
    }

    fn compare_lists_with(&mut self, node: &str) {
        let mut disagreements = std::mem::take(&mut self.member_damage.disagreements);
        if let Some(sampled) = self.voter_reports().find(|voter| voter.node == node) {
            for other in self.voter_reports().filter(|voter| voter.node != node) {
                let mut pair = [sampled.node, other.node];
                pair.sort_unstable();

                match self.find_disagreement(sampled, other) {
                    Some(damage) => drop(disagreements.insert(pair.map(str::to_owned), damage)),
                    None => disagreements.retain(|nodes, _| *nodes != pair),
                }
            }
        }
        self.member_damage.disagreements = disagreements;
    }

    /// A member that lags behind has an older list too. That is only damage if its log has the change.
    fn find_disagreement(&self, left: VoterReport<'_>, right: VoterReport<'_>) -> Option<Damage> {
        if left.list.value == right.list.value {
            return None;
        }
        let has_log_of = |voter: VoterReport<'_>, other: VoterReport<'_>| {
            let index_of_change = self.member_damage.index_at_list_change.get(other.node);
            index_of_change.is_some_and(|index| voter.status.value.raft_index > *index)
        };
        // A removed member may never learn of its removal.
        let are_peers = is_voter_in(left.list, right.status.value.id)
            && is_voter_in(right.list, left.status.value.id);
        let since = left.list.since.max(right.list.since);
        let until = left.list.last_reported.min(right.list.last_reported);
        let has_lasted = until.since(since) >= self.extend_for_slow_machine(APPLY_TIMEOUT);

        let is_damage =
            are_peers && has_lasted && has_log_of(left, right) && has_log_of(right, left);
        is_damage.then(|| Damage {
            incident: Incident {
                harm: Harm::MembersDisagree,
                nodes: vec![left.node.to_owned(), right.node.to_owned()],
                time: TimeRange::new(since, since),
            },
            description: format!(
                "{} lists {}, but {} lists {}, although both have the log entries that changed the list",
                left.node,
                describe_members(&left.list.value),
                right.node,
                describe_members(&right.list.value)
            ),
            ends_quorum: false,
            evidence: vec![left.list.seq, right.list.seq],
        })
    }
}

fn is_voter_in(list: &StableValue<Vec<Member>>, id: MemberId) -> bool {
    let mut members = list.value.iter();
    members.any(|member| member.id == id && !member.is_learner)
}
