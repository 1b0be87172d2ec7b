//! One node's join and how its time was spent: a pure function of what was observed.

use std::time::Duration;

use crate::event::SpanKind;
use crate::sys::clock::Stamp;

/// A span of a join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stretch {
    /// What it was spent on.
    pub kind: SpanKind,
    /// When it began.
    pub began: Stamp,
    /// How long it took.
    pub took: Duration,
}

/// Everything observed of a node's join: its parts in kubeadm's output, and moments from other sources.
#[derive(Clone, Debug, Default)]
pub struct Passage {
    /// When each kubeadm command began; a staged join has three.
    pub began: Vec<Stamp>,
    /// When each of them ended.
    pub ended: Vec<Stamp>,
    /// Parts of the join whose begin kubeadm's output shows, in order.
    pub marks: Vec<(Stamp, SpanKind)>,
    /// When its member had a name.
    pub started: Option<Stamp>,
    /// When its member became a voter.
    pub promoted: Option<Stamp>,
    /// When its member began to serve clients, according to its log.
    pub serving: Option<Stamp>,
    /// Starts of its API server.
    pub api_servers: Vec<Stamp>,
    /// When its Node object was Ready.
    pub ready: Option<Stamp>,
}

impl Passage {
    /// Adds a mark, unless it repeats the last one.
    pub fn mark(&mut self, at: Stamp, mark: SpanKind) {
        if self.marks.last().is_none_or(|(_, last)| *last != mark) {
            self.marks.push((at, mark));
        }
    }

    /// The whole join, from the first kubeadm's start until Ready or, if that was not seen, until the last kubeadm's end.
    pub fn whole(&self) -> Option<Stretch> {
        let (began, ended) = (*self.began.first()?, *self.ended.last()?);
        let end = self.ready.map_or(ended, |ready| ready.max(ended));
        Some(Stretch {
            kind: SpanKind::Join,
            began,
            took: end.since(began),
        })
    }

    /// What the node's join spent its time on, in order and without gaps; unexplained time is [`SpanKind::Rest`].
    pub fn stretches(&self) -> Vec<Stretch> {
        let Some(&ended) = self.ended.last() else {
            return Vec::new();
        };
        let end = self.ready.map_or(ended, |ready| ready.max(ended));
        let turns = self.turns();
        let mut all: Vec<Stretch> = Vec::new();
        for (at, (began, kind)) in turns.iter().enumerate() {
            let until = turns.get(at + 1).map_or(end, |(next, _)| *next).min(end);
            let took = until.since(*began);
            match all.last_mut() {
                _ if took.is_zero() => {}
                Some(last) if last.kind == *kind => last.took += took,
                _ => all.push(Stretch {
                    kind: *kind,
                    began: *began,
                    took,
                }),
            }
        }
        all
    }

    /// What the time is spent on, each with its begin.
    fn turns(&self) -> Vec<(Stamp, SpanKind)> {
        let mut turns: Vec<(Stamp, SpanKind)> = Vec::new();
        let last = self.ended.last();
        for (run, at) in self.began.iter().enumerate() {
            // In a staged join, the later kubeadm commands continue with the files of the first one.
            turns.push((
                *at,
                if run == 0 {
                    SpanKind::Preflight
                } else {
                    SpanKind::Prepare
                },
            ));
        }
        for (run, at) in self.ended.iter().enumerate() {
            let kind = match (Some(at) == last, run) {
                (true, _) => SpanKind::ReadinessFloor,
                // after the first of three commands, joinder holds the node back until it may use the learner slot
                (false, 0) => SpanKind::SlotWait,
                (false, _) => SpanKind::Rest,
            };
            turns.push((*at, kind));
        }
        for (at, mark) in &self.marks {
            // fetching the configuration again belongs to the preparation
            let again = *mark == SpanKind::Preflight
                && self
                    .first(SpanKind::Prepare)
                    .is_some_and(|first| first < *at);
            turns.push((*at, if again { SpanKind::Prepare } else { *mark }));
        }
        let announced = self.first(SpanKind::EtcdStart);
        let promoted = self
            .first(SpanKind::EtcdPublish)
            .into_iter()
            .chain(self.promoted)
            .min();
        let bootstrapping = self
            .marks
            .iter()
            .rev()
            .find(|(_, mark)| *mark == SpanKind::KubeletCertificate)
            .map(|(at, _)| *at);
        if let Some(announced) = announced {
            // kubeadm 1.34.0 does not report the start of the member, only its promotion
            let started = self
                .started
                .into_iter()
                .chain(promoted)
                .min()
                .map(|at| at.max(announced));
            turns.extend(started.map(|at| (at, SpanKind::Promotion)));
            turns.extend(promoted.map(|at| (at.max(announced), SpanKind::EtcdPublish)));
            // kubeadm continues once all members serve; the time after that has no name
            turns.extend(self.serving_late(promoted).map(|at| (at, SpanKind::Rest)));
        }
        if let Some(at) = bootstrapping {
            // the last restart of the API server while kubeadm waits for it
            let restart = self
                .api_servers
                .iter()
                .skip(1)
                .rev()
                .find(|start| **start > at);
            if let Some(start) = restart {
                turns.retain(|(turn, kind)| *kind != SpanKind::KubeletCertificate || turn >= start);
                turns.push((at, SpanKind::ApiServerRestarts));
                turns.push((*start, SpanKind::KubeletCertificate));
            }
        }
        turns.sort_by_key(|(at, _)| *at);
        // kubeadm did not wait for what happened after its end
        turns.retain(|(at, kind)| {
            last.is_none_or(|last| at < last) || *kind == SpanKind::ReadinessFloor
        });
        turns
    }

