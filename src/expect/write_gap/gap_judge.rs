//! Sorts the gaps by what the cluster went through, and judges each kind against its bounds.

use std::time::Duration;

use super::client_failures::describe_clients;
use super::gaps::{Gap, NoWrites, find_gaps};
use super::quorum::{is_near_promotion, planned_outages, second_voter_promotions};
use crate::event::Verdict;
use crate::expect::Conclusion;
use crate::expect::duration_verdict::{Machine, judge_duration};
use crate::state::{ClusterState, Noise, Observation, WriteAttempt};
use crate::sys::clock::human_duration;
use crate::sys::time_range::{DurationRange, TimeRange};
use crate::workflow::{Bounds, DurationSpec};

/// Clients write at least once a second, and give up a write after two.
const MAX_TIME_WITHOUT_WRITE: Duration = Duration::from_secs(3);

/// The kinds of gaps that have separate bounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GapKind {
    Ordinary,
    /// Near the promotion of the second voter.
    OneToTwo,
    /// While the workflow has taken the quorum away.
    WhileDown,
    /// Between writes through the API server.
    ThroughApi,
}

/// Judges the gaps in one time range.
pub(super) struct GapJudge<'a> {
    state: &'a ClusterState,
    range: TimeRange,
    second_voter_promotions: Vec<Observation>,
    outages: Vec<TimeRange>,
    /// Without separate bounds, gaps near the promotion of the second voter are ordinary ones.
    has_one_to_two_bounds: bool,
    etcd_gaps: Result<Vec<Gap>, NoWrites>,
}

impl<'a> GapJudge<'a> {
    /// Finds, within this time range, the gaps between acknowledged writes to etcd and what may
    /// explain them: the promotion of a second voter, and outages that the workflow has caused.
    /// `has_one_to_two_bounds` says whether gaps near that promotion are judged separately.
    pub(super) fn new(
        state: &'a ClusterState,
        range: TimeRange,
        has_one_to_two_bounds: bool,
    ) -> Self {
        Self {
            state,
            range,
            second_voter_promotions: second_voter_promotions(state, range),
            outages: planned_outages(state, range),
            has_one_to_two_bounds,
            etcd_gaps: find_gaps(state.client_history.etcd_writes.iter(), range),
        }
    }

    /// Judges the gaps of one kind against their bounds. If the machine was busy, in the whole time
    /// range or during the gap that would fail, the text says so and a long gap is only
    /// inconclusive.
    pub(super) fn judge(&self, kind: GapKind, bounds: Bounds<DurationSpec>) -> Conclusion {
        // "Noise" is a sign of a busy machine, such as a slow disk or missed samples.
        let noise_in_range = self.state.measurements.noise(self.range);

        let gaps = match self.gaps_of_kind(kind) {
            Ok(gaps) => gaps,
            Err(no_writes) => {
                let conclusion = Conclusion::inconclusive(no_writes.to_string());
                return conclusion.mention_busy_machine(noise_in_range.as_ref());
            }
        };

        let noise = noise_in_range.or_else(|| self.noise_during_failing_gap(&gaps, bounds));
        let machine = Machine::from_noise(noise.as_ref());
        self.judge_gaps(kind, &gaps, bounds, machine)
            .mention_busy_machine(noise.as_ref())
    }

    /// Returns the gaps between acknowledged writes that are of this kind. A gap that reaches into
    /// an outage, in which the workflow had taken the quorum away, is split: that part is of the
    /// kind `WhileDown`, and the rest of another.
    fn gaps_of_kind(&self, kind: GapKind) -> Result<Vec<Gap>, NoWrites> {
        if kind == GapKind::ThroughApi {
            return find_gaps(self.state.client_history.api_writes.iter(), self.range);
        }
        let etcd_gaps = self.etcd_gaps.as_ref().map_err(|no_writes| *no_writes)?;

        let mut gaps = Vec::new();
        for gap in etcd_gaps {
            let parts = gap.split_at_outages(&self.outages);
            if kind == GapKind::WhileDown {
                gaps.extend(parts.during_outages);
                continue;
            }

            for part in parts.outside_outages {
                if self.kind_outside_outages(&part) == kind {
                    gaps.push(part);
                }
            }
        }
        Ok(gaps)
    }

    /// Classifies a gap during which there should have been a quorum. It is `OneToTwo` if it is
    /// near the promotion of the second voter, and the workflow has separate bounds for that.
    fn kind_outside_outages(&self, gap: &Gap) -> GapKind {
        let is_near_second_voter = self
            .second_voter_promotions
            .iter()
            .any(|promotion| is_near_promotion(gap.range, promotion));

        if self.has_one_to_two_bounds && is_near_second_voter {
            GapKind::OneToTwo
        } else {
            GapKind::Ordinary
        }
    }

