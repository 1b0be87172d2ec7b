//! What a new etcd member has cost: in time, and in the resources of itself and of the leader.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{ClusterState, Measure, MemberHistory, NodeState};
use crate::event::{MemberMilestone, Operation, Server, SpanKind};
use joinder_system::clock::{Stamp, to_millis};
use joinder_system::string_enum;
use joinder_system::time_range::TimeRange;

/// Resources are sampled once a second, so this time after a moment has the first sample that includes it.
pub const TIME_TO_NEXT_USAGE: Duration = Duration::from_millis(1200);

string_enum! {
    /// A quantity that rounds are compared by. Ledgers store these words.
    Figure {
        SlotWait = "slot_wait_ms",
        LearnerPhase = "learner_ms",
        Join = "join_ms",
        WriteGap = "write_gap_ms",
        LeaderMemoryBefore = "leader_rss_before_bytes",
        LeaderMemory = "leader_rss_bytes",
        LeaderCpu = "leader_cpu_ms",
        LeaderTraffic = "leader_peer_bytes",
        MemberMemory = "member_rss_bytes",
        MemberCpu = "member_cpu_ms",
        MemberTraffic = "member_peer_bytes",
    }
}

/// By the words of [`Figure`], so that a ledger may have figures that this version does not know.
pub type MemberCost = BTreeMap<String, u64>;

/// What was measured in one round of a case.
#[derive(Clone, Debug, Default)]
pub struct RoundFigures {
    /// In the order in which they were added.
    pub new_members: Vec<MemberCost>,
    pub write_gap_ms: Option<u64>,
    pub is_overloaded: bool,
}

impl RoundFigures {
    pub fn values_of(&self, figure: Figure) -> Vec<u64> {
        if figure == Figure::WriteGap {
            return Vec::from_iter(self.write_gap_ms);
        }
        let members = self.new_members.iter();
        members
            .filter_map(|cost| cost.get(figure.as_str()).copied())
            .collect()
    }
}

/// A member that was added to a running cluster, and has become a working voter.
struct NewMember<'a> {
    node: &'a str,
    leader_node: Option<&'a str>,
    /// From its addition until its promotion, or until its start if it was added as a voter.
    time: TimeRange,
    was_learner: bool,
}

impl ClusterState {
    pub(super) fn measure_new_members(&self) -> Vec<MemberCost> {
        let members = self.list_new_members();
        members.iter().map(|new| self.measure(new)).collect()
    }

    pub(crate) fn longest_write_gap_ms(&self) -> Option<u64> {
        Some(to_millis(self.write_gaps(Server::Etcd)?.longest.duration()))
    }

    /// When the last new member became a working voter.
    pub fn last_arrival_of_member(&self) -> Option<Stamp> {
        let members = self.list_new_members();
        members.iter().map(|new| new.time.end).max()
    }

    fn list_new_members(&self) -> Vec<NewMember<'_>> {
        let histories = self.members.values();
        let mut members: Vec<_> = histories.filter_map(|it| self.as_new_member(it)).collect();
        members.sort_by_key(|new| new.time.start);
        members
    }

    fn as_new_member<'a>(&'a self, member: &'a MemberHistory) -> Option<NewMember<'a>> {
        let added = member.first_observed()?;
        let leader_id = self
            .terms
            .iter()
            .rfind(|term| term.start <= added)?
            .leader?;
        let leader = self.members.get(&leader_id)?;
        // The founders appear together with their leader.
        if leader.first_observed()? >= added {
            return None;
        }

        let was_learner = member.has_reached(MemberMilestone::Announced);
        let arrival = if was_learner {
            MemberMilestone::Promoted
        } else {
            MemberMilestone::Started
        };
        Some(NewMember {
            node: member.node.as_deref()?,
            leader_node: leader.node.as_deref(),
            time: TimeRange::new(added, member.observation_of(arrival)?.time),
            was_learner,
        })
    }

    fn measure(&self, new: &NewMember<'_>) -> MemberCost {
        let node = self.nodes.get(new.node);
        let join = node.and_then(|node| find_join(node, new.time.start));
        let slot_wait = node
            .zip(join)
            .and_then(|(node, join)| sum_slot_waits(node, join));
        let learner_phase = new.was_learner.then(|| new.time.duration());

        let of_member = |measure| self.find_usage(new.node, measure, new.time);
        let of_leader = |measure| self.find_usage(new.leader_node?, measure, new.time);
        let mut before = (self.measurements).values_before("etcd", Measure::Rss, new.time.start);
        let micros_to_millis = |micros: u64| micros / 1000;

        let figures = [
            (Figure::SlotWait, slot_wait.map(to_millis)),
            (Figure::LearnerPhase, learner_phase.map(to_millis)),
            (Figure::Join, join.map(|join| to_millis(join.duration()))),
            (
                Figure::LeaderMemoryBefore,
                new.leader_node.and_then(|node| before.remove(node)),
            ),
            (Figure::LeaderMemory, of_leader(Measure::Rss)),
            (
                Figure::LeaderCpu,
                of_leader(Measure::Cpu).map(micros_to_millis),
            ),
            (Figure::LeaderTraffic, of_leader(Measure::PeerBytes)),
            (Figure::MemberMemory, of_member(Measure::Rss)),
            (
                Figure::MemberCpu,
                of_member(Measure::Cpu).map(micros_to_millis),
            ),
            (Figure::MemberTraffic, of_member(Measure::PeerBytes)),
        ];
        figures
            .into_iter()
            .filter_map(|(figure, value)| Some((figure.as_str().to_owned(), value?)))
            .collect()
    }

    /// What a node's etcd has used from the start of `time` until the first sample after it. Without that sample, any amount would be
    /// too low.
    fn find_usage(&self, node: &str, measure: Measure, time: TimeRange) -> Option<u64> {
        let measurements = &self.measurements;
        let end = [TIME_TO_NEXT_USAGE, TIME_TO_NEXT_USAGE * 3]
            .map(|delay| time.end.after(delay))
            .into_iter()
            .find(|end| {
                measurements.has_sample_in(node, "etcd", measure, TimeRange::new(time.end, *end))
            })?;
        measurements
            .amounts_between("etcd", measure, TimeRange::new(time.start, end))
            .remove(node)
    }
}

/// The time of the successful `kubeadm join` that has added a member at this moment.
fn find_join(node: &NodeState, added: Stamp) -> Option<TimeRange> {
    let joins = (node.operations.iter()).filter(|record| record.operation == Operation::Join);
    joins
        .map(|join| TimeRange::new(join.began, join.began.after(join.duration)))
        .find(|time| time.contains(added))
}

/// `None` if the parts of this join are not known.
fn sum_slot_waits(node: &NodeState, join: TimeRange) -> Option<Duration> {
    let spans = node.spans.iter().map(|recorded| &recorded.span);
    let mut parts = spans.filter(|span| join.contains(span.began)).peekable();
    parts.peek()?;
    let waits = parts.filter(|span| span.kind == SpanKind::SlotWait);
    Some(waits.map(|span| span.duration).sum())
}
