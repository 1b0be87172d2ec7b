//! Each of joinder's own clients over time: counts, failures, gaps, and its first calls.

use std::time::Duration;

use crate::event::{CallKind, CallOutcome, ClientCall};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// A client has a gap if no call succeeds for this long, and for longer than two of its call intervals.
const MIN_GAP: Duration = Duration::from_millis(250);
/// Assumed until enough calls were made: readers make two calls a second by default.
const DEFAULT_CALL_INTERVAL: Duration = Duration::from_millis(500);
/// Until then, a gap must be clearly longer than the interval of the slowest clients, which make one call a second.
const MIN_EARLY_GAP: Duration = Duration::from_millis(1_250);
/// With fewer calls, their average interval says too little.
const MIN_CALLS_FOR_AVERAGE: u64 = 4;

// how much is kept of each client: its first calls, and its longest gaps and series of failures
const MAX_CALLS: usize = 4_000;
const MAX_GAPS: usize = 400;
const MAX_FAILURES: usize = 400;

#[derive(Clone, Debug, Default)]
pub struct ClientStats {
    pub first_calls: Vec<CallSummary>,
    /// Calls that failed or whose result is unknown.
    pub failures: Vec<RepeatedFailure>,
    pub gaps: Vec<ClientGap>,
    pub call_count: u64,
    pub failed_count: u64,
    /// Number of calls whose result is unknown.
    pub unknown_count: u64,
    pub open_gap: OpenGap,
    pub is_writer: bool,
    pub is_through_api_server: bool,
    first_call_began: Option<Stamp>,
}

