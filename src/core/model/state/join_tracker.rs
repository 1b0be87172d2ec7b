//! Follows each node's join through the events, and says how its time was spent once the node is Ready.

use std::collections::BTreeMap;

use super::join_timeline::JoinTimeline;
use super::kubeadm_run::name_command;
use super::{JoinSpan, MemberHistory};
use crate::event::upstream::kubeadm;
use crate::event::{
    EtcdLogMessage, Event, EventRecord, MemberId, MemberMilestone, Notice, Operation,
};
use joinder_system::clock::Stamp;

/// The joins whose spans are not published yet.
#[derive(Clone, Debug, Default)]
pub(super) struct JoinTracker {
    joins_by_node: BTreeMap<String, OpenJoin>,
}

#[derive(Clone, Debug, Default)]
struct OpenJoin {
    timeline: JoinTimeline,
    /// As in the events of its last kubeadm.
    pid: Option<u32>,
    /// Whether its last kubeadm has succeeded and its API server serves.
    has_succeeded: bool,
}

pub(super) struct FinishedJoin {
    pub(super) node: String,
    /// The parts of the join, then the whole.
    pub(super) spans: Vec<JoinSpan>,
}

impl JoinTracker {
    /// Adds an event to the running join of the node that it is about; the start of `kubeadm join` opens one. If the event completes
    /// that join, the join is removed and returned. `members` tells which node a member belongs to.
    pub(super) fn apply(
        &mut self,
        entry: &EventRecord,
        members: &BTreeMap<MemberId, MemberHistory>,
    ) -> Option<FinishedJoin> {
        self.record_start_of_kubeadm_join(entry);

        let node = affected_node(&entry.event, members)?;
        let join = self.joins_by_node.get_mut(node)?;
        if let Event::KubeadmLine { pid, .. } | Event::KubeadmFinished { pid, .. } = &entry.event
            && *pid != join.pid
        {
            return None;
        }
        join.apply(entry);

        if join.is_finished_by(&entry.event) {
            self.finish(node)
        } else {
            None
        }
    }

    /// If the event is the start of `kubeadm join`, adds that command to the node's join, which is opened if it is new.
    fn record_start_of_kubeadm_join(&mut self, entry: &EventRecord) {
        if let Event::KubeadmStarted { node, pid, argv } = &entry.event
            && name_command(argv, *pid) == "join"
        {
            let join = self.joins_by_node.entry(node.clone()).or_default();
            join.timeline.command_starts.push(entry.time);
            join.pid = *pid;
        }
    }

    /// Finishes the joins that succeeded although their nodes were never seen Ready.
    pub(super) fn finish_succeeded_joins(&mut self) -> Vec<FinishedJoin> {
        let nodes: Vec<String> = self
            .joins_by_node
            .iter()
            .filter(|(_, join)| join.has_succeeded)
            .map(|(node, _)| node.clone())
            .collect();
        nodes.iter().filter_map(|node| self.finish(node)).collect()
    }

    /// Stops following the join of a node, and divides its time into spans. The span of the whole join comes last, so that a reader
    /// who sees it has seen all others. `None` if the node has no open join, or no kubeadm command of it has ended.
    fn finish(&mut self, node: &str) -> Option<FinishedJoin> {
        let timeline = self.joins_by_node.remove(node)?.timeline;
        let mut spans = timeline.spans();
        spans.push(timeline.total_span()?);
        Some(FinishedJoin {
            node: node.to_owned(),
            spans,
        })
    }
}

impl OpenJoin {
    /// Notes in the timeline what an event of this join's node shows about its progress.
    fn apply(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::KubeadmLine {
                observed_at, line, ..
            } => {
                // some lines show that kubeadm begins another part (span) of the join
                if let Some(kind) = kubeadm::span_begun_by(line) {
                    self.timeline.add_span_from_output(*observed_at, kind);
                }
            }
            Event::KubeadmFinished { .. } => self.timeline.command_ends.push(entry.time),
            Event::OperationFinished {
                operation: Operation::Join,
                ..
            } => self.has_succeeded = true,
            Event::MemberMilestone {
                milestone: MemberMilestone::Started,
                observed_at,
                ..
            } => self.timeline.member_started = Some(*observed_at),
            Event::MemberMilestone {
                milestone: MemberMilestone::Promoted,
                observed_at,
                ..
            } => self.timeline.member_promoted = Some(*observed_at),
            Event::Noticed {
                observed_at,
                notice,
                ..
            } => self.apply_notice(notice, *observed_at),
            _ => {}
        }
    }

    /// Notes in the timeline when the node's API server starts, when its etcd member first serves, and how its kubelet gets to Ready.
    fn apply_notice(&mut self, notice: &Notice, time: Stamp) {
        match notice {
            Notice::ProcessStarted { component, .. } if component == "kube-apiserver" => {
                self.timeline.api_server_starts.push(time);
            }
            Notice::NodeRegistered => self.timeline.node_registered = Some(time),
            Notice::CsiNodeCreated => self.timeline.csi_node_created = Some(time),
            Notice::NodeReady => self.timeline.node_ready = Some(time),
            Notice::EtcdLog {
                message: EtcdLogMessage::Serving,
                ..
            } => {
                self.timeline.member_serving.get_or_insert(time);
            }
            _ => {}
        }
    }

    /// Whether this event, which has already been applied, ends the join. A join ends when kubeadm fails. Otherwise it
    /// ends once it has succeeded and the node is Ready, in either order.
    fn is_finished_by(&self, event: &Event) -> bool {
        let is_complete = self.has_succeeded && self.timeline.node_ready.is_some();
        match event {
            Event::KubeadmFinished { exit_code, .. } => {
                let has_kubeadm_failed = *exit_code != Some(0);
                has_kubeadm_failed || is_complete
            }
            // the first of these events sets `node_ready`, and the second sets `has_succeeded`
            Event::Noticed {
                notice: Notice::NodeReady,
                ..
            }
            | Event::OperationFinished {
                operation: Operation::Join,
                ..
            } => is_complete,
            _ => false,
        }
    }
}

