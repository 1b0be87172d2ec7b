//! Finds the times between acknowledged writes, for the expectation `writeGap`, the summary, the page and the ledger.
//!
//! Acknowledgements have exact times, so the time between two is the maximum for which writes can have failed. The minimum starts with
//! the first write after an acknowledgement, because nothing was tried before, and excludes times without new writes, when the machine
//! itself was blocked.

use std::time::Duration;

use thiserror::Error;

use super::{ClusterState, WriteAttempt};
use crate::event::Server;
use joinder_system::clock::Stamp;
use joinder_system::time_range::{DurationRange, TimeRange};

/// The longest normal pause between two writes is this, plus [`MAX_PAUSE_TO_MEAN_RATIO`] times the mean pause. Nothing was tried during longer ones.
const PAUSE_TOLERANCE: Duration = Duration::from_millis(500);
const MAX_PAUSE_TO_MEAN_RATIO: u32 = 5;
/// A gap without an end counts from this length on, because writers stop slightly later than their members.
const MIN_ENDLESS_GAP: Duration = Duration::from_secs(2);

/// The gaps of a whole case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteGaps {
    pub longest: TimeRange,
    /// From the last acknowledged write to the end of the last attempt.
    pub endless: Option<TimeRange>,
}

impl WriteGaps {
    pub fn is_longest_endless(self) -> bool {
        self.endless == Some(self.longest)
    }
}

impl ClusterState {
    /// `None` if nobody has written to that server. Also if the API refuses the writes, which it can do without etcd.
    pub fn write_gaps(&self, server: Server) -> Option<WriteGaps> {
        self.write_gaps_since(server, Stamp::default())
    }

    /// Only counts the gaps that have ended after `since`.
    pub fn write_gaps_since(&self, server: Server, since: Stamp) -> Option<WriteGaps> {
        if server == Server::ApiServer && self.denials.by_all(server).is_some() {
            return None;
        }

        let mut gaps = Vec::new();
        let mut endless = None;
        for period in self.client_periods() {
            let writes = self.client_history.writes_to(server).iter();
            let writes = writes.filter(|write| period.contains(write.began));
            let Some(last_end) = writes.clone().map(|write| write.ended).max() else {
                continue;
            };

            let range = TimeRange::new(period.start, last_end.min(period.end));
            let of_period = find_gaps(writes.clone(), range).unwrap_or_default();
            let last_answer = writes
                .filter(|write| write.is_answered)
                .map(|write| write.ended)
                .max();
            endless = of_period
                .last()
                .map(|gap| gap.range)
                .filter(|gap| last_answer <= Some(gap.start) && gap.duration() >= MIN_ENDLESS_GAP);
            gaps.extend(of_period.iter().map(|gap| gap.range));
        }

        // Between the writes that are kept of a long run, there seem to be short gaps.
        if let Some(thinned) = self
            .client_history
            .thinned_out
            .filter(|_| server == Server::Etcd)
        {
            gaps.retain(|gap| {
                gap.start >= thinned.until || gap.duration() > thinned.resolution * 2
            });
        }
        gaps.retain(|gap| gap.end > since);
        let longest = gaps.into_iter().max_by_key(|gap| gap.duration())?;
        Some(WriteGaps { longest, endless })
    }
}

/// A time without an acknowledged write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    pub range: TimeRange,
    /// For how long a client certainly tried to write.
    pub min_duration: Duration,
    /// The events of the acknowledgements at its ends.
    pub evidence: Vec<u64>,
}

/// A gap, cut at the ends of outages.
#[derive(Default)]
pub struct GapParts {
    pub outside_outages: Vec<Gap>,
    pub during_outages: Vec<Gap>,
}

impl Gap {
    pub fn max_duration(&self) -> Duration {
        self.range.duration()
    }

    pub fn duration(&self) -> DurationRange {
        DurationRange::new(self.min_duration, self.max_duration())
    }

    /// Cuts this gap between acknowledged writes into the parts during which the workflow had taken
    /// the quorum away (`outages`), and the parts outside of those. `outages` must be sorted by
    /// time.
    pub fn split_at_outages(&self, outages: &[TimeRange]) -> GapParts {
        let mut parts = GapParts::default();
        let mut rest = self.range;

        for outage in outages {
            let Some(overlap) = outage.intersection(rest) else {
                continue;
            };

            if rest.start < overlap.start {
                let before_outage = TimeRange::new(rest.start, overlap.start);
                parts.outside_outages.push(self.narrow_to(before_outage));
            }
            parts.during_outages.push(self.narrow_to(overlap));
            rest.start = overlap.end;
        }

        if rest.start < rest.end {
            parts.outside_outages.push(self.narrow_to(rest));
        }
        parts
    }

    /// Returns the part of this gap that lies in `range`. The time in which clients certainly tried
    /// to write shrinks by all that is cut off, because the attempts may have been there.
    fn narrow_to(&self, range: TimeRange) -> Self {
        let cut_off = self.max_duration().saturating_sub(range.duration());
        Self {
            range,
            min_duration: self.min_duration.saturating_sub(cut_off),
            evidence: self.evidence.clone(),
        }
    }
}

/// Why there is no gap to judge.
#[derive(Clone, Copy, Debug, Error)]
pub enum NoWrites {
    #[error("there were no writes")]
    AtAll,
    #[error("there were no writes in this time")]
    InRange,
}

