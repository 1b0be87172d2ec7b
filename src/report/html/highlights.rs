//! The most important facts about a run in a few sentences, the longest delay of each kind.

use std::time::Duration;

use super::scale::Scale;
use super::spans;
use crate::event::{MemberId, Moment, SpanKind, Verdict};
use crate::state::{Case, ClusterState, Life, Stretch};
use crate::sys::clock::{Stamp, human};

/// Events up to this long before a gap may be its cause.
const BEFORE: Duration = Duration::from_secs(1);
/// A gap without an end counts from this length on, because writers stop slightly later than their members.
const OPEN: Duration = Duration::from_secs(2);
/// Maximum number of events to mention for a gap.
const MOST: usize = 4;

/// The sentences, if any. What caused writes to fail comes first.
pub(super) fn sentences(cluster: &ClusterState, case: &Case, scale: Scale) -> Vec<String> {
    let broken = case
        .tasks
        .iter()
        .flat_map(|task| &task.verdicts)
        .chain(case.invariants(Verdict::Fail));
    let of_writes = |name: &str| name.starts_with("writeGap") || name.contains("write-gap");
    let no_writes = broken
        .map(|seen| &seen.judgement)
        .any(|judged| judged.verdict == Verdict::Fail && of_writes(&judged.name));
    said(cluster, case, scale, no_writes)
}

fn said(cluster: &ClusterState, case: &Case, scale: Scale, gap_first: bool) -> Vec<String> {
    let gap = gap(cluster, case, scale);
    let (first, later) = if gap_first { (gap, None) } else { (None, gap) };
    let api = cluster
        .api_silence
        .longest
        .filter(|(from, to)| to.since(*from) >= OPEN)
        .map(|(from, to)| {
            format!(
                "Through the API server, no write succeeded for {}, from {} to {}",
                human(to.since(from)),
                scale.time(from),
                scale.time(to)
            )
        });
    let all = [
        first,
        slot(cluster, case, scale),
        spans::sentence(cluster, case),
        later,
        api,
        published(cluster, case, scale),
    ];
    all.into_iter()
        .flatten()
        .map(|sentence| sentence + ".")
        .collect()
}

/// When a member was a learner, up to `now` if it still is.
pub(super) fn learner(life: &Life, now: Stamp) -> Option<(Stamp, Stamp)> {
    let ends = [Moment::Promoted, Moment::Removed]
        .into_iter()
        .filter_map(|moment| life.sight(moment));
    Some((
        life.sight(Moment::Announced)?.at,
        ends.map(|sight| sight.at).min().unwrap_or(now),
    ))
}

/// Who held the learner slot, and when.
fn held<'a>(
    cluster: &'a ClusterState,
    case: &'a Case,
    scale: Scale,
) -> Vec<(&'a str, Stamp, Stamp)> {
    let name = |life: &'a Life| {
        life.node
            .as_deref()
            .map_or("a member without a name", |node| case.short(node))
    };
    let times = cluster
        .lives
        .values()
        .filter_map(|life| learner(life, scale.last()).map(|(from, to)| (name(life), from, to)));
    let mut held: Vec<(&str, Stamp, Stamp)> = times.collect();
    held.sort_by_key(|(_, from, _)| *from);
    held
}

