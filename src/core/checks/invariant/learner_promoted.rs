//! kubeadm promotes its learner before it goes on. If it does not, the node's API server cannot start, and kubeadm waits for minutes.
//!
//! Reason: the join would hang until kubeadm's own timeouts end it.

use std::collections::BTreeMap;
use std::time::Duration;

use super::abandoned_learner::{AbandonedLearners, find_event_of_learner_in_sync};
use super::{
    IfWatched, InvariantInfo, Need, OnViolation, PassedChecks, Policy, Rule, RuleContext,
    RuleResult, Violation,
};
use joinder_model::event::upstream::kubeadm;
use joinder_model::event::{Event, EventRecord, FindingKind, MemberId, MemberMilestone, SpanKind};
use joinder_model::state::ClusterState;
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "`kubeadm join` does not go on while its learner is in sync and not promoted",
    requirement_if_watched: Some("no learner that is in sync is left unpromoted"),
    evidence: "kubeadm's output after it has added the member, the member list, and the Raft index of the learner and of the voters",
    tolerance: "5 s in which the learner is in sync; in a watched cluster, 30 s without a kubeadm on its node, and until the end",
    inconclusive_if: "a watched cluster ends with a learner; otherwise `truthful` reports a join whose member was not seen as a voter",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::StopTasks,
    needs: &[Need::AllSamples, Need::KubeadmEventsUnlessWatched],
    if_watched: IfWatched::ByDefault,
    follows_failed_join: true,
};

/// The samples show a promotion within this time, even on a busy machine.
const TOLERANCE: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct LearnerPromoted {
    /// The joins whose learners are not promoted yet, by node.
    unpromoted_joins: BTreeMap<String, JoinStage>,
    promoted_nodes: PassedChecks,
    abandoned: AbandonedLearners,
}

/// How far a node's kubeadm is.
enum JoinStage {
    /// It has added its member.
    MemberAdded,
    /// It has gone on to a phase that comes after the promotion of its learner.
    PastPromotion(WaitingLearner),
}

/// A learner whose kubeadm has gone on without promoting it.
struct WaitingLearner {
    /// The number of the event that shows that kubeadm has gone on.
    kubeadm_event: u64,
    /// Since when the learner has been ready for its promotion; `None` while it is not.
    in_sync_since: Option<Stamp>,
}

impl WaitingLearner {
    /// Checks a learner whose kubeadm has gone on to later phases without promoting it. Returns a violation once the
    /// learner has been in sync with the leader for `TOLERANCE` without a break.
    fn check_time_in_sync(&mut self, node: &str, state: &ClusterState) -> Result<(), Violation> {
        let Some(learner_event) = find_event_of_learner_in_sync(node, state) else {
            self.in_sync_since = None;
            return Ok(());
        };

        let in_sync_since = *self.in_sync_since.get_or_insert(state.now);
        let in_sync_for = state.now.since(in_sync_since);
        if in_sync_for < state.extend_for_slow_machine(TOLERANCE) {
            return Ok(());
        }

        let actual = format!(
            "kubeadm on {node} has gone on, \
             but its member has been a learner that is in sync for {}",
            human_duration(in_sync_for)
        );
        let began = TimeRange::new(in_sync_since, state.now);
        Err(Violation::new(actual, [self.kubeadm_event, learner_event], began).on_node(node))
    }
}

impl Rule for LearnerPromoted {
    /// Tracks each join from when kubeadm adds its learner until the learner is promoted or
    /// removed, or kubeadm fails. With each sample of etcd, checks that kubeadm has not gone on
    /// without promoting a learner that was ready.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        if let Some(watch) = &context.setup.watch {
            if matches!(record.event, Event::EtcdSampled { .. }) {
                self.abandoned.track(context.state);
            }
            if !watch.is_enforced {
                return Ok(());
            }
        }

        match &record.event {
            Event::KubeadmLine { node, line, .. } => {
                self.track_kubeadm_output(node, line, record.seq);
            }
            Event::KubeadmFinished { node, pid, .. }
                if !context.is_milestone_command(node, *pid) => {}
            Event::KubeadmFinished {
                node,
                exit_code: Some(0),
                ..
            } => self.mark_kubeadm_gone_on(node, record.seq),
            Event::KubeadmFinished { node, .. } => {
                self.unpromoted_joins.remove(node);
            }
            Event::MemberMilestone { id, milestone, .. } => {
                self.track_member(*id, *milestone, record.seq, context);
            }
            Event::EtcdSampled { .. } => self.check_waiting_learners(context.state)?,
            _ => {}
        }
        Ok(())
    }

    /// The invariant has held if at least one join's learner was seen to be promoted.
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        if context.setup.watch.is_some() {
            self.abandoned.final_result(context)
        } else if self.promoted_nodes.is_empty() {
            context.result_without_joins()
        } else {
            self.promoted_nodes.held_with_list_after("true of ")
        }
    }
}

