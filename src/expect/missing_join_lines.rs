//! Finds lines that kubeadm's output lacks. joinder splits a join into spans by those lines, so a
//! span whose line a new kubeadm words differently would seem to take no time.

use std::fmt;
use std::time::Duration;

use crate::event::upstream::etcd::MIN_CONNECTION_AGE;
use crate::event::{MemberMilestone, SpanKind};
use crate::state::{ClusterState, KubeadmRun, MemberHistory};
use crate::sys::clock::Stamp;
use crate::sys::time_range::TimeRange;

/// kubeadm retries twice a second, so a node that waits this long for an occupied learner slot has been refused.
const MIN_OVERLAP_FOR_REFUSAL: Duration = Duration::from_secs(1);

/// What kubeadm's output lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MissingLine {
    /// The line that begins this span, which the join has gone through.
    StartOfSpan(SpanKind),
    /// The line about a refused member, although etcd has refused it.
    Refusal,
}

impl fmt::Display for MissingLine {
    /// Tells the user which span (timed section) of `kubeadm join` could not be found in its
    /// output.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (span, remark) = match self {
            Self::StartOfSpan(span) => (span.as_str(), ""),
            Self::Refusal => (
                SpanKind::SlotWait.as_str(),
                ", although it had to wait for etcd to add its member",
            ),
        };
        write!(
            f,
            "kubeadm printed no line that joinder knows as the start of {span}{remark}; this kubeadm may word it differently"
        )
    }
}

/// Looks for a line that the output of a node's `kubeadm join` commands (`runs`) must contain and
/// does not, as when a new kubeadm words it differently. That is a line that begins a span (a timed
/// section) of the join, or the line about etcd refusing the new member. Returns `None` if the
/// output is complete.
pub(super) fn find_missing_line(
    state: &ClusterState,
    node: &str,
    runs: &[&KubeadmRun],
) -> Option<MissingLine> {
    for span in required_spans(state, node, runs) {
        if !runs.iter().any(|run| has_line_for(run, span)) {
            return Some(MissingLine::StartOfSpan(span));
        }
    }

    for run in runs {
        // The span `SlotWait` begins when etcd refuses the member because of another learner.
        let has_refusal_line = has_line_for(run, SpanKind::SlotWait);
        let was_refused = run.add_was_refused || had_to_wait_for_other_learner(state, node, run);
        if was_refused && !has_refusal_line {
            return Some(MissingLine::Refusal);
        }
    }
    None
}

/// Whether this kubeadm command has printed the line that begins the span.
fn has_line_for(run: &KubeadmRun, span: SpanKind) -> bool {
    run.span_marks.contains_key(&span)
}

/// Returns the spans (timed sections) of `kubeadm join` that this node has certainly gone through,
/// judging by the result of its join commands (`runs`) and by etcd's member list. kubeadm must have
/// printed a line for each.
fn required_spans(state: &ClusterState, node: &str, runs: &[&KubeadmRun]) -> Vec<SpanKind> {
    let (Some(first_run), Some(last_run)) = (runs.first(), runs.last()) else {
        return Vec::new();
    };

    let has_joined = last_run.passed();
    let is_control_plane = state.nodes.get(node).is_some_and(|node| node.has_member);
    let reached_prepare = runs.iter().any(|run| has_line_for(run, SpanKind::Prepare));
    // A member is "announced" once it is in the member list, and "started" once it has a name.
    let member_was_added = member_reached(state, node, MemberMilestone::Announced, first_run.began);
    let member_has_started = member_reached(state, node, MemberMilestone::Started, first_run.began);
    let has_joined_with_member = has_joined && member_was_added;

    let mut spans = Vec::new();
    if has_joined || reached_prepare {
        spans.extend([SpanKind::Discovery, SpanKind::Preflight]);
    }
    if has_joined {
        spans.push(SpanKind::Prepare);
    }
    if has_joined_with_member || member_has_started {
        spans.push(SpanKind::EtcdStart);
    }
    if has_joined_with_member {
        spans.push(SpanKind::EtcdPublish);
    }
    if has_joined {
        spans.push(SpanKind::KubeletCertificate);
    }
    if has_joined && is_control_plane {
        spans.push(SpanKind::WaitForNodeReady);
    }
    spans
}

