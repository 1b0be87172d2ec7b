//! Each of joinder's own clients over time: counts, failures, gaps, and its first calls.

use std::time::Duration;

use crate::event::{CallKind, CallOutcome, ClientCall};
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
pub struct ClientStats {
    pub first_calls: Vec<CallSummary>,
    /// Calls that failed or whose result is unknown. Successive ones are one entry with their number.
    pub failures: Vec<(CallSummary, u32)>,
    /// Gaps, each from the end of a successful call to the end of the next one.
    pub gaps: Vec<(Stamp, Stamp)>,
    pub call_count: u64,
    pub failed_count: u64,
    /// Number of calls whose result is unknown.
    pub unknown_count: u64,
    /// The longest time without a successful call.
    pub longest_gap_ns: u64,
    pub is_writer: bool,
    first_call_began: Option<Stamp>,
    /// When its last successful call ended.
    pub last_success: Option<Stamp>,
    pub last_call_ended: Option<Stamp>,
}

#[derive(Clone, Debug)]
pub struct CallSummary {
    pub kind: CallKind,
    pub began: Stamp,
    /// When its result was known.
    pub ended: Stamp,
    /// Why it failed or its result is unknown.
    pub failure_reason: Option<String>,
    pub is_result_unknown: bool,
}

impl From<&ClientCall> for CallSummary {
    fn from(call: &ClientCall) -> Self {
        let failure_reason = match &call.outcome {
            CallOutcome::Ok => None,
            CallOutcome::Failed { reason } | CallOutcome::Unknown { reason } => {
                Some(reason.clone())
            }
        };
        Self {
            kind: call.kind,
            began: call.began,
            ended: call.ended,
            failure_reason,
            is_result_unknown: matches!(call.outcome, CallOutcome::Unknown { .. }),
        }
    }
}

impl ClientStats {
    pub(super) fn record_call(&mut self, call: &ClientCall) {
        self.call_count += 1;
        self.first_call_began.get_or_insert(call.began);
        self.last_call_ended = self.last_call_ended.max(Some(call.ended));
        self.is_writer |= call.kind == CallKind::Write;

        match call.outcome {
            CallOutcome::Ok => self.record_success(call),
            CallOutcome::Failed { .. } => {
                self.failed_count += 1;
                self.record_failure(call.into());
            }
            CallOutcome::Unknown { .. } => {
                self.unknown_count += 1;
                self.record_failure(call.into());
            }
        }

        if self.first_calls.len() < MAX_CALLS {
            self.first_calls.push(call.into());
        }
    }

    fn record_success(&mut self, call: &ClientCall) {
        let gap_start = self.last_success.unwrap_or(call.began);
        let gap_ns = call.ended.mono.saturating_sub(gap_start.mono);
        self.longest_gap_ns = self.longest_gap_ns.max(gap_ns);
        self.last_success = Some(call.ended);

        let min_gap_ns = MIN_GAP_NS.max(2 * self.call_interval_ns(call.began));
        if gap_ns >= min_gap_ns && self.gaps.len() < MAX_GAPS {
            self.gaps.push((gap_start, call.ended));
        }
    }

    /// A failure extends the previous entry if it is of the same kind and follows within two call intervals.
    fn record_failure(&mut self, failure: CallSummary) {
        let max_distance = Duration::from_nanos(2 * self.call_interval_ns(failure.began));

        if let Some((previous, count)) = self.failures.last_mut()
            && previous.is_result_unknown == failure.is_result_unknown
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
        if self.call_count <= 3 {
            return DEFAULT_CALL_INTERVAL_NS;
        }

        let elapsed_ns = self
            .first_call_began
            .map_or(0, |first| now.mono.saturating_sub(first.mono));
        elapsed_ns / (self.call_count - 1)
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
    pub fn ongoing(&self) -> Option<(Stamp, Stamp)> {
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
        if call.outcome != CallOutcome::Ok {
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
