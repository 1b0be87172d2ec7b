//! The results of joinder's own clients over time: acknowledged writes, and all calls to registers.
//!
//! Three voters' writers make 108,000 calls in an hour at the default rate, which fits. Beyond [`MOST`] writes, only those next to gaps are
//! kept of the older half; beyond [`MOST`] acknowledged own keys, the oldest are dropped and counted.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::event::{CallEnd, ClientCall, Op, write_ids};
use crate::sys::clock::Stamp;

/// Maximum number of writes, and of acknowledged numbers of the writers' own keys, that are kept.
const MOST: usize = 1 << 17;
/// Maximum number of calls kept of each register: checking more would take too long.
const MOST_CALLS: usize = 4_096;
/// Maximum number of unsuccessful calls that are kept with their time.
const MOST_TROUBLES: usize = 1 << 14;
/// The shortest gap that is kept when older writes are thinned out.
const FINE: Duration = Duration::from_millis(250);

/// The number of the writer through the API server, among the writers of registers.
const API: u64 = u64::MAX;

/// A write of a voter's writer, successful or not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Probe {
    /// When it was sent.
    pub began: Stamp,
    /// When its result was known.
    pub ended: Stamp,
    /// Whether it was acknowledged.
    pub acknowledged: bool,
    /// Number of the event.
    pub seq: u64,
}

/// An acknowledged write of one of the writer's own keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acked {
    /// Its number.
    pub n: u64,
    /// When it was acknowledged.
    pub ended: Stamp,
    /// Number of the event.
    pub seq: u64,
}

/// An unsuccessful call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trouble {
    /// The client.
    pub client: String,
    /// When its result was known.
    pub ended: Stamp,
    /// Whether it may have taken effect all the same.
    pub unknown: bool,
    /// The reason.
    pub why: String,
}

/// A call to a register that took effect, or may have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisterCall {
    /// The client.
    pub client: String,
    /// The operation.
    pub op: Op,
    /// The value written or read.
    pub value: Option<u64>,
    /// When it was sent.
    pub began: Stamp,
    /// When it was answered; `None` for a write whose result is unknown.
    pub ended: Option<Stamp>,
    /// The revision in the answer.
    pub revision: u64,
    /// Number of the event.
    pub seq: u64,
}

/// The calls to one register.
#[derive(Clone, Debug, Default)]
pub struct Register {
    /// In the order in which their results were published.
    pub calls: VecDeque<RegisterCall>,
    /// The end of the last call that was dropped.
    pub forgotten: Option<Stamp>,
}

/// The last known write of a writer of registers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Numbered {
    /// The largest known number.
    pub last: u64,
    /// When that call was sent.
    pub began: Stamp,
}

/// All calls, within bounds.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// Writes of the voters' writers, in the order in which their results were published.
    pub probes: Vec<Probe>,
    /// The last writes through the API server.
    pub api: VecDeque<Probe>,
    /// Until when the writes are thinned out, and the shortest gap that is kept there.
    pub coarse: Option<(Stamp, Duration)>,
    /// Acknowledged writes of the writers' own keys, by key prefix.
    pub own: BTreeMap<String, Vec<Acked>>,
    /// How many of them were dropped.
    pub own_forgotten: u64,
    /// Registers, by their keys.
    pub registers: BTreeMap<String, Register>,
    /// Unsuccessful calls.
    pub troubles: VecDeque<Trouble>,
    /// The writers of registers, by their numbers.
    pub writers: BTreeMap<u64, Numbered>,
    /// Times whose writes a restore has undone: from the backup to the restore.
    undone: Vec<(Stamp, Stamp)>,
    /// The next number of each client.
    next: BTreeMap<String, u64>,
    own_kept: usize,
}

