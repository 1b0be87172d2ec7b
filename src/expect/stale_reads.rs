//! `staleReads`: reads that returned overwritten values, and registers whose calls are not linearizable.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::linearizability::{Call, Search, State, explains, search};
use super::register::{Writes, Wrong};
use super::{Ask, Check, Expectation, Over, Seen, final_read};
use crate::event::{Judgement, Op, Verdict, write_ids};
use crate::state::{History, Register, RegisterCall};
use crate::sys::clock::Stamp;
use crate::workflow::When;

/// Maximum number of reads to describe.
const MOST_NAMED: usize = 3;
const MOST_SHOWN: usize = 20;

/// An inexplicable read: its description, and the events that show it.
type Bad = BTreeMap<u64, (String, Vec<u64>)>;

/// Reads that return an outdated value.
///
/// ```yaml
/// - name: join
///   join: {}
///   expect:
///     staleReads: {max: 0, over: run}
/// ```
///
/// etcd's reads are linearizable: there is an order of all calls in which each read returns the last written value. joinder checks this
/// for the calls of its own clients. Inconclusive if no client read anything, if etcd cannot be read after the step, or if
/// there were too many calls to check.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StaleReads {
    /// How many there may be.
    pub max: usize,
    /// The time that is covered.
    #[serde(default)]
    pub over: Over,
    /// Judge it only with these versions. Default: any.
    pub when: Option<When>,
}

#[async_trait(?Send)]
impl Expectation for StaleReads {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, at: &mut Check<'_, '_>) {
        at.needs_load();
    }

    fn describe(&self) -> String {
        format!("at most {}{}", self.max, self.over.words())
    }

    async fn gather(&self, ask: &Ask<'_>) {
        final_read::read(ask).await;
    }

    /// Judges the reads of the covered time, and all calls to each test key (register).
    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        let (from, to) = seen.window.over(self.over);
        // the last read of each register counts too
        let reads = final_read::of(seen)
            .into_iter()
            .flatten()
            .flat_map(|kept| &kept.registers);
        let to = reads.map(|read| read.ended).fold(to, Ord::max);
        let history = &seen.state.history;
        let within = |call: &&RegisterCall| {
            call.op == Op::Read && call.ended.is_some_and(|ended| from <= ended && ended <= to)
        };
        let (mut bad, mut doubts, mut reads) = (Bad::new(), Vec::new(), 0_usize);
        for (key, register) in &history.registers {
            let writes = Writes::of(register);
            for read in register.calls.iter().filter(within) {
                reads += 1;
                match writes.wrong(history, key, read.value, read.began) {
                    Some(Wrong::Superseded { by, seq }) => {
                        let value = read
                            .value
                            .map_or_else(|| "nothing".to_owned(), |value| value.to_string());
                        let words = format!(
                            "{} read {value} from {key} though {by} was written before",
                            read.client
                        );
                        bad.insert(read.seq, (words, vec![seq, read.seq]));
                    }
                    Some(Wrong::Unwritten) => {
                        let words = format!(
                            "{} read {} from {key}, which was never written",
                            read.client,
                            read.value.unwrap_or(0)
                        );
                        bad.insert(read.seq, (words, vec![read.seq]));
                    }
                    None => {}
                }
            }
        }
        backwards(history, (from, to), &mut bad);
        for (key, register) in &history.registers {
            orders(history, key, register, (from, to), &mut bad, &mut doubts);
        }
        if reads == 0 {
            doubts.push("there were no reads in this time".to_owned());
        }
        if let Some(Err(why)) = final_read::of(seen) {
            doubts.push(format!("the last read of the registers failed: {why}"));
        }
        let verdict = Verdict::of(bad.len() > self.max, doubts.is_empty());
        let mut parts = vec![format!(
            "{} of {reads} reads of {} registers",
            bad.len(),
            history.registers.len()
        )];
        parts.extend(
            bad.values()
                .take(MOST_NAMED)
                .map(|(words, _)| words.clone()),
        );
        parts.extend(doubts);
        let evidence: BTreeSet<u64> = bad
            .values()
            .flat_map(|(_, seqs)| seqs.clone())
            .take(MOST_SHOWN)
            .collect();
        let evidence = evidence.into_iter().collect();
        vec![Judgement {
            name: "staleReads".into(),
            verdict,
            wanted: self.describe(),
            saw: parts.join("; "),
            evidence,
        }]
    }
}