/// The node that an event is about, if the event can belong to a join.
fn affected_node<'a>(
    event: &'a Event,
    members: &'a BTreeMap<MemberId, MemberHistory>,
) -> Option<&'a str> {
    match event {
        Event::KubeadmLine { node, .. }
        | Event::KubeadmFinished { node, .. }
        | Event::Noticed { node, .. }
        | Event::OperationFinished {
            target: node,
            operation: Operation::Join,
            ..
        } => Some(node),
        Event::MemberMilestone { id, .. } => members.get(id)?.node.as_deref(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::event::SpanKind;
    use crate::state::fixture::at_millis;

    fn apply(tracker: &mut JoinTracker, millis: u64, event: Event) -> Option<FinishedJoin> {
        let entry = EventRecord {
            seq: millis,
            time: at_millis(millis),
            event,
        };
        tracker.apply(&entry, &BTreeMap::new())
    }

    fn started(node: &str, command: &str) -> Event {
        Event::KubeadmStarted {
            node: node.into(),
            argv: vec!["kubeadm".into(), command.into()],
            pid: None,
        }
    }

    fn finished(node: &str, exit_code: i32) -> Event {
        Event::KubeadmFinished {
            node: node.into(),
            exit_code: Some(exit_code),
            phase: None,
            error: None,
            duration: Duration::ZERO,
            pid: None,
        }
    }

    fn line(node: &str, millis: u64, line: &str) -> Event {
        Event::KubeadmLine {
            node: node.into(),
            observed_at: at_millis(millis),
            line: line.into(),
            pid: None,
        }
    }

    fn joined(node: &str) -> Event {
        Event::OperationFinished {
            operation: Operation::Join,
            target: node.into(),
            began: at_millis(0),
            duration: Duration::ZERO,
        }
    }

    fn ready(node: &str, millis: u64) -> Event {
        Event::Noticed {
            node: node.into(),
            observed_at: at_millis(millis),
            notice: Notice::NodeReady,
        }
    }

    #[test]
    fn a_join_is_finished_by_success_and_readiness_in_any_order() {
        for [first, second] in [
            [joined("cp-2"), ready("cp-2", 5_000)],
            [ready("cp-2", 5_000), joined("cp-2")],
        ] {
            let mut tracker = JoinTracker::default();
            for event in [
                started("cp-2", "join"),
                line("cp-2", 100, "[certs] Generating"),
                finished("cp-2", 0),
            ] {
                assert!(apply(&mut tracker, 4_000, event).is_none());
            }
            assert!(
                apply(&mut tracker, 5_000, ready("cp-9", 5_000)).is_none(),
                "another node"
            );
            assert!(apply(&mut tracker, 5_000, first).is_none());

            let join = apply(&mut tracker, 5_001, second).expect("finished");
            assert_eq!(join.node, "cp-2");
            assert_eq!(
                join.spans.last().map(|total| total.duration),
                Some(Duration::from_secs(1))
            );
            assert!(tracker.finish_succeeded_joins().is_empty());
        }
    }

    #[test]
    fn a_failed_join_is_finished_at_once_and_one_that_is_never_ready_at_the_end() {
        let mut tracker = JoinTracker::default();
        apply(&mut tracker, 0, started("cp-2", "join"));
        apply(&mut tracker, 0, started("cp-3", "join"));

        let failed = apply(&mut tracker, 2_000, finished("cp-3", 1)).expect("finished");
        let kinds: Vec<SpanKind> = failed.spans.iter().map(|span| span.kind).collect();
        assert_eq!(kinds, [SpanKind::Preflight, SpanKind::Join]);

        apply(&mut tracker, 3_000, finished("cp-2", 0));
        assert!(
            tracker.finish_succeeded_joins().is_empty(),
            "its API server does not serve yet"
        );
        apply(&mut tracker, 3_100, joined("cp-2"));
        assert_eq!(tracker.finish_succeeded_joins().len(), 1);
    }

    #[test]
    fn init_is_no_join() {
        let mut tracker = JoinTracker::default();
        apply(&mut tracker, 0, started("cp-1", "init"));
        assert!(apply(&mut tracker, 1, finished("cp-1", 1)).is_none());
    }
}
