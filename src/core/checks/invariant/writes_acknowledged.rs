//! While there is a quorum, writes are acknowledged. Judged by joinder's own clients, so it cannot be observed without `load`.
//!
//! Reason: with two voters instead of one, every write needs both.

use std::time::Duration;

use super::member_answers::contains_voter;
use super::{
    IfWatched, InvariantInfo, LOAD_IS_OFF, Need, OnViolation, Policy, Rule, RuleContext,
    RuleResult, Symptom, Violation,
};
use joinder_model::event::upstream::etcd::quorum;
use joinder_model::event::{
    CallKind, CallOutcome, ClientCall, Event, EventRecord, FindingKind, Harm, Server,
};
use joinder_model::state::ClusterState;
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(6),
    requirement: "with a quorum, a write is acknowledged at least every 5s; every 10s while the second voter joins",
    evidence: "calls of joinder's own clients, and the members' statuses",
    tolerance: "counted from the latest of: the first write that waits, the last acknowledgement, 5 s after a member came or went, or an intended `lag`",
    inconclusive_if: "the clients ran, and no write was acknowledged, or the writer of a voter was silent",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Unavailability,
    on_violation: OnViolation::StopTasks,
    needs: &[Need::AllSamples, Need::OneCluster, Need::Clients],
    if_watched: IfWatched::IfEnforced,
    follows_failed_join: false,
};

/// Maximum time without an acknowledgement from any voter: an unexpected election takes one to two seconds.
const MAX_GAP: Duration = Duration::from_secs(5);
/// The same while the second voter joins: after its promotion, every write needs it.
const MAX_GAP_AT_SECOND_VOTER: Duration = Duration::from_secs(10);
/// Additional time for an election after an outage of a member or a fault.
const SETTLE_TIME: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct WritesAcknowledged {
    last_acknowledgement: Option<Acknowledgement>,
    /// When the first write since the last acknowledgement was sent.
    first_attempt: Option<Stamp>,
    last_without_quorum: Option<Stamp>,
    voter_count: usize,
    second_voter_promoted: Option<Stamp>,
    acknowledged_count: u64,
    longest_gap: Duration,
    longest_gap_evidence: Vec<u64>,
}

#[derive(Clone, Copy)]
struct Acknowledgement {
    time: Stamp,
    seq: u64,
}

impl Rule for WritesAcknowledged {
    /// Tracks from the samples of etcd whether there is a quorum. After each write of joinder's test clients, checks
    /// that etcd has not gone too long without acknowledging one.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        match &record.event {
            Event::EtcdSampled { .. } => self.track_quorum(context.state),
            Event::ClientCallFinished { call } if call.kind == CallKind::Write => {
                self.check_write(call, record.seq, context.state)?;
            }
            _ => {}
        }
        Ok(())
    }

    /// The invariant has held if etcd acknowledged any write of joinder's test clients. It is not
    /// applicable if the workflow has turned them off (`load`).
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        let state = context.state;
        if let Some(silence) = state.find_silent_client(CallKind::Write, state.whole_case()) {
            return RuleResult::Inconclusive(silence.describe(state));
        }

        if self.acknowledged_count > 0 {
            let final_gap = match state.write_gaps(Server::Etcd).and_then(|gaps| gaps.endless) {
                Some(gap) => format!(
                    " while there was a quorum, and no write in the last {}",
                    human_duration(gap.duration())
                ),
                None => String::new(),
            };
            let actual = format!(
                "{} writes, at most {} between two{final_gap}",
                self.acknowledged_count,
                human_duration(self.longest_gap)
            );
            RuleResult::held(actual, self.longest_gap_evidence.clone())
        } else if context.setup.has_load {
            context.result_if_etcd_gave_no_evidence("no client's write was acknowledged")
        } else {
            RuleResult::Unchecked(LOAD_IS_OFF.into())
        }
    }
}