/// The start or the end of a gap.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Boundary {
    time: Stamp,
    /// The event of the acknowledgement; `None` at the ends of the covered time.
    event_number: Option<u64>,
}

/// Returns the gaps between consecutive acknowledged writes within `range`. The first gap begins
/// with the range, or with the first write if that is later. The last one ends with the range.
pub fn find_gaps<'a>(
    writes: impl Iterator<Item = &'a WriteAttempt> + Clone,
    range: TimeRange,
) -> Result<Vec<Gap>, NoWrites> {
    let attempts = Attempts::new(writes.clone(), range);
    let Some(first_attempt) = attempts.start_times.first() else {
        return Err(NoWrites::AtAll);
    };

    let mut gaps = Vec::new();
    let mut gap_start = Boundary {
        time: range.start.max(*first_attempt),
        event_number: None,
    };
    for gap_end in possible_gap_ends(writes, range.end) {
        if gap_end.time <= gap_start.time {
            // This acknowledgement is too early to end the gap, as when it came before `range`. The last such one is
            // kept as the evidence for where the gap starts.
            gap_start.event_number = gap_end.event_number;
            continue;
        }

        let gap_range = TimeRange::new(gap_start.time, gap_end.time);
        let events_at_ends = [gap_start.event_number, gap_end.event_number];
        gaps.push(Gap {
            range: gap_range,
            // etcd is only certain to have been unavailable while the clients were trying to write.
            min_duration: attempts.time_spent_trying(gap_range),
            evidence: events_at_ends.into_iter().flatten().collect(),
        });
        gap_start = gap_end;
    }

    if gaps.is_empty() {
        return Err(NoWrites::InRange);
    }
    Ok(gaps)
}

/// Returns the moments at which a time without acknowledged writes can end, in their order: each
/// acknowledgement until `range_end`, and then `range_end` itself.
fn possible_gap_ends<'a>(
    writes: impl Iterator<Item = &'a WriteAttempt>,
    range_end: Stamp,
) -> Vec<Boundary> {
    let mut gap_ends: Vec<Boundary> = writes
        .filter(|write| write.is_answered && write.ended <= range_end)
        .map(|write| Boundary {
            time: write.ended,
            event_number: Some(write.seq),
        })
        .collect();
    gap_ends.sort_unstable();

    gap_ends.push(Boundary {
        time: range_end,
        event_number: None,
    });
    gap_ends
}

/// When the clients tried to write.
struct Attempts {
    /// In order, up to the end of the covered time.
    start_times: Vec<Stamp>,
    max_normal_pause: Duration,
}

impl Attempts {
    /// Collects the start times of all writes up to the end of `range`, and derives from their rate
    /// how long a normal pause between two writes can be.
    fn new<'a>(writes: impl Iterator<Item = &'a WriteAttempt>, range: TimeRange) -> Self {
        let mut starts: Vec<Stamp> = writes
            .map(|write| write.began)
            .filter(|began| *began <= range.end)
            .collect();
        starts.sort_unstable();

        // A pause is still normal at a few times the mean, plus a fixed tolerance.
        let max_normal_pause =
            mean_pause(&starts, range) * MAX_PAUSE_TO_MEAN_RATIO + PAUSE_TOLERANCE;
        Self {
            start_times: starts,
            max_normal_pause,
        }
    }

    /// Returns for how much of a gap between acknowledged writes the test clients were certainly trying to write.
    ///
    /// The clients keep starting new writes while etcd does not answer them. An unusually long pause between two
    /// attempts therefore means that the machine stalled, and not etcd, so it does not count.
    fn time_spent_trying(&self, gap: TimeRange) -> Duration {
        // The time before the first attempt does not count, because nothing was tried in it.
        let attempts = times_within(&self.start_times, gap);
        let Some(last_attempt) = attempts.last() else {
            return Duration::ZERO;
        };

        let between_attempts: Duration = ranges_between(attempts)
            .map(TimeRange::duration)
            .filter(|pause| *pause <= self.max_normal_pause)
            .sum();
        // The last attempt counts until the gap ends, or until the next attempt is overdue.
        let after_last_attempt = gap.end.since(*last_attempt).min(self.max_normal_pause);

        between_attempts + after_last_attempt
    }
}

/// Returns the mean time between those of the sorted `starts` that are within the range; zero if
/// there are fewer than two.
fn mean_pause(starts: &[Stamp], range: TimeRange) -> Duration {
    let starts_in_range = times_within(starts, range);
    let [first, .., last] = starts_in_range else {
        return Duration::ZERO;
    };

    let pause_count = u32::try_from(starts_in_range.len()).unwrap_or(u32::MAX) - 1;
    last.since(*first) / pause_count
}

/// Returns the range from each time to the next: `a..b` and `b..c` for `[a, b, c]`.
pub fn ranges_between(times: &[Stamp]) -> impl Iterator<Item = TimeRange> {
    times
        .windows(2)
        .map(|pair| TimeRange::new(pair[0], pair[1]))
}

fn times_within(sorted_times: &[Stamp], range: TimeRange) -> &[Stamp] {
    let first_index = sorted_times.partition_point(|time| *time < range.start);
    let since_start = &sorted_times[first_index..];

    let count = since_start.partition_point(|time| *time <= range.end);
    &since_start[..count]
}
