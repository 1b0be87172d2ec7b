//! `promoted` for a cluster that commands create, whose kubeadm may not be recorded: the samples alone show a learner that nobody promotes.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{RuleContext, RuleResult, Violation};
use joinder_model::event::upstream::etcd;
use joinder_model::event::{MemberId, MemberMilestone};
use joinder_model::state::ClusterState;
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

/// A script may run the phases of a join one by one, or promote the learner itself.
const TOLERANCE: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct AbandonedLearners {
    /// Since when each has been in sync while no kubeadm ran on its node.
    waiting_since: BTreeMap<MemberId, Stamp>,
    /// Those that have waited too long, with the last event that shows it.
    overdue: BTreeMap<MemberId, (TimeRange, u64)>,
}

impl AbandonedLearners {
    /// To be called for each sample.
    pub(super) fn track(&mut self, state: &ClusterState) {
        for (id, node) in list_learners(state) {
            let in_sync = find_event_of_learner_in_sync(node, state);
            let Some(seq) = in_sync.filter(|_| !state.is_kubeadm_running_on(node)) else {
                self.waiting_since.remove(&id);
                continue;
            };

            let since = *self.waiting_since.entry(id).or_insert(state.now);
            let waited = TimeRange::new(since, state.now);
            if waited.duration() >= state.extend_for_slow_machine(TOLERANCE) {
                self.overdue.insert(id, (waited, seq));
            }
        }
    }

    pub(super) fn final_result(&self, context: &RuleContext) -> RuleResult {
        let state = context.state.before_teardown().unwrap_or(context.state);
        for (id, node) in list_learners(state) {
            if let Some(&(waited, seq)) = self.overdue.get(&id) {
                let actual = format!(
                    "the member of {node} was never promoted: it was a learner that is in sync for {} while no kubeadm ran there",
                    human_duration(waited.duration())
                );
                let began = TimeRange::new(waited.start, waited.start.after(TOLERANCE));
                return RuleResult::Violated(Violation::new(actual, [seq], began).on_node(node));
            }
        }
        if let Some((_id, node)) = list_learners(state).next() {
            return RuleResult::Inconclusive(format!(
                "the member of {node} was still a learner at the end"
            ));
        }

        let members = state.members.values();
        let promotions =
            members.filter_map(|member| member.observation_of(MemberMilestone::Promoted));
        let evidence: Vec<u64> = promotions.map(|promotion| promotion.seq).collect();
        if evidence.is_empty() {
            context.result_without_joins()
        } else {
            RuleResult::held("each learner was promoted or removed", evidence)
        }
    }
}

/// With their nodes.
fn list_learners(state: &ClusterState) -> impl Iterator<Item = (MemberId, &str)> {
    let learners = state
        .members
        .iter()
        .filter(|(_id, member)| member.is_learner());
    learners.filter_map(|(id, member)| Some((*id, member.node.as_deref()?)))
}

/// If the node's member is a learner that has caught up with the leader, so that etcd would promote
/// it, returns the number of the event with its latest status. Otherwise returns `None`.
pub(super) fn find_event_of_learner_in_sync(node: &str, state: &ClusterState) -> Option<u64> {
    let latest_status = state.if_fresh(state.nodes.get(node)?.status.as_ref())?;
    let status = &latest_status.value;
    let members = &state.last_changed_member_list()?.value;

    // A promotion may show first in the member's own status, or first in the list.
    let is_listed_as_learner = members
        .iter()
        .any(|member| member.id == status.id && member.is_learner);
    let is_still_learner = status.is_learner && is_listed_as_learner;
    if !is_still_learner {
        return None;
    }

    // The leader's log is the longest of all voters.
    let leader_index = state
        .voter_reports()
        .map(|voter| voter.status.value.raft_index)
        .max()?;
    if etcd::is_in_sync(status.raft_index, leader_index) {
        Some(latest_status.seq)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::{EventFixture, node_name};
    use joinder_model::event::{MemberMilestone, Verdict, WatchNotice};

    fn added() -> EventFixture {
        let events = EventFixture::attached("v1.36.3", 2)
            .at_index(1, 100)
            .lists_voters(1, &[1]);
        events
            .lists_new_learner(1, 2)
            .reaches_without_name(2, MemberMilestone::Announced)
    }

    fn stays_learner(events: EventFixture, seconds: u64, index: u64) -> EventFixture {
        events.each_second(seconds, |events| {
            events
                .at_index(2, index)
                .answers_as_learner(2)
                .lists_started_learners(1, &[1], &[2])
        })
    }

    #[test]
    fn a_learner_that_nobody_promotes_fails_a_job_by_default() {
        for is_enforced in [false, true] {
            let judgement =
                stays_learner(added(), 32, 95).judge_watched(Invariant::Promoted, is_enforced);
            assert_eq!(judgement.verdict, Verdict::Fail, "{judgement:?}");
        }
    }

    #[test]
    fn a_learner_that_may_yet_be_promoted_neither_fails_nor_passes() {
        let joining = added().notices(WatchNotice::UnrecordedKubeadm {
            node: node_name(2),
            argv: vec!["kubeadm".into(), "join".into()],
            began: Some(added().now()),
        });

        for events in [
            stays_learner(added(), 25, 95),
            stays_learner(added(), 60, 50),
            stays_learner(joining, 60, 95),
        ] {
            let judgement = events.judge_watched(Invariant::Promoted, false);
            assert!(judgement.lacks_evidence, "{judgement:?}");
        }
    }

    #[test]
    fn a_late_promotion_passes() {
        let events = stays_learner(added(), 60, 95).lists_voters(1, &[1, 2]);

        assert_eq!(
            events.judge_watched(Invariant::Promoted, false).verdict,
            Verdict::Pass
        );
    }
}
