//! Sorts the gaps by what the cluster went through, and judges each kind against its bounds.

use std::time::Duration;

use super::clients::describe_clients;
use super::gaps::{Gap, NoWrites, find_gaps};
use super::quorum::{is_near_promotion, planned_outages, second_voter_promotions};
use crate::event::Verdict;
use crate::expect::{Conclusion, noise};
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

    pub(super) fn judge(&self, kind: GapKind, bounds: Bounds<DurationSpec>) -> Conclusion {
        let general_noise = self
            .state
            .measurements
            .noise(self.range.start, self.range.end);

        match self.gaps_of_kind(kind) {
            Ok(gaps) => {
                let noise = general_noise.or_else(|| self.noise_during_failing_gap(&gaps, bounds));
                let conclusion = self.judge_gaps(kind, &gaps, bounds, noise.is_some());
                conclusion.with_noise(noise.as_ref())
            }
            Err(no_writes) => {
                Conclusion::inconclusive(no_writes.to_string()).with_noise(general_noise.as_ref())
            }
        }
    }

    fn gaps_of_kind(&self, kind: GapKind) -> Result<Vec<Gap>, NoWrites> {
        if kind == GapKind::ThroughApi {
            return find_gaps(self.state.client_history.api_writes.iter(), self.range);
        }

        let mut gaps = Vec::new();
        for gap in self.etcd_gaps.as_ref().map_err(|no_writes| *no_writes)? {
            let parts = gap.split_at_outages(&self.outages);
            if kind == GapKind::WhileDown {
                gaps.extend(parts.during_outages);
            } else {
                let parts_with_quorum = parts.outside_outages.into_iter();
                gaps.extend(
                    parts_with_quorum.filter(|part| self.kind_outside_outages(part) == kind),
                );
            }
        }
        Ok(gaps)
    }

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

    /// The machine may have been busy just during the gap that would fail the bounds.
    fn noise_during_failing_gap(
        &self,
        gaps: &[Gap],
        bounds: Bounds<DurationSpec>,
    ) -> Option<Noise> {
        let gap = gaps.iter().max_by_key(|gap| gap.min_duration)?;

        match noise::judge_duration(self.state, &bounds, gap.duration(), false) {
            Verdict::Fail => self
                .state
                .measurements
                .missed_samples_noise(gap.range.start, gap.range.end),
            _ => None,
        }
    }

    fn judge_gaps(
        &self,
        kind: GapKind,
        gaps: &[Gap],
        bounds: Bounds<DurationSpec>,
        was_busy: bool,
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
            _ => self.judge_longest_gap(kind, gaps, bounds, was_busy),
        }
    }

    /// No outage is a gap of zero.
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
        let verdict = noise::judge_duration(self.state, &bounds, no_gap, false);
        Conclusion::new(verdict, "there always was a quorum")
    }

    /// Whether no write was under way, although the range is long enough for several.
    fn were_clients_idle<'w>(&self, mut writes: impl Iterator<Item = &'w WriteAttempt>) -> bool {
        self.range.duration() > MAX_TIME_WITHOUT_WRITE
            && !writes.any(|write| write.ended >= self.range.start && write.began <= self.range.end)
    }

    fn judge_longest_gap(
        &self,
        kind: GapKind,
        gaps: &[Gap],
        bounds: Bounds<DurationSpec>,
        was_busy: bool,
    ) -> Conclusion {
        let longest_possible = gaps.iter().max_by_key(|gap| gap.max_duration());
        let longest_certain = gaps.iter().max_by_key(|gap| gap.min_duration);
        let (Some(longest_possible), Some(longest_certain)) = (longest_possible, longest_certain)
        else {
            return no_writes_in_range();
        };

        let duration = DurationRange::new(
            longest_certain.min_duration,
            longest_possible
                .max_duration()
                .max(self.history_resolution()),
        );
        let verdict = noise::judge_duration(self.state, &bounds, duration, was_busy);

        let decisive_gap = if verdict == Verdict::Fail {
            longest_certain
        } else {
            longest_possible
        };
        Conclusion::new(verdict, self.describe_gap(kind, decisive_gap))
            .with_evidence(decisive_gap.evidence.clone())
    }

    /// Old writes are thinned out, which may hide gaps of up to this length.
    fn history_resolution(&self) -> Duration {
        match self.state.client_history.thinned_out {
            Some((thinned_until, resolution)) if thinned_until > self.range.start => resolution,
            _ => Duration::ZERO,
        }
    }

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
