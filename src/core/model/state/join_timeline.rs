//! One node's join and how its time was spent: a pure function of what was observed.
//!
//! The parts of a join do not overlap. kubeadm does one thing after the other, so each line of its output, and each moment of
//! its etcd member, says what the time after it is spent on.

use std::time::Duration;

use crate::event::SpanKind;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JoinSpan {
    pub kind: SpanKind,
    pub began: Stamp,
    pub duration: Duration,
}

/// The start of a span, which lasts until the next one starts.
#[derive(Clone, Copy, Debug)]
struct SpanStart {
    time: Stamp,
    kind: SpanKind,
}

impl SpanStart {
    fn new(time: Stamp, kind: SpanKind) -> Self {
        Self { time, kind }
    }
}

/// Everything observed of a node's join.
#[derive(Clone, Debug, Default)]
pub(super) struct JoinTimeline {
    /// When each kubeadm command began; a staged join has three.
    pub(super) command_starts: Vec<Stamp>,
    pub(super) command_ends: Vec<Stamp>,
    /// The spans whose start kubeadm's output shows, in order.
    spans_in_output: Vec<SpanStart>,
    /// When its member had a name.
    pub(super) member_started: Option<Stamp>,
    pub(super) member_promoted: Option<Stamp>,
    /// When its member began to serve clients, according to its log.
    pub(super) member_serving: Option<Stamp>,
    pub(super) api_server_starts: Vec<Stamp>,
    pub(super) node_registered: Option<Stamp>,
    pub(super) csi_node_created: Option<Stamp>,
    pub(super) node_ready: Option<Stamp>,
}

impl JoinTimeline {
    /// Records that a line of kubeadm announces a span (a named part of the join's time), unless that span is the current one.
    pub(super) fn add_span_from_output(&mut self, time: Stamp, kind: SpanKind) {
        let current_kind = self.spans_in_output.last().map(|span| span.kind);
        if current_kind != Some(kind) {
            self.spans_in_output.push(SpanStart::new(time, kind));
        }
    }

    /// The whole join; `None` until a kubeadm command has ended.
    pub(super) fn total_span(&self) -> Option<JoinSpan> {
        let began = *self.command_starts.first()?;
        Some(JoinSpan {
            kind: SpanKind::Join,
            began,
            duration: self.end()?.since(began),
        })
    }

    /// Divides the time of the join into named spans, in order and without gaps. The result is empty until a kubeadm
    /// command has ended.
    pub(super) fn spans(&self) -> Vec<JoinSpan> {
        let Some(join_end) = self.end() else {
            return Vec::new();
        };

        let mut spans = spans_between(&self.span_starts(), join_end);
        spans.retain(|span| !span.duration.is_zero());
        merge_neighbours_of_same_kind(spans)
    }

    /// When the join ended: when its last kubeadm command had ended and, if that was observed, its node was Ready.
    fn end(&self) -> Option<Stamp> {
        let kubeadm_end = *self.command_ends.last()?;
        match self.node_ready {
            Some(ready) => Some(ready.max(kubeadm_end)),
            None => Some(kubeadm_end),
        }
    }

    /// The moments at which the join went on to another span (a named part of its time), sorted by time.
    fn span_starts(&self) -> Vec<SpanStart> {
        // Each span lasts until the next one starts. The sort is stable, so of two spans that start at the same time,
        // the one that is added first gets no time.
        let mut starts = Vec::new();
        self.add_spans_at_command_starts(&mut starts);
        self.add_spans_at_command_ends(&mut starts);
        self.add_output_spans(&mut starts);
        self.add_member_spans(&mut starts);
        self.add_api_server_restarts(&mut starts);
        starts.sort_by_key(|start| start.time);

        // These two adjust the final wait for the node to become Ready, and keep the list sorted.
        self.drop_spans_after_kubeadm(&mut starts);
        self.add_csi_node_backoff(&mut starts);
        starts
    }

    /// After kubeadm has ended, the join only waits for the node to become Ready, so no other span starts then.
    fn drop_spans_after_kubeadm(&self, starts: &mut Vec<SpanStart>) {
        let Some(&kubeadm_end) = self.command_ends.last() else {
            return;
        };
        starts.retain(|start| start.time < kubeadm_end || start.kind == SpanKind::WaitForNodeReady);
    }

