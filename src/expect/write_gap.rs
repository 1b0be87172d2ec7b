//! `writeGap`: the longest time without an acknowledged write on any voter, while there should be a quorum.
//!
//! Acknowledgements have exact times, so the time between two is the maximum that writes can have failed. The minimum starts with the first
//! call after an acknowledgement, because nothing was tried before, and excludes times without new calls, when the machine itself was
//! blocked.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::quorum::{downtimes, overlaps, second_votes};
use super::{Check, Expectation, Over, Seen, noise};
use crate::event::{Judgement, Verdict};
use crate::state::{ClusterState, Probe, Sight};
use crate::sys::clock::{Stamp, human};
use crate::workflow::{Compare, Span, When};

/// Expected maximum pause between two calls, in multiples of the mean and in total. Nothing was tried during longer ones.
const PAUSES: u32 = 5;
const PAUSE: Duration = Duration::from_millis(500);
/// Clients write at least once a second, and give up a write after two.
const LONGEST_SILENCE: Duration = Duration::from_secs(3);
/// Maximum number of clients whose failures are listed with their reason.
const MOST_CLIENTS: usize = 6;

/// A period without an acknowledged write.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Gap {
    from: Stamp,
    to: Stamp,
    /// The part in which a client certainly tried to write.
    least: Duration,
    /// The events of the acknowledgements at its ends.
    evidence: Vec<u64>,
}

impl Gap {
    fn most(&self) -> Duration {
        self.to.since(self.from)
    }
}

/// Gaps with their own bounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Ordinary,
    OneToTwo,
    WhileDown,
    ThroughApi,
}

/// The longest time in which no write to etcd is acknowledged, while there should be a quorum.
///
/// ```yaml
/// - name: join
///   join: {}
///   expect:
///     writeGap: {max: 3s, oneToTwo: {max: 8s}}
/// - name: restart
///   restart: {nodes: all, parallel: true}
///   expect:
///     writeGap: {max: 5s, whileDown: {max: 3m}}
/// ```
///
/// joinder's own clients write to every voter, see [load](../reference/file.md). A gap ends when any voter acknowledges a write. It is a
/// range, because the result of a write between two calls is unknown. Inconclusive if a bound is within the range, if no client wrote, or
/// if the gap was long and the machine was busy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct WriteGap {
    /// The gap is at least this long.
    pub min: Option<Span>,
    /// The gap is at most this long.
    pub max: Option<Span>,
    /// The time that is covered.
    #[serde(default)]
    pub over: Over,
    /// Bounds while the second voter is promoted, from 1 s before to 5 s after. Default: `min` and `max`.
    pub one_to_two: Option<Compare<Span>>,
    /// Bounds while there is no quorum because the workflow has stopped voters or disconnected them. If there always was one, the gap is zero.
    /// Default: none.
    pub while_down: Option<Compare<Span>>,
    /// Bounds for writes through the cluster's endpoint and an API server, as users make them. Default: none.
    pub through_api: Option<Compare<Span>>,
    /// Judge it only with these versions. Default: any.
    pub when: Option<When>,
}

impl WriteGap {
    /// The bounds while there should be a quorum; `None` if not set.
    pub fn bounds(&self) -> Option<Compare<Span>> {
        (self.min.is_some() || self.max.is_some()).then_some(Compare {
            equals: None,
            min: self.min,
            max: self.max,
        })
    }
}

