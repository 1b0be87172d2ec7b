//! Sorts the gaps by what the cluster went through, and judges each kind against its bounds.

use std::time::Duration;

use super::client_failures::describe_clients;
use super::quorum::{is_near_promotion, planned_outages, second_voter_promotions};
use crate::expect::Conclusion;
use crate::expect::duration_verdict::{Machine, judge_duration};
use joinder_model::event::{Server, Verdict};
use joinder_model::state::{
    ClusterState, Gap, GapParts, MAX_TIME_WITHOUT_WRITE, NoWrites, Noise, Observation, Silence,
    WriteAttempt, find_gaps,
};
use joinder_model::workflow::{Bounds, DurationSpec};
use joinder_system::clock::human_duration;
use joinder_system::time_range::{DurationRange, TimeRange};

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

impl GapKind {
    fn server(self) -> Server {
        match self {
            Self::ThroughApiServer => Server::ApiServer,
            _ => Server::Etcd,
        }
    }
}

/// Judges the gaps in one time range.
pub(super) struct GapJudge<'a> {
    state: &'a ClusterState,
    range: TimeRange,
    second_voter_promotions: Vec<Observation>,
    outages: Vec<TimeRange>,
    /// Without separate bounds, gaps near the promotion of the second voter are ordinary ones.
    judges_promotion_separately: bool,
    etcd_gaps: Result<Vec<Gap>, NoWrites>,
}

impl<'a> GapJudge<'a> {
    /// Finds the gaps between acknowledged writes to etcd in this time range, and what may explain them: outages that
    /// the workflow has caused, and the promotion of a second voter, after which every write needs both members.
    pub(super) fn new(
        state: &'a ClusterState,
        range: TimeRange,
        judges_promotion_separately: bool,
    ) -> Self {
        Self {
            state,
            range,
            second_voter_promotions: second_voter_promotions(state, range),
            outages: planned_outages(state, range),
            judges_promotion_separately,
            etcd_gaps: find_gaps(state.client_history.etcd_writes.iter(), range),
        }
    }

    /// Compares the longest gap between acknowledged writes with the bounds. Only gaps of this `kind` count, such as
    /// those without a quorum. On a busy machine, a gap that is too long is only inconclusive.
    pub(super) fn judge(&self, kind: GapKind, bounds: Bounds<DurationSpec>) -> Conclusion {
        let busy_signs_in_range = self.state.measurements.find_unreliability(self.range);

        let gaps = match self.gaps_of_kind(kind) {
            Ok(gaps) => gaps,
            Err(no_writes) => {
                let conclusion = Conclusion::inconclusive(no_writes.to_string());
                return conclusion.mention_busy_machine(busy_signs_in_range.as_ref());
            }
        };

        // A short stall may not show in the range as a whole, so the gap that would fail is examined too.
        let busy_signs =
            busy_signs_in_range.or_else(|| self.busy_signs_during_failing_gap(&gaps, bounds));
        let machine = Machine::busy_if_any(busy_signs.as_ref());
        let conclusion = self.judge_gaps(kind, &gaps, bounds, machine);

        // A time without a client counts towards the gap around it. So it explains an inconclusive verdict, and only spoils a pass
        // if it came before the first write.
        let silence = self.find_time_without_writer(kind).filter(|silence| {
            conclusion.verdict == Verdict::Inconclusive || self.precedes_first_write(silence, kind)
        });
        conclusion
            .doubt_pass_after(silence, self.state)
            .doubt_if_denied(kind.server(), self.range, self.state)
            .mention_busy_machine(busy_signs.as_ref())
    }

    /// The writers of etcd are the first clients to call, so only the one of the API server can be late.
    fn precedes_first_write(&self, silence: &Silence, kind: GapKind) -> bool {
        let first_write = self.state.client_history.api_writes.front();
        kind == GapKind::ThroughApiServer
            && first_write.is_some_and(|write| silence.range.start < write.began)
    }

    fn find_time_without_writer(&self, kind: GapKind) -> Option<Silence> {
        self.state
            .find_time_without_writer(kind.server(), self.range)
    }