/// Who waited longest for the learner slot, and who held it meanwhile; if nobody waited, who held it longest.
fn slot(cluster: &ClusterState, case: &Case, scale: Scale) -> Option<String> {
    let held = held(cluster, case, scale);
    let spans = cluster.nodes.iter().flat_map(|(node, story)| {
        story
            .spans
            .iter()
            .map(move |(span, _)| (case.short(node), span))
    });
    let waits = spans.filter(|(_, span)| span.kind == SpanKind::SlotWait);
    if let Some((
        who,
        Stretch {
            began: from, took, ..
        },
    )) = waits.max_by_key(|(_, span)| span.took)
    {
        let to = from.after(*took);
        let within = |(name, since, left): &(_, Stamp, Stamp)| {
            (*name, (*left).min(to).since((*since).max(*from)))
        };
        let others: Vec<_> = held
            .iter()
            .filter(|(name, ..)| *name != who)
            .map(within)
            .filter(|(_, took)| !took.is_zero())
            .collect();
        let rest = took.saturating_sub(others.iter().map(|(_, took)| *took).sum());
        let others = others
            .iter()
            .map(|(name, took)| format!("{name} held it for {}", human(*took)));
        let free = (rest >= Duration::from_millis(100)).then(|| {
            format!("it was free for {}, because etcd refuses new learners for 5s after a promotion and kubeadm has to retry", human(rest))
        });
        let parts: Vec<String> = others.chain(free).collect();
        return Some(format!(
            "{who} waited {} for the learner slot: {}",
            human(*took),
            parts.join(", ")
        ));
    }
    // for joins whose end was not recorded
    let runs = cluster
        .nodes
        .iter()
        .flat_map(|(node, story)| story.kubeadm.iter().map(move |run| (case.short(node), run)));
    let refused = runs
        .filter_map(|(who, run)| run.refused.map(|(at, times)| (times, who, at)))
        .max_by_key(|(times, ..)| *times);
    let refused = refused.map(|(times, who, at)| {
        format!(
            "; {who} was refused {times} times, from {} on",
            scale.time(at)
        )
    });
    let (who, from, to) = held
        .into_iter()
        .max_by_key(|(_, from, to)| to.since(*from))?;
    Some(format!(
        "{who} held the learner slot for {}{}",
        human(to.since(from)),
        refused.unwrap_or_default()
    ))
}

/// The longest time without an acknowledged write although clients tried, and what happened then.
fn gap(cluster: &ClusterState, case: &Case, scale: Scale) -> Option<String> {
    let ended = cluster.silence.longest;
    let open = cluster
        .silence
        .open()
        .filter(|(from, to)| to.since(*from) >= OPEN);
    let lasts =
        |gap: &Option<(Stamp, Stamp)>| gap.map_or(Duration::ZERO, |(from, to)| to.since(from));
    let is_open = lasts(&open) > lasts(&ended);
    let (from, to) = if is_open { open? } else { ended? };
    let mut then: Vec<(Stamp, String)> = Vec::new();
    let within = |at: Stamp| from <= at.after(BEFORE) && at <= to;
    let founded = cluster
        .lives
        .values()
        .filter_map(|life| life.sight(Moment::Founded))
        .map(|sight| sight.at)
        .min();
    for life in cluster.lives.values() {
        let who = life
            .node
            .as_deref()
            .map_or("a member", |node| case.short(node));
        for (moment, sight) in life.moments.iter().filter(|(_, sight)| within(sight.at)) {
            let what = match moment {
                Moment::Announced => "was added as a learner",
                // nobody adds the founding member
                Moment::Founded if founded.is_some_and(|first| sight.at.since(first) > BEFORE) => {
                    "was added as a voter"
                }
                Moment::Promoted => "was promoted",
                Moment::Removed => "was removed",
                _ => continue,
            };
            then.push((
                sight.at,
                format!("{who} {what} at {}", scale.time(sight.at)),
            ));
        }
    }
    let faults = cluster
        .faults
        .all
        .iter()
        .filter_map(|fault| fault.began.map(|began| (began, &fault.id)));
    then.extend(
        faults
            .filter(|(at, _)| within(*at))
            .map(|(at, id)| (at, format!("fault {id} began at {}", scale.time(at)))),
    );
    let meets =
        |since: Stamp, until: Option<Stamp>| since < to && until.is_none_or(|until| from < until);
    let lasted = |since: Stamp, until: Option<Stamp>| match until {
        Some(until) => format!("from {} to {}", scale.time(since), scale.time(until)),
        None => format!("from {} on", scale.time(since)),
    };
    for (node, story) in &cluster.nodes {
        for (since, until) in story
            .silent
            .iter()
            .filter(|(since, until)| meets(*since, *until))
        {
            then.push((
                *since,
                format!(
                    "etcd on {} gave no answer {}",
                    case.short(node),
                    lasted(*since, *until)
                ),
            ));
        }
    }
    for (at, reign) in cluster
        .terms
        .iter()
        .enumerate()
        .filter(|(_, reign)| reign.leader == MemberId(0))
    {
        let until = cluster.terms.get(at + 1).map(|next| next.from);
        if meets(reign.from, until) {
            then.push((
                reign.from,
                format!("there was no leader {}", lasted(reign.from, until)),
            ));
        }
    }
    then.extend(
        no_quorum(cluster, from, to)
            .map(|(at, words)| (at, format!("from {} on {words}", scale.time(at)))),
    );
    then.sort();
    let then: Vec<String> = then
        .into_iter()
        .take(MOST)
        .map(|(_, words)| words)
        .collect();
    let then = if then.is_empty() {
        String::new()
    } else {
        format!("; {}", then.join(", "))
    };
    let (took, from, to) = (human(to.since(from)), scale.time(from), scale.time(to));
    Some(if is_open {
        format!("No write was acknowledged after {from}; the last attempt was {took} later{then}")
    } else {
        format!("The longest write gap was {took}, from {from} to {to}{then}")
    })
}