impl Expectation for WriteGap {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, at: &mut Check<'_, '_>) {
        at.needs_load();
        if self.bounds().is_none()
            && self.one_to_two.is_none()
            && self.while_down.is_none()
            && self.through_api.is_none()
        {
            at.wrong_with(
                "`writeGap` expects nothing",
                "add max, oneToTwo, whileDown or throughApi",
            );
        }
        if self.through_api.is_some() && at.nodes.is_etcd_alone() {
            at.wrong("there is no API server, because this cluster has only etcd");
        }
        at.bounds("min", self.bounds());
        at.bounds("oneToTwo", self.one_to_two);
        at.bounds("whileDown", self.while_down);
        at.bounds("throughApi", self.through_api);
    }

    fn describe(&self) -> String {
        let ordinary = self.bounds().map(|bounds| bounds.to_string());
        let second = self
            .one_to_two
            .map(|bounds| format!("from one voter to two {bounds}"));
        let down = self
            .while_down
            .map(|bounds| format!("without quorum {bounds}"));
        let api = self
            .through_api
            .map(|bounds| format!("through the API server {bounds}"));
        format!(
            "{}{}",
            [ordinary, second, down, api]
                .into_iter()
                .flatten()
                .collect::<Vec<_>>()
                .join(", "),
            self.over.words()
        )
    }

    /// Judges each bound.
    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        let record = seen.state;
        let (from, to) = seen.window.over(self.over);
        let seconds = second_votes(record, from, to);
        let through_api = gaps(record.history.api.iter(), from, to);
        let gaps = sorted_out(self, record, (from, to), &seconds);
        let noise = record.measures.noise(from, to);
        let all = [
            ("writeGap", Kind::Ordinary, self.bounds()),
            ("writeGap oneToTwo", Kind::OneToTwo, self.one_to_two),
            ("writeGap whileDown", Kind::WhileDown, self.while_down),
            ("writeGap throughApi", Kind::ThroughApi, self.through_api),
        ];
        let judged = all.into_iter().filter_map(|(name, kind, bounds)| {
            let bounds = bounds?;
            let own = match kind {
                Kind::ThroughApi => through_api.as_ref().map(Vec::as_slice),
                _ => gaps
                    .as_ref()
                    .map(|gaps| gaps.get(&kind).map_or(&[][..], Vec::as_slice)),
            };
            // the machine may have been busy just while nothing was acknowledged
            let surest = own
                .iter()
                .flat_map(|gaps| gaps.iter())
                .max_by_key(|gap| gap.least);
            let too_long = surest.filter(|gap| {
                noise::bound(record, &bounds, (gap.least, gap.most()), false) == Verdict::Fail
            });
            let noise = noise
                .clone()
                .or_else(|| too_long.and_then(|gap| record.measures.missed(gap.from, gap.to)));
            let (verdict, saw, evidence) = match own {
                Err(why) => (Verdict::Inconclusive, why.clone(), Vec::new()),
                Ok(own) => one(
                    kind,
                    bounds,
                    own,
                    record,
                    (from, to),
                    &seconds,
                    noise.is_some(),
                ),
            };
            let saw = noise::mention(saw, verdict, noise.as_ref());
            Some(Judgement {
                name: name.into(),
                verdict,
                wanted: bounds.to_string(),
                saw,
                evidence,
            })
        });
        judged.collect()
    }
}

fn one(
    kind: Kind,
    bounds: Compare<Span>,
    gaps: &[Gap],
    record: &ClusterState,
    (from, to): (Stamp, Stamp),
    seconds: &[Sight],
    busy: bool,
) -> (Verdict, String, Vec<u64>) {
    match kind {
        Kind::OneToTwo if seconds.is_empty() => {
            return (
                Verdict::Inconclusive,
                "no promotion of a second voter was seen".into(),
                Vec::new(),
            );
        }
        Kind::WhileDown if gaps.is_empty() && downtimes(record, from, to).is_empty() => {
            return judge_no_outage(record, bounds);
        }
        Kind::Ordinary if nobody_wrote(record.history.probes.iter(), from, to) => {
            return no_writes();
        }
        Kind::ThroughApi if nobody_wrote(record.history.api.iter(), from, to) => {
            return no_writes();
        }
        _ => {}
    }
    let Some(longest) = gaps.iter().max_by_key(|gap| gap.most()) else {
        return no_writes();
    };
    let surest = gaps.iter().max_by_key(|gap| gap.least).unwrap_or(longest);
    // the resolution that is left of older records
    let coarse = record
        .history
        .coarse
        .filter(|(until, _)| *until > from)
        .map_or(Duration::ZERO, |(_, fine)| fine);
    let (least, most) = (surest.least, longest.most().max(coarse));
    let verdict = noise::bound(record, &bounds, (least, most), busy);
    let shown = if verdict == Verdict::Fail {
        surest
    } else {
        longest
    };
    let saw = format!(
        "{} ({} to {}) until {}{}",
        human(shown.most()),
        human(shown.least),
        human(shown.most()),
        record.time(shown.to),
        if kind == Kind::ThroughApi {
            String::new()
        } else {
            format!("; {}", clients(record, from, to))
        }
    );
    (verdict, saw, shown.evidence.clone())
}

