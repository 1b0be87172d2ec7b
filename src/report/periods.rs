//! When tasks, terms, phases and members' states started and ended. The timeline, the highlights and the trace show them.

use crate::event::{MemberId, Moment};
use crate::state::{ClusterState, KubeadmRun, LeaderTerm, Life, NodeState, Stretch, Task};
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
pub(super) fn task_period(task: &Task) -> Option<Period> {
    let (start, end) = task.ran?;
    Some(Period { start, end })
}

/// Each term lasts until the next one.
pub(super) fn leader_terms(cluster: &ClusterState) -> impl Iterator<Item = (&LeaderTerm, Period)> {
    cluster.terms.iter().enumerate().map(|(index, term)| {
        let end = cluster.terms.get(index + 1).map(|next| next.from);
        (
            term,
            Period {
                start: term.from,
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
    cluster.lives.get(&term.leader)?.node.as_deref()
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
    node.silent
        .iter()
        .map(|&(start, end)| Period { start, end })
}

pub(super) fn join_spans(node: &NodeState) -> impl DoubleEndedIterator<Item = &Stretch> {
    node.spans.iter().map(|(span, _seq)| span)
}

pub(super) fn span_range(span: &Stretch) -> TimeRange {
    TimeRange::new(span.began, span.began.after(span.took))
}

pub(super) fn milestone_time(member: &Life, milestone: Moment) -> Option<Stamp> {
    Some(member.sight(milestone)?.at)
}

pub(super) fn milestones_by_time(member: &Life) -> Vec<(Stamp, Moment)> {
    let mut milestones: Vec<(Stamp, Moment)> = member
        .moments
        .iter()
        .map(|(milestone, observation)| (observation.at, *milestone))
        .collect();
    milestones.sort();
    milestones
}

/// `None` if the member never was a learner.
pub(super) fn learner_period(member: &Life) -> Option<Period> {
    let start = milestone_time(member, Moment::Announced)?;
    let end = [Moment::Promoted, Moment::Removed]
        .into_iter()
        .filter_map(|milestone| milestone_time(member, milestone))
        .min();
    Some(Period { start, end })
}