impl WritesAcknowledged {
    /// Notes the current time if too few voters answer for a quorum, or if the cluster has just
    /// grown from one voter to two. Both excuse a gap between acknowledged writes.
    fn track_quorum(&mut self, state: &ClusterState) {
        let Some(list) = state.last_changed_member_list() else {
            // Without a member list, no quorum is known.
            self.last_without_quorum = Some(state.now);
            return;
        };

        let voter_count = list
            .value
            .iter()
            .filter(|member| !member.is_learner)
            .count();
        // From now on, every write needs the new voter too.
        if self.voter_count == 1 && voter_count == 2 {
            self.second_voter_promoted = Some(state.now);
        }
        self.voter_count = voter_count;

        // A removed member may still call itself a voter, so only those in the list count.
        let answering_voters = state
            .voter_reports()
            .filter(|voter| contains_voter(&list.value, voter.status.value.id))
            .filter(|voter| state.is_answering(voter.node) && !state.is_kept_down(voter.node));
        if answering_voters.count() < quorum(voter_count) {
            self.last_without_quorum = Some(state.now);
        }
    }

    /// Returns a violation if, when this write of a test client finished, etcd had acknowledged no write for too
    /// long. `seq` is the number of the write's event.
    fn check_write(
        &mut self,
        write: &ClientCall,
        seq: u64,
        state: &ClusterState,
    ) -> Result<(), Violation> {
        // Admission comes before etcd, so only a refusal by etcd shows that it works.
        if write.denial().is_some() && write.is_through_api_server() {
            return Ok(());
        }

        // The gap begins with the first write that was sent after the last acknowledgement, or later if etcd had an
        // excuse.
        let first_attempt = self.note_attempt_and_get_earliest(write.began);
        let gap = TimeRange::new(self.start_of_gap(first_attempt, state), write.ended);
        let evidence = match self.last_acknowledgement {
            Some(last) => vec![last.seq, seq],
            None => vec![seq],
        };

        if write.is_answered() {
            self.acknowledged_count += u64::from(write.outcome == CallOutcome::Ok);
            self.record_acknowledgement(write.ended, seq);
        }

        if gap.duration() > self.allowed_duration_of(gap, state) {
            let actual = format!(
                "no write was acknowledged for {}, with {} voters",
                human_duration(gap.duration()),
                self.voter_count
            );
            return Err(Violation::new(actual, evidence, gap)
                .showing_on(Harm::Lag, state.voter_nodes())
                .with_symptom(Symptom::Delay));
        }
        if gap.duration() > self.longest_gap {
            self.longest_gap = gap.duration();
            self.longest_gap_evidence = evidence;
        }
        Ok(())
    }

    /// Records when a write was sent, and returns the earliest such time since the last acknowledgement. Several
    /// writes can be in flight, and their results can arrive out of order.
    fn note_attempt_and_get_earliest(&mut self, sent: Stamp) -> Stamp {
        let first_attempt = match self.first_attempt {
            Some(other_attempt) => other_attempt.min(sent),
            None => sent,
        };
        self.first_attempt = Some(first_attempt);
        first_attempt
    }

    fn record_acknowledgement(&mut self, time: Stamp, seq: u64) {
        self.last_acknowledgement = Some(Acknowledgement { time, seq });
        self.first_attempt = None;
    }

    /// Returns the time from which etcd is to blame for acknowledging no write. `first_attempt` is the earliest
    /// start among the writes that have finished since the last acknowledgement.
    fn start_of_gap(&self, first_attempt: Stamp, state: &ClusterState) -> Stamp {
        let mut start = first_attempt;
        // Writes overlap, so that write may have been sent before the last acknowledgement arrived.
        if let Some(acknowledgement) = self.last_acknowledgement {
            start = start.max(acknowledgement.time);
        }

        // After a fault or a stopped member, etcd may need some time for an election.
        if let Some(disturbed) = state.steady_since() {
            start = start.max(disturbed.after(state.extend_for_election(SETTLE_TIME)));
        }

        // Without a quorum, etcd cannot acknowledge anything.
        if let Some(without_quorum) = self.last_without_quorum {
            start = start.max(without_quorum);
        }
        start
    }

