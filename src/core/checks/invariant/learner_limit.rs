//! No more learners than etcd allows. etcd enforces this itself; the useful part is how long each learner held the slot.

use std::collections::BTreeMap;

use super::member_answers::describe_member_list;
use super::{
    IfWatched, InvariantInfo, Need, OnViolation, PassedChecks, Policy, Rule, RuleContext,
    RuleResult, Violation,
};
use joinder_model::event::{
    Event, EventRecord, FindingKind, Member, MemberId, MemberMilestone, Notice,
};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(4),
    requirement: "never more learners than etcd's `max-learners` (default: 1)",
    evidence: "each voter's list",
    inconclusive_if: "no voter returned a list",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::StopTasks,
    needs: &[Need::AllSamples],
    if_watched: IfWatched::IfEnforced,
    follows_failed_join: false,
};

#[derive(Default)]
pub(super) struct LearnerLimit {
    has_list: bool,
    /// The highest in any manifest. The plan does not know how commands configure etcd.
    limit_of_watched_cluster: usize,
    learner_since: BTreeMap<MemberId, Stamp>,
    /// Who held the learner slot, and for how long.
    former_learners: PassedChecks,
}

impl Rule for LearnerLimit {
    /// Checks that no member list has more learners than etcd allows. For the text of the verdict,
    /// also measures for how long each member was a learner.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        match &record.event {
            // `Announced` is the first appearance of a learner in the member list.
            Event::MemberMilestone {
                milestone: MemberMilestone::Announced,
                id,
                observed_at,
                ..
            } => {
                self.learner_since.insert(*id, *observed_at);
            }
            Event::MemberMilestone {
                milestone: MemberMilestone::Promoted | MemberMilestone::Removed,
                id,
                name,
                observed_at,
            } => self.record_time_as_learner(*id, name, *observed_at, record.seq),
            Event::Noticed {
                notice:
                    Notice::InitialCluster {
                        max_learners: Some(limit),
                        ..
                    },
                ..
            } if context.setup.watch.is_some() => {
                self.limit_of_watched_cluster = self.limit_of_watched_cluster.max(*limit);
            }
            Event::EtcdSampled { node, sample } => {
                if let Some(members) = &sample.members {
                    self.has_list = true;
                    let limit = context
                        .setup
                        .max_learners
                        .max(self.limit_of_watched_cluster);
                    check_learner_count(node, members, record, limit)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// The invariant has held if any member list was seen. The text says for how long each member was a learner. By
    /// default, etcd allows only one at a time, which the text calls "the slot".
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        if !self.has_list {
            context.result_if_etcd_gave_no_evidence("no voter returned a list")
        } else if self.former_learners.is_empty() {
            // No learner was promoted or removed, so there are no events to name as evidence.
            RuleResult::held("nobody learned", [])
        } else {
            self.former_learners
                .held_with_list_after("the slot was held by ")
        }
    }
}

impl LearnerLimit {
    /// Notes for how long a member was a learner, now that it was promoted or removed at `time`.
    /// `seq` is the number of that event. Does nothing if the member was not a learner.
    fn record_time_as_learner(&mut self, id: MemberId, name: &str, time: Stamp, seq: u64) {
        let Some(since) = self.learner_since.remove(&id) else {
            return;
        };

        let time_as_learner = human_duration(time.since(since));
        // A member has no name until it has started.
        let description = if name.is_empty() {
            format!("member {id} {time_as_learner}")
        } else {
            format!("{name} {time_as_learner}")
        };
        self.former_learners.add_with_evidence(description, [seq]);
    }
}

/// Returns a violation if the member list that a node has reported in `record` has more learners than etcd allows.
fn check_learner_count(
    node: &str,
    members: &[Member],
    record: &EventRecord,
    limit: usize,
) -> Result<(), Violation> {
    let learners = members.iter().filter(|member| member.is_learner).count();
    if learners <= limit {
        return Ok(());
    }

    let actual = format!(
        "{learners} learners in the list of {node}: {}",
        describe_member_list(members)
    );
    Err(Violation::new(actual, [record.seq], TimeRange::at(record.time)).involving([node]))
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::{MemberMilestone, Verdict};

    const INVARIANT: Invariant = Invariant::LearnerLimit;

    #[test]
    fn two_learners_break_it_and_one_after_the_other_does_not() {
        let promoted = EventFixture::new(3)
            .lists_new_learner(1, 2)
            .reaches(2, MemberMilestone::Announced)
            .wait_ms(3_000)
            .lists_voters(1, &[1, 2])
            .reaches(2, MemberMilestone::Promoted);
        let (verdict, actual) = promoted
            .clone()
            .lists_new_learner(1, 3)
            .reaches(3, MemberMilestone::Announced)
            .judge(INVARIANT);
        assert_eq!(
            (verdict, actual.as_str()),
            (Verdict::Pass, "the slot was held by cp-2 3.0s")
        );
        let (verdict, actual) = promoted.lists_new_learners(1, &[2, 3]).judge(INVARIANT);
        assert_eq!(
            (verdict, actual.as_str()),
            (
                Verdict::Fail,
                "2 learners in the list of cp-1: cp-1, 2 (learner), 3 (learner)"
            )
        );
        assert_eq!(
            EventFixture::new(1).initialized().verdict(INVARIANT),
            Verdict::Inconclusive
        );

        let two_learners = EventFixture::new(4).lists_new_learners(1, &[2, 3]);
        assert_eq!(
            two_learners.clone().judge_with_max_learners(INVARIANT, 2).0,
            Verdict::Pass,
            "etcd is configured for two"
        );
        assert_eq!(
            two_learners
                .lists_new_learners(1, &[2, 3, 4])
                .judge_with_max_learners(INVARIANT, 2)
                .0,
            Verdict::Fail
        );
    }
}
