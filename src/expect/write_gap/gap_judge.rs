//! Sorts the gaps by what the cluster went through, and judges each kind against its bounds.

use std::time::Duration;

use super::client_failures::describe_clients;
use super::gaps::{Gap, GapParts, NoWrites, find_gaps};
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
    AtSecondVoterPromotion,
    /// While the workflow has taken the quorum away.
    WithoutQuorum,
    /// Between writes through the API server.
    ThroughApiServer,
}

/// Judges the gaps in one time range.
pub(super) struct GapJudge<'a> {
    state: &'a ClusterState,
    range: TimeRange,
    second_voter_promotions: Vec<Observation>,
    outages: Vec<TimeRange>,
    /// Without separate bounds, gaps near the promotion of the second voter are ordinary ones.
    has_bounds_for_second_voter: bool,
    etcd_gaps: Result<Vec<Gap>, NoWrites>,
}

impl<'a> GapJudge<'a> {
    /// Finds, within this time range, the gaps between acknowledged writes to etcd and what may
    /// explain them: the promotion of a second voter, and outages that the workflow has caused.
    /// `has_bounds_for_second_voter` says whether gaps near that promotion are judged separately.
    pub(super) fn new(
        state: &'a ClusterState,
        range: TimeRange,
        has_bounds_for_second_voter: bool,
    ) -> Self {
        Self {
            state,
            range,
            second_voter_promotions: second_voter_promotions(state, range),
            outages: planned_outages(state, range),
            has_bounds_for_second_voter,
            etcd_gaps: find_gaps(state.client_history.etcd_writes.iter(), range),
        }
    }

    /// Compares the longest gap of one kind between acknowledged writes with the bounds.
    ///
    /// On an overloaded machine, a gap that is too long is only inconclusive, and the text says why.
    /// Signs of overload (`Noise`), such as a slow disk or missed samples, count if they show in the
    /// time range as a whole, or during the very gap that would fail.
    pub(super) fn judge(&self, kind: GapKind, bounds: Bounds<DurationSpec>) -> Conclusion {
        let overload_in_range = self.state.measurements.find_unreliability(self.range);

        let gaps = match self.gaps_of_kind(kind) {
            Ok(gaps) => gaps,
            Err(no_writes) => {
                let conclusion = Conclusion::inconclusive(no_writes.to_string());
                return conclusion.mention_busy_machine(overload_in_range.as_ref());
            }
        };

        let overload =
            overload_in_range.or_else(|| self.overload_during_failing_gap(&gaps, bounds));
        let machine = Machine::from_noise(overload.as_ref());
        self.judge_gaps(kind, &gaps, bounds, machine)
            .mention_busy_machine(overload.as_ref())
    }

    /// Returns the gaps between acknowledged writes that are of this kind.
    fn gaps_of_kind(&self, kind: GapKind) -> Result<Vec<Gap>, NoWrites> {
        match kind {
            GapKind::ThroughApiServer => {
                find_gaps(self.state.client_history.api_writes.iter(), self.range)
            }
            GapKind::WithoutQuorum => Ok(self.split_etcd_gaps_at_outages()?.during_outages),
            GapKind::Ordinary | GapKind::AtSecondVoterPromotion => {
                let mut gaps = self.split_etcd_gaps_at_outages()?.outside_outages;
                gaps.retain(|gap| self.kind_outside_outages(gap) == kind);
                Ok(gaps)
            }
        }
    }

    /// Cuts the gaps between direct writes to etcd into the parts during which the workflow had taken the quorum
    /// away (outages), and the other parts.
    fn split_etcd_gaps_at_outages(&self) -> Result<GapParts, NoWrites> {
        let etcd_gaps = match &self.etcd_gaps {
            Ok(gaps) => gaps,
            Err(no_writes) => return Err(*no_writes),
        };

        let mut all_parts = GapParts::default();
        for gap in etcd_gaps {
            let parts = gap.split_at_outages(&self.outages);
            all_parts.during_outages.extend(parts.during_outages);
            all_parts.outside_outages.extend(parts.outside_outages);
        }
        Ok(all_parts)
    }