impl LearnerPromoted {
    /// Updates how far a node's `kubeadm join` is, if this line of its output begins a new section of the join.
    /// kubeadm adds its etcd member as a learner, starts it, and must promote it to a voter before it goes on.
    fn track_kubeadm_output(&mut self, node: &str, line: &str, seq: u64) {
        let Some(begun_section) = kubeadm::span_begun_by(line) else {
            return;
        };

        match begun_section {
            // kubeadm has added its member to etcd, and now starts it.
            SpanKind::EtcdStart => {
                self.unpromoted_joins
                    .insert(node.to_owned(), JoinStage::MemberAdded);
            }
            // kubeadm should only get to these after it has promoted the member.
            SpanKind::EtcdPublish | SpanKind::KubeletCertificate | SpanKind::WaitForNodeReady => {
                self.mark_kubeadm_gone_on(node, seq);
            }
            _ => {}
        }
    }

    /// Notes that kubeadm on this node has gone past the point at which it promotes its learner, as
    /// the event with the number `kubeadm_event` shows. Does nothing unless kubeadm has added a
    /// learner that is not promoted yet.
    fn mark_kubeadm_gone_on(&mut self, node: &str, kubeadm_event: u64) {
        let Some(stage) = self.unpromoted_joins.get_mut(node) else {
            return;
        };
        if matches!(stage, JoinStage::MemberAdded) {
            *stage = JoinStage::PastPromotion(WaitingLearner {
                kubeadm_event,
                in_sync_since: None,
            });
        }
    }

    /// Updates the tracked joins when a learner appears in the member list (`Announced`), is promoted or is removed.
    /// A promotion counts as a passed check, with the event number `seq` as its evidence.
    fn track_member(
        &mut self,
        id: MemberId,
        milestone: MemberMilestone,
        seq: u64,
        context: &RuleContext,
    ) {
        let Some(member) = context.state.members.get(&id) else {
            return;
        };
        let Some(node) = &member.node else {
            return;
        };

        match milestone {
            // Normally a line of kubeadm's output starts the tracking. This covers a new kubeadm that words that line
            // differently.
            MemberMilestone::Announced if context.is_joining(node) => {
                self.unpromoted_joins
                    .entry(node.clone())
                    .or_insert(JoinStage::MemberAdded);
            }
            MemberMilestone::Promoted if self.unpromoted_joins.contains_key(node) => {
                self.unpromoted_joins.remove(node);
                self.promoted_nodes.add_with_evidence(node.clone(), [seq]);
            }
            MemberMilestone::Removed => {
                self.unpromoted_joins.remove(node);
            }
            _ => {}
        }
    }

    /// Returns a violation if some `kubeadm join` has gone on to its later phases without promoting
    /// its learner, although the learner has been in sync with the leader for longer than the
    /// tolerance.
    fn check_waiting_learners(&mut self, state: &ClusterState) -> Result<(), Violation> {
        for (node, stage) in &mut self.unpromoted_joins {
            if let JoinStage::PastPromotion(learner) = stage {
                learner.check_time_in_sync(node, state)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::Verdict;

    const ANNOUNCED: &str = "[etcd] Announced new etcd member joining to the existing etcd cluster";
    const NEXT_PHASE: &str =
        "[kubelet-check] Waiting for a healthy kubelet at http://127.0.0.1:10248/healthz";

    fn joining() -> EventFixture {
        EventFixture::new(2)
            .at_index(1, 100)
            .lists_voters(1, &[1])
            .starts_kubeadm(2, "join")
    }

    /// The second member is a learner with this Raft index for ten seconds.
    fn verdict(mut events: EventFixture, index: u64) -> Verdict {
        for _ in 0..10 {
            events = events
                .wait_ms(1_000)
                .at_index(2, index)
                .answers_as_learner(2)
                .lists_started_learners(1, &[1], &[2]);
        }
        events.verdict(Invariant::Promoted)
    }

    #[test]
    fn a_learner_in_sync_is_a_violation_once_kubeadm_has_gone_on() {
        let added = joining().prints_line(2, ANNOUNCED);
        assert_eq!(
            verdict(added.clone().prints_line(2, NEXT_PHASE), 95),
            Verdict::Fail
        );
        assert_eq!(
            verdict(added.clone().ends_kubeadm(2, Some(0), None), 95),
            Verdict::Fail
        );
        assert_eq!(
            verdict(added.clone().prints_line(2, NEXT_PHASE), 50),
            Verdict::NotApplicable,
            "it is not in sync"
        );
        assert_eq!(
            verdict(added.clone(), 95),
            Verdict::NotApplicable,
            "kubeadm is still trying"
        );
        assert_eq!(
            verdict(added.ends_kubeadm(2, Some(1), None), 95),
            Verdict::NotApplicable,
            "kubeadm has reported its failure"
        );
    }

    #[test]
    fn before_kubeadm_1_33_the_kubelet_comes_before_the_member() {
        assert_eq!(
            verdict(
                joining()
                    .prints_line(2, NEXT_PHASE)
                    .prints_line(2, ANNOUNCED),
                95
            ),
            Verdict::NotApplicable
        );
    }
}
