//! When tasks, terms, phases and members' states started and ended. The timeline, the highlights and the trace show them.

use joinder_model::event::MemberMilestone;
use joinder_model::state::{
    ClusterState, JoinSpan, KubeadmRun, LeaderTerm, MemberHistory, NodeState, OpenTimeRange,
};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// Each of the cluster's Raft terms with its time. A term lasts until the next one begins, so the
/// last one has no end.
pub(super) fn leader_terms(
    cluster: &ClusterState,
) -> impl Iterator<Item = (&LeaderTerm, OpenTimeRange)> {
    cluster.terms.iter().enumerate().map(|(index, term)| {
        let next_term = cluster.terms.get(index + 1);
        let period = OpenTimeRange {
            start: term.start,
            end: next_term.map(|next| next.start),
        };
        (term, period)
    })
}

/// The name of the node whose member leads in this term; `None` if there is no leader, or its node
/// is unknown.
pub(super) fn leader_node<'a>(cluster: &'a ClusterState, term: &LeaderTerm) -> Option<&'a str> {
    let member = cluster.members.get(&term.leader?)?;
    member.node.as_deref()
}

pub(super) struct Phase<'a> {
    pub(super) name: &'a str,
    pub(super) period: OpenTimeRange,
}

/// The phases of a kubeadm command. A phase lasts until the next one begins, so the last one has no
/// end.
pub(super) fn kubeadm_phases(run: &KubeadmRun) -> Vec<Phase<'_>> {
    let mut phases: Vec<Phase<'_>> = Vec::new();
    for announced in &run.phases {
        if let Some(previous) = phases.last_mut() {
            previous.period.end = Some(announced.began);
        }
        phases.push(Phase {
            name: &announced.name,
            period: OpenTimeRange {
                start: announced.began,
                end: None,
            },
        });
    }
    phases
}

/// The timed parts of the node's joins, and the whole joins.
pub(super) fn join_spans(node: &NodeState) -> impl DoubleEndedIterator<Item = &JoinSpan> {
    node.spans.iter().map(|recorded| &recorded.span)
}

pub(super) fn span_range(span: &JoinSpan) -> TimeRange {
    TimeRange::new(span.began, span.began.after(span.duration))
}

pub(super) fn milestone_time(member: &MemberHistory, milestone: MemberMilestone) -> Option<Stamp> {
    Some(member.observation_of(milestone)?.time)
}

/// A milestone of a member, with the time from reaching it until reaching the next one.
pub(super) struct MilestonePeriod {
    pub(super) milestone: MemberMilestone,
    pub(super) period: OpenTimeRange,
}

/// The milestones that an etcd member has reached, the earliest first. Each comes with the period until the next one,
/// so the last period has no end.
pub(super) fn milestone_periods(member: &MemberHistory) -> Vec<MilestonePeriod> {
    let mut reached = Vec::new();
    for (&milestone, observation) in &member.milestones {
        reached.push((observation.time, milestone));
    }
    reached.sort();

    let mut periods: Vec<MilestonePeriod> = Vec::new();
    for (start, milestone) in reached {
        if let Some(previous) = periods.last_mut() {
            previous.period.end = Some(start);
        }
        periods.push(MilestonePeriod {
            milestone,
            period: OpenTimeRange { start, end: None },
        });
    }
    periods
}

/// The time during which the member was a learner: from being added until its promotion or removal.
/// `None` if it never was one.
pub(super) fn learner_period(member: &MemberHistory) -> Option<OpenTimeRange> {
    let start = milestone_time(member, MemberMilestone::Announced)?;
    let end = [MemberMilestone::Promoted, MemberMilestone::Removed]
        .into_iter()
        .filter_map(|milestone| milestone_time(member, milestone))
        .min();
    Some(OpenTimeRange { start, end })
}