/// When too few voters answered for the first time in this period, and how many did.
fn no_quorum(cluster: &ClusterState, from: Stamp, to: Stamp) -> Option<(Stamp, String)> {
    let within = |at: &Stamp| from <= *at && *at < to;
    let mut when: Vec<Stamp> = cluster
        .nodes
        .values()
        .flat_map(|story| story.silent.iter().map(|(since, _)| *since))
        .collect();
    when.push(from);
    when.sort();
    let few = |at: Stamp| {
        let voters = cluster.lives.values().filter(|life| {
            let gone = life.sight(Moment::Removed);
            life.vote().is_some_and(|vote| vote.at <= at) && gone.is_none_or(|gone| gone.at > at)
        });
        let owners: Vec<Option<&String>> = voters.map(|life| life.node.as_ref()).collect();
        let silent = |node: &&String| {
            cluster
                .nodes
                .get(*node)
                .is_some_and(|story| is_silent(&story.silent, at))
        };
        let all = owners.len();
        let up = all - owners.into_iter().flatten().filter(silent).count();
        (up * 2 <= all && up < all)
            .then(|| format!("{up} of {all} voters answered, which is no quorum"))
    };
    when.into_iter()
        .filter(within)
        .find_map(|at| Some((at, few(at)?)))
}

fn is_silent(silent: &[(Stamp, Option<Stamp>)], at: Stamp) -> bool {
    silent
        .iter()
        .any(|(since, until)| *since <= at && until.is_none_or(|until| at < until))
}

