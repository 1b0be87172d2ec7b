//! kubeadm adds a member as a learner. A new voter counts for the quorum before it runs, and a cluster of one stops until it does.
//!
//! Upstream: kubernetes/enhancements#3614.

use std::collections::BTreeMap;

use super::watched_cluster::FIRST_MINOR_WITH_ONLY_LEARNERS;
use super::{
    IfWatched, InvariantInfo, Need, OnViolation, PassedChecks, Policy, Rule, RuleContext,
    RuleResult, Violation,
};
use joinder_model::event::{Event, EventRecord, FindingKind, MemberId, MemberMilestone};
use joinder_model::state::{ClusterState, MemberHistory, NodeState};
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a member that `kubeadm join` adds is a learner before it votes",
    evidence: "the first list that holds the member",
    tolerance: "the feature gate `EtcdLearnerMode: false` of kubeadm 1.30 and 1.31; a member that was there before the join",
    inconclusive_if: "a join succeeded, and its member was not seen before it had started and voted",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::StopTasks,
    needs: &[Need::KubeadmEvents],
    if_watched: IfWatched::ByDefault,
    follows_failed_join: false,
};

#[derive(Default)]
pub(super) struct LearnerFirst {
    /// How the member was first listed that each running join has added, by node.
    added_members: BTreeMap<String, FirstListing>,
    correct_nodes: PassedChecks,
    /// A node that joined, and whose member was sampled too late or never.
    unobserved_node: Option<String>,
}

enum FirstListing {
    Learner {
        seq: u64,
    },
    /// It may have been a learner between two samples.
    StartedVoter,
}

impl Rule for LearnerFirst {
    /// Checks that the member of a joining node is not a voter before it has started. For each successful join, also
    /// records whether its member was seen as a learner.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        if !context.setup.adds_learners {
            return Ok(());
        }

        if let Some(node) = context.control_plane_joined_by(&record.event) {
            self.record_finished_join(node, context);
        }
        if let Event::MemberMilestone { id, milestone, .. } = &record.event {
            self.check_first_listing(*id, *milestone, record.seq, context)?;
        }
        Ok(())
    }

    /// The invariant has held if each member that a join added was first seen as a learner. It is inconclusive if one
    /// was sampled too late to tell. A violation is already reported by `check_event`.
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        if !context.setup.adds_learners && context.setup.watch.is_some() {
            RuleResult::NotApplicable(format!(
                "a kubeadm before 1.{FIRST_MINOR_WITH_ONLY_LEARNERS} may add voters"
            ))
        } else if !context.setup.adds_learners {
            RuleResult::NotApplicable("the feature gate EtcdLearnerMode is off".into())
        } else if let Some(node) = &self.unobserved_node {
            RuleResult::Inconclusive(format!(
                "the member of {node} was not seen before it had started and voted"
            ))
        } else if self.correct_nodes.is_empty() {
            context.result_without_joins()
        } else {
            self.correct_nodes.held_with_list_after("true of ")
        }
    }
}

impl LearnerFirst {
    /// Notes how the member of a joining node first appears in the member list: as a learner (the milestone
    /// `Announced`) or as a voter (`Founded`). Returns a violation if it was certainly added as a voter.
    fn check_first_listing(
        &mut self,
        id: MemberId,
        milestone: MemberMilestone,
        milestone_seq: u64,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let Some(member) = context.state.members.get(&id) else {
            return Ok(());
        };
        let Some(node) = member.node.as_deref() else {
            return Ok(());
        };
        let node_state = context.state.nodes.get(node);
        if !node_state.is_some_and(NodeState::may_be_joining) {
            return Ok(());
        }

        let has_started = member.has_reached(MemberMilestone::Started);
        let listing = match milestone {
            MemberMilestone::Announced => FirstListing::Learner { seq: milestone_seq },
            // An unrecorded join may be older than the first sample.
            MemberMilestone::Founded if has_started && !context.is_joining(node) => return Ok(()),
            // A running voter may have been a learner between two samples.
            MemberMilestone::Founded if has_started => FirstListing::StartedVoter,
            // etcd only promotes a running learner, so a voter that has not started was never a learner.
            MemberMilestone::Founded => {
                let list_seq = first_listing_as_voter(member).unwrap_or(milestone_seq);
                let actual = format!("member {id} of {node} is a voter before it has started");
                return Err(
                    Violation::new(actual, [list_seq], TimeRange::at(context.state.now))
                        .on_node(node),
                );
            }
            _ => return Ok(()),
        };
        self.added_members.insert(node.to_owned(), listing);
        // A join that is not recorded, or runs in phases, has no event for its end.
        if context.setup.watch.is_some() {
            self.record_finished_join(node, context);
        }
        Ok(())
    }

