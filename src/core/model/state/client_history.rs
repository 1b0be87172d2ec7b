//! The results of joinder's own clients over time: acknowledged writes, and all calls to registers.
//!
//! Three voters' writers make 108,000 calls in an hour at the default rate, which fits. Beyond [`MAX_WRITES`] writes, only those next to
//! gaps are kept of the older half. All acknowledged unique keys are kept, which takes about 1 MB an hour.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use super::bounded_queue::push_bounded;
use super::packed_rows::{PackedRows, pack_time, unpack_time};
use super::read_checker::ReadChecker;
use crate::event::write_ids::{self, UniqueKey};
use crate::event::{CallKind, CallOutcome, ClientCall, Server};
use joinder_system::clock::Stamp;

/// Maximum number of writes that are kept for finding gaps.
const MAX_WRITES: usize = 1 << 17;
/// Maximum number of calls kept of each register: those of more than two hours at the default rates.
const MAX_REGISTER_CALLS: usize = 1 << 15;
const MAX_FAILED_CALLS: usize = 1 << 14;
/// How far the number of a write can be above the last reported one: the numbers that a restarted writer skips, and its calls in flight.
const MAX_UNREPORTED_NUMBERS: u64 = 2 * write_ids::MAX_CALLS_IN_FLIGHT;
/// More than `load.rate` allows.
const MAX_WRITES_PER_SECOND: u64 = 1_000;
/// The shortest gap that is kept when older writes are first thinned out.
const INITIAL_RESOLUTION: Duration = Duration::from_millis(250);

/// A write, successful or not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteAttempt {
    pub began: Stamp,
    /// When its result was known.
    pub ended: Stamp,
    /// Whether it was acknowledged, or refused by a server that works.
    pub is_answered: bool,
    /// Number of the event.
    pub seq: u64,
}

/// An acknowledged write to a unique key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcknowledgedWrite {
    pub number: u64,
    /// When it was acknowledged.
    pub ended: Stamp,
    /// Number of the event.
    pub seq: u64,
}

/// The acknowledged writes to the unique keys of one client.
#[derive(Clone, Debug, Default)]
pub struct UniqueWrites(PackedRows<4>);

impl UniqueWrites {
    pub fn count(&self) -> usize {
        self.0.len()
    }

    pub fn iter(&self) -> impl Iterator<Item = AcknowledgedWrite> {
        self.0
            .iter()
            .map(|[seq, number, mono, wall_offset]| AcknowledgedWrite {
                number,
                ended: unpack_time(mono, wall_offset),
                seq,
            })
    }

    fn push(&mut self, write: AcknowledgedWrite) {
        let [mono, wall_offset] = pack_time(write.ended);
        self.0.push([write.seq, write.number, mono, wall_offset]);
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedCall {
    pub client: String,
    pub is_through_api_server: bool,
    pub began: Stamp,
    /// When its result was known.
    pub ended: Stamp,
    /// Whether it may have taken effect all the same.
    pub is_result_unknown: bool,
    pub reason: String,
}

impl FailedCall {
    /// The last error in the chain `outer: inner: cause`, which events only hold as text. No verdict depends on it.
    pub fn root_cause(&self) -> &str {
        match self.reason.rsplit_once(": ") {
            Some((_context, cause)) => cause,
            None => &self.reason,
        }
    }
}

pub fn most_frequent_cause<'a>(calls: impl Iterator<Item = &'a FailedCall>) -> Option<&'a str> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for call in calls {
        *counts.entry(call.root_cause()).or_default() += 1;
    }
    let (cause, _) = counts.into_iter().max_by_key(|(_, count)| *count)?;
    Some(cause)
}

/// The older part of a long run, of whose writes only some are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThinnedWrites {
    pub until: Stamp,
    /// Gaps between acknowledged writes are only exact there if they are longer than this.
    pub resolution: Duration,
}

/// A call to a register (a key that all writers overwrite) that took effect, or may have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisterCall {
    pub client: String,
    pub kind: CallKind,
    /// The value written or read.
    pub value: Option<u64>,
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
pub struct RegisterHistory {
    /// In the order in which their results were published.
    pub calls: VecDeque<RegisterCall>,
    /// The end of the last call that was dropped.
    pub dropped_until: Option<Stamp>,
}

