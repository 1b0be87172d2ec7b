//! All voters have the same member list, once a change has had time to reach them.
//!
//! Upstream: etcd-io/etcd#19557, #20995.

use std::time::Duration;

use super::member_answers::{contains_voter, describe_member_list, mention_disagreement};
use super::{
    IfWatched, InvariantInfo, Need, ONE_VOTER, OnViolation, Policy, Rule, RuleContext, RuleResult,
    Symptom, Violation,
};
use joinder_model::event::{Event, EventRecord, FindingKind, Harm, Member, MemberId};
use joinder_model::state::{ClusterState, StableValue};
use joinder_system::clock::human_duration;
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(2),
    requirement: "all voters hold the same member list within 3s of a change",
    evidence: "each voter's own list: IDs, names, peer URLs, learner flags",
    tolerance: "two lists differ for 3 s, in two samples each: a change spreads with the log, and on two busy cores that has taken more than 1 s",
    inconclusive_if: "a control-plane node joined, but no two voters returned their lists, and no declared disagreement explains that",
    advice: "compare `etcdctl member list` on these nodes, and change no member until they agree",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::StopTasksExceptInstaller,
    needs: &[Need::AllSamples, Need::OneCluster],
    if_watched: IfWatched::IfEnforced,
    follows_failed_join: false,
};

/// A change reaches a member with its next log entries, which took more than a second on a busy machine. After this time, at least two
/// samples of each list confirm the difference.
const TOLERANCE: Duration = Duration::from_secs(3);
/// Additional time after a fault or an outage of a member.
const SETTLE_TIME: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct MemberListsAgree {
    agreement_count: u64,
    last_agreement_evidence: Vec<u64>,
    longest_disagreement: Duration,
    max_answering_voters: usize,
    /// Whether a join has succeeded, so that there were two voters to ask.
    has_control_plane_joined: bool,
}

/// A voter that answers, with its member list.
struct Voter<'a> {
    node: &'a str,
    id: MemberId,
    list: &'a StableValue<Vec<Member>>,
}

impl Rule for MemberListsAgree {
    /// When a voter has been sampled, compares its member list with that of each other voter that
    /// answers. Also notes whether a second control plane has joined.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        if context.control_plane_joined_by(&record.event).is_some() {
            self.has_control_plane_joined = true;
        }
        let Event::EtcdSampled { node, .. } = &record.event else {
            return Ok(());
        };

        let voters = answering_voters(context.state);
        let Some(sampled) = voters.iter().find(|voter| voter.node == node) else {
            return Ok(());
        };
        // This is only for the text of the verdict.
        self.max_answering_voters = self.max_answering_voters.max(voters.len());

        // A removed member may not know that it was removed, so two lists must only agree if each has the other's
        // member as a voter.
        for other in &voters {
            if other.node != sampled.node && are_voters_in_each_others_lists(sampled, other) {
                self.compare_lists(sampled, other, context.state)?;
            }
        }
        Ok(())
    }

    /// The invariant has held if two voters returned the same member list at least once.
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        if self.agreement_count > 0 {
            let agreements = format!(
                "the same list {} times, on up to {} voters",
                self.agreement_count, self.max_answering_voters
            );
            let actual = mention_disagreement(agreements, self.longest_disagreement);
            return RuleResult::held(actual, self.last_agreement_evidence.clone());
        }
        let state = context.state;
        // No two lists ever agreed. After a successful join, there should have been two voters to compare.
        if self.has_control_plane_joined {
            return if is_disagreement_declared(state) {
                RuleResult::NotApplicable("no two lists agreed, which the workflow intends".into())
            } else {
                RuleResult::Inconclusive("no two voters returned their lists".into())
            };
        }

        match state.max_voters {
            0 => context.result_if_etcd_gave_no_evidence("no voter returned a list"),
            1 => RuleResult::NotApplicable(ONE_VOTER.into()),
            _ => RuleResult::NotApplicable("there were never two working voters".into()),
        }
    }
}

impl MemberListsAgree {
    /// Compares the member lists of two voters, and counts an agreement. A change takes time to
    /// reach all members, so different lists are only a violation if they have differed for a
    /// while, in several samples each, and nothing has disturbed etcd recently.
    fn compare_lists(
        &mut self,
        first: &Voter<'_>,
        second: &Voter<'_>,
        state: &ClusterState,
    ) -> Result<(), Violation> {
        let evidence = vec![first.list.seq, second.list.seq];
        if first.list.value == second.list.value {
            self.agreement_count += 1;
            self.last_agreement_evidence = evidence;
            return Ok(());
        }

        let lasted = time_both_were_reported(first.list, second.list);
        self.longest_disagreement = self.longest_disagreement.max(lasted);

        let is_too_long = lasted >= state.extend_for_slow_machine(TOLERANCE);
        let is_in_several_samples = first.list.sample_count > 1 && second.list.sample_count > 1;
        let is_etcd_undisturbed = state.is_steady_for(state.extend_for_election(SETTLE_TIME));
        if is_too_long && is_in_several_samples && is_etcd_undisturbed {
            let actual = format!(
                "for {}, the list of {} was {}, and that of {} was {}",
                human_duration(lasted),
                first.node,
                describe_member_list(&first.list.value),
                second.node,
                describe_member_list(&second.list.value)
            );
            let began = TimeRange::at(first.list.since.max(second.list.since));
            return Err(Violation::new(actual, evidence, began)
                .involving([&first.node, &second.node])
                .showing(Harm::MembersDisagree)
                .with_symptom(Symptom::Delay));
        }
        Ok(())
    }
}