    /// Returns how long this gap between acknowledged writes may be. The limit is higher if the
    /// second voter was promoted during the gap or shortly before it, because from then on every
    /// write needs both members.
    fn allowed_duration_of(&self, gap: TimeRange, state: &ClusterState) -> Duration {
        let limit = if self.is_near_promotion_of_second_voter(gap, state) {
            MAX_GAP_AT_SECOND_VOTER
        } else {
            MAX_GAP
        };
        state.extend_for_election(limit)
    }

    /// Whether the second voter was promoted during the gap, or at most `SETTLE_TIME` before it.
    fn is_near_promotion_of_second_voter(&self, gap: TimeRange, state: &ClusterState) -> bool {
        let Some(promoted) = self.second_voter_promoted else {
            return false;
        };
        let time_until_gap = gap.start.since(promoted);
        promoted <= gap.end && time_until_gap <= state.extend_for_slow_machine(SETTLE_TIME)
    }
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::Verdict;

    const INVARIANT: Invariant = Invariant::WriteGap;

    /// All three voters answer, but a write that was sent a second ago is not acknowledged.
    fn write_fails(events: EventFixture) -> EventFixture {
        events.all_list_three_voters().unanswered_write(1_000)
    }

    #[test]
    fn writes_that_nobody_acknowledges_break_it() {
        let events = EventFixture::three_voters().acknowledged_write(10);
        let (verdict, actual) = events
            .clone()
            .each_second(4, write_fails)
            .acknowledged_write(900)
            .judge(INVARIANT);
        assert_eq!(
            (verdict, actual.as_str()),
            (Verdict::Pass, "2 writes, at most 4.0s between two")
        );
        let (verdict, actual) = events.each_second(6, write_fails).judge(INVARIANT);
        assert_eq!(
            (verdict, actual.as_str()),
            (
                Verdict::Fail,
                "no write was acknowledged for 6.0s, with 3 voters"
            )
        );
    }

    #[test]
    fn a_paused_load_a_lost_quorum_and_no_writes_do_not_break_it() {
        let paused = EventFixture::three_voters()
            .acknowledged_write(10)
            .sample_for(60)
            .acknowledged_write(10);
        assert_eq!(paused.verdict(INVARIANT), Verdict::Inconclusive);
        let mut lost = EventFixture::three_voters()
            .acknowledged_write(10)
            .does_not_answer(2)
            .does_not_answer(3);
        for _ in 0..20 {
            lost = lost
                .repeat_samples(1)
                .unanswered_write_to(1, 1_000)
                .unanswered_write_to(2, 1_000)
                .unanswered_write_to(3, 1_000);
        }
        let (verdict, actual) = lost.judge(INVARIANT);
        assert_eq!(verdict, Verdict::Pass);
        assert!(actual.ends_with("no write in the last 20.0s"), "{actual}");
        assert_eq!(
            EventFixture::three_voters()
                .initialized()
                .verdict(INVARIANT),
            Verdict::Inconclusive
        );
    }

    #[test]
    fn the_second_voter_has_a_separate_bound() {
        let promoted = EventFixture::new(2)
            .lists_voters(1, &[1])
            .acknowledged_write(10)
            .lists_voters(2, &[1, 2])
            .lists_voters(1, &[1, 2]);

        for (seconds, verdict) in [(9, Verdict::Pass), (12, Verdict::Fail)] {
            let events = promoted.clone().each_second(seconds, |events| {
                events
                    .lists_voters(1, &[1, 2])
                    .lists_voters(2, &[1, 2])
                    .unanswered_write(1_000)
            });
            assert_eq!(events.verdict(INVARIANT), verdict, "{seconds} s");
        }
    }
}