/// No outage is a gap of zero.
fn judge_no_outage(record: &ClusterState, bounds: Compare<Span>) -> (Verdict, String, Vec<u64>) {
    if record.lives.values().all(|life| life.vote().is_none()) {
        return (
            Verdict::Inconclusive,
            "no voter was seen, so it is unknown whether there was a quorum".into(),
            Vec::new(),
        );
    }

    let verdict = noise::bound(record, &bounds, (Duration::ZERO, Duration::ZERO), false);
    (verdict, "there always was a quorum".into(), Vec::new())
}

fn no_writes() -> (Verdict, String, Vec<u64>) {
    (
        Verdict::Inconclusive,
        "there were no writes in this time".into(),
        Vec::new(),
    )
}

/// Whether no write began or ended in a time that is long enough for several.
fn nobody_wrote<'a>(mut probes: impl Iterator<Item = &'a Probe>, from: Stamp, to: Stamp) -> bool {
    to.since(from) > LONGEST_SILENCE
        && !probes.any(|probe| probe.ended >= from && probe.began <= to)
}

/// All gaps by kind, limited to the covered time.
fn sorted_out(
    wanted: &WriteGap,
    record: &ClusterState,
    (from, to): (Stamp, Stamp),
    seconds: &[Sight],
) -> Result<BTreeMap<Kind, Vec<Gap>>, String> {
    let downs = downtimes(record, from, to);
    let mut all: BTreeMap<Kind, Vec<Gap>> = BTreeMap::new();
    for gap in gaps(record.history.probes.iter(), from, to)? {
        let (ordinary, down) = cut(&gap, &downs);
        all.entry(Kind::WhileDown).or_default().extend(down);
        for gap in ordinary {
            let own = wanted.one_to_two.is_some()
                && seconds
                    .iter()
                    .any(|second| overlaps(second, gap.from, gap.to));
            all.entry(if own { Kind::OneToTwo } else { Kind::Ordinary })
                .or_default()
                .push(gap);
        }
    }
    Ok(all)
}

/// The parts of a gap outside of these periods, and inside.
fn cut(gap: &Gap, downs: &[(Stamp, Stamp)]) -> (Vec<Gap>, Vec<Gap>) {
    let part = |from: Stamp, to: Stamp| {
        let lost = gap.most().saturating_sub(to.since(from));
        Gap {
            from,
            to,
            least: gap.least.saturating_sub(lost),
            evidence: gap.evidence.clone(),
        }
    };
    let (mut outside, mut inside, mut at) = (Vec::new(), Vec::new(), gap.from);
    for (from, to) in downs {
        let (from, to) = ((*from).max(at), (*to).min(gap.to));
        if from >= to {
            continue;
        }
        if at < from {
            outside.push(part(at, from));
        }
        inside.push(part(from, to));
        at = to;
    }
    if at < gap.to {
        outside.push(part(at, gap.to));
    }
    (outside, inside)
}