impl RegisterHistory {
    fn push(&mut self, call: RegisterCall) {
        if let Some(dropped) = push_bounded(&mut self.calls, call, MAX_REGISTER_CALLS) {
            let end = dropped.ended.unwrap_or(dropped.began);
            self.dropped_until = self.dropped_until.max(Some(end));
        }
    }
}

/// A client that writes to registers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Writer {
    /// The writer of etcd with this index.
    Etcd(u64),
    ApiServer,
}

/// Which write has put a value into a register.
struct WriteId {
    writer: Writer,
    number: u64,
}

impl WriteId {
    /// Finds out which write has put `value` into `key`.
    fn from_value(key: &str, value: u64) -> Self {
        if write_ids::is_register(key) {
            // several clients of etcd overwrite a register, so its value encodes both the writer and the number
            let origin = write_ids::origin_of(value);
            Self {
                writer: Writer::Etcd(origin.writer),
                number: origin.number,
            }
        } else {
            // only the client of the API server writes to this key, so the value is just the number
            Self {
                writer: Writer::ApiServer,
                number: value,
            }
        }
    }
}

/// The write with the largest number that a writer has reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct HighestWrite {
    number: u64,
    began: Stamp,
}

/// All calls, within bounds.
#[derive(Clone, Debug, Default)]
pub struct ClientHistory {
    /// Writes of the voters' writers, in the order in which their results were published.
    pub etcd_writes: VecDeque<WriteAttempt>,
    /// The last writes through the API server.
    pub api_writes: VecDeque<WriteAttempt>,
    /// `None` while `etcd_writes` is complete.
    pub thinned_out: Option<ThinnedWrites>,
    /// Acknowledged writes to unique keys, by key prefix.
    pub unique_writes: BTreeMap<String, UniqueWrites>,
    /// By key.
    pub registers: BTreeMap<String, RegisterHistory>,
    pub reads: ReadChecker,
    /// Whether it is from an old record, whose clients neither list nor watch.
    pub lacks_watchers: bool,
    pub failed_calls: VecDeque<FailedCall>,
    /// Whether the keys and their values are left out, because nothing is judged.
    pub(super) keeps_only_problems: bool,
    highest_writes: BTreeMap<Writer, HighestWrite>,
    /// When writes were last discarded on purpose.
    registers_restarted: Option<Stamp>,
    /// The number after the largest one that each client has reported.
    next_numbers: BTreeMap<String, u64>,
}

impl ClientHistory {
    /// Adds a finished call of one of joinder's clients, which was published as event `seq`. Its key is either unique, so that it is
    /// written only once, or a register, which is overwritten again and again.
    pub fn record_call(&mut self, seq: u64, call: &ClientCall) {
        if let CallOutcome::Failed { reason } | CallOutcome::Unknown { reason } = &call.outcome {
            self.record_failure(call, reason);
        }
        if call.kind == CallKind::Write {
            self.record_write_attempt(seq, call);
        }
        let is_invented = !self.keeps_only_problems && self.is_value_invented(call);
        self.reads.record_call(seq, call, is_invented);
        if self.keeps_only_problems {
            return;
        }

        if let Some(key) = UniqueKey::parse(&call.key) {
            self.record_unique_key_call(seq, key, call);
        } else {
            self.record_register_call(seq, call);
        }
    }

    pub fn writes_to(&self, server: Server) -> &VecDeque<WriteAttempt> {
        match server {
            Server::Etcd => &self.etcd_writes,
            Server::ApiServer => &self.api_writes,
        }
    }

    pub fn last_answered_write(&self, server: Server) -> Option<Stamp> {
        let mut writes = self.writes_to(server).iter();
        Some(writes.rfind(|write| write.is_answered)?.ended)
    }

    /// Whether the call has read a value that no client can have sent.
    fn is_value_invented(&self, read: &ClientCall) -> bool {
        let Some(value) = read.value.filter(|_| read.kind == CallKind::Read) else {
            return false;
        };
        if write_ids::is_register(&read.key) && !write_ids::fits_register(&read.key, value) {
            return true;
        }

        // A writer's reports may be late, but it keeps to its rate.
        let write = WriteId::from_value(&read.key, value);
        self.highest_writes
            .get(&write.writer)
            .is_some_and(|highest| {
                let seconds = read.ended.since(highest.began).as_secs() + 1;
                write.number
                    > highest.number + MAX_UNREPORTED_NUMBERS + seconds * MAX_WRITES_PER_SECOND
            })
    }

