//! `lostWrites`: acknowledged writes that etcd no longer has.

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::register::{Writes, Wrong};
use super::{Ask, Check, Expectation, Seen, final_read};
use crate::event::{CallEnd, Judgement, Verdict, write_ids};
use crate::workflow::When;

/// Maximum number of lost writes to list and to show as evidence.
const MOST_NAMED: usize = 5;
const MOST_SHOWN: usize = 20;

/// Writes that etcd acknowledged and then lost.
///
/// ```yaml
/// - name: restart
///   restart: {nodes: all, how: kill, parallel: true}
///   expect:
///     lostWrites: {max: 0}
/// ```
///
/// After the step, joinder reads everything that its own clients have written since `init`, and compares it with the acknowledged writes.
/// Inconclusive if etcd cannot be read, or if nothing was acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LostWrites {
    /// How many writes may be lost.
    pub max: usize,
    /// Judge it only with these versions. Default: any.
    pub when: Option<When>,
}

#[async_trait(?Send)]
impl Expectation for LostWrites {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, at: &mut Check<'_, '_>) {
        at.needs_load();
    }

    fn describe(&self) -> String {
        format!("at most {}", self.max)
    }

    async fn gather(&self, ask: &Ask<'_>) {
        final_read::read(ask).await;
    }

    /// Compares what was read with everything that was written in the run.
    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        let judgement = |verdict, saw: String, evidence| {
            vec![Judgement {
                name: "lostWrites".into(),
                verdict,
                wanted: self.describe(),
                saw,
                evidence,
            }]
        };
        let nobody = Err("nothing was read".to_owned());
        let kept = match final_read::of(seen).unwrap_or(&nobody) {
            Ok(kept) => kept,
            Err(why) => {
                return judgement(
                    Verdict::Inconclusive,
                    format!("could not read from etcd: {why}"),
                    Vec::new(),
                );
            }
        };
        let history = &seen.state.history;
        let (mut all, mut undone, mut lost, mut unread) =
            (0_usize, 0_usize, Vec::<(String, u64)>::new(), Vec::new());
        for (before, list) in &history.own {
            let there = kept.own.get(before).map_or(&[][..], Vec::as_slice);
            for acked in list.iter().filter(|acked| acked.ended < kept.began) {
                all += 1;
                let at = there.partition_point(|(_, to)| *to < acked.n);
                if there.get(at).is_some_and(|(from, _)| acked.n >= *from) {
                    continue;
                }
                if history.is_undone(acked.ended) {
                    undone += 1;
                } else {
                    lost.push((format!("{before}{}", acked.n), acked.seq));
                }
            }
        }
        for (key, register) in &history.registers {
            let Some(read) = kept.registers.iter().find(|read| read.key == *key) else {
                // the keys that are written through the API server are not read from etcd
                unread.extend(write_ids::is_register(key).then(|| key.clone()));
                continue;
            };
            all += 1;
            if read.end != CallEnd::Ok {
                unread.push(key.clone());
                continue;
            }
            match Writes::of(register).wrong(history, key, read.value, read.began) {
                Some(Wrong::Superseded { by, seq }) => lost.push((format!("{by} in {key}"), seq)),
                Some(Wrong::Unwritten) | None => {}
            }
        }
        let mut saw = format!("{} of {all} acknowledged writes are gone", lost.len());
        let named: Vec<&str> = lost
            .iter()
            .take(MOST_NAMED)
            .map(|(name, _)| name.as_str())
            .collect();
        if !named.is_empty() {
            let more = lost.len().saturating_sub(MOST_NAMED);
            let more = if more > 0 {
                format!(" and {more} more")
            } else {
                String::new()
            };
            saw = format!("{saw}: {}{more}", named.join(", "));
        }
        if undone > 0 {
            saw = format!(
                "{saw}; in addition, the restore has undone {undone} that came after the backup"
            );
        }
        let mut doubts = Vec::new();
        if all == 0 {
            doubts.push("no write was acknowledged".to_owned());
        }
        if history.own_forgotten > 0 {
            doubts.push(format!("{} more were not recorded", history.own_forgotten));
        }
        if !unread.is_empty() {
            doubts.push(format!("{} could not be read", unread.join(", ")));
        }
        let verdict = Verdict::of(lost.len() > self.max, doubts.is_empty());
        if !doubts.is_empty() {
            saw = format!("{saw}; {}", doubts.join(", "));
        }
        judgement(
            verdict,
            saw,
            lost.iter().take(MOST_SHOWN).map(|(_, seq)| *seq).collect(),
        )
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::event::{ClientCall, Entry, Event, Evidence, Kept, Op, Work};
    use crate::expect::registry::test;
    use crate::state::ClusterState;
    use crate::sys::clock::Stamp;

    fn at(ms: u64) -> Stamp {
        Stamp {
            mono: ms * 1_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    fn call(op: Op, key: &str, value: Option<u64>, ms: u64, end: CallEnd) -> ClientCall {
        let (client, node) = ("writer cp-1".to_owned(), "cp-1".to_owned());
        ClientCall {
            client,
            node,
            op,
            key: key.to_owned(),
            value,
            began: at(ms),
            ended: at(ms + 5),
            end,
            revision: ms,
        }
    }

    /// Writes 1 to 9 of the writer's own keys, one with an unknown result, and two of a register.
    fn record() -> ClusterState {
        let mut record = ClusterState::default();
        let unknown = || CallEnd::Unknown { why: "late".into() };
        for n in 1..10 {
            let end = if n == 6 { unknown() } else { CallEnd::Ok };
            record.history.called(
                n,
                &call(Op::Write, &format!("own/cp-1/{n}"), Some(n), n * 100, end),
            );
        }
        record.history.called(
            20,
            &call(Op::Write, "register/0", Some(5_001), 500, CallEnd::Ok),
        );
        record.history.called(
            21,
            &call(Op::Write, "register/0", Some(10_001), 600, CallEnd::Ok),
        );
        record
    }

    fn kept(own: &[(u64, u64)], register: Option<u64>) -> Kept {
        let registers = vec![call(Op::Read, "register/0", register, 2_000, CallEnd::Ok)];
        Kept {
            began: at(1_900),
            own: [("own/cp-1/".to_owned(), own.to_vec())].into(),
            registers,
        }
    }

    fn judged_by(record: &ClusterState, kept: Result<Kept, String>) -> (Verdict, String, Vec<u64>) {
        let wanted = LostWrites { max: 0, when: None };
        let judgement = test::judge_with(
            &wanted,
            record,
            (at(0), at(2_000)),
            &[Evidence::Kept { kept }],
        )
        .remove(0);
        (judgement.verdict, judgement.saw, judgement.evidence)
    }

    fn judged(record: &ClusterState, kept: &Kept) -> (Verdict, String, Vec<u64>) {
        judged_by(record, Ok(kept.clone()))
    }

    #[test]
    fn what_was_acknowledged_is_there_and_what_was_not_need_not_be() {
        let whole = kept(&[(1, 9)], Some(10_001));
        assert_eq!(
            judged(&record(), &whole),
            (
                Verdict::Pass,
                "0 of 9 acknowledged writes are gone".into(),
                vec![]
            )
        );
        assert_eq!(
            judged(&record(), &kept(&[(1, 5), (7, 9)], Some(10_001))).0,
            Verdict::Pass,
            "nobody knows of the sixth"
        );
        let (verdict, saw, evidence) = judged(&record(), &kept(&[(1, 3), (5, 9)], Some(10_001)));
        assert_eq!((verdict, evidence), (Verdict::Fail, vec![4]));
        assert_eq!(saw, "1 of 9 acknowledged writes are gone: own/cp-1/4");
        assert_eq!(
            judged(
                &record(),
                &Kept {
                    began: at(450),
                    ..kept(&[(1, 3)], Some(10_001))
                }
            )
            .0,
            Verdict::Fail
        );
        assert_eq!(
            judged(
                &record(),
                &Kept {
                    began: at(405),
                    ..kept(&[(1, 3)], Some(10_001))
                }
            )
            .0,
            Verdict::Pass,
            "read before its end"
        );
    }

    #[test]
    fn writes_after_the_backup_of_a_restore_are_not_lost() {
        let entry = |ms, event| Entry {
            seq: ms,
            at: at(ms),
            event,
        };
        let mut record = record();
        let backup = Event::Worked {
            work: Work::Backup,
            on: "c".into(),
            began: at(700),
            took: Duration::ZERO,
        };
        record.apply(&entry(710, backup));
        record.apply(&entry(1_000, Event::Restored {}));
        let (verdict, saw, _) = judged(&record, &kept(&[(1, 5)], Some(5_001)));
        assert_eq!(
            (verdict, &*saw),
            (
                Verdict::Pass,
                "0 of 9 acknowledged writes are gone; in addition, the restore has undone 3 that came after the backup"
            )
        );
        assert_eq!(
            judged(&record, &kept(&[(1, 4)], None)).0,
            Verdict::Fail,
            "the backup should have had the fifth"
        );
    }

    #[test]
    fn a_register_holds_what_nothing_has_overwritten() {
        for (value, verdict) in [
            (Some(10_001), Verdict::Pass),
            (Some(5_001), Verdict::Fail),
            (None, Verdict::Fail),
        ] {
            let (judged, saw, _) = judged(&record(), &kept(&[(1, 9)], value));
            assert_eq!(judged, verdict, "{saw}");
        }
    }

    #[test]
    fn one_more_acknowledgement_in_a_history_is_noticed() {
        let there = kept(&[(1, 5), (7, 9)], Some(10_001));
        let mut altered = record();
        assert_eq!(judged(&altered, &there).0, Verdict::Pass);
        altered
            .history
            .called(6, &call(Op::Write, "own/cp-1/6", Some(6), 600, CallEnd::Ok));
        assert_eq!(judged(&altered, &there).0, Verdict::Fail);
    }

    #[test]
    fn what_could_not_be_read_is_not_passed() {
        assert_eq!(
            judged_by(&record(), Err("no voter".to_owned())).0,
            Verdict::Inconclusive
        );
        assert_eq!(
            judged(&ClusterState::default(), &kept(&[], None)).0,
            Verdict::Inconclusive,
            "nothing was written"
        );
        let mut unread = kept(&[(1, 9)], None);
        unread.registers[0].end = CallEnd::Failed { why: "late".into() };
        assert_eq!(judged(&record(), &unread).0, Verdict::Inconclusive);
    }
}