/// The times between acknowledgements; the last one ends with the covered time.
fn gaps<'a>(
    probes: impl Iterator<Item = &'a Probe> + Clone,
    from: Stamp,
    to: Stamp,
) -> Result<Vec<Gap>, String> {
    let mut begins: Vec<Stamp> = probes
        .clone()
        .map(|probe| probe.began)
        .filter(|began| *began <= to)
        .collect();
    begins.sort_unstable();
    let Some(first) = begins.first() else {
        return Err("there were no writes".into());
    };
    let mut acks: Vec<(Stamp, Option<u64>)> = probes
        .filter(|probe| probe.acknowledged && probe.ended <= to)
        .map(|probe| (probe.ended, Some(probe.seq)))
        .collect();
    acks.sort_unstable();
    acks.push((to, None));
    let pause = pause(&begins, from, to);
    // the load may start within this time
    let mut before = ((*first).max(from), None);
    let mut gaps = Vec::new();
    for (at, seq) in acks {
        if at > before.0 {
            let evidence = before.1.into_iter().chain(seq).collect();
            gaps.push(Gap {
                from: before.0,
                to: at,
                least: least(&begins, before.0, at, pause),
                evidence,
            });
        }
        before = (at.max(before.0), seq);
    }
    if gaps.is_empty() {
        Err("there were no writes in this time".into())
    } else {
        Ok(gaps)
    }
}

/// The expected maximum time between two calls.
fn pause(begins: &[Stamp], from: Stamp, to: Stamp) -> Duration {
    let within: Vec<&Stamp> = begins.iter().filter(|began| **began >= from).collect();
    let (Some(first), Some(last)) = (within.first(), within.last()) else {
        return PAUSE;
    };
    let calls = u32::try_from(within.len()).unwrap_or(u32::MAX).max(2) - 1;
    PAUSE + last.since(**first).min(to.since(from)) / calls * PAUSES
}

/// The part of a gap in which a client certainly tried to write.
fn least(begins: &[Stamp], from: Stamp, to: Stamp, pause: Duration) -> Duration {
    let at = begins.partition_point(|began| *began < from);
    let within: Vec<Stamp> = begins[at..]
        .iter()
        .copied()
        .take_while(|began| *began <= to)
        .collect();
    let Some(first) = within.first() else {
        return Duration::ZERO;
    };
    let still: Duration = within
        .windows(2)
        .map(|two| two[1].since(two[0]))
        .filter(|between| *between > pause)
        .sum();
    let last = within.last().map_or(Duration::ZERO, |last| to.since(*last));
    let waited = last.saturating_sub(pause);
    to.since(*first)
        .saturating_sub(still)
        .saturating_sub(waited)
}