impl History {
    /// Adds a call that was published as event `seq`.
    pub fn called(&mut self, seq: u64, call: &ClientCall) {
        let acknowledged = call.end == CallEnd::Ok;
        let probe = Probe {
            began: call.began,
            ended: call.ended,
            acknowledged,
            seq,
        };
        if call.op == Op::Write && call.node.is_empty() {
            if self.api.len() == MOST {
                self.api.pop_front();
            }
            self.api.push_back(probe);
        } else if call.op == Op::Write {
            self.probes.push(probe);
            if self.probes.len() > MOST {
                self.thin();
            }
        }
        if let CallEnd::Failed { why } | CallEnd::Unknown { why } = &call.end {
            if self.troubles.len() == MOST_TROUBLES {
                self.troubles.pop_front();
            }
            let unknown = matches!(call.end, CallEnd::Unknown { .. });
            self.troubles.push_back(Trouble {
                client: call.client.clone(),
                ended: call.ended,
                unknown,
                why: why.clone(),
            });
        }
        let own = call
            .key
            .rsplit_once('/')
            .filter(|_| call.key.starts_with("own/"));
        match own {
            Some((before, n)) => {
                let n = n.parse().unwrap_or(0);
                self.count(&call.client, n);
                if acknowledged && call.op == Op::Write {
                    self.keep_own(
                        format!("{before}/"),
                        Acked {
                            n,
                            ended: call.ended,
                            seq,
                        },
                    );
                }
            }
            None => self.register(seq, call),
        }
    }

    /// etcd has the data of a backup again, so registers can hold any of their older values.
    pub(super) fn restored(&mut self, backup: Stamp, now: Stamp) {
        self.undone.push((backup, now));
        for register in self.registers.values_mut() {
            *register = Register {
                calls: VecDeque::new(),
                forgotten: Some(now),
            };
        }
    }

    /// Was what was written at this time undone by a restore?
    pub fn is_undone(&self, written: Stamp) -> bool {
        self.undone
            .iter()
            .any(|(backup, restore)| *backup <= written && written < *restore)
    }

    /// The first number for a client that starts again. It skips numbers of calls that may have been made and were never reported.
    pub fn next(&self, client: &str) -> u64 {
        self.next
            .get(client)
            .map_or(1, |next| next + write_ids::IN_FLIGHT)
    }

    /// The earliest time at which this value can have been written, if no client has reported the write; `None` if no client can have written it.
    pub fn unreported(&self, key: &str, value: u64) -> Option<Stamp> {
        let (writer, n) = if write_ids::is_register(key) {
            write_ids::origin(value)
        } else {
            (API, value)
        };
        let known = self.writers.get(&writer)?;
        let most = known.last + 2 * write_ids::IN_FLIGHT;
        (1..=most).contains(&n).then_some(if n > known.last {
            known.began
        } else {
            Stamp {
                mono: 0,
                ..known.began
            }
        })
    }

    fn count(&mut self, client: &str, n: u64) {
        let next = self.next.entry(client.to_owned()).or_default();
        *next = (*next).max(n + 1);
    }

    fn register(&mut self, seq: u64, call: &ClientCall) {
        if let (Op::Write, Some(value)) = (call.op, call.value) {
            let (writer, n) = if write_ids::is_register(&call.key) {
                write_ids::origin(value)
            } else {
                (API, value)
            };
            self.count(&call.client, n);
            let known = self.writers.entry(writer).or_insert(Numbered {
                last: n,
                began: call.began,
            });
            if n > known.last {
                *known = Numbered {
                    last: n,
                    began: call.began,
                };
            }
        }
        let ended = match (&call.end, call.op) {
            (CallEnd::Ok, _) => Some(call.ended),
            (CallEnd::Unknown { .. }, Op::Write) => None,
            // a read without result, or a write without effect
            (CallEnd::Unknown { .. }, Op::Read) | (CallEnd::Failed { .. }, _) => return,
        };
        // reported late, and undone since
        if self
            .undone
            .last()
            .is_some_and(|(_, restore)| call.began < *restore)
        {
            return;
        }
        let register = self.registers.entry(call.key.clone()).or_default();
        if register.calls.len() == MOST_CALLS {
            let old = register.calls.pop_front();
            register.forgotten = register
                .forgotten
                .max(old.map(|old| old.ended.unwrap_or(old.began)));
        }
        register.calls.push_back(RegisterCall {
            client: call.client.clone(),
            op: call.op,
            value: call.value,
            began: call.began,
            ended,
            revision: call.revision,
            seq,
        });
    }

    fn keep_own(&mut self, key: String, acked: Acked) {
        if self.own_kept == MOST {
            for list in self.own.values_mut() {
                let half = list.len() / 2;
                list.drain(..half);
                self.own_forgotten += half as u64;
            }
            self.own_kept = self.own.values().map(Vec::len).sum();
        }
        self.own.entry(key).or_default().push(acked);
        self.own_kept += 1;
    }

