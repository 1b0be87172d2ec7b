//! Finds lines that kubeadm's output lacks. joinder splits a join into spans by those lines, so a
//! span whose line a new kubeadm words differently would seem to take no time.

use std::fmt;
use std::time::Duration;

use super::join_results::is_control_plane;
use joinder_model::event::upstream::etcd::MIN_CONNECTION_AGE;
use joinder_model::event::{MemberMilestone, SpanKind};
use joinder_model::state::{ClusterState, KubeadmRun, MemberHistory};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// kubeadm retries twice a second, so a node that waits this long for an occupied learner slot has been refused.
const MIN_OVERLAP_FOR_REFUSAL: Duration = Duration::from_secs(1);

/// What kubeadm's output lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MissingLine {
    /// The line that begins this span, which the join has gone through.
    StartOfSpan(SpanKind),
    /// The line about a refused member, although etcd has refused it.
    StartOfSlotWait,
}

impl fmt::Display for MissingLine {
    /// Tells the user which span (timed section) of `kubeadm join` could not be found in its
    /// output.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (span, remark) = match self {
            Self::StartOfSpan(span) => (span.as_str(), ""),
            Self::StartOfSlotWait => (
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

/// Looks for a line that the output of a node's `kubeadm join` commands (`runs`) must contain but lacks, as when a
/// new kubeadm words it differently. Returns `None` if the output is complete.
///
/// joinder needs these lines to split a join into timed sections (spans).
pub(super) fn find_missing_line(
    state: &ClusterState,
    node: &str,
    runs: &[&KubeadmRun],
) -> Option<MissingLine> {
    for span in required_spans(state, node, runs) {
        if !has_any_printed_start_of(runs, span) {
            return Some(MissingLine::StartOfSpan(span));
        }
    }

    // If etcd has refused to add the member, kubeadm must have printed that too.
    if runs.iter().any(|run| lacks_refusal_line(state, node, run)) {
        return Some(MissingLine::StartOfSlotWait);
    }
    None
}

/// Whether etcd has refused to add the member of this `kubeadm join`, but kubeadm's output does not say so.
fn lacks_refusal_line(state: &ClusterState, node: &str, run: &KubeadmRun) -> bool {
    let was_refused = run.add_was_refused || had_to_wait_for_other_learner(state, node, run);
    // The span `SlotWait` begins with the line about the refusal.
    was_refused && !has_printed_start_of(run, SpanKind::SlotWait)
}

fn has_any_printed_start_of(runs: &[&KubeadmRun], span: SpanKind) -> bool {
    runs.iter().any(|run| has_printed_start_of(run, span))
}

/// Whether this kubeadm command has printed the line that begins the span.
fn has_printed_start_of(run: &KubeadmRun, span: SpanKind) -> bool {
    run.span_marks.contains_key(&span)
}

/// Returns the spans (timed sections) of `kubeadm join` that this node has certainly gone through,
/// judging by the result of its join commands (`runs`) and by etcd's member list. kubeadm must have
/// printed a line for each.
fn required_spans(state: &ClusterState, node: &str, runs: &[&KubeadmRun]) -> Vec<SpanKind> {
    let Some(first_run) = runs.first() else {
        return Vec::new();
    };

    let has_joined = runs.last().is_some_and(|run| run.passed());
    if has_joined {
        spans_of_successful_join(state, node, first_run.began)
    } else {
        spans_of_failed_join(state, node, first_run.began, runs)
    }
}

/// Returns the spans (timed sections) that a successful `kubeadm join` has certainly gone through. `began` is when the
/// join began.
fn spans_of_successful_join(state: &ClusterState, node: &str, began: Stamp) -> Vec<SpanKind> {
    let mut spans = vec![SpanKind::Discovery, SpanKind::Preflight, SpanKind::Prepare];

    // `Announced` is the first appearance of a learner in the member list.
    let was_learner_added = member_reached(state, node, MemberMilestone::Announced, began);
    if was_learner_added {
        // kubeadm waits for the learner to start and, after its promotion, to serve clients (`EtcdPublish`).
        spans.extend([SpanKind::EtcdStart, SpanKind::EtcdPublish]);
    } else if member_reached(state, node, MemberMilestone::Started, began) {
        // The member was not seen as a learner, but it had to start.
        spans.push(SpanKind::EtcdStart);
    }

    spans.push(SpanKind::KubeletCertificate);
    if is_control_plane(state, node) {
        spans.push(SpanKind::WaitForNodeReady);
    }
    spans
}

/// Returns the spans (timed sections) that a failed `kubeadm join` has certainly reached. It may have failed anywhere,
/// so a span only counts if something that follows from it was observed. `began` is when the join began.
fn spans_of_failed_join(
    state: &ClusterState,
    node: &str,
    began: Stamp,
    runs: &[&KubeadmRun],
) -> Vec<SpanKind> {
    let mut spans = Vec::new();
    // These two come before `Prepare`. That span is not added itself, because its line is already known to be there.
    if has_any_printed_start_of(runs, SpanKind::Prepare) {
        spans.extend([SpanKind::Discovery, SpanKind::Preflight]);
    }
    if member_reached(state, node, MemberMilestone::Started, began) {
        spans.push(SpanKind::EtcdStart);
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

/// Whether this `kubeadm join` (`run`) must have been refused by etcd for a while, because another node's member was
/// in the way. etcd allows only one learner at a time.
fn had_to_wait_for_other_learner(state: &ClusterState, node: &str, run: &KubeadmRun) -> bool {
    let Some(adding) = time_spent_adding(run) else {
        return false;
    };

    // A member that is still a learner counts as blocking until kubeadm stopped trying.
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
    // The span `EtcdStart` begins with the line that says that the member was added.
    let added_at = start_of_span(run, SpanKind::EtcdStart);

    if let Some(first_attempt) = run.first_add_attempt {
        // kubeadm tries until it succeeds or ends. If it has done neither yet, the range is empty.
        let stopped_trying = added_at.or(run.ended).unwrap_or(first_attempt);
        return Some(TimeRange::new(first_attempt, stopped_trying));
    }

    let added_at = added_at?;
    // The output shows a success but no attempt. kubeadm makes no attempt before it begins to prepare the node.
    let earliest_attempt = start_of_span(run, SpanKind::Prepare).unwrap_or(run.began);
    Some(TimeRange::new(earliest_attempt, added_at))
}

/// Returns when this kubeadm command printed the line that begins the span.
fn start_of_span(run: &KubeadmRun, span: SpanKind) -> Option<Stamp> {
    run.span_marks.get(&span).copied()
}

/// Returns the time in which etcd refused to add any other member because this one was a new learner. Returns `None`
/// if it was never observed as one. If it is still a learner, the time ends at `now`.
fn time_blocking_new_members(member: &MemberHistory, now: Stamp) -> Option<TimeRange> {
    let added_as_learner = member.observation_of(MemberMilestone::Announced)?;

    let end = if let Some(promoted) = member.observation_of(MemberMilestone::Promoted) {
        end_of_blocking_after_promotion(member, promoted.time)
    } else if let Some(removed) = member.observation_of(MemberMilestone::Removed) {
        removed.time
    } else {
        now
    };
    Some(TimeRange::new(added_as_learner.time, end))
}

/// Returns when a promoted member no longer kept etcd from adding others. Even after the promotion, etcd refuses
/// until the member has been connected for [`MIN_CONNECTION_AGE`].
fn end_of_blocking_after_promotion(member: &MemberHistory, promoted_at: Stamp) -> Stamp {
    let started_at = match member.observation_of(MemberMilestone::Started) {
        Some(started) => started.time,
        // etcd only promotes a running learner, so it had started by then.
        None => promoted_at,
    };

    promoted_at.max(started_at.after(MIN_CONNECTION_AGE))
}

/// Returns for how long two time ranges overlap; zero if they do not.
fn overlap(first: TimeRange, second: TimeRange) -> Duration {
    let start = first.start.max(second.start);
    let end = first.end.min(second.end);
    end.since(start)
}