/// Reads that returned an older revision than an answer from before they started. A `ConfigMap` has its own revisions.
fn backwards(history: &History, (from, to): (Stamp, Stamp), bad: &mut Bad) {
    let families: [Vec<(&String, &RegisterCall)>; 2] = [true, false].map(|etcds| {
        let own = history
            .registers
            .iter()
            .filter(|(key, _)| write_ids::is_register(key) == etcds);
        own.flat_map(|(key, register)| register.calls.iter().map(move |call| (key, call)))
            .collect()
    });
    for mut family in families {
        family.retain(|(_, call)| call.ended.is_some() && call.revision > 0);
        family.sort_by_key(|(_, call)| call.ended);
        let mut newest: Vec<(Stamp, u64, u64)> = Vec::new();
        for (_, call) in &family {
            let last = newest
                .last()
                .map_or((0, 0), |(_, revision, seq)| (*revision, *seq));
            let (revision, seq) = last.max((call.revision, call.seq));
            newest.push((call.ended.unwrap_or(call.began), revision, seq));
        }
        let reads = family.iter().filter(|(_, call)| {
            call.op == Op::Read && call.ended.is_some_and(|end| from <= end && end <= to)
        });
        for (key, read) in reads {
            let before = newest.partition_point(|(ended, ..)| *ended < read.began);
            let Some((_, revision, seq)) = before
                .checked_sub(1)
                .map(|at| newest[at])
                .filter(|(_, newest, _)| *newest > read.revision)
            else {
                continue;
            };
            let words = format!(
                "{} read {key} at revision {}, although an earlier answer had revision {revision}",
                read.client, read.revision
            );
            bad.entry(read.seq).or_insert((words, vec![seq, read.seq]));
        }
    }
}