    /// Thins out the older half: keeps writes next to gaps, and one acknowledged write per interval.
    fn thin(&mut self) {
        let fine = self.coarse.map_or(FINE, |(_, fine)| fine);
        self.probes.sort_by_key(|probe| probe.ended);
        let newer = self.probes.split_off(MOST / 2);
        let older = std::mem::take(&mut self.probes);
        let end = older.last().map(|probe| probe.ended);
        let acks: Vec<Stamp> = older
            .iter()
            .filter(|probe| probe.acknowledged)
            .map(|probe| probe.ended)
            .collect();
        // sorted by end time, so that neighbours can be found by binary search
        let neighbours = |at: Stamp| {
            let here = acks.partition_point(|ack| *ack < at);
            let after = acks[here..].iter().find(|ack| **ack > at);
            (
                here.checked_sub(1).map(|before| acks[before]),
                after.copied(),
            )
        };
        let mut last: Option<Stamp> = None;
        for probe in older {
            let (before, after) = neighbours(probe.ended);
            let beside = before.is_none_or(|before| probe.ended.since(before) > fine)
                || after.is_none_or(|after| after.since(probe.ended) > fine);
            let alone = last.is_none_or(|last| probe.ended.since(last) >= fine);
            if beside || probe.acknowledged && alone {
                last = if probe.acknowledged {
                    Some(probe.ended)
                } else {
                    last
                };
                self.probes.push(probe);
            }
        }
        // if this removed little, the next round has to drop shorter gaps too
        let next = if self.probes.len() > MOST / 4 {
            fine * 2
        } else {
            fine
        };
        self.probes.extend(newer);
        self.coarse = end.map(|end| (end, next));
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

    fn write(n: u64, ms: u64, end: CallEnd) -> ClientCall {
        let write_ids::Write { key, value } = write_ids::write("cp-1", 1, n);
        let (client, node) = ("writer cp-1".to_owned(), "cp-1".to_owned());
        let (began, ended) = (at(ms), at(ms + 5));
        ClientCall {
            client,
            node,
            op: Op::Write,
            key,
            value: Some(value),
            began,
            ended,
            end,
            revision: n,
        }
    }

    #[test]
    fn numbers_go_on_behind_what_nobody_told_of() {
        let mut history = History::default();
        assert_eq!(history.next("writer cp-1"), 1);
        history.called(1, &write(7, 100, CallEnd::Ok));
        history.called(2, &write(5, 90, CallEnd::Unknown { why: "late".into() }));
        assert_eq!(history.next("writer cp-1"), 8 + write_ids::IN_FLIGHT);
        assert_eq!(
            history.own["own/cp-1/"],
            [Acked {
                n: 7,
                ended: at(105),
                seq: 1
            }]
        );
        assert_eq!(history.registers["register/1"].calls[0].ended, None);
        assert_eq!(history.writers[&1].last, 5);
    }

    #[test]
    fn hours_fit_and_keep_their_gaps() {
        let mut history = History::default();
        let mut ms = 0;
        for n in 0..400_000 {
            ms += if n == 1_000 { 3_000 } else { 10 };
            history.called(n, &write(n, ms, CallEnd::Ok));
        }
        assert!(history.probes.len() <= MOST, "{}", history.probes.len());
        assert!(history.own.values().map(Vec::len).sum::<usize>() <= MOST);
        assert!(
            history
                .registers
                .values()
                .all(|register| register.calls.len() <= MOST_CALLS && register.forgotten.is_some())
        );
        let gap = history
            .probes
            .windows(2)
            .map(|two| (two[1].ended.since(two[0].ended), two[1].seq))
            .max()
            .expect("some");
        assert_eq!(
            gap,
            (Duration::from_secs(3), 1_000),
            "the longest one is as it was"
        );
        let (until, fine) = history.coarse.expect("older writes were thinned out");
        let wide = history
            .probes
            .windows(2)
            .filter(|two| two[1].ended.since(two[0].ended) > fine * 2)
            .count();
        assert_eq!(wide, 1, "dropped writes do not create a gap");
        assert!(until < history.probes.last().expect("some").ended);
    }
}
