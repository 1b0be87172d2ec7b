//! One node's join and how its time was spent: a pure function of what was observed.

use std::time::Duration;

use crate::event::SpanKind;
use crate::sys::clock::Stamp;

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
    output_marks: Vec<SpanStart>,
    /// When its member had a name.
    pub(super) member_started: Option<Stamp>,
    pub(super) member_promoted: Option<Stamp>,
    /// When its member began to serve clients, according to its log.
    pub(super) member_serving: Option<Stamp>,
    pub(super) api_server_starts: Vec<Stamp>,
    pub(super) node_ready: Option<Stamp>,
}

impl JoinTimeline {
    /// Records that kubeadm's output shows a span, unless that is the current one.
    pub(super) fn add_mark(&mut self, time: Stamp, kind: SpanKind) {
        if self
            .output_marks
            .last()
            .is_none_or(|last| last.kind != kind)
        {
            self.output_marks.push(SpanStart::new(time, kind));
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

    /// What the join spent its time on, in order and without gaps; unexplained time is [`SpanKind::Rest`].
    pub(super) fn spans(&self) -> Vec<JoinSpan> {
        let Some(join_end) = self.end() else {
            return Vec::new();
        };
        let starts = self.span_starts();

        let mut spans: Vec<JoinSpan> = Vec::new();
        for (index, start) in starts.iter().enumerate() {
            let end = starts
                .get(index + 1)
                .map_or(join_end, |next| next.time.min(join_end));
            let duration = end.since(start.time);
            if duration.is_zero() {
                continue;
            }

            match spans.last_mut() {
                Some(previous) if previous.kind == start.kind => previous.duration += duration,
                _ => spans.push(JoinSpan {
                    kind: start.kind,
                    began: start.time,
                    duration,
                }),
            }
        }
        spans
    }

    /// When the last kubeadm command has ended, and the node is Ready if that was observed.
    fn end(&self) -> Option<Stamp> {
        let kubeadm_end = *self.command_ends.last()?;
        Some(
            self.node_ready
                .map_or(kubeadm_end, |ready| ready.max(kubeadm_end)),
        )
    }

    /// Sorted by time. Of two starts at the same time, the one that is added later wins.
    fn span_starts(&self) -> Vec<SpanStart> {
        let mut starts = Vec::new();
        self.add_command_spans(&mut starts);
        self.add_output_spans(&mut starts);
        self.add_member_spans(&mut starts);
        self.add_api_server_restarts(&mut starts);
        starts.sort_by_key(|start| start.time);

        // kubeadm did not wait for what happened after its end
        if let Some(kubeadm_end) = self.command_ends.last() {
            starts.retain(|start| {
                start.time < *kubeadm_end || start.kind == SpanKind::ReadinessFloor
            });
        }
        starts
    }

    fn add_command_spans(&self, starts: &mut Vec<SpanStart>) {
        for (index, time) in self.command_starts.iter().enumerate() {
            // in a staged join, the later kubeadm commands continue with the files of the first one
            let kind = if index == 0 {
                SpanKind::Preflight
            } else {
                SpanKind::Prepare
            };
            starts.push(SpanStart::new(*time, kind));
        }

        for (index, time) in self.command_ends.iter().enumerate() {
            let kind = if Some(time) == self.command_ends.last() {
                SpanKind::ReadinessFloor
            } else if index == 0 {
                // after the first of three commands, joinder holds the node back until it may use the learner slot
                SpanKind::SlotWait
            } else {
                SpanKind::Rest
            };
            starts.push(SpanStart::new(*time, kind));
        }
    }

    fn add_output_spans(&self, starts: &mut Vec<SpanStart>) {
        let preparation_start = self.first_mark(SpanKind::Prepare);
        for mark in &self.output_marks {
            // fetching the configuration again belongs to the preparation
            let is_repeated_fetch = mark.kind == SpanKind::Preflight
                && preparation_start.is_some_and(|start| start < mark.time);
            let kind = if is_repeated_fetch {
                SpanKind::Prepare
            } else {
                mark.kind
            };
            starts.push(SpanStart::new(mark.time, kind));
        }
    }

    fn add_member_spans(&self, starts: &mut Vec<SpanStart>) {
        let Some(announced) = self.first_mark(SpanKind::EtcdStart) else {
            return;
        };
        let promoted = earliest(self.first_mark(SpanKind::EtcdPublish), self.member_promoted);

        // kubeadm 1.34.0 does not report the start of the member, only its promotion
        if let Some(started) = earliest(self.member_started, promoted) {
            starts.push(SpanStart::new(started.max(announced), SpanKind::Promotion));
        }

        if let Some(promoted) = promoted {
            starts.push(SpanStart::new(
                promoted.max(announced),
                SpanKind::EtcdPublish,
            ));
            // kubeadm continues once all members serve; the time after that has no name
            if let Some(serving) = self.awaited_serving_time(promoted) {
                starts.push(SpanStart::new(serving, SpanKind::Rest));
            }
        }
    }

    /// If the API server restarted while kubeadm waited for the kubelet's certificate, the wait up to the last restart is due to that.
    fn add_api_server_restarts(&self, starts: &mut Vec<SpanStart>) {
        let Some(wait) = self
            .output_marks
            .iter()
            .rfind(|mark| mark.kind == SpanKind::KubeletCertificate)
        else {
            return;
        };
        let mut restarts = self.api_server_starts.iter().copied().skip(1);
        let Some(last_restart) = restarts.rfind(|restart| *restart > wait.time) else {
            return;
        };

        starts.retain(|start| {
            start.kind != SpanKind::KubeletCertificate || start.time >= last_restart
        });
        starts.push(SpanStart::new(wait.time, SpanKind::ApiServerRestarts));
        starts.push(SpanStart::new(last_restart, SpanKind::KubeletCertificate));
    }

    /// When its member began to serve, if kubeadm waited for that after the promotion.
    fn awaited_serving_time(&self, promoted: Stamp) -> Option<Stamp> {
        let next_mark = self
            .output_marks
            .iter()
            .find(|mark| mark.time > promoted && mark.kind != SpanKind::EtcdPublish);
        self.member_serving.filter(|serving| {
            *serving > promoted && next_mark.is_none_or(|next| *serving < next.time)
        })
    }

    fn first_mark(&self, kind: SpanKind) -> Option<Stamp> {
        let mark = self.output_marks.iter().find(|mark| mark.kind == kind)?;
        Some(mark.time)
    }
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
            timeline.add_mark(at_millis(*millis), *kind);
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
                (18_277, SpanKind::ReadinessFloor),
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
        for mark in &mut timeline.output_marks[6..] {
            mark.time.mono += 7_000_000_000;
        }
        timeline.output_marks.last_mut().expect("marks").time.mono += 20_000_000_000;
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