    /// Whether `failed_calls` has dropped calls that ended after `time`.
    pub fn lacks_failures_after(&self, time: Stamp) -> bool {
        self.failed_calls.len() == MAX_FAILED_CALLS && self.failed_calls[0].ended > time
    }

    /// Forgets the calls to the registers, which can hold any of their older values once writes have been discarded.
    pub(super) fn restart_registers(&mut self, now: Stamp) {
        self.registers_restarted = Some(now);
        self.reads.restart(now);
        for register in self.registers.values_mut() {
            *register = RegisterHistory {
                calls: VecDeque::new(),
                dropped_until: Some(now),
            };
        }
    }

    /// The number that a client gives its next write when it is started. After a restart, this skips the numbers of calls that may
    /// have been in flight and were never reported.
    pub fn next_write_number(&self, client: &str) -> u64 {
        match self.next_numbers.get(client) {
            Some(number) => number + write_ids::MAX_CALLS_IN_FLIGHT,
            None => 1,
        }
    }

    /// The earliest time at which a write of `value` to `key` can have begun, given that no client has reported that
    /// write. Returns `None` if no client can have written the value.
    ///
    /// A client numbers its writes from 1, and puts the number into the value. When it is stopped, its calls in flight
    /// are never reported. If its highest reported number is 100, those may be 99 or 101, but not 100,000.
    pub fn earliest_unreported_write(&self, key: &str, value: u64) -> Option<Stamp> {
        let write = WriteId::from_value(key, value);
        let highest_reported = self.highest_writes.get(&write.writer)?;

        let max_possible_number = highest_reported.number + MAX_UNREPORTED_NUMBERS;
        if !(1..=max_possible_number).contains(&write.number) {
            return None;
        }
        if write.number > highest_reported.number {
            // writes begin in the order of their numbers
            return Some(highest_reported.began);
        }

        // no time is kept for lower numbers, so this write can be of any age
        let beginning_of_time = highest_reported.began.before(Duration::MAX);
        Some(beginning_of_time)
    }

    /// Keeps the times and the result of a write, from which gaps between acknowledged writes are found later.
    fn record_write_attempt(&mut self, seq: u64, call: &ClientCall) {
        let attempt = WriteAttempt {
            began: call.began,
            ended: call.ended,
            is_answered: call.is_answered(),
            seq,
        };
        if call.is_through_api_server() {
            push_bounded(&mut self.api_writes, attempt, MAX_WRITES);
            return;
        }

        self.etcd_writes.push_back(attempt);
        if self.etcd_writes.len() > MAX_WRITES {
            // the long gaps between writes to etcd stay visible for the whole run
            self.thin_out_older_writes();
        }
    }

    fn record_failure(&mut self, call: &ClientCall, reason: &str) {
        let failure = FailedCall {
            is_through_api_server: call.is_through_api_server(),
            client: call.client.clone(),
            began: call.began,
            ended: call.ended,
            is_result_unknown: matches!(call.outcome, CallOutcome::Unknown { .. }),
            reason: reason.to_owned(),
        };
        push_bounded(&mut self.failed_calls, failure, MAX_FAILED_CALLS);
    }

    /// Records a call to a key that is written only once, and whose name ends with the number of that write. An acknowledged write is
    /// kept, to check at the end that etcd still has it. `seq` is the number of the call's event.
    fn record_unique_key_call(&mut self, seq: u64, key: UniqueKey<'_>, call: &ClientCall) {
        // even a write without an answer may have created its key, so a restarted client must not use the number again
        self.mark_write_number_as_used(&call.client, key.number);

        let is_acknowledged_write = call.kind == CallKind::Write && call.outcome == CallOutcome::Ok;
        if !is_acknowledged_write {
            return;
        }

        let write = AcknowledgedWrite {
            number: key.number,
            ended: call.ended,
            seq,
        };
        self.unique_writes
            .entry(key.prefix.to_owned())
            .or_default()
            .push(write);
    }

    /// Notes that a client has used this number for a write, so that it does not use it again after a restart.
    fn mark_write_number_as_used(&mut self, client: &str, number: u64) {
        let next = self.next_numbers.entry(client.to_owned()).or_default();
        *next = (*next).max(number + 1);
    }