    /// Gives a span of its own to the time in which the kubelet pauses before it creates the `CSINode`, an object that
    /// a node needs to become Ready. Each span lasts until the next start, so `[WaitForNodeReady]` becomes
    /// `[WaitForNodeReady, CsiNodeBackoff, WaitForNodeReady]`. `starts` is sorted by time, and stays so.
    fn add_csi_node_backoff(&self, starts: &mut Vec<SpanStart>) {
        let Some(backoff) = self.time_without_csi_node(starts) else {
            return;
        };

        starts.retain(|start| !backoff.contains(start.time));
        starts.push(SpanStart::new(backoff.start, SpanKind::CsiNodeBackoff));
        starts.push(SpanStart::new(backoff.end, SpanKind::WaitForNodeReady));
        starts.sort_by_key(|start| start.time);
    }

    /// The part of the wait for Ready in which the Node object existed, but its `CSINode` did not. The kubelet creates
    /// that second object, and only then reports the node as Ready.
    fn time_without_csi_node(&self, starts: &[SpanStart]) -> Option<TimeRange> {
        let wait_for_ready = starts
            .iter()
            .find(|start| start.kind == SpanKind::WaitForNodeReady)?;
        let began = self.node_registered?.max(wait_for_ready.time);
        let ended = self.csi_node_created?;

        if ended <= began {
            return None;
        }
        Some(TimeRange::new(began, ended))
    }

    /// Adds a span at the start of each kubeadm command of the join. The first command begins with the preflight
    /// checks. If the join is split into several commands, the later ones continue to prepare the node.
    fn add_spans_at_command_starts(&self, starts: &mut Vec<SpanStart>) {
        let Some((first_start, later_starts)) = self.command_starts.split_first() else {
            return;
        };

        starts.push(SpanStart::new(*first_start, SpanKind::Preflight));
        for time in later_starts {
            starts.push(SpanStart::new(*time, SpanKind::Prepare));
        }
    }

    /// Adds a span at the end of each kubeadm command, named after what the join waits for next. A join is one command,
    /// or is split into three.
    fn add_spans_at_command_ends(&self, starts: &mut Vec<SpanStart>) {
        for (index, time) in self.command_ends.iter().enumerate() {
            let is_first_command = index == 0;
            let is_last_command = Some(time) == self.command_ends.last();
            // the only command of an ordinary join counts as the last
            let kind = if is_last_command {
                SpanKind::WaitForNodeReady
            } else if is_first_command {
                // etcd takes one learner at a time, so the join waits for its turn
                SpanKind::SlotWait
            } else {
                // the pause between the second and the third command has no name of its own
                SpanKind::Rest
            };
            starts.push(SpanStart::new(*time, kind));
        }
    }

    /// Adds the start of each span (a named part of the join's time) that kubeadm's output announces.
    fn add_output_spans(&self, starts: &mut Vec<SpanStart>) {
        let preparation_start = self.first_shown_in_output(SpanKind::Prepare);

        for span in &self.spans_in_output {
            // if a join is split into several commands, each prints `[preflight]`, but only the first is that span
            let is_repeated_preflight = span.kind == SpanKind::Preflight
                && preparation_start.is_some_and(|start| start < span.time);
            let kind = if is_repeated_preflight {
                SpanKind::Prepare
            } else {
                span.kind
            };
            starts.push(SpanStart::new(span.time, kind));
        }
    }

    /// Adds the starts of the spans in which the join waits for its etcd member:
    ///
    /// - `Promotion` starts when the member has started,
    /// - `EtcdPublish` when it was promoted to a voter,
    /// - `Rest` when it serves clients.
    fn add_member_spans(&self, starts: &mut Vec<SpanStart>) {
        // kubeadm begins to wait for etcd's start when it has added the member
        let Some(added) = self.first_shown_in_output(SpanKind::EtcdStart) else {
            return;
        };
        let promoted = self.promotion_time();

        // if the member's start was not observed, it was at the promotion at the latest
        if let Some(started) = earliest(self.member_started, promoted) {
            starts.push(SpanStart::new(started.max(added), SpanKind::Promotion));
        }

        if let Some(promoted) = promoted {
            // a promoted member publishes its name and URLs to the cluster before it serves clients
            starts.push(SpanStart::new(promoted.max(added), SpanKind::EtcdPublish));

            if let Some(serving) = self.member_serving
                && self.was_waiting_for_member_at(serving, promoted)
            {
                // the time until kubeadm notices that the member serves has no name of its own
                starts.push(SpanStart::new(serving, SpanKind::Rest));
            }
        }
    }

    /// When the node's etcd member was promoted, according to kubeadm's output or to the member list, whichever showed it first.
    fn promotion_time(&self) -> Option<Stamp> {
        let according_to_output = self.first_shown_in_output(SpanKind::EtcdPublish);
        earliest(according_to_output, self.member_promoted)
    }

