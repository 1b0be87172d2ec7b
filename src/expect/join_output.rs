//! Whether the parts of a join can be trusted. They are found by kubeadm's lines, and a part whose line was reworded would take no time.

use std::fmt;
use std::time::Duration;

use crate::event::upstream::etcd::CONNECTED_FOR;
use crate::event::{Moment, SpanKind};
use crate::state::{ClusterState, KubeadmRun, Life};
use crate::sys::clock::Stamp;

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
        let (part, evidence) = match self {
            Self::Part(part) => (part.as_str(), ""),
            Self::Refusal => (
                SpanKind::SlotWait.as_str(),
                ", although it had to wait for etcd to add its member",
            ),
        };
        write!(
            f,
            "kubeadm printed no line that joinder knows as the start of {part}{evidence}; this kubeadm may word it differently"
        )
    }
}

/// The first line that the output of a node's join commands should have, and lacks.
pub(super) fn find_missing_line(
    state: &ClusterState,
    node: &str,
    runs: &[&KubeadmRun],
) -> Option<MissingLine> {
    let unmarked = required_parts(state, node, runs)
        .into_iter()
        .find(|part| runs.iter().all(|run| !run.marks.contains_key(part)));
    if let Some(part) = unmarked {
        return Some(MissingLine::Part(part));
    }

    let mut without_wait = runs
        .iter()
        .filter(|run| !run.marks.contains_key(&SpanKind::SlotWait));
    without_wait
        .any(|run| run.add_was_refused || waited_for_slot(state, node, run))
        .then_some(MissingLine::Refusal)
}

/// The parts that the join has certainly gone through.
fn required_parts(state: &ClusterState, node: &str, runs: &[&KubeadmRun]) -> Vec<SpanKind> {
    let has_joined = runs.last().is_some_and(|run| run.passed());
    let is_control_plane = state.nodes.get(node).is_some_and(|node| node.has_member);
    let was_prepared = runs
        .iter()
        .any(|run| run.marks.contains_key(&SpanKind::Prepare));

    let began = runs.first().map(|run| run.began);
    let member_was = |moment| {
        let mut sights = state
            .lives
            .values()
            .filter(|life| life.is_on(node))
            .filter_map(|life| life.sight(moment));
        sights.any(|sight| began.is_some_and(|began| sight.at >= began))
    };
    let has_new_member = has_joined && member_was(Moment::Announced);

    let parts = [
        (SpanKind::Discovery, has_joined || was_prepared),
        (SpanKind::Preflight, has_joined || was_prepared),
        (SpanKind::Prepare, has_joined),
        (
            SpanKind::EtcdStart,
            has_new_member || member_was(Moment::Started),
        ),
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

/// Whether the member lists show that the learner slot was occupied while this command was ready to add its member.
fn waited_for_slot(state: &ClusterState, node: &str, run: &KubeadmRun) -> bool {
    let (from, to) = match (run.first_add, run.marks.get(&SpanKind::EtcdStart)) {
        (Some(first_add), Some(announced)) => (first_add, *announced),
        (Some(first_add), None) => (first_add, run.ended.unwrap_or(first_add)),
        (None, Some(announced)) => (
            run.marks
                .get(&SpanKind::Prepare)
                .copied()
                .unwrap_or(run.began),
            *announced,
        ),
        (None, None) => return false,
    };

    let others = state.lives.values().filter(|life| !life.is_on(node));
    others
        .filter_map(|life| slot_occupied(life, to))
        .any(|(since, until)| until.min(to).since(since.max(from)) >= CERTAIN_WAIT)
}

/// When etcd added no other member because of this one: while it was a learner, and for 5 s from its first connection.
fn slot_occupied(life: &Life, now: Stamp) -> Option<(Stamp, Stamp)> {
    let announced = life.sight(Moment::Announced)?.at;
    let until = match life.sight(Moment::Promoted) {
        Some(promoted) => promoted.at.max(
            life.sight(Moment::Started)
                .unwrap_or(promoted)
                .at
                .after(CONNECTED_FOR),
        ),
        None => life
            .sight(Moment::Removed)
            .map_or(now, |removed| removed.at),
    };
    Some((announced, until))
}