/// Whose etcd waited for its publish timeout.
fn published(cluster: &ClusterState, case: &Case, scale: Scale) -> Option<String> {
    let late = cluster.nodes.iter().flat_map(|(node, story)| {
        story
            .late(scale.last())
            .map(|(from, to)| (case.short(node), from, to))
    });
    let each: Vec<String> = late
        .map(|(who, from, to)| {
            format!(
                "{who} for {} from {} on",
                human(to.since(from)),
                scale.time(from)
            )
        })
        .collect();
    (!each.is_empty()).then(|| {
        format!(
            "New members served no clients until etcd's publish timeout had passed: {}",
            each.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{CallEnd, ClientCall, Entry, EtcdWord, Event, Notice, Op};
    use crate::state::fixture::{Script, run_of, stamp};
    use crate::state::{LeaderTerm, Sight};

    fn case() -> Case {
        let mut script = Script::new();
        script.start_case(&[]);
        run_of(&script).case.expect("a case")
    }

    fn life(node: &str, announced: u64, promoted: Option<u64>) -> Life {
        let sight = |ms| Sight {
            at: stamp(ms),
            unsure: Duration::ZERO,
            seq: 1,
        };
        let mut life = Life {
            node: Some(node.into()),
            ..Life::default()
        };
        life.moments.insert(Moment::Announced, sight(announced));
        life.moments
            .extend(promoted.map(|ms| (Moment::Promoted, sight(ms))));
        life
    }

    fn said(cluster: &ClusterState) -> Vec<String> {
        super::said(cluster, &case(), Scale::new(stamp(0), stamp(60_000)), false)
    }

    fn apply(cluster: &mut ClusterState, event: Event) {
        cluster.apply(&Entry {
            seq: 1,
            at: stamp(0),
            event,
        });
    }

    fn write(began: u64, ended: u64, end: CallEnd) -> Event {
        let (client, node, key) = ("writer cp-1".into(), "cp-1".into(), "own/1".into());
        let (began, ended) = (stamp(began), stamp(ended));
        Event::Called {
            call: ClientCall {
                client,
                node,
                op: Op::Write,
                key,
                value: Some(1),
                began,
                ended,
                end,
                revision: 1,
            },
        }
    }

    #[test]
    fn who_waited_for_the_slot_is_told_with_who_held_it() {
        let mut cluster = ClusterState::default();
        cluster
            .lives
            .insert(MemberId(2), life("cp-2", 1_000, Some(3_000)));
        assert_eq!(said(&cluster), ["cp-2 held the learner slot for 2.0s."]);
        let span = |span, began, ms| Event::Span {
            node: "cp-3".into(),
            span,
            began: stamp(began),
            took: Duration::from_millis(ms),
        };
        apply(&mut cluster, span(SpanKind::SlotWait, 1_500, 7_000));
        assert_eq!(
            said(&cluster),
            [
                "cp-3 waited 7.0s for the learner slot: cp-2 held it for 1.5s, it was free for 5.5s, because etcd refuses new learners for 5s after a promotion and kubeadm has to retry."
            ]
        );
        cluster
            .lives
            .insert(MemberId(2), life("cp-2", 1_000, Some(9_000)));
        assert_eq!(
            said(&cluster),
            ["cp-3 waited 7.0s for the learner slot: cp-2 held it for 7.0s."],
            "it was never free"
        );
    }

    #[test]
    fn the_longest_write_gap_is_one_in_which_somebody_wrote() {
        let mut cluster = ClusterState::default();
        for event in [
            write(0, 10, CallEnd::Ok),
            write(1_000, 1_010, CallEnd::Unknown { why: "late".into() }),
            write(2_500, 4_000, CallEnd::Ok),
            // no writes in between
            write(30_000, 30_010, CallEnd::Ok),
        ] {
            apply(&mut cluster, event);
        }
        cluster.lives.insert(MemberId(2), life("cp-2", 900, None));
        assert_eq!(
            said(&cluster)[1],
            "The longest write gap was 3.0s, from 1.0s to 4.0s; cp-2 was added as a learner at 0.9s."
        );
        let silent = &mut cluster.nodes.entry("cp-2".into()).or_default().silent;
        silent.extend([
            (stamp(200), Some(stamp(900))),
            (stamp(950), Some(stamp(3_900))),
            (stamp(5_000), None),
        ]);
        cluster.terms.push(LeaderTerm {
            from: stamp(2_000),
            leader: MemberId(0),
            term: 2,
        });
        assert_eq!(
            said(&cluster)[1],
            "The longest write gap was 3.0s, from 1.0s to 4.0s; cp-2 was added as a learner at 0.9s, etcd on cp-2 gave no answer from 0.9s to 3.9s, \
             there was no leader from 2.0s on."
        );
        let founder = Life {
            moments: [(
                Moment::Founded,
                Sight {
                    at: stamp(0),
                    unsure: Duration::ZERO,
                    seq: 1,
                },
            )]
            .into(),
            ..life("cp-1", 0, None)
        };
        cluster.lives.insert(MemberId(1), founder);
        cluster
            .lives
            .insert(MemberId(2), life("cp-2", 100, Some(150)));
        let few = |from, to| no_quorum(&cluster, stamp(from), stamp(to));
        assert_eq!(
            few(1_000, 4_000),
            Some((
                stamp(1_000),
                "1 of 2 voters answered, which is no quorum".to_owned()
            ))
        );
        assert_eq!(
            few(920, 1_000),
            Some((
                stamp(950),
                "1 of 2 voters answered, which is no quorum".to_owned()
            )),
            "not at once"
        );
        assert_eq!(few(3_900, 4_900), None, "it answers again");
        let first =
            super::said(&cluster, &case(), Scale::new(stamp(0), stamp(60_000)), true).remove(0);
        assert!(first.starts_with("The longest write gap was"), "{first}");
    }

    #[test]
    fn a_gap_through_the_api_server_has_its_own_sentence() {
        let mut cluster = ClusterState::default();
        for (began, end) in [
            (0, CallEnd::Ok),
            (
                1_000,
                CallEnd::Failed {
                    why: "refused".into(),
                },
            ),
            (4_000, CallEnd::Ok),
        ] {
            let Event::Called { call } = write(began, began + 10, end) else {
                unreachable!("a call")
            };
            apply(
                &mut cluster,
                Event::Called {
                    call: ClientCall {
                        client: "api-writer".into(),
                        node: String::new(),
                        ..call
                    },
                },
            );
        }
        assert_eq!(
            said(&cluster),
            ["Through the API server, no write succeeded for 3.0s, from 1.0s to 4.0s."]
        );
    }

    #[test]
    fn a_gap_that_lasts_to_the_end_is_told_and_nobody_added_founders() {
        let mut cluster = ClusterState::default();
        for id in [1, 2] {
            let founder = Life {
                moments: [(
                    Moment::Founded,
                    Sight {
                        at: stamp(0),
                        unsure: Duration::ZERO,
                        seq: 1,
                    },
                )]
                .into(),
                ..Life::default()
            };
            cluster.lives.insert(MemberId(id), founder);
        }
        apply(&mut cluster, write(0, 100, CallEnd::Ok));
        assert_eq!(
            said(&cluster),
            ["The longest write gap was 100ms, from 0.0s to 0.1s."]
        );
        for at in [1, 2, 40] {
            apply(
                &mut cluster,
                write(
                    at * 1_000,
                    at * 1_000 + 10,
                    CallEnd::Failed {
                        why: "refused".into(),
                    },
                ),
            );
        }
        assert_eq!(
            said(&cluster),
            ["No write was acknowledged after 1.0s; the last attempt was 39.0s later."]
        );
        apply(&mut cluster, write(41_000, 41_010, CallEnd::Ok));
        assert_eq!(
            said(&cluster),
            ["The longest write gap was 40.0s, from 1.0s to 41.0s."]
        );
    }

    #[test]
    fn a_publish_timeout_is_told_by_etcds_own_log() {
        let mut cluster = ClusterState::default();
        let mut log = |ms, word| {
            apply(
                &mut cluster,
                Event::Noticed {
                    node: "cp-2".into(),
                    seen: stamp(ms),
                    notice: Notice::EtcdLog { word, member: None },
                },
            );
        };
        log(1_000, EtcdWord::Starting);
        log(1_100, EtcdWord::Serving);
        log(2_000, EtcdWord::Starting);
        log(9_000, EtcdWord::PublishFailed);
        log(9_060, EtcdWord::Serving);
        assert_eq!(
            said(&cluster),
            [
                "New members served no clients until etcd's publish timeout had passed: cp-2 for 7.1s from 2.0s on."
            ]
        );
    }
}