    /// Remembers each writer's write with the highest number. A writer counts its writes, and puts the count into the
    /// value. Results can arrive out of order, so the latest call need not have the highest number.
    fn track_highest_write_number(&mut self, call: &ClientCall) {
        if call.kind != CallKind::Write {
            return;
        }
        let Some(value) = call.value else {
            return;
        };
        let WriteId { writer, number } = WriteId::from_value(&call.key, value);
        // a client that is restarted must not use this number again
        self.mark_write_number_as_used(&call.client, number);

        let is_highest = self
            .highest_writes
            .get(&writer)
            .is_none_or(|highest| number > highest.number);
        if is_highest {
            let write = HighestWrite {
                number,
                began: call.began,
            };
            self.highest_writes.insert(writer, write);
        }
    }

    /// Adds a call to the history of its register (a key that all writers overwrite), which is later checked for linearizability.
    /// Calls that can neither have changed the register nor have shown its value are left out.
    fn record_register_call(&mut self, seq: u64, call: &ClientCall) {
        // even a write that is left out below has used up its number
        self.track_highest_write_number(call);

        let ended = match &call.outcome {
            CallOutcome::Ok => Some(call.ended),
            // such a write has no end, because it may still take effect at any later time
            CallOutcome::Unknown { .. } if call.kind == CallKind::Write => None,
            // a read without an answer, or a call that certainly failed
            CallOutcome::Unknown { .. } | CallOutcome::Failed { .. } => return,
        };

        // calls from before writes were discarded may have been undone
        if Some(call.began) < self.registers_restarted {
            return;
        }

        let register = self.registers.entry(call.key.clone()).or_default();
        register.push(RegisterCall {
            client: call.client.clone(),
            kind: call.kind,
            value: call.value,
            began: call.began,
            ended,
            revision: call.revision,
            seq,
        });
    }

    /// Bounds the memory of a long run by dropping most of the older half of `etcd_writes`. A gap between acknowledged
    /// writes can then only be found there if it is longer than the resolution, which is 250 ms at first.
    fn thin_out_older_writes(&mut self) {
        let writes = self.etcd_writes.make_contiguous();
        writes.sort_by_key(|write| write.ended);
        let older: Vec<WriteAttempt> = self.etcd_writes.drain(..MAX_WRITES / 2).collect();
        let Some(last_of_older) = older.last() else {
            return;
        };

        let resolution = self.current_resolution();
        let kept = thin_out(&older, resolution);

        // a coarser resolution drops more writes the next time
        let has_freed_too_little = kept.len() > older.len() / 2;
        let next_resolution = if has_freed_too_little {
            resolution * 2
        } else {
            resolution
        };

        // the stored resolution is used next time; it also holds for these writes, because it is at least as coarse
        self.thinned_out = Some(ThinnedWrites {
            until: last_of_older.ended,
            resolution: next_resolution,
        });
        self.etcd_writes = kept.into_iter().chain(self.etcd_writes.drain(..)).collect();
    }

    fn current_resolution(&self) -> Duration {
        match self.thinned_out {
            Some(thinned) => thinned.resolution,
            None => INITIAL_RESOLUTION,
        }
    }
}

/// Drops most `writes`, but keeps every gap (a time without an acknowledged write) longer than `min_gap` visible.
/// `writes` must be sorted by their ends.
///
/// The writes next to such a gap are kept. Elsewhere one acknowledged write per `min_gap` is kept, because dropping
/// them all would look like a gap.
fn thin_out(writes: &[WriteAttempt], min_gap: Duration) -> Vec<WriteAttempt> {
    let acknowledgement_times = acknowledgement_times(writes);

    let mut kept = Vec::new();
    for write in writes {
        let shows_real_gap = is_next_to_gap(write.ended, &acknowledgement_times, min_gap);
        if shows_real_gap || prevents_false_gap(write, &kept, min_gap) {
            kept.push(*write);
        }
    }
    kept
}

fn acknowledgement_times(writes: &[WriteAttempt]) -> Vec<Stamp> {
    writes
        .iter()
        .filter(|write| write.is_answered)
        .map(|write| write.ended)
        .collect()
}

