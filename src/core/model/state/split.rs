//! Notices when etcd's members have split into two clusters.
//!
//! The cluster ID does not always show that. etcd derives it from the founder's peer URL, so a first member that has lost its data founds
//! an empty cluster with the old ID, and `--force-new-cluster` keeps the ID too. Such clusters differ in their histories.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{ClusterState, NodeState, StableValue};
use crate::event::{Member, MemberId, MemberStatus};
use joinder_system::clock::Stamp;

/// A deposed leader steps down, and a removed member stops, within this time.
const MIN_SPLIT_TIME: Duration = Duration::from_secs(3);

/// Two members that have run at the same time in different clusters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Split {
    pub first: SplitSide,
    pub second: SplitSide,
    pub kind: SplitKind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SplitSide {
    pub node: String,
    pub raft_index: u64,
    /// The event with its member's status.
    pub seq: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SplitKind {
    ClusterIdsDiffer,
    /// The first member leads a cluster without the second one, and lacks log entries that the second has committed.
    HistoryRestarted,
    /// The first member leads a cluster without the second one, which is a leader too.
    TwoLeaders,
}

/// What is remembered between samples.
#[derive(Clone, Debug, Default)]
pub(super) struct SplitEvidence {
    /// By leader: the members that it does not list, and that had come further than it. Its new log may soon be the longer one.
    left_behind: BTreeMap<MemberId, BTreeSet<MemberId>>,
    /// By the nodes of a leader and of another member: since when the two seem to be in different clusters.
    suspected_since: BTreeMap<(String, String), Stamp>,
}

/// A member that has recently returned its status.
#[derive(Clone, Copy)]
struct RunningMember<'a> {
    node: &'a str,
    status: &'a StableValue<MemberStatus>,
    /// `None` for a learner.
    list: Option<&'a [Member]>,
}

impl RunningMember<'_> {
    fn id(&self) -> MemberId {
        self.status.value.id
    }

    fn is_leader(&self) -> bool {
        self.status.value.leader == Some(self.id())
    }

    /// False if it has returned no list.
    fn excludes(&self, id: MemberId) -> bool {
        self.list
            .is_some_and(|list| list.iter().all(|member| member.id != id))
    }

    fn has_other_cluster_id_than(&self, other: &Self) -> bool {
        let ids = self
            .status
            .value
            .cluster_id
            .zip(other.status.value.cluster_id);
        ids.is_some_and(|(own, others)| own != others)
    }

    fn to_side(self) -> SplitSide {
        SplitSide {
            node: self.node.to_owned(),
            raft_index: self.status.value.raft_index,
            seq: self.status.seq,
        }
    }
}

impl ClusterState {
    /// The state must already include the new sample of `sampled_node`.
    pub(super) fn track_split(&mut self, sampled_node: &str) {
        if self.split.is_some() {
            return;
        }

        let mut evidence = std::mem::take(&mut self.split_evidence);
        let members = self.running_members();
        if let Some(sampled) = members.iter().find(|member| member.node == sampled_node) {
            evidence.track_members_left_behind_by(sampled, self);
        }
        let split = evidence.find_split(&members, self.extend_for_slow_machine(MIN_SPLIT_TIME));

        self.split = split;
        self.split_evidence = evidence;
    }

    /// For a split that was intended. If it lasts, it is found again.
    pub(super) fn forget_split(&mut self) {
        if self.split.take().is_some() {
            // The watchers have followed different clusters.
            self.watchers.begin_history();
        }
        self.split_evidence = SplitEvidence::default();
    }

    fn running_members(&self) -> Vec<RunningMember<'_>> {
        let mut members = Vec::new();
        for (name, node) in &self.nodes {
            let is_reachable = !node.is_removed && node.lost_reason.is_none();
            if is_reachable && let Some(status) = self.if_fresh(node.status.as_ref()) {
                members.push(RunningMember {
                    node: name,
                    status,
                    list: node.member_list.as_ref().map(|list| &list.value[..]),
                });
            }
        }
        members
    }
}

impl SplitEvidence {
    /// A leader has all entries that were ever committed in its cluster. So a member that has come further is in another one, even if it
    /// is down now.
    fn track_members_left_behind_by(&mut self, sampled: &RunningMember<'_>, state: &ClusterState) {
        if sampled.list.is_none() {
            return;
        }
        let left_behind = self.left_behind.entry(sampled.id()).or_default();
        left_behind.retain(|id| sampled.excludes(*id));
        if !sampled.is_leader() {
            return;
        }

        for other in state.nodes.values().filter_map(NodeState::last_status) {
            if sampled.excludes(other.id) && other.raft_index > sampled.status.value.raft_index {
                left_behind.insert(other.id);
            }
        }
    }

    fn find_split(&mut self, members: &[RunningMember<'_>], min_time: Duration) -> Option<Split> {
        let find = |node: &str| members.iter().find(|member| member.node == node);
        let mut suspected_since = std::mem::take(&mut self.suspected_since);
        suspected_since.retain(|(leader, other), _| match (find(leader), find(other)) {
            (Some(leader), Some(other)) => self.compare_members(leader, other).is_some(),
            // A member that misses a sample has not come back into the cluster.
            (Some(leader), None) => leader.is_leader(),
            (None, _) => false,
        });
        self.suspected_since = suspected_since;

        for first in members {
            for second in members.iter().filter(|other| other.node != first.node) {
                let Some(kind) = self.compare_members(first, second) else {
                    continue;
                };

                let (first_seen, second_seen) =
                    (first.status.last_reported, second.status.last_reported);
                let nodes = (first.node.to_owned(), second.node.to_owned());
                let now = first_seen.max(second_seen);
                let since = *self.suspected_since.entry(nodes).or_insert(now);

                let has_lasted = first_seen.min(second_seen).since(since) >= min_time;
                if has_lasted || kind == SplitKind::ClusterIdsDiffer {
                    return Some(Split {
                        first: first.to_side(),
                        second: second.to_side(),
                        kind,
                    });
                }
            }
        }
        None
    }

    /// A member that only lags behind, or has not learned of its removal, is in no other cluster.
    fn compare_members(
        &self,
        first: &RunningMember<'_>,
        second: &RunningMember<'_>,
    ) -> Option<SplitKind> {
        if first.has_other_cluster_id_than(second) {
            return Some(SplitKind::ClusterIdsDiffer);
        }
        if !first.is_leader() {
            return None;
        }

        let left_behind = self.left_behind.get(&first.id());
        // A copy of a member's data has that member's ID.
        let is_stranger = first.excludes(second.id()) || first.id() == second.id();
        if left_behind.is_some_and(|ids| ids.contains(&second.id())) {
            Some(SplitKind::HistoryRestarted)
        } else if is_stranger && second.is_leader() {
            Some(SplitKind::TwoLeaders)
        } else {
            None
        }
    }
}