    /// If the node's API server restarted while kubeadm waited for the kubelet's certificate, splits that wait in two:
    /// `ApiServerRestarts` until the last restart, and `KubeletCertificate` from then on.
    fn add_api_server_restarts(&self, starts: &mut Vec<SpanStart>) {
        let Some(wait_began) = self.last_shown_in_output(SpanKind::KubeletCertificate) else {
            return;
        };
        let Some(last_restart) = self.last_api_server_restart_after(wait_began) else {
            return;
        };

        // the wait for the certificate now only starts with the last restart
        starts.retain(|start| {
            let is_superseded =
                start.kind == SpanKind::KubeletCertificate && start.time < last_restart;
            !is_superseded
        });
        starts.push(SpanStart::new(wait_began, SpanKind::ApiServerRestarts));
        starts.push(SpanStart::new(last_restart, SpanKind::KubeletCertificate));
    }

    fn last_api_server_restart_after(&self, time: Stamp) -> Option<Stamp> {
        let (_first_start, restarts) = self.api_server_starts.split_first()?;
        restarts.iter().copied().rfind(|restart| *restart > time)
    }

    /// Whether kubeadm was waiting at `time` for its etcd member to serve clients. That wait (the span `EtcdPublish`) begins when the
    /// member is `promoted`, and ends when kubeadm's output shows that it has gone on to anything else.
    fn was_waiting_for_member_at(&self, time: Stamp, promoted: Stamp) -> bool {
        let next_span = self
            .spans_in_output
            .iter()
            .find(|span| span.time > promoted && span.kind != SpanKind::EtcdPublish);

        let had_gone_on = next_span.is_some_and(|next| next.time <= time);
        time > promoted && !had_gone_on
    }

    /// When kubeadm's output first announced a span of this kind.
    fn first_shown_in_output(&self, kind: SpanKind) -> Option<Stamp> {
        let first = self.spans_in_output.iter().find(|span| span.kind == kind)?;
        Some(first.time)
    }

    /// When kubeadm's output last announced a span of this kind.
    fn last_shown_in_output(&self, kind: SpanKind) -> Option<Stamp> {
        let last = self
            .spans_in_output
            .iter()
            .rfind(|span| span.kind == kind)?;
        Some(last.time)
    }
}

/// Makes a span of each start. It lasts until the next start, and at most until `join_end`.
fn spans_between(starts: &[SpanStart], join_end: Stamp) -> Vec<JoinSpan> {
    let mut spans = Vec::new();
    let mut starts = starts.iter().peekable();
    while let Some(start) = starts.next() {
        let end = match starts.peek() {
            Some(next) => next.time.min(join_end),
            None => join_end,
        };
        spans.push(JoinSpan {
            kind: start.kind,
            began: start.time,
            duration: end.since(start.time),
        });
    }
    spans
}

fn merge_neighbours_of_same_kind(spans: Vec<JoinSpan>) -> Vec<JoinSpan> {
    let mut merged: Vec<JoinSpan> = Vec::new();
    for span in spans {
        match merged.last_mut() {
            Some(previous) if previous.kind == span.kind => previous.duration += span.duration,
            _ => merged.push(span),
        }
    }
    merged
}