    /// Returns the gaps between acknowledged writes that are of this kind. An outage is a time in which the workflow
    /// kept so many voters down that etcd had no quorum.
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

    /// Cuts each time in which etcd acknowledged no write (a gap) into the parts during outages, and the other parts.
    /// In an outage, the workflow kept so many voters down that etcd had no quorum.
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

    /// Classifies a gap between acknowledged writes during which there should have been a quorum.
    ///
    /// The promotion of the second voter raises the quorum from one to two, so a workflow may allow longer gaps near
    /// it.
    fn kind_outside_outages(&self, gap: &Gap) -> GapKind {
        let is_near_second_voter = self
            .second_voter_promotions
            .iter()
            .any(|promotion| is_near_promotion(gap.range, promotion));

        if self.judges_promotion_separately && is_near_second_voter {
            GapKind::AtSecondVoterPromotion
        } else {
            GapKind::Ordinary
        }
    }

    /// Returns the signs of a busy machine during the longest of these gaps between acknowledged writes. Returns
    /// `None` if there are no such signs, or if the gap needs no excuse.
    fn busy_signs_during_failing_gap(
        &self,
        gaps: &[Gap],
        bounds: Bounds<DurationSpec>,
    ) -> Option<Noise> {
        // The length of a gap is only known as a range, whose minimum is certain.
        let longest_gap = gaps.iter().max_by_key(|gap| gap.min_duration)?;

        // The gap only needs an excuse if it would fail on a quiet machine.
        let verdict = judge_duration(self.state, &bounds, longest_gap.duration(), Machine::Quiet);
        if verdict == Verdict::Fail {
            self.state
                .measurements
                .detect_busy_machine(longest_gap.range)
        } else {
            None
        }
    }

    /// Judges the longest of these gaps between acknowledged writes, unless there is nothing to measure.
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
            GapKind::Ordinary if self.outages == [self.range] => {
                self.judge_within_outage(bounds, machine)
            }
            _ => self.judge_longest_gap(kind, gaps, bounds, machine),
        }
    }

    /// A fault that may take the quorum away need not do so. If it has, the gap is no failure.
    fn judge_within_outage(&self, bounds: Bounds<DurationSpec>, machine: Machine) -> Conclusion {
        let gaps = self.etcd_gaps.as_deref().unwrap_or_default();
        let conclusion = self.judge_longest_gap(GapKind::Ordinary, gaps, bounds, machine);
        if conclusion.verdict == Verdict::Pass {
            return conclusion;
        }
        Conclusion::inconclusive(
            "the workflow intends an outage of the quorum in all this time; limit its gap with `whileDown`",
        )
    }

    /// Judges the bounds on the time without a quorum, if the workflow never kept enough voters down to lose it. That
    /// counts as a time of zero.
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
        // Nothing was timed, so it does not matter whether the machine was busy.
        let verdict = judge_duration(self.state, &bounds, no_gap, Machine::Quiet);
        Conclusion::new(verdict, "there always was a quorum")
            .with_sentence("etcd never lost its quorum")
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

        // Old writes are thinned out to save memory, so an even longer gap may be hidden among them.
        let at_most = longest_possible
            .max_duration()
            .max(self.longest_hidden_gap());
        let duration = DurationRange::new(longest_certain.min_duration, at_most);
        let verdict = judge_duration(self.state, &bounds, duration, machine);

        // The user is shown the gap that proves the failure, or else the one that may have been the longest.
        let shown_gap = if verdict == Verdict::Fail {
            longest_certain
        } else {
            longest_possible
        };
        let server = if kind == GapKind::ThroughApiServer {
            "the API server"
        } else {
            "etcd"
        };
        let sentence = format!(
            "{server} acknowledged no write for {}, until {}",
            human_duration(shown_gap.min_duration),
            self.state.format_time(shown_gap.range.end)
        );
        Conclusion::new(verdict, self.describe_gap(kind, shown_gap))
            .with_sentence(sentence)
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

    /// Describes a gap between acknowledged writes: `3.0s (2.0s to 3.0s) until TIME`. Its length is only known as a
    /// range, whose maximum stands first. For writes directly to etcd, adds what became of the clients' calls.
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
