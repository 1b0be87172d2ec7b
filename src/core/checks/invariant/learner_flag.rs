//! A member and the other members' list agree on whether it is a learner.
//!
//! Upstream: etcd-io/etcd#19557.

use std::collections::BTreeMap;
use std::time::Duration;

use super::member_answers::mention_disagreement;
use super::{
    IfWatched, InvariantInfo, Need, OnViolation, Policy, Rule, RuleContext, RuleResult, Symptom,
    Violation,
};
use joinder_model::event::{EtcdSample, Event, EventRecord, FindingKind, Harm};
use joinder_model::state::ClusterState;
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(5),
    requirement: "the member list and the member itself agree within 5s on whether it is a learner",
    evidence: "each member's status, and the list that changed last",
    tolerance: "5 s: a new voter responds as a learner until it has applied its promotion",
    inconclusive_if: "no member responded while it was in a member list",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::StopTasks,
    needs: &[Need::AllSamples],
    if_watched: IfWatched::IfEnforced,
    follows_failed_join: false,
};

/// A new voter answers as a learner until it has applied its promotion.
const TOLERANCE: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct LearnerFlag {
    /// The members that currently disagree with the list, by node.
    disagreements: BTreeMap<String, Disagreement>,
    longest_disagreement: Duration,
    agreement_count: u64,
    last_agreement_seq: u64,
}

#[derive(Clone, Copy)]
struct Disagreement {
    since: Stamp,
    /// The time from `since` to the latest sample.
    lasted: Duration,
    sample_count: u32,
}

impl Disagreement {
    /// Whether several samples have shown this disagreement, for longer than a new voter needs to apply its
    /// promotion. A fault can delay the promotion, so no disagreement is too long shortly after a fault.
    fn is_too_long(self, state: &ClusterState) -> bool {
        let tolerance = state.extend_for_slow_machine(TOLERANCE);
        self.lasted >= tolerance
            && self.sample_count > 1
            && state.is_steady_for(state.extend_for_election(TOLERANCE))
    }
}

/// Whether a member is a learner, according to itself and to the latest list.
struct LearnerFlags {
    in_status: bool,
    in_list: bool,
    list_seq: u64,
}

impl LearnerFlags {
    /// Reads whether the sampled member is a learner according to its own status, and according to
    /// the latest member list. `None` if the member has not answered, or the list does not contain
    /// it.
    fn read(sample: &EtcdSample, state: &ClusterState) -> Option<Self> {
        let status = sample.status.as_ref()?;
        let list = state.last_changed_member_list()?;
        let member = list.value.iter().find(|member| member.id == status.id)?;
        Some(Self {
            in_status: status.is_learner,
            in_list: member.is_learner,
            list_seq: list.seq,
        })
    }
}

impl Rule for LearnerFlag {
    /// For each sample of a member, compares whether it calls itself a learner with what the member
    /// list says. A disagreement that lasts too long is a violation.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let Event::EtcdSampled { node, sample } = &record.event else {
            return Ok(());
        };
        let Some(flags) = LearnerFlags::read(sample, context.state) else {
            self.disagreements.remove(node);
            return Ok(());
        };

        if flags.in_status == flags.in_list {
            self.agreement_count += 1;
            self.last_agreement_seq = record.seq;
            self.disagreements.remove(node);
            return Ok(());
        }

        let disagreement = self.record_disagreement(node, sample.observed_at);
        if disagreement.is_too_long(context.state) {
            let actual = format!(
                "for {} {node} reports that it is {}, but the list says {}",
                human_duration(disagreement.lasted),
                describe_role(flags.in_status),
                describe_role(flags.in_list)
            );
            let began = TimeRange::new(disagreement.since, sample.observed_at);
            return Err(Violation::new(actual, [record.seq, flags.list_seq], began)
                .involving([node])
                .showing(Harm::Lag)
                .with_symptom(Symptom::Delay));
        }
        Ok(())
    }

    /// The invariant has held if a member and the member list agreed at least once on whether it is a learner. They
    /// can only be compared while the member answers and is in the list.
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        if self.agreement_count == 0 {
            return context
                .result_if_etcd_gave_no_evidence("no member answered while a list held it");
        }

        let agreements = format!("agreed {} times", self.agreement_count);
        let actual = mention_disagreement(agreements, self.longest_disagreement);
        RuleResult::held(actual, [self.last_agreement_seq])
    }
}

impl LearnerFlag {
    /// Records one more sample in which the node's member disagrees with the member list, and returns the
    /// disagreement so far.
    fn record_disagreement(&mut self, node: &str, sampled_at: Stamp) -> Disagreement {
        let disagreement = self
            .disagreements
            .entry(node.to_owned())
            .or_insert(Disagreement {
                since: sampled_at,
                lasted: Duration::ZERO,
                sample_count: 0,
            });
        disagreement.sample_count += 1;
        disagreement.lasted = sampled_at.since(disagreement.since);

        self.longest_disagreement = self.longest_disagreement.max(disagreement.lasted);
        *disagreement
    }
}

fn describe_role(is_learner: bool) -> &'static str {
    if is_learner { "a learner" } else { "a voter" }
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::Verdict;

    const INVARIANT: Invariant = Invariant::LearnerFlag;

    #[test]
    fn a_voter_may_answer_as_a_learner_only_for_a_while() {
        let mut events = EventFixture::three_voters();
        for _ in 0..5 {
            events = events
                .lists_voters(1, &[1, 2, 3])
                .answers_as_learner(3)
                .wait_ms(980);
        }
        let late = events
            .clone()
            .lists_voters(3, &[1, 2, 3])
            .lists_voters(1, &[1, 2, 3]);
        let (verdict, actual) = late.judge(INVARIANT);
        assert_eq!(
            (verdict, actual.ends_with("apart for 3.9s at the longest")),
            (Verdict::Pass, true),
            "{actual}"
        );
        let (verdict, actual) = events
            .lists_voters(1, &[1, 2, 3])
            .wait_ms(200)
            .answers_as_learner(3)
            .judge(INVARIANT);
        assert_eq!(
            (verdict, actual.as_str()),
            (
                Verdict::Fail,
                "for 5.1s cp-3 reports that it is a learner, but the list says a voter"
            )
        );
    }
}