    /// When its member began to serve, if kubeadm waited for that after the promotion.
    fn serving_late(&self, promoted: Option<Stamp>) -> Option<Stamp> {
        let promoted = promoted?;
        let next = self
            .marks
            .iter()
            .find(|(at, mark)| *at > promoted && *mark != SpanKind::EtcdPublish)
            .map(|(at, _)| *at);
        self.serving
            .filter(|at| *at > promoted && next.is_none_or(|next| *at < next))
    }

    fn first(&self, wanted: SpanKind) -> Option<Stamp> {
        self.marks
            .iter()
            .find(|(_, mark)| *mark == wanted)
            .map(|(at, _)| *at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Stamp {
        Stamp {
            mono: ms * 1_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    fn passage(marks: &[(u64, SpanKind)]) -> Passage {
        let mut passage = Passage {
            began: vec![at(0)],
            ..Passage::default()
        };
        for (ms, mark) in marks {
            passage.mark(at(*ms), *mark);
        }
        passage
    }

    fn shown(passage: &Passage) -> Vec<(&'static str, u128)> {
        let all = passage.stretches();
        let whole = passage.whole().expect("it ended");
        let sum: Duration = all.iter().map(|stretch| stretch.took).sum();
        assert_eq!(sum, whole.took, "they fill the whole: {all:?}");
        for pair in all.windows(2) {
            assert_eq!(
                pair[1].began.since(pair[0].began),
                pair[0].took,
                "one after the other: {all:?}"
            );
        }
        all.iter()
            .map(|stretch| (stretch.kind.as_str(), stretch.took.as_millis()))
            .collect()
    }

    /// The second of two parallel joins, in milliseconds as measured on 2 cores with kubeadm 1.36.3.
    fn second() -> Passage {
        Passage {
            ended: vec![at(18_308)],
            started: Some(at(8_810)),
            promoted: Some(at(9_252)),
            serving: Some(at(9_260)),
            ready: Some(at(20_000)),
            ..passage(&[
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
    fn the_time_of_a_join_is_told_by_name() {
        assert_eq!(
            shown(&second()),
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
        let mut passage = second();
        passage.serving = None;
        passage
            .marks
            .iter_mut()
            .skip(6)
            .for_each(|(at, _)| at.mono += 7_000_000_000);
        passage.marks.last_mut().expect("marks").0.mono += 20_000_000_000;
        passage.ended = vec![at(46_000)];
        passage.ready = None;
        // started with kubeadm, and again while the kubelet waits for it
        passage.api_servers = vec![at(1_300), at(20_000), at(40_000)];
        let all = shown(&passage);
        assert!(all.contains(&("etcd-publish", 7_028)), "{all:?}");
        assert!(all.contains(&("api-server-restarts", 23_727)), "{all:?}");
        assert_eq!(all.last(), Some(&("readiness-floor", 723)));
    }

    #[test]
    fn a_staged_join_waits_for_its_ticket_between_its_parts() {
        let staged = Passage {
            began: vec![at(0), at(5_000), at(8_000)],
            ended: vec![at(1_000), at(7_900), at(9_000)],
            ..passage(&[
                (100, SpanKind::Prepare),
                (5_400, SpanKind::EtcdStart),
                (6_400, SpanKind::EtcdPublish),
                (8_100, SpanKind::KubeletCertificate),
            ])
        };
        assert_eq!(
            shown(&staged),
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
    fn a_join_that_failed_or_hardly_began_is_told_as_far_as_it_came() {
        let refused = Passage {
            ended: vec![at(121_000)],
            ..passage(&[(500, SpanKind::Prepare), (1_000, SpanKind::SlotWait)])
        };
        assert_eq!(
            shown(&refused),
            [("preflight", 500), ("prepare", 500), ("slot-wait", 120_000)]
        );
        assert_eq!(
            shown(&Passage {
                ended: vec![at(10)],
                ..passage(&[])
            }),
            [("preflight", 10)]
        );
        assert_eq!(passage(&[]).stretches(), [], "it has not ended");
        assert_eq!(Passage::default().whole(), None);
    }
}