/// Searches for a valid order of a register's calls.
fn orders(
    history: &History,
    key: &str,
    register: &Register,
    (from, to): (Stamp, Stamp),
    bad: &mut Bad,
    doubts: &mut Vec<String>,
) {
    let whole = register.forgotten.is_none() && from.mono == 0;
    if register.forgotten.is_some_and(|forgotten| forgotten > from) {
        doubts.push(format!("{key}: not all of its calls were recorded"));
        return;
    }
    let meant: Vec<&RegisterCall> = register
        .calls
        .iter()
        .filter(|call| call.began <= to && call.ended.is_none_or(|ended| from <= ended))
        .collect();
    let read: Vec<u64> = meant
        .iter()
        .filter(|call| call.op == Op::Read)
        .filter_map(|call| call.value)
        .collect();
    let is_read = |value: Option<u64>| value.is_some_and(|value| read.contains(&value));
    // a write with an unknown result whose value was never read can be ignored
    let meant: Vec<&RegisterCall> = meant
        .into_iter()
        .filter(|call| call.ended.is_some() || is_read(call.value))
        .collect();
    let mut calls: Vec<Call> = meant
        .iter()
        .map(|call| Call {
            op: call.op,
            value: call.value,
            began: call.began.mono,
            ended: call.ended.map(|ended| ended.mono),
        })
        .collect();
    // a write that was not reported yet may have taken effect
    let written = |value: u64| {
        register
            .calls
            .iter()
            .any(|call| call.op == Op::Write && call.value == Some(value))
    };
    let untold = read
        .iter()
        .filter(|value| !written(**value))
        .filter_map(|value| Some((*value, history.unreported(key, *value)?)));
    let untold: BTreeSet<(u64, Stamp)> = untold.collect();
    calls.extend(untold.into_iter().map(|(value, began)| Call {
        op: Op::Write,
        value: Some(value),
        began: began.mono,
        ended: None,
    }));
    let start = if whole {
        State::Holds(None)
    } else {
        State::Anything
    };
    // revisions give the order if all calls have one
    let mut order: Vec<usize> = (0..meant.len()).collect();
    order.sort_by_key(|at| {
        (
            meant[*at].revision,
            meant[*at].op == Op::Read,
            meant[*at].began,
        )
    });
    if calls.len() == meant.len() && explains(&calls, &order, start) {
        return;
    }
    match search(&calls, start) {
        Search::Found => {}
        Search::TooLarge => doubts.push(format!(
            "{key}: too many possible orders of its {} calls to check",
            calls.len()
        )),
        Search::Stuck(at) => {
            // an error that was already found explains it
            let known = bad
                .keys()
                .any(|seq| register.calls.iter().any(|call| call.seq == *seq));
            if let (false, Some(call)) = (known, meant.get(at)) {
                let what = match (call.op, call.value) {
                    (Op::Read, Some(value)) => format!("read {value}"),
                    (Op::Read, None) => "read nothing".to_owned(),
                    (Op::Write, value) => format!("wrote {}", value.unwrap_or(0)),
                };
                let words = format!(
                    "{key}: no order of its {} calls explains that {} {what}",
                    calls.len(),
                    call.client
                );
                bad.insert(call.seq, (words, vec![call.seq]));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{CallEnd, ClientCall};
    use crate::expect::registry::test;
    use crate::state::ClusterState;

    fn at(ms: u64) -> Stamp {
        Stamp {
            mono: ms * 1_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    fn call(op: Op, value: Option<u64>, (began, ended): (u64, u64)) -> ClientCall {
        let client = if op == Op::Write {
            "writer cp-1"
        } else {
            "reader cp-2"
        }
        .to_owned();
        let (key, node) = ("register/0".to_owned(), "cp-1".to_owned());
        ClientCall {
            client,
            node,
            op,
            key,
            value,
            began: at(began),
            ended: at(ended),
            end: CallEnd::Ok,
            revision: 0,
        }
    }

    fn write(n: u64, times: (u64, u64)) -> ClientCall {
        call(Op::Write, Some(n * 1_000 + 1), times)
    }

    fn read(n: u64, times: (u64, u64)) -> ClientCall {
        call(Op::Read, (n > 0).then_some(n * 1_000 + 1), times)
    }

    /// Writes one after the other; each is read during and after it.
    fn good() -> Vec<ClientCall> {
        let mut calls = vec![read(0, (10, 20))];
        for n in 1..40 {
            let ms = n * 100;
            calls.push(read(n - 1, (ms + 2, ms + 10)));
            calls.push(write(n, (ms, ms + 40)));
            calls.push(read(n, (ms + 20, ms + 60)));
            calls.push(read(n, (ms + 50, ms + 70)));
        }
        calls
    }

    fn judged(calls: &[ClientCall], over: Over) -> (Verdict, String) {
        let mut record = ClusterState::default();
        for (seq, call) in calls.iter().enumerate() {
            record.history.called(seq as u64, call);
        }
        let judgement = test::judge(
            &StaleReads {
                max: 0,
                over,
                when: None,
            },
            &record,
            (at(1_000), at(9_000)),
        )
        .remove(0);
        (judgement.verdict, judgement.saw)
    }

    #[test]
    fn a_history_with_an_order_passes_and_any_read_put_back_by_two_is_caught() {
        assert_eq!(
            judged(&good(), Over::Run),
            (Verdict::Pass, "0 of 118 reads of 1 registers".into())
        );
        assert_eq!(judged(&good(), Over::Step).0, Verdict::Pass);
        for at in 0..good().len() {
            let mut altered = good();
            let Some(value) = altered[at]
                .value
                .filter(|value| altered[at].op == Op::Read && *value > 2_001)
            else {
                continue;
            };
            altered[at].value = Some(value - 2_000);
            let (verdict, saw) = judged(&altered, Over::Run);
            assert_eq!(verdict, Verdict::Fail, "read {at} altered: {saw}");
        }
    }

    #[test]
    fn each_kind_of_staleness_is_told_in_its_words() {
        let saw = |more: &[ClientCall]| judged(&[good(), more.to_vec()].concat(), Over::Step);
        let behind = (5_000, 5_010);
        assert_eq!(saw(&[read(39, behind)]).0, Verdict::Pass);
        let (verdict, words) = saw(&[read(38, behind)]);
        assert_eq!(verdict, Verdict::Fail);
        assert!(
            words
                .contains("reader cp-2 read 38001 from register/0 though 39001 was written before"),
            "{words}"
        );
        assert!(
            saw(&[read(0, behind)])
                .1
                .contains("read nothing from register/0"),
            "{}",
            saw(&[read(0, behind)]).1
        );
        assert!(
            saw(&[read(5_000, behind)])
                .1
                .contains("read 5000001 from register/0, which was never written")
        );
        let newer = ClientCall {
            revision: 90,
            ..read(39, (4_500, 4_600))
        };
        let older = |began| ClientCall {
            revision: 89,
            ..read(39, (began, 5_000))
        };
        assert!(
            saw(&[newer.clone(), older(4_700)])
                .1
                .contains("at revision 89, although an earlier answer had revision 90")
        );
        assert_eq!(saw(&[newer, older(4_590)]).0, Verdict::Pass, "they overlap");
    }

    #[test]
    fn only_the_search_sees_that_two_readers_saw_two_orders() {
        // both writes overlap, so each read is valid on its own
        let writes = [write(50, (5_000, 5_100)), write(51, (5_000, 5_100))];
        let one = [read(50, (5_200, 5_210)), read(50, (5_220, 5_230))];
        assert_eq!(
            judged(&[good(), writes.to_vec(), one.to_vec()].concat(), Over::Run).0,
            Verdict::Pass
        );
        let two = [
            read(50, (5_200, 5_210)),
            read(51, (5_220, 5_230)),
            read(50, (5_240, 5_250)),
        ];
        let (verdict, saw) = judged(&[good(), writes.to_vec(), two.to_vec()].concat(), Over::Run);
        assert_eq!(verdict, Verdict::Fail);
        assert!(
            saw.contains(
                "register/0: no order of its 162 calls explains that reader cp-2 read 51001"
            ),
            "{saw}"
        );
    }

    #[test]
    fn a_write_that_nobody_told_of_may_be_read() {
        // a lost agent did not report the end of some calls
        assert_eq!(
            judged(
                &[good(), vec![read(45, (5_000, 5_010))]].concat(),
                Over::Run
            )
            .0,
            Verdict::Pass
        );
        let unknown = ClientCall {
            end: CallEnd::Unknown { why: "late".into() },
            ..write(41, (4_500, 4_600))
        };
        let seen = [
            good(),
            vec![
                unknown.clone(),
                read(39, (4_700, 4_710)),
                read(41, (5_000, 5_010)),
            ],
        ]
        .concat();
        assert_eq!(judged(&seen, Over::Run).0, Verdict::Pass, "it came late");
        let back = [seen, vec![read(39, (5_100, 5_110))]].concat();
        assert_eq!(
            judged(&back, Over::Run).0,
            Verdict::Fail,
            "and is there to stay"
        );
    }

    #[test]
    fn what_was_not_read_or_is_not_remembered_is_inconclusive() {
        assert_eq!(
            judged(&[write(1, (2_000, 2_010))], Over::Step).0,
            Verdict::Inconclusive
        );
        let many: Vec<ClientCall> = (0..5_000).map(|n| read(0, (n, n + 1))).collect();
        assert_eq!(
            judged(&many, Over::Run),
            (
                Verdict::Inconclusive,
                "0 of 4096 reads of 1 registers; register/0: not all of its calls were recorded"
                    .into()
            )
        );
        assert_eq!(
            judged(&many, Over::Step).0,
            Verdict::Pass,
            "those of the step are"
        );
    }
}
