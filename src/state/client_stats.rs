//! Each of joinder's own clients over time: counts, failures, gaps, and its first calls.

use std::time::Duration;

use crate::event::{CallEnd, ClientCall, Op};
use crate::sys::clock::Stamp;

/// A client has a gap if no call succeeds for this long, and for longer than two of its call intervals.
const MIN_GAP_NS: u64 = 250_000_000;
/// Assumed until enough calls were made: readers make two calls a second by default.
const DEFAULT_CALL_INTERVAL_NS: u64 = 500_000_000;

// how much is kept of each client
const MAX_CALLS: usize = 4_000;
const MAX_GAPS: usize = 400;
const MAX_FAILURES: usize = 400;

#[derive(Clone, Debug, Default)]
// RENAME: ClientStats
pub struct Client {
    // RENAME: first_calls
    pub calls: Vec<KeptCall>,
    /// Calls that failed or whose result is unknown. Successive ones are one entry with their number.
    pub failures: Vec<(KeptCall, u32)>,
    /// Gaps, each from the end of a successful call to the end of the next one.
    pub gaps: Vec<(Stamp, Stamp)>,
    // RENAME: call_count
    pub total: u64,
    // RENAME: failed_count
    pub failed: u64,
    /// Number of calls whose result is unknown.
    // RENAME: unknown_count
    pub unknown: u64,
    /// The longest time without a successful call.
    // RENAME: longest_gap_ns
    pub longest_ns: u64,
    // RENAME: is_writer
    pub writes: bool,
    first_call_began: Option<Stamp>,
    /// When its last successful call ended.
    // RENAME: last_success
    pub succeeded: Option<Stamp>,
    // RENAME: last_call_ended
    pub ended: Option<Stamp>,
}

#[derive(Clone, Debug)]
// RENAME: CallSummary
pub struct KeptCall {
    // RENAME: kind
    pub op: Op,
    pub began: Stamp,
    /// When its result was known.
    pub ended: Stamp,
    /// Why it failed or its result is unknown.
    // RENAME: failure_reason
    pub why: Option<String>,
    // RENAME: is_result_unknown
    pub unknown: bool,
}

impl From<&ClientCall> for KeptCall {
    fn from(call: &ClientCall) -> Self {
        let failure_reason = match &call.end {
            CallEnd::Ok => None,
            CallEnd::Failed { why: reason } | CallEnd::Unknown { why: reason } => {
                Some(reason.clone())
            }
        };
        Self {
            op: call.op,
            began: call.began,
            ended: call.ended,
            why: failure_reason,
            unknown: matches!(call.end, CallEnd::Unknown { .. }),
        }
    }
}

impl Client {
    pub(super) fn record_call(&mut self, call: &ClientCall) {
        self.total += 1;
        self.first_call_began.get_or_insert(call.began);
        self.ended = self.ended.max(Some(call.ended));
        self.writes |= call.op == Op::Write;

        match call.end {
            CallEnd::Ok => self.record_success(call),
            CallEnd::Failed { .. } => {
                self.failed += 1;
                self.record_failure(call.into());
            }
            CallEnd::Unknown { .. } => {
                self.unknown += 1;
                self.record_failure(call.into());
            }
        }

        if self.calls.len() < MAX_CALLS {
            self.calls.push(call.into());
        }
    }

    fn record_success(&mut self, call: &ClientCall) {
        let gap_start = self.succeeded.unwrap_or(call.began);
        let gap_ns = call.ended.mono.saturating_sub(gap_start.mono);
        self.longest_ns = self.longest_ns.max(gap_ns);
        self.succeeded = Some(call.ended);

        let min_gap_ns = MIN_GAP_NS.max(2 * self.call_interval_ns(call.began));
        if gap_ns >= min_gap_ns && self.gaps.len() < MAX_GAPS {
            self.gaps.push((gap_start, call.ended));
        }
    }

    /// A failure extends the previous entry if it is of the same kind and follows within two call intervals.
    fn record_failure(&mut self, failure: KeptCall) {
        let max_distance = Duration::from_nanos(2 * self.call_interval_ns(failure.began));

        if let Some((previous, count)) = self.failures.last_mut()
            && previous.unknown == failure.unknown
            && failure.began <= previous.ended.after(max_distance)
        {
            previous.ended = previous.ended.max(failure.ended);
            *count += 1;
        } else if self.failures.len() < MAX_FAILURES {
            self.failures.push((failure, 1));
        }
    }

    /// The average interval between its calls, up to now.
    fn call_interval_ns(&self, now: Stamp) -> u64 {
        if self.total <= 3 {
            return DEFAULT_CALL_INTERVAL_NS;
        }

        let elapsed_ns = self
            .first_call_began
            .map_or(0, |first| now.mono.saturating_sub(first.mono));
        elapsed_ns / (self.total - 1)
    }
}

/// The longest time without an acknowledged write from any writer, while writes were attempted.
#[derive(Clone, Debug, Default)]
pub struct LongestWriteGap {
    /// The longest one that has ended.
    pub longest: Option<(Stamp, Stamp)>,
    last_acknowledged: Option<Stamp>,
    /// When the first write after the last acknowledged one was sent: time without any attempt does not count.
    first_attempt: Option<Stamp>,
    /// When the last write after the last acknowledged one failed.
    last_failure: Option<Stamp>,
}

impl LongestWriteGap {
    /// The current gap: from its start to the last failed write.
    // RENAME: ongoing
    pub fn open(&self) -> Option<(Stamp, Stamp)> {
        let start = self.gap_start(self.first_attempt?);
        let end = self.last_failure?;
        if start < end {
            Some((start, end))
        } else {
            None
        }
    }

    pub(super) fn record_write(&mut self, call: &ClientCall) {
        let first_attempt = self
            .first_attempt
            .map_or(call.began, |first| first.min(call.began));
        if call.end != CallEnd::Ok {
            self.first_attempt = Some(first_attempt);
            self.last_failure = self.last_failure.max(Some(call.ended));
            return;
        }

        let gap_start = self.gap_start(first_attempt);
        let longest = self
            .longest
            .map_or(Duration::ZERO, |(start, end)| end.since(start));
        if call.ended.since(gap_start) > longest {
            self.longest = Some((gap_start, call.ended));
        }

        self.last_acknowledged = self.last_acknowledged.max(Some(call.ended));
        self.first_attempt = None;
        self.last_failure = None;
    }

    /// A gap starts at the last acknowledged write, unless the load paused after that: a pause is not part of a gap.
    fn gap_start(&self, first_attempt: Stamp) -> Stamp {
        let max_pause = Duration::from_nanos(DEFAULT_CALL_INTERVAL_NS);
        match self.last_acknowledged {
            Some(acknowledged) if first_attempt.since(acknowledged) < max_pause => acknowledged,
            _ => first_attempt,
        }
    }
}
