//! When tasks, terms, phases and members' states started and ended. The timeline, the highlights and the trace show them.

use crate::event::{MemberId, MemberMilestone};
use crate::state::{
    ClusterState, JoinSpan, KubeadmRun, LeaderTerm, MemberHistory, NodeState, TaskRecord,
};
use crate::sys::clock::Stamp;
use crate::sys::time_range::TimeRange;

/// A range of time that may still last.
#[derive(Clone, Copy, Debug)]
pub(super) struct Period {
    pub(super) start: Stamp,
    pub(super) end: Option<Stamp>,
}

impl Period {
    /// Ends it at `now` if it still lasts.
    pub(super) fn closed_at(self, now: Stamp) -> TimeRange {
        TimeRange::new(self.start, self.end.unwrap_or(now))
    }

    pub(super) fn overlaps(self, range: TimeRange) -> bool {
        self.start < range.end && self.end.is_none_or(|end| range.start < end)
    }

    pub(super) fn is_ongoing_at(self, time: Stamp) -> bool {
        self.start <= time && self.end.is_none_or(|end| time < end)
    }
}

/// `None` if the task never started.
pub(super) fn task_period(task: &TaskRecord) -> Option<Period> {
    let (start, end) = task.run_time?;
    Some(Period { start, end })
}

/// Each term lasts until the next one.
pub(super) fn leader_terms(cluster: &ClusterState) -> impl Iterator<Item = (&LeaderTerm, Period)> {
    cluster.terms.iter().enumerate().map(|(index, term)| {
        let end = cluster.terms.get(index + 1).map(|next| next.start);
        (
            term,
            Period {
                start: term.start,
                end,
            },
        )
    })
}

/// etcd reports the ID 0 if there is no leader.
pub(super) fn has_leader(term: &LeaderTerm) -> bool {
    term.leader != MemberId(0)
}

pub(super) fn leader_node<'a>(cluster: &'a ClusterState, term: &LeaderTerm) -> Option<&'a str> {
    cluster.members.get(&term.leader)?.node.as_deref()
}

/// Each phase lasts until the next one; the last one has no end.
pub(super) fn kubeadm_phases(run: &KubeadmRun) -> impl Iterator<Item = (&str, Period)> {
    run.phases
        .iter()
        .enumerate()
        .map(|(index, (phase, start))| {
            let end = run.phases.get(index + 1).map(|(_, next_start)| *next_start);
            (phase.as_str(), Period { start: *start, end })
        })
}

/// The times during which a node's etcd did not answer.
pub(super) fn unanswered_periods(node: &NodeState) -> impl Iterator<Item = Period> {
    node.outages
        .iter()
        .map(|&(start, end)| Period { start, end })
}

pub(super) fn join_spans(node: &NodeState) -> impl DoubleEndedIterator<Item = &JoinSpan> {
    node.spans.iter().map(|(span, _seq)| span)
}

pub(super) fn span_range(span: &JoinSpan) -> TimeRange {
    TimeRange::new(span.began, span.began.after(span.duration))
}

pub(super) fn milestone_time(member: &MemberHistory, milestone: MemberMilestone) -> Option<Stamp> {
    Some(member.observation_of(milestone)?.time)
}

pub(super) fn milestones_by_time(member: &MemberHistory) -> Vec<(Stamp, MemberMilestone)> {
    let mut milestones: Vec<(Stamp, MemberMilestone)> = member
        .milestones
        .iter()
        .map(|(milestone, observation)| (observation.time, *milestone))
        .collect();
    milestones.sort();
    milestones
}

/// `None` if the member never was a learner.
pub(super) fn learner_period(member: &MemberHistory) -> Option<Period> {
    let start = milestone_time(member, MemberMilestone::Announced)?;
    let end = [MemberMilestone::Promoted, MemberMilestone::Removed]
        .into_iter()
        .filter_map(|milestone| milestone_time(member, milestone))
        .min();
    Some(Period { start, end })
}
