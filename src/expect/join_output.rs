//! Whether the parts of a join can be trusted. They are found by kubeadm's lines, and a part whose line was reworded would take no time.

use std::fmt;
use std::time::Duration;

use crate::event::upstream::etcd::MIN_CONNECTION_AGE;
use crate::event::{MemberMilestone, SpanKind};
use crate::state::{ClusterState, KubeadmRun, MemberHistory};
use crate::sys::clock::Stamp;
use crate::sys::time_range::TimeRange;

/// kubeadm retries twice a second, so a node that waits this long for an occupied learner slot has been refused.
const CERTAIN_WAIT: Duration = Duration::from_secs(1);

/// What kubeadm's output lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MissingLine {
    /// The line that begins this part, which the join has gone through.
    Part(SpanKind),
    /// The line about a refused member, although etcd has refused it.
    Refusal,
}

impl fmt::Display for MissingLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (part, remark) = match self {
            Self::Part(part) => (part.as_str(), ""),
            Self::Refusal => (
                SpanKind::SlotWait.as_str(),
                ", although it had to wait for etcd to add its member",
            ),
        };
        write!(
            f,
            "kubeadm printed no line that joinder knows as the start of {part}{remark}; this kubeadm may word it differently"
        )
    }
}

/// The first line that the output of a node's join commands should have, and lacks.
pub(super) fn find_missing_line(
    state: &ClusterState,
    node: &str,
    runs: &[&KubeadmRun],
) -> Option<MissingLine> {
    for part in required_parts(state, node, runs) {
        if !runs.iter().any(|run| has_line_for(run, part)) {
            return Some(MissingLine::Part(part));
        }
    }

    for run in runs {
        if !has_line_for(run, SpanKind::SlotWait)
            && (run.add_was_refused || waited_for_slot(state, node, run))
        {
            return Some(MissingLine::Refusal);
        }
    }
    None
}

fn has_line_for(run: &KubeadmRun, part: SpanKind) -> bool {
    run.span_marks.contains_key(&part)
}

/// The parts that the join has certainly gone through.
fn required_parts(state: &ClusterState, node: &str, runs: &[&KubeadmRun]) -> Vec<SpanKind> {
    let (Some(first_run), Some(last_run)) = (runs.first(), runs.last()) else {
        return Vec::new();
    };

    let has_joined = last_run.passed();
    let is_control_plane = state.nodes.get(node).is_some_and(|node| node.has_member);
    let was_prepared = runs.iter().any(|run| has_line_for(run, SpanKind::Prepare));
    let has_new_member =
        has_joined && member_reached(state, node, MemberMilestone::Announced, first_run.began);
    let member_has_started = member_reached(state, node, MemberMilestone::Started, first_run.began);

    let parts = [
        (SpanKind::Discovery, has_joined || was_prepared),
        (SpanKind::Preflight, has_joined || was_prepared),
        (SpanKind::Prepare, has_joined),
        (SpanKind::EtcdStart, has_new_member || member_has_started),
        (SpanKind::EtcdPublish, has_new_member),
        (SpanKind::KubeletCertificate, has_joined),
        (SpanKind::ReadinessFloor, has_joined && is_control_plane),
    ];
    parts
        .into_iter()
        .filter(|(_, is_required)| *is_required)
        .map(|(part, _)| part)
        .collect()
}

/// Whether a member of the node was observed to reach this moment at `since` or later.
fn member_reached(state: &ClusterState, node: &str, moment: MemberMilestone, since: Stamp) -> bool {
    state
        .members
        .values()
        .filter(|member| member.is_on_node(node))
        .filter_map(|member| member.observation_of(moment))
        .any(|observation| observation.time >= since)
}

/// Whether the member lists show that the learner slot was occupied while this command was ready to add its member.
fn waited_for_slot(state: &ClusterState, node: &str, run: &KubeadmRun) -> bool {
    let Some(adding) = time_spent_adding(run) else {
        return false;
    };

    state
        .members
        .values()
        .filter(|member| !member.is_on_node(node))
        .filter_map(|member| time_in_slot(member, adding.end))
        .any(|occupied| overlap(occupied, adding) >= CERTAIN_WAIT)
}

/// From when the command was ready to add its member until it had done so, or ended. `None` if its output shows neither.
fn time_spent_adding(run: &KubeadmRun) -> Option<TimeRange> {
    let announced = run.span_marks.get(&SpanKind::EtcdStart).copied();

    if let Some(first_add) = run.first_add_attempt {
        let end = announced.or(run.ended).unwrap_or(first_add);
        return Some(TimeRange::new(first_add, end));
    }

    let prepared = run
        .span_marks
        .get(&SpanKind::Prepare)
        .copied()
        .unwrap_or(run.began);
    announced.map(|announced| TimeRange::new(prepared, announced))
}

/// When etcd added no other member because of this one: while it was a learner, and for 5 s from its first connection.
/// `None` if it never was a learner.
fn time_in_slot(member: &MemberHistory, now: Stamp) -> Option<TimeRange> {
    let announced = member.observation_of(MemberMilestone::Announced)?;

    let end = if let Some(promoted) = member.observation_of(MemberMilestone::Promoted) {
        let started = member
            .observation_of(MemberMilestone::Started)
            .unwrap_or(promoted);
        promoted.time.max(started.time.after(MIN_CONNECTION_AGE))
    } else if let Some(removed) = member.observation_of(MemberMilestone::Removed) {
        removed.time
    } else {
        now
    };
    Some(TimeRange::new(announced.time, end))
}

fn overlap(first: TimeRange, second: TimeRange) -> Duration {
    let start = first.start.max(second.start);
    let end = first.end.min(second.end);
    end.since(start)
}