    /// Notes, after a successful join, whether the member that it has added was first seen as a
    /// learner. If the samples only show it as a running voter, or not at all, they may have missed
    /// its time as a learner, so the node counts as unobserved.
    fn record_finished_join(&mut self, node: &str, context: &RuleContext) {
        match self.added_members.remove(node) {
            Some(FirstListing::Learner { seq }) => {
                self.correct_nodes.add_with_evidence(node.to_owned(), [seq]);
            }
            // The join had no member to add: the node has one from an earlier join, or from the workflow itself.
            None if has_member(node, context.state) => {}
            Some(FirstListing::StartedVoter) | None => self.unobserved_node = Some(node.to_owned()),
        }
    }
}

/// Returns the number of the event whose member list first had this member, if it was a voter there.
fn first_listing_as_voter(member: &MemberHistory) -> Option<u64> {
    let first_sample = member.observation_of(MemberMilestone::Founded)?;
    Some(first_sample.seq)
}

/// Whether an etcd member was seen on this node, and has not been removed.
fn has_member(node: &str, state: &ClusterState) -> bool {
    let Some(milestones) = state.milestones_on_node(node) else {
        return false;
    };
    !milestones.contains_key(&MemberMilestone::Removed)
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::{MemberMilestone, Verdict};

    fn joining() -> EventFixture {
        EventFixture::new(2)
            .lists_voters(1, &[1])
            .does_not_answer(2)
            .starts_kubeadm(2, "join")
    }

    fn verdict(events: EventFixture) -> Verdict {
        events.verdict(Invariant::LearnerFirst)
    }

    #[test]
    fn a_voter_that_has_not_started_was_never_a_learner() {
        assert_eq!(
            verdict(
                joining()
                    .lists_nameless_voter(1, 2)
                    .reaches_without_name(2, MemberMilestone::Founded)
            ),
            Verdict::Fail
        );
        assert_eq!(
            verdict(
                joining()
                    .lists_new_learner(1, 2)
                    .reaches_without_name(2, MemberMilestone::Announced)
                    .lists_voters(1, &[1, 2])
                    .joined(2)
            ),
            Verdict::Pass
        );
    }

    #[test]
    fn a_member_that_was_seen_too_late_or_never_is_inconclusive() {
        assert_eq!(
            verdict(
                joining()
                    .lists_voters(1, &[1, 2])
                    .reaches(2, MemberMilestone::Founded)
                    .joined(2)
            ),
            Verdict::Inconclusive
        );
        assert_eq!(verdict(joining().joined(2)), Verdict::Inconclusive);
    }

    #[test]
    fn a_voter_that_was_there_before_the_join_is_not_kubeadms() {
        let before = EventFixture::new(2)
            .lists_voters(1, &[1])
            .does_not_answer(2)
            .lists_nameless_voter(1, 2)
            .reaches_without_name(2, MemberMilestone::Founded);
        assert_eq!(
            verdict(
                before
                    .starts_kubeadm(2, "join")
                    .lists_voters(1, &[1, 2])
                    .joined(2)
            ),
            Verdict::NotApplicable
        );
    }
}