/// Returns the voters that have answered recently, each with the member list that it reported.
fn answering_voters(state: &ClusterState) -> Vec<Voter<'_>> {
    state
        .voter_reports()
        .map(|report| Voter {
            node: report.node,
            id: report.status.value.id,
            list: report.list,
        })
        .collect()
}

/// Returns for how long two voters reported these lists at the same time.
fn time_both_were_reported(
    first: &StableValue<Vec<Member>>,
    second: &StableValue<Vec<Member>>,
) -> Duration {
    let start = first.since.max(second.since);
    let end = first.last_reported.min(second.last_reported);
    end.since(start)
}

/// Whether each of the two is a voter in the other's member list. Only then must their lists agree:
/// a removed member may not know that it was removed.
fn are_voters_in_each_others_lists(first: &Voter<'_>, second: &Voter<'_>) -> bool {
    contains_voter(&first.list.value, second.id) && contains_voter(&second.list.value, first.id)
}

/// Whether the workflow has declared a disagreement, and for so many voters that no two others are left to compare.
fn is_disagreement_declared(state: &ClusterState) -> bool {
    let may_disagree =
        |node: &String| (state.intents).covers(Harm::MembersDisagree, node, state.whole_case());
    let mut other_voters = state.voter_nodes();
    other_voters.retain(|node| !may_disagree(node));

    state.nodes.keys().any(may_disagree) && other_voters.len() < 2
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::{FaultStatus, Harm, Verdict};

    const INVARIANT: Invariant = Invariant::SameList;

    /// The second voter's list lacks the third one.
    fn second_list_differs(events: EventFixture) -> EventFixture {
        events
            .lists_voters(1, &[1, 2, 3])
            .lists_voters(2, &[1, 2])
            .lists_voters(3, &[1, 2, 3])
    }

    #[test]
    fn an_intended_disagreement_explains_that_no_lists_agreed() {
        for (harm, verdict) in [
            (Harm::MembersDisagree, Verdict::NotApplicable),
            (Harm::Crash, Verdict::Inconclusive),
        ] {
            let joins =
                |events: EventFixture| events.lists_voters(1, &[1, 2]).does_not_answer(2).joined(2);
            let events = EventFixture::new(2).declares(&[2], harm, joins);
            assert_eq!(events.verdict(INVARIANT), verdict);
        }
    }

    #[test]
    fn a_list_that_stays_different_breaks_it() {
        let events = EventFixture::three_voters().each_second(5, second_list_differs);

        let (verdict, actual) = events.judge(INVARIANT);
        assert_eq!(verdict, Verdict::Fail);
        assert_eq!(
            actual,
            "for 3.0s, the list of cp-2 was cp-1, cp-2, and that of cp-1 was cp-1, cp-2, cp-3"
        );
    }

    #[test]
    fn a_list_may_be_late() {
        let mut late = EventFixture::three_voters();
        for _ in 0..3 {
            late = late
                .wait_ms(900)
                .lists_voters(1, &[1, 2])
                .lists_voters(2, &[1, 2, 3]);
        }
        let late = late.wait_ms(100).lists_voters(2, &[1, 2]);
        let (verdict, actual) = late.judge(INVARIANT);
        assert_eq!(
            (verdict, actual.contains("apart for 1.8s")),
            (Verdict::Pass, true),
            "{actual}"
        );
    }

    #[test]
    fn the_list_of_a_removed_member_does_not_count() {
        let removed = EventFixture::three_voters().each_second(6, |events| {
            events
                .lists_voters(1, &[1, 2])
                .lists_voters(2, &[1, 2])
                .lists_voters(3, &[1, 2, 3])
        });
        assert_eq!(removed.verdict(INVARIANT), Verdict::Pass);
    }

    #[test]
    fn lists_may_differ_during_a_fault_and_shortly_after_it() {
        let healed = EventFixture::three_voters()
            .fault(FaultStatus::Confirmed {
                proof: "12 packets".into(),
            })
            .each_second(20, second_list_differs)
            .fault(FaultStatus::Healed);

        let caught_up = healed
            .clone()
            .each_second(4, second_list_differs)
            .lists_voters(2, &[1, 2, 3]);
        assert_eq!(caught_up.verdict(INVARIANT), Verdict::Pass);

        let still_different = healed.each_second(6, second_list_differs);
        assert_eq!(still_different.verdict(INVARIANT), Verdict::Fail);
    }

    #[test]
    fn is_not_applicable_to_a_single_voter() {
        let events = EventFixture::new(1).lists_voters(1, &[1]);
        assert_eq!(events.verdict(INVARIANT), Verdict::NotApplicable);
    }
}
