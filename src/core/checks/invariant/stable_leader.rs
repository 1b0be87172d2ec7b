//! The leader only changes for a reason.
//!
//! Reason: joins were measured to change no leader; kubeadm's own tests allow one change.

use std::time::Duration;

use super::{
    IfWatched, InvariantInfo, Need, OnViolation, Policy, Rule, RuleContext, RuleResult, Symptom,
    Violation,
};
use joinder_model::event::{EtcdSample, Event, EventRecord, FindingKind, Harm};
use joinder_model::state::ClusterState;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "the leader changes only if a member or a fault gave cause, and at most once more for each join",
    evidence: "the highest term in which a voter names a leader",
    tolerance: "a cause counts from 15 s before to 3 s after the change: a member that stopped or started responding, a voter that never started, a reset, an intended `lag` or `outage`, `moveLeader`",
    inconclusive_if: "no voter named a leader",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::StopTasks,
    needs: &[Need::AllSamples, Need::OneCluster, Need::KubeadmEvents],
    if_watched: IfWatched::IfEnforced,
    follows_failed_join: false,
};

/// How long after a change its cause may be observed.
const CAUSE_MARGIN_AFTER: Duration = Duration::from_secs(3);
/// How long before a change its cause may be: the election timeout is 1 s, and several elections may fail with split votes.
const CAUSE_MARGIN_BEFORE: Duration = Duration::from_secs(15);

#[derive(Default)]
pub(super) struct StableLeader {
    highest_term: Option<Term>,
    change_count: usize,
    /// Changes whose cause may still be observed.
    recent_changes: Vec<LeaderChange>,
    unexplained_changes: Vec<LeaderChange>,
    /// When a task last began to move the leadership.
    last_requested_move: Option<Stamp>,
}

/// A term, and the event that first showed its leader.
#[derive(Clone, Copy)]
struct Term {
    number: u64,
    seq: u64,
}

struct LeaderChange {
    time: Stamp,
    description: String,
    seq: u64,
}

impl Rule for StableLeader {
    /// With each sample of etcd, records a change of leader if there is one. Each join may cause
    /// one change. More changes without an observed cause, such as a fault or a stopped member, are
    /// a violation.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        if record.event.begins_cluster() {
            *self = Self::default();
        }
        if let Event::TaskStarted { index, .. } = &record.event
            && context.setup.tasks_that_move_leader.contains(index)
        {
            self.last_requested_move = Some(record.time);
        }
        let Event::EtcdSampled { node, sample } = &record.event else {
            return Ok(());
        };

        // The cause of a change may be observed after the change itself, so a change is only judged after a delay.
        self.classify_old_changes(sample.observed_at, context.state);
        if self.unexplained_changes.len() > context.state.join_count {
            return Err(self.violation_for_too_many_changes(context.state));
        }

        self.record_term_if_new(node, sample, record.seq, context.state);
        Ok(())
    }

    /// The invariant has held unless the leader changed too often without an observed cause, such as a fault. Each
    /// join may cause one such change.
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        let Some(term) = self.highest_term else {
            return context.result_if_etcd_gave_no_evidence("no voter named a leader");
        };

        let evidence = [term.seq];
        let without_cause = self.changes_without_cause(context.state);
        if without_cause.len() > context.state.join_count {
            let began = without_cause.last().map_or(context.state.now, |it| it.time);
            let actual = describe_changes(without_cause);
            return RuleResult::Violated(blame_voters(
                actual,
                evidence.into(),
                began,
                context.state,
            ));
        }

        let actual = match self.change_count {
            0 => "one leader all the time".to_owned(),
            count => format!(
                "{count} changes, {} without a cause that was seen",
                without_cause.len()
            ),
        };
        RuleResult::held(actual, evidence)
    }
}

