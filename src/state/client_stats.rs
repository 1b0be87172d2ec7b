//! Each of joinder's own clients over time: counts, failures, gaps, and its first calls.

use std::time::Duration;

use crate::event::{CallEnd, ClientCall, Op};
use crate::sys::clock::Stamp;

/// A client has a gap if no call succeeds for this long, and for longer than two of its call intervals.
const GAP_NS: u64 = 250_000_000;
/// Assumed call interval until enough calls were made: readers make two calls a second by default.
const TURN_NS: u64 = 500_000_000;
/// Maximum number of calls, gaps and failures that are kept of each client.
const MOST_CALLS: usize = 4_000;
const MOST_MARKS: usize = 400;

/// One client.
#[derive(Clone, Debug, Default)]
pub struct Client {
    /// The first of its calls.
    pub calls: Vec<Kept>,
    /// Calls that failed or whose result is unknown. Successive ones are one entry with their number.
    pub failures: Vec<(Kept, u32)>,
    /// Gaps, each from the end of a successful call to the end of the next one.
    pub gaps: Vec<(Stamp, Stamp)>,
    /// Number of calls.
    pub total: u64,
    /// Number of failed calls.
    pub failed: u64,
    /// Number of calls whose result is unknown.
    pub unknown: u64,
    /// The longest time without a successful call.
    pub longest_ns: u64,
    /// Whether it writes.
    pub writes: bool,
    first: Option<Stamp>,
    /// When its last successful call ended, if there was one.
    pub succeeded: Option<Stamp>,
    /// When its last call ended.
    pub ended: Option<Stamp>,
}

/// A short form of a call.
#[derive(Clone, Debug)]
pub struct Kept {
    /// The operation.
    pub op: Op,
    /// When it was sent.
    pub began: Stamp,
    /// When its result was known.
    pub ended: Stamp,
    /// Why it failed or its result is unknown.
    pub why: Option<String>,
    /// Whether its result is unknown.
    pub unknown: bool,
}

/// The longest time without an acknowledged write from any voter's writer, while writes were attempted.
#[derive(Clone, Debug, Default)]
pub struct Silence {
    /// The longest one that has ended.
    pub longest: Option<(Stamp, Stamp)>,
    /// When the last write was acknowledged.
    last: Option<Stamp>,
    /// When the first write after it was sent: time without any attempt does not count.
    waits: Option<Stamp>,
    /// When the last write after it failed.
    failed: Option<Stamp>,
}

impl Silence {
    /// The current gap: from its begin to the last failed write.
    pub fn open(&self) -> Option<(Stamp, Stamp)> {
        let (from, to) = (self.began(self.waits?), self.failed?);
        (from < to).then_some((from, to))
    }

    /// When a gap began. A pause in the load is not part of a gap.
    fn began(&self, waits: Stamp) -> Stamp {
        self.last
            .filter(|last| waits.since(*last) < Duration::from_nanos(TURN_NS))
            .unwrap_or(waits)
    }

    pub(super) fn called(&mut self, call: &ClientCall) {
        let waits = self.waits.map_or(call.began, |waits| waits.min(call.began));
        self.waits = Some(waits);
        if call.end != CallEnd::Ok {
            self.failed = self.failed.max(Some(call.ended));
            return;
        }
        let from = self.began(waits);
        let longest = self
            .longest
            .map_or(Duration::ZERO, |(from, to)| to.since(from));
        if call.ended.since(from) > longest {
            self.longest = Some((from, call.ended));
        }
        (self.last, self.waits, self.failed) = (self.last.max(Some(call.ended)), None, None);
    }
}

impl Client {
    /// The average interval between its calls, up to now.
    fn turn(&self, now: Stamp) -> u64 {
        let since = self
            .first
            .map_or(0, |first| now.mono.saturating_sub(first.mono));
        if self.total > 3 {
            since / (self.total - 1)
        } else {
            TURN_NS
        }
    }

    pub(super) fn called(&mut self, call: &ClientCall) {
        self.total += 1;
        self.first.get_or_insert(call.began);
        self.ended = self.ended.max(Some(call.ended));
        self.writes |= call.op == Op::Write;
        let (why, unknown) = match &call.end {
            CallEnd::Ok => (None, false),
            CallEnd::Failed { why } => (Some(why.clone()), false),
            CallEnd::Unknown { why } => (Some(why.clone()), true),
        };
        self.failed += u64::from(why.is_some() && !unknown);
        self.unknown += u64::from(unknown);
        let kept = Kept {
            op: call.op,
            began: call.began,
            ended: call.ended,
            why,
            unknown,
        };
        if kept.why.is_some() {
            let turns = Duration::from_nanos(2 * self.turn(call.began));
            let full = self.failures.len() == MOST_MARKS;
            match self.failures.last_mut() {
                Some((last, times))
                    if last.unknown == unknown && kept.began <= last.ended.after(turns) =>
                {
                    last.ended = last.ended.max(kept.ended);
                    *times += 1;
                }
                Some(_) | None if full => {}
                _ => self.failures.push((kept.clone(), 1)),
            }
        } else {
            let last = self.succeeded.unwrap_or(call.began);
            let gap = call.ended.mono.saturating_sub(last.mono);
            self.longest_ns = self.longest_ns.max(gap);
            if gap >= GAP_NS.max(2 * self.turn(call.began)) && self.gaps.len() < MOST_MARKS {
                self.gaps.push((last, call.ended));
            }
            self.succeeded = Some(call.ended);
        }
        if self.calls.len() < MOST_CALLS {
            self.calls.push(kept);
        }
    }
}