/// Whether an etcd member of this node was observed to reach the milestone at the time `since` or
/// later.
fn member_reached(
    state: &ClusterState,
    node: &str,
    milestone: MemberMilestone,
    since: Stamp,
) -> bool {
    state
        .members
        .values()
        .filter(|member| member.is_on_node(node))
        .filter_map(|member| member.observation_of(milestone))
        .any(|observation| observation.time >= since)
}

/// Whether etcd must have refused for a while to add the member of this `kubeadm join` (`run`).
/// etcd allows one learner at a time. So that is the case if the time in which kubeadm tried to add
/// its member overlaps long enough with a time in which another node's member blocked new ones.
fn had_to_wait_for_other_learner(state: &ClusterState, node: &str, run: &KubeadmRun) -> bool {
    let Some(adding) = time_spent_adding(run) else {
        return false;
    };

    state
        .members
        .values()
        .filter(|member| !member.is_on_node(node))
        .filter_map(|member| time_blocking_new_members(member, adding.end))
        .any(|blocking| overlap(blocking, adding) >= MIN_OVERLAP_FOR_REFUSAL)
}

/// Returns the time in which this `kubeadm join` may have been trying to add its etcd member;
/// `None` if its output shows neither an attempt nor a success.
fn time_spent_adding(run: &KubeadmRun) -> Option<TimeRange> {
    // kubeadm's output is divided into spans (timed sections). `EtcdStart` begins with the line
    // that says that the member was added, and `Prepare` is the section before any attempt.
    let added_at = start_of_span(run, SpanKind::EtcdStart);

    match (run.first_add_attempt, added_at) {
        (Some(first_attempt), Some(added_at)) => Some(TimeRange::new(first_attempt, added_at)),
        (Some(first_attempt), None) => {
            let gave_up_at = run.ended.unwrap_or(first_attempt);
            Some(TimeRange::new(first_attempt, gave_up_at))
        }
        (None, Some(added_at)) => {
            let earliest_attempt = start_of_span(run, SpanKind::Prepare).unwrap_or(run.began);
            Some(TimeRange::new(earliest_attempt, added_at))
        }
        (None, None) => None,
    }
}

/// Returns when this kubeadm command printed the line that begins the span.
fn start_of_span(run: &KubeadmRun, span: SpanKind) -> Option<Stamp> {
    run.span_marks.get(&span).copied()
}

/// Returns the time in which etcd refused to add any other member because of this one. Returns
/// `None` if it was never observed as a new learner (`Announced`).
///
/// etcd refuses while there is a learner, and also until it has been connected to each voter for
/// [`MIN_CONNECTION_AGE`]. If the member is still a learner, the time ends at `now`.
fn time_blocking_new_members(member: &MemberHistory, now: Stamp) -> Option<TimeRange> {
    let announced = member.observation_of(MemberMilestone::Announced)?;

    let end = if let Some(promoted) = member.observation_of(MemberMilestone::Promoted) {
        let started = member
            .observation_of(MemberMilestone::Started)
            .unwrap_or(promoted);
        let connected_long_enough = started.time.after(MIN_CONNECTION_AGE);
        promoted.time.max(connected_long_enough)
    } else if let Some(removed) = member.observation_of(MemberMilestone::Removed) {
        removed.time
    } else {
        now
    };
    Some(TimeRange::new(announced.time, end))
}

/// Returns for how long two time ranges overlap; zero if they do not.
fn overlap(first: TimeRange, second: TimeRange) -> Duration {
    let start = first.start.max(second.start);
    let end = first.end.min(second.end);
    end.since(start)
}
