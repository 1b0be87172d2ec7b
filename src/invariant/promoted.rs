//! kubeadm promotes its learner before it goes on. If it does not, the node's API server cannot start, and kubeadm waits for minutes.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Examples, InvariantInfo, Rule, RuleContext, RuleResult, Violation};
use crate::event::upstream::{etcd, kubeadm};
use crate::event::{Event, EventRecord, MemberId, MemberMilestone, SpanKind};
use crate::state::ClusterState;
use crate::sys::clock::{Stamp, human_duration};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    title: "promoted",
    requirement: "`kubeadm join` does not go on while its learner is in sync and not promoted",
    evidence: "kubeadm's output after it has added the member, the member list, and the Raft index of the learner and of the voters",
    tolerance: "5 s in which the learner is in sync",
    inconclusive_if: "never: `truthful` reports a join whose member was not seen as a voter",
    origin: "the join would hang until kubeadm's own timeouts end it",
    excused_by_known_join_failure: true,
    ..InvariantInfo::DEFAULTS
};

/// The samples show a promotion within this time, even on a busy machine.
const TOLERANCE: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Promoted {
    /// The joins whose learners are not promoted yet, by node.
    joins: BTreeMap<String, JoinStage>,
    promoted_nodes: Examples,
}

/// How far a node's kubeadm is.
enum JoinStage {
    /// It has added its member.
    Added,
    /// It has gone on to what follows the promotion, as the event `seq` shows.
    WentOn {
        seq: u64,
        in_sync_since: Option<Stamp>,
    },
}

impl Rule for Promoted {
    fn apply(&mut self, entry: &EventRecord, context: &RuleContext) -> Result<(), Violation> {
        match &entry.event {
            Event::KubeadmLine { node, line, .. } => self.follow_output(node, line, entry.seq),
            Event::KubeadmFinished {
                node,
                exit_code: Some(0),
                ..
            } => self.mark_as_gone_on(node, entry.seq),
            Event::KubeadmFinished { node, .. } => {
                self.joins.remove(node);
            }
            Event::MemberMilestone {
                id,
                milestone: moment,
                ..
            } => {
                self.follow_member(*id, *moment, entry.seq, context);
            }
            Event::EtcdSampled { .. } => self.check_waiting_learners(context.state)?,
            _ => {}
        }
        Ok(())
    }

    fn finish(&self, context: &RuleContext) -> RuleResult {
        if self.promoted_nodes.is_empty() {
            context.result_without_joins()
        } else {
            self.promoted_nodes.to_result("true of ", ", ")
        }
    }
}

impl Promoted {
    fn follow_output(&mut self, node: &str, line: &str, seq: u64) {
        match kubeadm::span_begun_by(line) {
            Some(SpanKind::EtcdStart) => {
                self.joins.insert(node.to_owned(), JoinStage::Added);
            }
            Some(
                SpanKind::EtcdPublish | SpanKind::KubeletCertificate | SpanKind::ReadinessFloor,
            ) => self.mark_as_gone_on(node, seq),
            _ => {}
        }
    }

    fn mark_as_gone_on(&mut self, node: &str, seq: u64) {
        if let Some(stage @ JoinStage::Added) = self.joins.get_mut(node) {
            *stage = JoinStage::WentOn {
                seq,
                in_sync_since: None,
            };
        }
    }

    fn follow_member(
        &mut self,
        id: MemberId,
        moment: MemberMilestone,
        seq: u64,
        context: &RuleContext,
    ) {
        let Some(node) = context
            .state
            .members
            .get(&id)
            .and_then(|member| member.node.as_ref())
        else {
            return;
        };

        match moment {
            // In case kubeadm's line about the new member was reworded.
            MemberMilestone::Announced if context.is_joining(node) => {
                self.joins.entry(node.clone()).or_insert(JoinStage::Added);
            }
            MemberMilestone::Promoted if self.joins.contains_key(node) => {
                self.joins.remove(node);
                self.promoted_nodes.push(node.clone(), [seq]);
            }
            MemberMilestone::Removed => {
                self.joins.remove(node);
            }
            _ => {}
        }
    }

    fn check_waiting_learners(&mut self, state: &ClusterState) -> Result<(), Violation> {
        for (node, stage) in &mut self.joins {
            let JoinStage::WentOn { seq, in_sync_since } = stage else {
                continue;
            };
            let Some(sample_seq) = find_sample_of_promotable_learner(node, state) else {
                *in_sync_since = None;
                continue;
            };

            let since = *in_sync_since.get_or_insert(state.now);
            let waited = state.now.since(since);
            if waited >= state.with_patience(TOLERANCE) {
                let actual = format!(
                    "kubeadm on {node} has gone on, \
                     but its member has been a learner that is in sync for {}",
                    human_duration(waited)
                );
                return Err(Violation::new(actual, [*seq, sample_seq]).on_node(node));
            }
        }
        Ok(())
    }
}

/// The event that shows that the node's member is a learner that etcd would promote, if it is one.
fn find_sample_of_promotable_learner(node: &str, state: &ClusterState) -> Option<u64> {
    let status = state.if_fresh(state.nodes.get(node)?.status.as_ref())?;
    let list = state.last_changed_member_list()?;
    let leader_index = state
        .voter_reports()
        .map(|(.., voter)| voter.value.raft_index)
        .max()?;

    let is_listed_as_learner = list
        .value
        .iter()
        .any(|member| member.id == status.value.id && member.is_learner);
    let is_promotable = status.value.is_learner
        && is_listed_as_learner
        && etcd::is_in_sync(status.value.raft_index, leader_index);
    is_promotable.then_some(status.seq)
}

#[cfg(test)]
mod tests {
    use crate::event::Verdict;
    use crate::invariant::Invariant;
    use crate::invariant::fixture::EventFixture;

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