impl StableLeader {
    /// Takes the changes of leader out of `recent_changes` that are so old that their cause would
    /// have been observed by now. Those without a cause are added to `unexplained_changes`.
    fn classify_old_changes(&mut self, now: Stamp, state: &ClusterState) {
        let margin = state.extend_for_slow_machine(CAUSE_MARGIN_AFTER);
        let old_changes = self
            .recent_changes
            .extract_if(.., |change| now.since(change.time) >= margin);

        for change in old_changes {
            if !change.has_cause(state) {
                self.unexplained_changes.push(change);
            }
        }
    }

    /// Returns all changes of leader, old and recent, for which no cause has been observed so far.
    fn changes_without_cause(&self, state: &ClusterState) -> Vec<&LeaderChange> {
        let recent = self
            .recent_changes
            .iter()
            .filter(|change| !change.has_cause(state));
        self.unexplained_changes.iter().chain(recent).collect()
    }

    /// If the sampled voter names a leader in a higher Raft term than any before, remembers that
    /// term. Every such term but the first is a change of leader. `seq` is the number of the
    /// sample's event.
    fn record_term_if_new(
        &mut self,
        node: &str,
        sample: &EtcdSample,
        seq: u64,
        state: &ClusterState,
    ) {
        let Some(status) = &sample.status else {
            return;
        };
        let Some(leader) = status.leader else {
            return;
        };
        let is_new_term = self
            .highest_term
            .is_none_or(|highest| status.term > highest.number);
        if status.is_learner || !is_new_term {
            return;
        }

        if let Some(previous) = self.highest_term {
            let description = format!(
                "{leader} became leader in term {}, after term {}, according to {node}",
                status.term, previous.number
            );
            let margin = state.extend_for_election(CAUSE_MARGIN_BEFORE);
            let is_requested = self
                .last_requested_move
                .is_some_and(|requested| sample.observed_at.since(requested) <= margin);
            if !is_requested {
                self.recent_changes.push(LeaderChange {
                    time: sample.observed_at,
                    description,
                    seq,
                });
            }
            self.change_count += 1;
        }
        self.highest_term = Some(Term {
            number: status.term,
            seq,
        });
    }

    /// Builds the violation for too many changes of leader without an observed cause. One is allowed for each join.
    fn violation_for_too_many_changes(&self, state: &ClusterState) -> Violation {
        let changes = describe_changes(&self.unexplained_changes);
        // Without kubeadm, `join_count` counts each addition and each promotion of a member instead.
        let unit = if state.has_kubeadm {
            "joins"
        } else {
            "members added or promoted"
        };
        let actual = format!(
            "{changes}; no cause was observed, with {} {unit} so far",
            state.join_count
        );

        let evidence: Vec<u64> = self
            .unexplained_changes
            .iter()
            .map(|change| change.seq)
            .collect();
        let began = self
            .unexplained_changes
            .last()
            .map_or(state.now, |it| it.time);
        blame_voters(actual, evidence, began, state)
    }
}

/// Any voter can cause an election.
fn blame_voters(
    actual: String,
    evidence: Vec<u64>,
    began: Stamp,
    state: &ClusterState,
) -> Violation {
    Violation::new(actual, evidence, TimeRange::at(began))
        .showing_on(Harm::Lag, state.voter_nodes())
        .with_symptom(Symptom::Delay)
}

impl LeaderChange {
    /// Whether something that can cost a leader its quorum, such as a fault or a voter that never started, was observed
    /// shortly before this change of leader or at any time since.
    fn has_cause(&self, state: &ClusterState) -> bool {
        let Some(last_risk) = state.last_risk_to_quorum() else {
            return false;
        };
        self.time.since(last_risk) <= state.extend_for_election(CAUSE_MARGIN_BEFORE)
    }
}