fn earliest(first: Option<Stamp>, second: Option<Stamp>) -> Option<Stamp> {
    [first, second].into_iter().flatten().min()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::at_millis;

    fn with_marks(marks: &[(u64, SpanKind)]) -> JoinTimeline {
        let mut timeline = JoinTimeline {
            command_starts: vec![at_millis(0)],
            ..JoinTimeline::default()
        };
        for (millis, kind) in marks {
            timeline.add_span_from_output(at_millis(*millis), *kind);
        }
        timeline
    }

    /// The name and milliseconds of each span. Asserts that they fill the join without gaps.
    fn checked_spans(timeline: &JoinTimeline) -> Vec<(&'static str, u128)> {
        let spans = timeline.spans();
        let total = timeline.total_span().expect("it ended");

        let sum: Duration = spans.iter().map(|span| span.duration).sum();
        assert_eq!(sum, total.duration, "they fill the whole: {spans:?}");
        for pair in spans.windows(2) {
            assert_eq!(
                pair[1].began.since(pair[0].began),
                pair[0].duration,
                "one after the other: {spans:?}"
            );
        }

        spans
            .iter()
            .map(|span| (span.kind.as_str(), span.duration.as_millis()))
            .collect()
    }

    /// The second of two parallel joins, in milliseconds as measured on 2 cores with kubeadm 1.36.3.
    fn second_parallel_join() -> JoinTimeline {
        JoinTimeline {
            command_ends: vec![at_millis(18_308)],
            member_started: Some(at_millis(8_810)),
            member_promoted: Some(at_millis(9_252)),
            member_serving: Some(at_millis(9_260)),
            node_ready: Some(at_millis(20_000)),
            ..with_marks(&[
                (144, SpanKind::Discovery),
                (158, SpanKind::Preflight),
                (201, SpanKind::Prepare),
                (997, SpanKind::Prepare),
                (1_212, SpanKind::SlotWait),
                (7_719, SpanKind::SlotWait),
                (8_216, SpanKind::EtcdStart),
                (9_245, SpanKind::EtcdPublish),
                (9_273, SpanKind::KubeletCertificate),
                (18_277, SpanKind::WaitForNodeReady),
            ])
        }
    }

    #[test]
    fn the_time_of_a_join_is_split_into_named_spans() {
        assert_eq!(
            checked_spans(&second_parallel_join()),
            [
                ("preflight", 144),
                ("discovery", 14),
                ("preflight", 43),
                ("prepare", 1_011),
                ("slot-wait", 7_004),
                ("etcd-start", 594),
                ("promotion", 435),
                ("etcd-publish", 15),
                ("rest", 13),
                ("kubelet-certificate", 9_004),
                ("readiness-floor", 1_723),
            ]
        );
    }

    #[test]
    fn a_publish_timeout_and_restarts_of_the_api_server_have_their_names() {
        let mut timeline = second_parallel_join();
        timeline.member_serving = None;
        for mark in &mut timeline.spans_in_output[6..] {
            mark.time.mono += 7_000_000_000;
        }
        timeline
            .spans_in_output
            .last_mut()
            .expect("marks")
            .time
            .mono += 20_000_000_000;
        timeline.command_ends = vec![at_millis(46_000)];
        timeline.node_ready = None;
        // started with kubeadm, and again while the kubelet waits for it
        timeline.api_server_starts = vec![at_millis(1_300), at_millis(20_000), at_millis(40_000)];
        let spans = checked_spans(&timeline);
        assert!(spans.contains(&("etcd-publish", 7_028)), "{spans:?}");
        assert!(
            spans.contains(&("api-server-restarts", 23_727)),
            "{spans:?}"
        );
        assert_eq!(spans.last(), Some(&("readiness-floor", 723)));
    }

    #[test]
    fn the_time_without_a_csi_node_is_split_off_the_wait_for_ready() {
        let mut timeline = second_parallel_join();
        timeline.node_registered = Some(at_millis(18_300));
        timeline.csi_node_created = Some(at_millis(32_000));
        timeline.node_ready = Some(at_millis(32_500));
        let expected_end = [
            ("readiness-floor", 23),
            ("csinode-backoff", 13_700),
            ("readiness-floor", 500),
        ];
        assert!(checked_spans(&timeline).ends_with(&expected_end));

        for created in [None, timeline.node_registered] {
            timeline.csi_node_created = created;
            let spans = checked_spans(&timeline);
            assert_eq!(spans.last(), Some(&("readiness-floor", 14_223)));
        }
    }

    #[test]
    fn a_staged_join_waits_for_its_ticket_between_its_parts() {
        let staged = JoinTimeline {
            command_starts: vec![at_millis(0), at_millis(5_000), at_millis(8_000)],
            command_ends: vec![at_millis(1_000), at_millis(7_900), at_millis(9_000)],
            ..with_marks(&[
                (100, SpanKind::Prepare),
                (5_400, SpanKind::EtcdStart),
                (6_400, SpanKind::EtcdPublish),
                (8_100, SpanKind::KubeletCertificate),
            ])
        };
        assert_eq!(
            checked_spans(&staged),
            [
                ("preflight", 100),
                ("prepare", 900),
                ("slot-wait", 4_000),
                ("prepare", 400),
                ("etcd-start", 1_000),
                ("etcd-publish", 1_500),
                ("rest", 100),
                ("prepare", 100),
                ("kubelet-certificate", 900),
            ]
        );
    }

    #[test]
    fn a_join_that_failed_early_has_spans_as_far_as_it_came() {
        let refused = JoinTimeline {
            command_ends: vec![at_millis(121_000)],
            ..with_marks(&[(500, SpanKind::Prepare), (1_000, SpanKind::SlotWait)])
        };
        assert_eq!(
            checked_spans(&refused),
            [("preflight", 500), ("prepare", 500), ("slot-wait", 120_000)]
        );
        assert_eq!(
            checked_spans(&JoinTimeline {
                command_ends: vec![at_millis(10)],
                ..with_marks(&[])
            }),
            [("preflight", 10)]
        );
        assert_eq!(with_marks(&[]).spans(), [], "it has not ended");
        assert_eq!(JoinTimeline::default().total_span(), None);
    }
}