/// The clients that wrote, and their failures.
fn clients(record: &ClusterState, from: Stamp, to: Stamp) -> String {
    let within = |at: Stamp| from <= at && at <= to;
    let writes = record
        .history
        .probes
        .iter()
        .filter(|probe| within(probe.ended));
    let acknowledged = writes.filter(|probe| probe.acknowledged).count();
    let mut each: BTreeMap<&str, (usize, usize, BTreeMap<&str, usize>)> = BTreeMap::new();
    for trouble in record
        .history
        .troubles
        .iter()
        .filter(|trouble| within(trouble.ended))
    {
        let entry = each.entry(&trouble.client).or_default();
        if trouble.unknown {
            entry.1 += 1;
        } else {
            entry.0 += 1;
        }
        // the cause is the last part of the error
        *entry
            .2
            .entry(trouble.why.rsplit(": ").next().unwrap_or_default())
            .or_default() += 1;
    }
    let more = each.len().saturating_sub(MOST_CLIENTS);
    let words = each
        .iter()
        .take(MOST_CLIENTS)
        .map(|(client, (failed, unknown, reasons))| {
            let most = reasons
                .iter()
                .max_by_key(|(_, times)| **times)
                .map_or("", |(why, _)| why);
            let why = if reasons.len() > 1 {
                format!("mostly: {most}")
            } else {
                most.to_owned()
            };
            match (failed, unknown) {
                (failed, 0) => format!(", {client}: {failed} failed ({why})"),
                (0, unknown) => format!(", {client}: {unknown} of unknown end ({why})"),
                (failed, unknown) => {
                    format!(", {client}: {failed} failed, {unknown} of unknown end ({why})")
                }
            }
        });
    let words: String = words.collect();
    let more = if more > 0 {
        format!(", and {more} others")
    } else {
        String::new()
    };
    format!("{acknowledged} writes acknowledged{words}{more}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{
        CallEnd, ClientCall, Entry, EtcdSample, Event, FaultMoment, Member, MemberId, NodeChange,
        Op,
    };
    use crate::expect::registry::test;

    fn at(ms: u64) -> Stamp {
        Stamp {
            mono: ms * 1_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    /// A write of `writer N`: its start and end in milliseconds, and whether it was acknowledged.
    fn write(node: u64, began: u64, ended: u64, ok: bool) -> ClientCall {
        let end = if ok {
            CallEnd::Ok
        } else {
            CallEnd::Unknown {
                why: "no answer in time".into(),
            }
        };
        ClientCall {
            client: format!("writer cp-{node}"),
            node: format!("cp-{node}"),
            op: Op::Write,
            key: format!("own/cp-{node}/{began}"),
            value: Some(began),
            began: at(began),
            ended: at(ended),
            end,
            revision: 1,
        }
    }

    /// Two writers, each with ten calls per second for 30 s; from 10 s on nothing is acknowledged for `outage`.
    fn calls(outage: u64) -> Vec<ClientCall> {
        let mut calls = Vec::new();
        for ms in (0..30_000).step_by(100) {
            for node in [1, 2] {
                let began = ms + node * 30;
                let out = (10_000..10_000 + outage).contains(&began);
                calls.push(if out {
                    write(node, began, began + 2_000, false)
                } else {
                    write(node, began, began + 5, true)
                });
            }
        }
        calls
    }

    /// A record of these calls and of two members, the second of which is promoted at `second`.
    fn record(calls: &[ClientCall], second: u64) -> ClusterState {
        let mut record = ClusterState::default();
        for (seq, call) in calls.iter().enumerate() {
            record.history.called(seq as u64, call);
        }
        let member = |id, learner| Member {
            id: MemberId(id),
            name: format!("cp-{id}"),
            learner,
            ..Member::default()
        };
        for (seq, ms, learner) in [(10_000, 0, true), (10_001, second, false)] {
            let members = Some(vec![member(1, false), member(2, learner)]);
            let sample = EtcdSample {
                seen: at(ms),
                members,
                status: None,
                error: None,
                gap_ms: Some(50),
                looks: 1,
                missed: 0,
            };
            record.sample(seq, "cp-1", &sample);
        }
        record
    }

    fn change(record: &mut ClusterState, ms: u64, change: NodeChange) {
        record.apply(&Entry {
            seq: ms,
            at: at(ms),
            event: Event::NodeChanged {
                node: "cp-2".into(),
                change,
            },
        });
    }

    fn span(ms: u64) -> Span {
        Span(Duration::from_millis(ms))
    }

    fn most(ms: u64) -> WriteGap {
        WriteGap {
            max: Some(span(ms)),
            ..WriteGap::default()
        }
    }

    const WINDOW: (u64, u64) = (1_000, 29_950);

    fn judged(wanted: &WriteGap, record: &ClusterState) -> Vec<(Verdict, String)> {
        test::judge(wanted, record, (at(WINDOW.0), at(WINDOW.1)))
            .into_iter()
            .map(|judgement| (judgement.verdict, judgement.saw))
            .collect()
    }

    fn verdict(wanted: &WriteGap, record: &ClusterState) -> Verdict {
        judged(wanted, record)[0].0
    }

    #[test]
    fn an_outage_is_as_long_as_nobody_was_acknowledged_and_one_endpoint_alone_is_none() {
        let broken = record(&calls(3_000), 100);
        let (verdict_of, saw) = judged(&most(2_000), &broken).remove(0);
        assert_eq!(verdict_of, Verdict::Fail);
        assert!(
            saw.starts_with("3.1s (3.0s to 3.1s) until 13.0s; "),
            "{saw}"
        );
        assert!(
            saw.contains(
                "writer cp-1: 30 of unknown end (no answer in time), writer cp-2: 30 of unknown end"
            ),
            "{saw}"
        );
        assert_eq!(verdict(&most(3_200), &broken), Verdict::Pass);
        assert_eq!(
            verdict(&most(3_065), &broken),
            Verdict::Inconclusive,
            "between what was and what may have been"
        );
        let mut one_side = calls(3_000);
        one_side
            .iter_mut()
            .filter(|call| call.node == "cp-2")
            .for_each(|call| {
                (call.end, call.ended) = (CallEnd::Ok, call.began.after(Duration::from_millis(5)));
            });
        assert_eq!(
            verdict(&most(500), &record(&one_side, 100)),
            Verdict::Pass,
            "the other one was acknowledged all the time"
        );
    }

    #[test]
    fn a_gap_while_the_machine_was_busy_decides_nothing() {
        let mut record = record(&calls(3_000), 100);
        assert_eq!(verdict(&most(2_000), &record), Verdict::Fail);
        // few samples were missed in the whole time, but most of those in the gap
        for (ms, looks, missed) in [
            (9_000, 100, 0),
            (10_000, 10, 0),
            (11_000, 1, 9),
            (12_000, 1, 9),
            (13_000, 1, 9),
            (14_000, 100, 0),
        ] {
            let sample = EtcdSample {
                seen: at(ms),
                members: None,
                status: None,
                error: None,
                gap_ms: None,
                looks,
                missed,
            };
            record.measures.looked("cp-1", &sample);
        }
        let (verdict, saw) = judged(&most(2_000), &record).remove(0);
        assert_eq!(verdict, Verdict::Inconclusive);
        assert!(
            saw.ends_with("samples of etcd on cp-1 could not be taken in time"),
            "{saw}"
        );
    }

    #[test]
    fn one_acknowledgement_taken_out_of_a_history_is_noticed() {
        let mut all = calls(0);
        assert_eq!(verdict(&most(150), &record(&all, 100)), Verdict::Pass);
        // the other writer's call in between leaves only a short gap; without both the gap is longer
        let at = all
            .iter()
            .position(|call| call.began == self::at(20_030))
            .expect("a call");
        all.remove(at);
        assert_eq!(verdict(&most(150), &record(&all, 100)), Verdict::Pass);
        all.remove(at);
        let (verdict, saw) = judged(&most(110), &record(&all, 100)).remove(0);
        assert_eq!(
            verdict,
            Verdict::Inconclusive,
            "nobody asked in between: {saw}"
        );
        let lost = all
            .iter_mut()
            .filter(|call| (20_000..20_300).contains(&(call.began.mono / 1_000_000)));
        lost.for_each(|call| {
            (call.end, call.ended) = (
                CallEnd::Failed {
                    why: "refused".into(),
                },
                call.began,
            )
        });
        assert_eq!(judged(&most(150), &record(&all, 100))[0].0, Verdict::Fail);
    }

    #[test]
    fn writes_through_the_api_server_have_a_bound_of_their_own() {
        let mut all = calls(0);
        let through = |began: u64| {
            let out = (10_000..14_000).contains(&began);
            ClientCall {
                client: "api-writer".into(),
                node: String::new(),
                ..write(1, began, began + 5, !out)
            }
        };
        all.extend((0..30_000).step_by(200).map(through));
        let api = |ms| WriteGap {
            through_api: Some(Compare {
                equals: None,
                min: None,
                max: Some(span(ms)),
            }),
            ..most(500)
        };
        let verdicts = |ms| {
            judged(&api(ms), &record(&all, 100))
                .into_iter()
                .map(|(verdict, _)| verdict)
                .collect::<Vec<_>>()
        };
        assert_eq!(verdicts(5_000), [Verdict::Pass, Verdict::Pass]);
        assert_eq!(
            verdicts(3_000),
            [Verdict::Pass, Verdict::Fail],
            "etcd itself was always there"
        );
    }

    #[test]
    fn the_second_vote_has_a_bound_of_its_own() {
        let both = WriteGap {
            one_to_two: Some(Compare {
                equals: None,
                min: None,
                max: Some(span(5_000)),
            }),
            ..most(1_000)
        };
        let verdicts = |second| {
            judged(&both, &record(&calls(3_000), second))
                .into_iter()
                .map(|(verdict, _)| verdict)
                .collect::<Vec<_>>()
        };
        assert_eq!(
            verdicts(10_500),
            [Verdict::Pass, Verdict::Pass],
            "in the middle of the gap"
        );
        assert_eq!(
            verdicts(6_000),
            [Verdict::Pass, Verdict::Pass],
            "it begins less than 5 s behind the vote"
        );
        assert_eq!(
            verdicts(4_000),
            [Verdict::Fail, Verdict::Pass],
            "it has nothing to do with the vote"
        );
        assert_eq!(
            verdicts(60_000),
            [Verdict::Fail, Verdict::Inconclusive],
            "nobody saw the vote"
        );
        assert_eq!(
            verdict(&most(1_000), &record(&calls(3_000), 10_500)),
            Verdict::Fail,
            "without a bound of its own it is as the rest"
        );
    }

    #[test]
    fn what_the_workflow_took_down_counts_apart_as_far_as_quorum_was_gone() {
        let mut down = record(&calls(3_000), 100);
        change(
            &mut down,
            9_900,
            NodeChange::EtcdStopped { began: at(9_900) },
        );
        change(&mut down, 11_000, NodeChange::EtcdStarted);
        let answer = |ms| {
            let status = Some(crate::event::MemberStatus {
                id: MemberId(2),
                ..Default::default()
            });
            EtcdSample {
                seen: at(ms),
                members: None,
                status,
                error: None,
                gap_ms: None,
                looks: 1,
                missed: 0,
            }
        };
        down.sample(20_000, "cp-2", &answer(10_950));
        down.sample(20_001, "cp-2", &answer(12_900));
        let wanted = |ms| WriteGap {
            while_down: Some(Compare {
                equals: None,
                min: None,
                max: Some(span(ms)),
            }),
            ..most(500)
        };
        let verdicts = |down: &ClusterState, ms| {
            judged(&wanted(ms), down)
                .into_iter()
                .map(|(verdict, _)| verdict)
                .collect::<Vec<_>>()
        };
        assert_eq!(verdicts(&down, 3_000), [Verdict::Pass, Verdict::Pass]);
        assert_eq!(verdicts(&down, 2_000), [Verdict::Pass, Verdict::Fail]);
        // a member that is stopped permanently stays down
        let mut ended = record(&calls(3_000), 100);
        change(
            &mut ended,
            9_900,
            NodeChange::EtcdStopped { began: at(9_900) },
        );
        ended.sample(20_000, "cp-2", &answer(9_950));
        assert_eq!(verdicts(&ended, 20_100), [Verdict::Pass, Verdict::Pass]);
        change(&mut ended, 11_000, NodeChange::EtcdStarted);
        ended.sample(20_001, "cp-2", &answer(11_100));
        assert_eq!(
            verdicts(&ended, 20_100)[0],
            Verdict::Fail,
            "it was back long before writes were acknowledged again"
        );
        let never = judged(&wanted(1), &record(&calls(0), 100)).remove(1);
        assert_eq!(never, (Verdict::Pass, "there always was a quorum".into()));
        // one of three voters does not affect the quorum
        let member = |id| Member {
            id: MemberId(id),
            name: format!("cp-{id}"),
            ..Member::default()
        };
        let members = Some([1, 2, 3].map(member).into());
        down.sample(
            20_002,
            "cp-1",
            &EtcdSample {
                members,
                ..answer(500)
            },
        );
        assert_eq!(verdicts(&down, 3_000)[0], Verdict::Fail);
    }

    #[test]
    fn a_fault_takes_quorum_away_until_it_is_undone_and_the_member_answers() {
        let publish = |record: &mut ClusterState, ms, moment| {
            let event = Event::Fault {
                index: 3,
                id: "cut".into(),
                node: String::new(),
                what: "cut".into(),
                moment,
            };
            record.apply(&Entry {
                seq: ms,
                at: at(ms),
                event,
            });
        };
        let status = Some(crate::event::MemberStatus {
            id: MemberId(2),
            ..Default::default()
        });
        let answer = |ms| EtcdSample {
            seen: at(ms),
            members: None,
            status: status.clone(),
            error: None,
            gap_ms: None,
            looks: 1,
            missed: 0,
        };
        let done = |down: &[&str]| FaultMoment::Done {
            by: "x".into(),
            began: at(9_900),
            down: down.iter().map(|node| (*node).to_owned()).collect(),
            lasts: true,
            interrupts: true,
        };
        let mut cut = record(&calls(3_000), 100);
        publish(&mut cut, 10_000, done(&["cp-2"]));
        // a disconnected member still answers on its own node
        cut.sample(20_000, "cp-2", &answer(11_000));
        publish(&mut cut, 12_500, FaultMoment::Healed);
        cut.sample(20_001, "cp-2", &answer(13_000));
        assert_eq!(verdict(&most(500), &cut), Verdict::Pass);
        let mut other = record(&calls(3_000), 100);
        publish(&mut other, 10_000, done(&[]));
        assert_eq!(
            verdict(&most(500), &other),
            Verdict::Fail,
            "of kubeadm alone, say"
        );
    }

    #[test]
    fn a_machine_that_stood_still_and_noise_decide_nothing() {
        let mut still = calls(0);
        still.retain(|call| !(10_000..13_000).contains(&(call.began.mono / 1_000_000)));
        let (verdict, saw) = judged(&most(1_000), &record(&still, 100)).remove(0);
        assert_eq!(verdict, Verdict::Inconclusive, "no call began: {saw}");
        let mut noisy = record(&calls(3_000), 100);
        let looks = EtcdSample {
            seen: at(3_000),
            members: None,
            status: None,
            error: None,
            gap_ms: None,
            looks: 1,
            missed: 9,
        };
        noisy.measures.looked("cp-1", &looks);
        let (verdict, saw) = judged(&most(1_000), &noisy).remove(0);
        assert_eq!(verdict, Verdict::Inconclusive);
        assert!(saw.contains("; but 9 of"), "{saw}");
        assert_eq!(
            judged(&most(1_000), &ClusterState::default())[0],
            (Verdict::Inconclusive, "there were no writes".into())
        );
    }

    #[test]
    fn at_least_is_asked_too_and_over_the_run_all_counts() {
        let broken = record(&calls(3_000), 100);
        let wanted = |min, over| WriteGap {
            min: Some(span(min)),
            over,
            ..WriteGap::default()
        };
        assert_eq!(verdict(&wanted(2_900, Over::Step), &broken), Verdict::Pass);
        assert_eq!(verdict(&wanted(4_000, Over::Step), &broken), Verdict::Fail);
        let of =
            |over| test::judge(&wanted(2_900, over), &broken, (at(20_000), at(29_950)))[0].verdict;
        assert_eq!(
            (of(Over::Step), of(Over::Run)),
            (Verdict::Fail, Verdict::Pass)
        );
    }

    #[test]
    fn no_outage_is_shorter_than_any_minimum() {
        let wanted = WriteGap {
            while_down: Some(Compare {
                equals: None,
                min: Some(span(5_000)),
                max: None,
            }),
            ..WriteGap::default()
        };
        assert_eq!(
            judged(&wanted, &record(&calls(0), 100)),
            [(Verdict::Fail, "there always was a quorum".into())]
        );
    }

    #[test]
    fn clients_that_stopped_before_the_task_prove_no_bound() {
        assert_eq!(
            verdict(&most(60_000), &record(&calls(0)[..4], 100)),
            Verdict::Inconclusive
        );
    }
}