    /// Classifies a gap between acknowledged writes during which there should have been a quorum. A
    /// gap near the promotion of the second voter is only special if the workflow has separate bounds
    /// for that.
    fn kind_outside_outages(&self, gap: &Gap) -> GapKind {
        let is_near_second_voter = self
            .second_voter_promotions
            .iter()
            .any(|promotion| is_near_promotion(gap.range, promotion));

        if self.has_bounds_for_second_voter && is_near_second_voter {
            GapKind::AtSecondVoterPromotion
        } else {
            GapKind::Ordinary
        }
    }

    /// Returns the signs that the machine was overloaded during the longest of these gaps between acknowledged writes.
    /// Returns `None` if there are no such signs, or if the gap needs no excuse because it does not fail the bounds.
    fn overload_during_failing_gap(
        &self,
        gaps: &[Gap],
        bounds: Bounds<DurationSpec>,
    ) -> Option<Noise> {
        // The length of a gap is only known as a range, whose minimum is certain.
        let longest_gap = gaps.iter().max_by_key(|gap| gap.min_duration)?;

        let verdict = judge_duration(self.state, &bounds, longest_gap.duration(), Machine::Quiet);
        if verdict == Verdict::Fail {
            self.state
                .measurements
                .detect_busy_machine(longest_gap.range)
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
            GapKind::AtSecondVoterPromotion if self.second_voter_promotions.is_empty() => {
                Conclusion::inconclusive("no promotion of a second voter was seen")
            }
            GapKind::WithoutQuorum if self.outages.is_empty() => self.judge_no_outage(bounds),
            GapKind::Ordinary if self.were_clients_idle(history.etcd_writes.iter()) => {
                no_writes_in_range()
            }
            GapKind::ThroughApiServer if self.were_clients_idle(history.api_writes.iter()) => {
                no_writes_in_range()
            }
            _ => self.judge_longest_gap(kind, gaps, bounds, machine),
        }
    }

    /// Judges the bounds for gaps without a quorum (`whileDown`) if the workflow never took the
    /// quorum away. That counts as a gap of zero, provided that any voter was observed.
    fn judge_no_outage(&self, bounds: Bounds<DurationSpec>) -> Conclusion {
        let was_voter_seen = self
            .state
            .members
            .values()
            .any(|member| member.voter_since().is_some());
        if !was_voter_seen {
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

    /// Compares the longest of these gaps between acknowledged writes with the bounds.
    ///
    /// The length of each gap is only known as a range. So the longest lies between the largest minimum and the
    /// largest maximum, which may belong to different gaps.
    fn judge_longest_gap(
        &self,
        kind: GapKind,
        gaps: &[Gap],
        bounds: Bounds<DurationSpec>,
        machine: Machine,
    ) -> Conclusion {
        let Some(longest_certain) = gaps.iter().max_by_key(|gap| gap.min_duration) else {
            return no_writes_in_range();
        };
        let Some(longest_possible) = gaps.iter().max_by_key(|gap| gap.max_duration()) else {
            return no_writes_in_range();
        };

        // Old writes are thinned out to save memory, which may hide a gap.
        let max_duration = longest_possible
            .max_duration()
            .max(self.longest_hidden_gap());
        let duration = DurationRange::new(longest_certain.min_duration, max_duration);
        let verdict = judge_duration(self.state, &bounds, duration, machine);

        // The user is shown the gap that proves the failure, or else the one that may have been the longest.
        let shown_gap = if verdict == Verdict::Fail {
            longest_certain
        } else {
            longest_possible
        };
        Conclusion::new(verdict, self.describe_gap(kind, shown_gap))
            .with_evidence(shown_gap.evidence.clone())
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

        if kind == GapKind::ThroughApiServer {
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