    /// If the longest gap would fail the bounds, checks whether samples were missed during that
    /// very gap, which shows that the machine was busy, and returns that finding. Otherwise returns
    /// `None`.
    fn noise_during_failing_gap(
        &self,
        gaps: &[Gap],
        bounds: Bounds<DurationSpec>,
    ) -> Option<Noise> {
        let longest_gap = gaps.iter().max_by_key(|gap| gap.min_duration)?;

        let verdict = judge_duration(self.state, &bounds, longest_gap.duration(), Machine::Quiet);
        if verdict == Verdict::Fail {
            self.state
                .measurements
                .missed_samples_noise(longest_gap.range)
        } else {
            None
        }
    }

    /// Judges the longest of these gaps between acknowledged writes, after handling the cases in
    /// which there is nothing to measure: the situation that this kind of gap is about never
    /// occurred, or the clients did not write.
    fn judge_gaps(
        &self,
        kind: GapKind,
        gaps: &[Gap],
        bounds: Bounds<DurationSpec>,
        machine: Machine,
    ) -> Conclusion {
        let history = &self.state.client_history;
        match kind {
            GapKind::OneToTwo if self.second_voter_promotions.is_empty() => {
                Conclusion::inconclusive("no promotion of a second voter was seen")
            }
            GapKind::WhileDown if self.outages.is_empty() => self.judge_no_outage(bounds),
            GapKind::Ordinary if self.were_clients_idle(history.etcd_writes.iter()) => {
                no_writes_in_range()
            }
            GapKind::ThroughApi if self.were_clients_idle(history.api_writes.iter()) => {
                no_writes_in_range()
            }
            _ => self.judge_longest_gap(kind, gaps, bounds, machine),
        }
    }

    /// Judges the bounds for gaps without a quorum (`whileDown`) if the workflow never took the
    /// quorum away. That counts as a gap of zero, provided that any voter was observed.
    fn judge_no_outage(&self, bounds: Bounds<DurationSpec>) -> Conclusion {
        if self
            .state
            .members
            .values()
            .all(|member| member.voter_since().is_none())
        {
            return Conclusion::inconclusive(
                "no voter was seen, so it is unknown whether there was a quorum",
            );
        }

        let no_gap = DurationRange::exactly(Duration::ZERO);
        let verdict = judge_duration(self.state, &bounds, no_gap, Machine::Quiet);
        Conclusion::new(verdict, "there always was a quorum")
    }

    /// Whether none of these writes overlaps with the time range, although the range is so long
    /// that working clients would have written.
    fn were_clients_idle<'w>(&self, mut writes: impl Iterator<Item = &'w WriteAttempt>) -> bool {
        self.range.duration() > MAX_TIME_WITHOUT_WRITE
            && !writes.any(|write| write.ended >= self.range.start && write.began <= self.range.end)
    }

    /// Compares the longest gap between acknowledged writes with the bounds.
    ///
    /// Each gap has a minimum, in which clients certainly tried to write, and a maximum, from one
    /// acknowledgement to the next. So the longest gap lies between the largest minimum and the
    /// largest maximum, which may belong to different gaps.
    fn judge_longest_gap(
        &self,
        kind: GapKind,
        gaps: &[Gap],
        bounds: Bounds<DurationSpec>,
        machine: Machine,
    ) -> Conclusion {
        let longest_possible = gaps.iter().max_by_key(|gap| gap.max_duration());
        let longest_certain = gaps.iter().max_by_key(|gap| gap.min_duration);
        let (Some(longest_possible), Some(longest_certain)) = (longest_possible, longest_certain)
        else {
            return no_writes_in_range();
        };

        // Old writes are thinned out to save memory, which may hide a gap.
        let max_duration = longest_possible
            .max_duration()
            .max(self.longest_hidden_gap());
        let duration = DurationRange::new(longest_certain.min_duration, max_duration);
        let verdict = judge_duration(self.state, &bounds, duration, machine);

        let decisive_gap = if verdict == Verdict::Fail {
            longest_certain
        } else {
            longest_possible
        };
        Conclusion::new(verdict, self.describe_gap(kind, decisive_gap))
            .with_evidence(decisive_gap.evidence.clone())
    }

    /// Returns how long a gap can be without showing in the history, because old writes in the time
    /// range were thinned out to save memory. Zero if none were.
    fn longest_hidden_gap(&self) -> Duration {
        match self.state.client_history.thinned_out {
            Some(thinned) if thinned.until > self.range.start => thinned.resolution,
            _ => Duration::ZERO,
        }
    }

    /// Describes how long a gap between acknowledged writes was, and when it ended. For writes
    /// directly to etcd, adds what became of the clients' calls.
    fn describe_gap(&self, kind: GapKind, gap: &Gap) -> String {
        let min = human_duration(gap.min_duration);
        let max = human_duration(gap.max_duration());
        let text = format!(
            "{max} ({min} to {max}) until {}",
            self.state.format_time(gap.range.end)
        );

        if kind == GapKind::ThroughApi {
            return text;
        }
        format!(
            "{text}; {}",
            describe_clients(&self.state.client_history, self.range)
        )
    }
}

fn no_writes_in_range() -> Conclusion {
    Conclusion::inconclusive(NoWrites::InRange.to_string())
}