fn describe_changes<'a>(changes: impl IntoIterator<Item = &'a LeaderChange>) -> String {
    let descriptions: Vec<&str> = changes
        .into_iter()
        .map(|change| change.description.as_str())
        .collect();
    descriptions.join(", ")
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::{MemberMilestone, Verdict};

    const INVARIANT: Invariant = Invariant::StableLeader;

    #[test]
    fn a_change_without_a_cause_breaks_it() {
        let stable = EventFixture::three_voters().sample_for(1);
        assert_eq!(
            stable.judge(INVARIANT),
            (Verdict::Pass, "one leader all the time".into())
        );

        let changed = EventFixture::three_voters().all_follow(8, 2).sample_for(5);
        let actual = "2 became leader in term 8, after term 7, according to cp-1; \
                      no cause was observed, with 0 members added or promoted so far";
        assert_eq!(changed.judge(INVARIANT), (Verdict::Fail, actual.into()));
    }

    #[test]
    fn a_member_that_stops_or_returns_explains_a_change() {
        let stopped = EventFixture::three_voters()
            .does_not_answer(1)
            .all_follow(9, 2)
            .sample_for(5);
        assert_eq!(
            stopped.judge(INVARIANT),
            (
                Verdict::Pass,
                "1 changes, 0 without a cause that was seen".into()
            )
        );

        let observed_later = EventFixture::three_voters()
            .all_follow(8, 2)
            .lists_voters(2, &[1, 2, 3])
            .wait_ms(800)
            .does_not_answer(1)
            .sample_for(5);
        assert_eq!(observed_later.verdict(INVARIANT), Verdict::Pass);

        let rebooted = EventFixture::three_voters()
            .does_not_answer(1)
            .repeat_samples(60)
            .lists_voters(1, &[1, 2, 3])
            .all_follow(9, 2)
            .sample_for(5);
        assert_eq!(rebooted.verdict(INVARIANT), Verdict::Pass);
    }

    #[test]
    fn a_voter_that_has_not_started_explains_a_change() {
        let just_added = EventFixture::three_voters()
            .lists_nameless_voter(1, 4)
            .all_follow(8, 2)
            .sample_for(5);
        assert_eq!(just_added.verdict(INVARIANT), Verdict::Pass);

        // Until it starts, the other voter has no quorum.
        let started_late = EventFixture::new(2)
            .follows(1, 2, 1)
            .lists_voters(1, &[1])
            .lists_nameless_voter(1, 2)
            .does_not_answer(2)
            .repeat_samples(60)
            .follows(1, 3, 1)
            .lists_voters(1, &[1, 2])
            .sample_for(5);
        assert_eq!(started_late.verdict(INVARIANT), Verdict::Pass);
    }

    #[test]
    fn a_task_that_moves_the_leadership_explains_a_change_that_follows_it() {
        for (seconds_later, verdict) in [(1, Verdict::Pass), (30, Verdict::Fail)] {
            let events = EventFixture::three_voters()
                .starts_task(2)
                .sample_for(seconds_later)
                .all_follow(8, 2)
                .sample_for(5);

            assert_eq!(events.verdict_with_leader_moved_by(2, INVARIANT), verdict);
        }
    }

    #[test]
    fn each_join_allows_one_change() {
        let once = EventFixture::three_voters()
            .starts_kubeadm(3, "join")
            .all_follow(8, 2)
            .sample_for(5);
        assert_eq!(
            once.clone().judge(INVARIANT),
            (
                Verdict::Pass,
                "1 changes, 1 without a cause that was seen".into()
            )
        );

        let twice = once.all_follow(9, 1).sample_for(5);
        assert_eq!(twice.verdict(INVARIANT), Verdict::Fail);
    }

    #[test]
    fn without_kubernetes_adding_and_promoting_a_learner_each_allow_one_change() {
        let once = EventFixture::three_voters()
            .reaches(3, MemberMilestone::Announced)
            .all_follow(8, 2)
            .sample_for(5);
        assert_eq!(once.clone().verdict(INVARIANT), Verdict::Pass);

        let twice = once.clone().all_follow(9, 1).sample_for(5);
        assert_eq!(twice.verdict(INVARIANT), Verdict::Fail);

        let after_promotion = once
            .reaches(3, MemberMilestone::Promoted)
            .all_follow(9, 1)
            .sample_for(5);
        assert_eq!(after_promotion.verdict(INVARIANT), Verdict::Pass);
    }
}