/// An unusually long time between two successful calls.
#[derive(Clone, Copy, Debug)]
pub struct ClientGap {
    /// From the end of the one to the end of the other.
    pub range: TimeRange,
    /// Otherwise, the client has only paused.
    pub has_tried: bool,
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

/// Calls that failed in close succession.
#[derive(Clone, Debug)]
pub struct RepeatedFailure {
    /// The first of them, with the end of the last.
    pub call: CallSummary,
    pub count: u32,
}

impl RepeatedFailure {
    fn is_continued_by(&self, failure: &CallSummary, max_pause: Duration) -> bool {
        let has_same_outcome = self.call.is_result_unknown == failure.is_result_unknown;
        let follows_closely = failure.began <= self.call.ended.after(max_pause);
        has_same_outcome && follows_closely
    }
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
    /// Counts a finished call of this client. Only the first [`MAX_CALLS`] calls are also kept one by one.
    pub(super) fn record_call(&mut self, call: &ClientCall) {
        self.call_count += 1;
        self.first_call_began.get_or_insert(call.began);
        self.is_through_api_server = call.is_through_api_server();
        self.is_writer |= call.kind == CallKind::Write;

        let last_success = self.open_gap.last_acknowledgement();
        if let Some(attempts) = self.open_gap.record_write(call) {
            self.record_gap(last_success, attempts, call);
        }

        match call.outcome {
            CallOutcome::Ok => {}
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

    /// Lists the time before a successful `call` if it is clearly longer than the normal pause between two calls.
    fn record_gap(&mut self, last_success: Option<Stamp>, attempts: TimeRange, call: &ClientCall) {
        let range = TimeRange::new(last_success.unwrap_or(attempts.start), call.ended);
        if range.duration() >= self.gap_threshold(call.began) {
            make_room(&mut self.gaps, MAX_GAPS, |gap| gap.range.duration());
            let has_tried = attempts.duration() >= MIN_GAP;
            self.gaps.push(ClientGap { range, has_tried });
        }
    }

    /// How long this client must go without a successful call for that to be listed as a gap. It follows from the
    /// client's average call rate up to `latest_call_began`.
    fn gap_threshold(&self, latest_call_began: Stamp) -> Duration {
        // the first few calls say little about the rate, so the lower bound is higher at first
        let is_call_rate_known = self.call_count >= MIN_CALLS_FOR_AVERAGE;
        let lower_bound = if is_call_rate_known {
            MIN_GAP
        } else {
            MIN_EARLY_GAP
        };
        self.longest_normal_pause(latest_call_began)
            .max(lower_bound)
    }

    /// Lists a call that did not succeed. A series of similar failures becomes one entry with a count.
    fn record_failure(&mut self, failure: CallSummary) {
        let max_pause = self.longest_normal_pause(failure.began);

        if let Some(series) = self.failures.last_mut()
            && series.is_continued_by(&failure, max_pause)
        {
            series.call.ended = series.call.ended.max(failure.ended);
            series.count += 1;
            return;
        }

        make_room(&mut self.failures, MAX_FAILURES, |series| {
            series.call.ended.since(series.call.began)
        });
        self.failures.push(RepeatedFailure {
            call: failure,
            count: 1,
        });
    }

    /// The longest pause between two calls that is normal for this client: twice its average interval.
    fn longest_normal_pause(&self, latest_call_began: Stamp) -> Duration {
        2 * self.average_call_interval(latest_call_began)
    }

    /// The average interval between the client's calls, of which the latest began at `latest_call_began`.
    fn average_call_interval(&self, latest_call_began: Stamp) -> Duration {
        if self.call_count < MIN_CALLS_FOR_AVERAGE {
            return DEFAULT_CALL_INTERVAL;
        }

        let first_call_began = self.first_call_began.unwrap_or(latest_call_began);
        let elapsed = latest_call_began.since(first_call_began);
        let interval_count = self.call_count - 1;
        Duration::from_nanos(to_nanos(elapsed) / interval_count)
    }
}

/// The time since a client's last successful call.
#[derive(Clone, Debug, Default)]
pub struct OpenGap {
    last_acknowledged: Option<Stamp>,
    /// When the first write after the last acknowledged one was sent: time without any attempt does not count.
    first_attempt: Option<Stamp>,
    /// When the last write after the last acknowledged one failed.
    last_failure: Option<Stamp>,
}

impl OpenGap {
    pub fn last_acknowledgement(&self) -> Option<Stamp> {
        self.last_acknowledged
    }

    /// The part of it in which the client has tried, up to its last failed call.
    pub fn unanswered_attempts(&self) -> Option<TimeRange> {
        let start = self.gap_start(self.first_attempt?);
        Some(TimeRange::new(start, self.last_failure?))
    }

    /// Updates the current gap, the time without an acknowledged write, with a finished write. An acknowledged write
    /// ends the gap, which is then returned, and any other write extends it.
    fn record_write(&mut self, call: &ClientCall) -> Option<TimeRange> {
        // results can arrive out of order, so this write may be the earliest of the gap
        let first_attempt = match self.first_attempt {
            Some(known_attempt) => known_attempt.min(call.began),
            None => call.began,
        };

        if call.outcome == CallOutcome::Ok {
            let gap = TimeRange::new(self.gap_start(first_attempt), call.ended);
            *self = Self {
                last_acknowledged: self.last_acknowledged.max(Some(gap.end)),
                ..Self::default()
            };
            Some(gap)
        } else {
            self.first_attempt = Some(first_attempt);
            self.last_failure = self.last_failure.max(Some(call.ended));
            None
        }
    }

    /// When the current gap began: at the last acknowledged write. If the writers paused after that, it began only with their next
    /// attempt, since a time in which nobody tried to write says nothing about etcd.
    fn gap_start(&self, first_attempt: Stamp) -> Stamp {
        let max_pause = DEFAULT_CALL_INTERVAL;
        match self.last_acknowledged {
            Some(acknowledged) if first_attempt.since(acknowledged) < max_pause => acknowledged,
            _ => first_attempt,
        }
    }
}

/// Drops the shortest item of a full list, so that an outage after many small hiccups is still shown.
fn make_room<T>(items: &mut Vec<T>, max_len: usize, duration_of: impl Fn(&T) -> Duration) {
    if items.len() >= max_len
        && let Some(shortest) = (0..items.len()).min_by_key(|index| duration_of(&items[*index]))
    {
        items.remove(shortest);
    }
}

fn to_nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::at_millis;

    #[test]
    fn an_outage_is_kept_among_any_number_of_hiccups() {
        let mut client = ClientStats::default();
        let mut now = 0;
        let mut call = |millis: u64, outcome| {
            client.record_call(&ClientCall {
                client: "writer".into(),
                node: "cp-1".into(),
                kind: CallKind::Write,
                key: "own/1".into(),
                value: Some(1),
                began: at_millis(now),
                ended: at_millis(now + millis),
                outcome,
                revision: 1,
            });
            now += millis;
        };
        for round in 0..1_000 {
            let reason = "no leader".to_owned();
            call(
                if round == 500 { 9_000 } else { 400 },
                CallOutcome::Failed { reason },
            );
            (0..30).for_each(|_| call(10, CallOutcome::Ok));
        }

        let gaps = client.gaps.iter().map(|gap| gap.range.duration());
        let failures = (client.failures.iter()).map(|it| it.call.ended.since(it.call.began));
        assert_eq!(gaps.max(), Some(Duration::from_millis(9_010)));
        assert_eq!(failures.max(), Some(Duration::from_secs(9)));
        assert_eq!(
            (client.gaps.len(), client.failures.len()),
            (MAX_GAPS, MAX_FAILURES)
        );
    }
}