/// Whether `write` must follow the `kept` writes to show that etcd worked. That takes one acknowledged write
/// per `min_gap`.
fn prevents_false_gap(write: &WriteAttempt, kept: &[WriteAttempt], min_gap: Duration) -> bool {
    if !write.is_answered {
        return false;
    }
    match kept.iter().rfind(|earlier| earlier.is_answered) {
        Some(last_acknowledged) => write.ended.since(last_acknowledged.ended) >= min_gap,
        None => true,
    }
}

/// Whether a gap longer than `min_gap` lies between `time` and the previous acknowledged write, or the next one. If
/// there is no such write, that counts as a gap too. `acknowledgements` must be sorted.
fn is_next_to_gap(time: Stamp, acknowledgements: &[Stamp], min_gap: Duration) -> bool {
    let earlier_count = acknowledgements.partition_point(|other| *other < time);
    let (earlier, same_or_later) = acknowledgements.split_at(earlier_count);
    let previous = earlier.last();
    let next = same_or_later.iter().find(|other| **other > time);

    let has_gap_before = previous.is_none_or(|previous| time.since(*previous) > min_gap);
    let has_gap_after = next.is_none_or(|next| next.since(time) > min_gap);
    has_gap_before || has_gap_after
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::at_millis;

    fn write_call(number: u64, millis: u64, result: CallOutcome) -> ClientCall {
        let write_ids::PlannedWrite { key, value } = write_ids::plan_write("cp-1", 1, number);
        ClientCall {
            client: "writer cp-1".into(),
            node: "cp-1".into(),
            kind: CallKind::Write,
            key,
            value: Some(value),
            began: at_millis(millis),
            ended: at_millis(millis + 5),
            outcome: result,
            revision: number,
        }
    }

    /// The time between each two writes, with the event of the later one.
    fn gaps(history: &ClientHistory) -> impl Iterator<Item = (Duration, u64)> {
        let writes = history.etcd_writes.iter();
        let pairs = writes.clone().zip(writes.skip(1));
        pairs.map(|(earlier, later)| (later.ended.since(earlier.ended), later.seq))
    }

    #[test]
    fn a_restarted_client_skips_numbers_that_may_be_unreported() {
        let mut history = ClientHistory::default();
        assert_eq!(history.next_write_number("writer cp-1"), 1);

        history.record_call(1, &write_call(7, 100, CallOutcome::Ok));
        history.record_call(
            2,
            &write_call(
                5,
                90,
                CallOutcome::Unknown {
                    reason: "late".into(),
                },
            ),
        );

        assert_eq!(
            history.next_write_number("writer cp-1"),
            8 + write_ids::MAX_CALLS_IN_FLIGHT
        );
        assert_eq!(
            history.unique_writes["own/cp-1/"]
                .iter()
                .collect::<Vec<_>>(),
            [AcknowledgedWrite {
                number: 7,
                ended: at_millis(105),
                seq: 1
            }]
        );
        assert_eq!(history.registers["register/1"].calls[0].ended, None);
        assert_eq!(history.highest_writes[&Writer::Etcd(1)].number, 5);
    }

    #[test]
    fn hours_fit_and_keep_their_gaps() {
        let mut history = ClientHistory::default();
        let mut millis = 0;
        for number in 0..700_000 {
            millis += if number == 1_000 { 3_000 } else { 10 };
            history.record_call(number, &write_call(number, millis, CallOutcome::Ok));
        }

        assert!(
            history.etcd_writes.len() <= MAX_WRITES,
            "{}",
            history.etcd_writes.len()
        );
        assert_eq!(history.unique_writes["own/cp-1/"].count(), 560_000);
        for register in history.registers.values() {
            assert!(register.calls.len() <= MAX_REGISTER_CALLS);
            assert!(register.dropped_until.is_some());
        }
        assert_eq!(
            gaps(&history).max(),
            Some((Duration::from_secs(3), 1_000)),
            "the longest one is unchanged"
        );

        let ThinnedWrites { until, resolution } =
            history.thinned_out.expect("older writes were thinned out");
        let wide_gaps = gaps(&history)
            .filter(|(gap, _)| *gap > resolution * 2)
            .count();
        assert_eq!(wide_gaps, 1, "dropped writes do not create a gap");
        assert!(until < history.etcd_writes.back().expect("a write").ended);
    }
}
