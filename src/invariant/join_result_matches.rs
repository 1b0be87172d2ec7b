//! I7: kubeadm's result of a join is true. A successful join has added a started voter that serves clients; a failed one
//! leaves no voter without a name, because that would be hard to repair.

use std::time::Duration;

use super::{InvariantInfo, PassedChecks, Rule, RuleContext, RuleResult, Violation};
use crate::event::{Event, EventRecord, Member, MemberStatus};
use crate::state::{ClusterState, StableValue};
use crate::sys::clock::{Stamp, human_duration};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(7),
    requirement: "a successful join has given a started voter that serves, and a failed one leaves no voter without a name",
    evidence: "the ends of the step and of kubeadm, the member list, the member's own status",
    tolerance: "10 s; what a failed join has left is read 1 s after it",
    inconclusive_if: "no voter answered after a join",
    origin: "kubernetes/kubeadm#3111, #3317; kubernetes/kubernetes#138403",
    excused_by_known_join_failure: true,
    ..InvariantInfo::DEFAULTS
};

/// kubeadm has already waited for the member; this is time for the samples.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(10);
/// What a failed join has left is read this long after it.
const RESIDUE_DELAY: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct JoinResultMatches {
    unconfirmed: Vec<JoinResult>,
    confirmed: PassedChecks,
}

/// The end of a join, as kubeadm has reported it.
struct JoinResult {
    node: String,
    outcome: JoinOutcome,
    time: Stamp,
    seq: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum JoinOutcome {
    Succeeded,
    Failed,
}

/// What the samples say about the result of a join, if they do not contradict it.
enum SampleComparison {
    Confirmed(Confirmation),
    /// Later samples have to decide.
    TooEarly,
}

/// What the samples show that agrees with the result of a join.
struct Confirmation {
    description: String,
    evidence: Vec<u64>,
}

impl Rule for JoinResultMatches {
    /// Remembers how each join of a control plane has ended according to kubeadm, and compares
    /// these results with the samples of etcd that follow.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        if let Some(node) = context.control_plane_joined_by(&record.event) {
            self.unconfirmed
                .push(JoinResult::new(node, JoinOutcome::Succeeded, record));
            return self.confirm_results(context.state);
        }

        match &record.event {
            Event::EtcdSampled { .. } => self.confirm_results(context.state)?,
            Event::KubeadmFinished {
                node, exit_code, ..
            } => {
                // The state already includes this event. So the command was a join if the node's
                // last join has ended just now.
                let was_join = context
                    .state
                    .nodes
                    .get(node)
                    .is_some_and(|node| node.last_join_ended == Some(record.time));
                if was_join && *exit_code != Some(0) && context.has_stacked_member(node) {
                    self.unconfirmed
                        .push(JoinResult::new(node, JoinOutcome::Failed, record));
                }
            }
            // Once a node joins again or is reset, etcd no longer shows the result of its last
            // join.
            Event::KubeadmStarted { node, .. } => {
                self.unconfirmed.retain(|join| join.node != *node);
            }
            _ => {}
        }
        Ok(())
    }

    /// The invariant has held if the samples of etcd confirm kubeadm's result of every join.
    ///
    /// A failed join that is still unconfirmed is judged by the last member list, if that is from
    /// after the join. Any other unconfirmed join leaves the invariant undecided.
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        let state = context.state;
        let last_list = state
            .nodes
            .values()
            .filter_map(|node| node.member_list.as_ref())
            .max_by_key(|list| list.last_reported);

        let mut confirmed = self.confirmed.clone();
        for join in &self.unconfirmed {
            let list_after_join = last_list.filter(|list| list.last_reported >= join.time);
            let (JoinOutcome::Failed, Some(list)) = (join.outcome, list_after_join) else {
                return join.explain_missing_confirmation(state);
            };

            match join.check_residue(list, state) {
                Ok(confirmation) => confirmed.push(confirmation.description, confirmation.evidence),
                Err(violation) => return RuleResult::Violated(violation),
            }
        }

        if confirmed.is_empty() {
            context.result_without_joins()
        } else {
            confirmed.to_held_result("", "; ")
        }
    }
}

impl JoinResultMatches {
    /// Compares each unconfirmed result of a join with the current samples of etcd. A result that
    /// they confirm moves to `confirmed`, one that they contradict is a violation, and the others
    /// go on waiting.
    fn confirm_results(&mut self, state: &ClusterState) -> Result<(), Violation> {
        for join in std::mem::take(&mut self.unconfirmed) {
            let comparison = match join.outcome {
                JoinOutcome::Succeeded => join.confirm_success(state)?,
                JoinOutcome::Failed => join.confirm_failure(state)?,
            };

            match comparison {
                SampleComparison::Confirmed(Confirmation {
                    description,
                    evidence,
                }) => {
                    self.confirmed.push(description, evidence);
                }
                SampleComparison::TooEarly => self.unconfirmed.push(join),
            }
        }
        Ok(())
    }
}

impl JoinResult {
    fn new(node: &str, outcome: JoinOutcome, record: &EventRecord) -> Self {
        Self {
            node: node.to_owned(),
            outcome,
            time: record.time,
            seq: record.seq,
        }
    }

    /// Checks a join that kubeadm has reported as successful: the node's member must be a voter,
    /// both in the member list and in its own status. It is a violation if the samples do not show
    /// that in time.
    fn confirm_success(&self, state: &ClusterState) -> Result<SampleComparison, Violation> {
        let node = &self.node;
        let voter_status = fresh_voter_status(state, node);
        let listed = find_started_member(state, node);

        if let (Some(status), Some(listed)) = (voter_status, listed)
            && !listed.member.is_learner
            && listed.member.id == status.value.id
        {
            return Ok(SampleComparison::Confirmed(Confirmation {
                description: format!("{node} joined, and is a voter that serves"),
                evidence: vec![self.seq, listed.list_seq, status.seq],
            }));
        }

        // A node to which joinder has lost its connection gives no samples, which proves nothing.
        let is_connection_lost = state.lost_reason(node).is_some();
        let has_time_left = state.now.since(self.time) < state.scale_timeout(CONFIRMATION_TIMEOUT);
        if is_connection_lost || has_time_left {
            return Ok(SampleComparison::TooEarly);
        }

        let answers_as_voter = voter_status.is_some();
        Err(self.violation_for_false_success(listed, answers_as_voter, state))
    }

    /// Builds the violation for a join that kubeadm has reported as successful, but that has given
    /// no working voter. `listed` is the node's started member in the member list, if there is one.
    fn violation_for_false_success(
        &self,
        listed: Option<ListedMember<'_>>,
        answers_as_voter: bool,
        state: &ClusterState,
    ) -> Violation {
        let in_list = match listed {
            None => "no list contains a started member of that node",
            Some(listed) if listed.member.is_learner => "the list has it as a learner",
            Some(_) => "the list has it as a voter",
        };
        let in_status = if answers_as_voter {
            "its member answers as a voter"
        } else {
            "its member does not answer as a voter"
        };
        let waited = human_duration(state.scale_timeout(CONFIRMATION_TIMEOUT));
        let actual = format!(
            "kubeadm join on {} succeeded, but {waited} later {in_list}, and {in_status}",
            self.node
        );

        let mut evidence = vec![self.seq];
        if let Some(listed) = listed {
            evidence.push(listed.list_seq);
        }
        Violation::new(actual, evidence).on_node(&self.node)
    }

    /// Checks what a failed join has left in etcd's member list, once a list has been reported long
    /// enough after the join.
    fn confirm_failure(&self, state: &ClusterState) -> Result<SampleComparison, Violation> {
        let Some(list) = state.last_changed_member_list() else {
            return Ok(SampleComparison::TooEarly);
        };
        if list.last_reported.since(self.time) < state.scale_timeout(RESIDUE_DELAY) {
            return Ok(SampleComparison::TooEarly);
        }

        let confirmation = self.check_residue(list, state)?;
        Ok(SampleComparison::Confirmed(confirmation))
    }

    /// Looks up what this failed join has left in the member list. Anything is acceptable except a
    /// voter that has never started, and so has no name: it counts for the quorum without running.
    fn check_residue(
        &self,
        list: &StableValue<Vec<Member>>,
        state: &ClusterState,
    ) -> Result<Confirmation, Violation> {
        let node = &self.node;
        let address = state.nodes.get(node).and_then(|node| node.address);
        let member = list.value.iter().find(|member| {
            member.name == *node || address.is_some_and(|address| member.has_address(address))
        });
        let evidence = vec![self.seq, list.seq];

        let residue = match member {
            None => "no member",
            Some(member) if member.is_learner && member.has_started() => "a learner with a name",
            Some(member) if member.is_learner => "a learner without a name",
            Some(member) if member.has_started() => "a voter",
            Some(_) => {
                let actual = format!(
                    "the join of {node} failed and left a voter without a name: \
                     it counts for the quorum, but is not running"
                );
                return Err(Violation::new(actual, evidence).on_node(node));
            }
        };
        Ok(Confirmation {
            description: format!("{node} failed to join, and left {residue}"),
            evidence,
        })
    }

    /// Returns the result of the invariant if the case ended before the samples confirmed how this
    /// join had ended. That is inconclusive, unless the workflow had taken members down, or the
    /// case ended right after a failed join.
    fn explain_missing_confirmation(&self, state: &ClusterState) -> RuleResult {
        let node = &self.node;
        let reason = format!("no voter answered after the join of {node}");
        if state.was_interrupted_since(self.time) {
            return RuleResult::NotApplicable(format!(
                "{reason}, while the workflow had members down"
            ));
        }

        // An unchanged list is only published once a second.
        let last_sample = state
            .nodes
            .keys()
            .filter_map(|node| state.last_sample(node))
            .map(|sample| sample.observed_at)
            .max();
        let ended_right_after = last_sample
            .is_some_and(|time| time.since(self.time) < state.scale_timeout(CONFIRMATION_TIMEOUT));
        if self.outcome == JoinOutcome::Failed && ended_right_after {
            return RuleResult::NotApplicable(format!(
                "the case ended right after the join of {node} had failed"
            ));
        }

        RuleResult::Inconclusive(reason)
    }
}

/// A member, with the event that shows its list.
#[derive(Clone, Copy)]
struct ListedMember<'a> {
    member: &'a Member,
    list_seq: u64,
}

fn last_status<'a>(state: &'a ClusterState, node: &str) -> Option<&'a StableValue<MemberStatus>> {
    state.nodes.get(node)?.status.as_ref()
}

/// The status of the node's member, if it has recently answered as a voter.
fn fresh_voter_status<'a>(
    state: &'a ClusterState,
    node: &str,
) -> Option<&'a StableValue<MemberStatus>> {
    state
        .if_fresh(last_status(state, node))
        .filter(|status| !status.value.is_learner)
}

/// Finds the node's member in the latest member list; `None` if it is not there or has not started.
/// A member need not have the name of its container, so it is also recognized by the ID in the
/// node's last status, and by its address.
fn find_started_member<'a>(state: &'a ClusterState, node: &str) -> Option<ListedMember<'a>> {
    let list = state.last_changed_member_list()?;
    let answering_id = last_status(state, node).map(|status| status.value.id);

    let member = list
        .value
        .iter()
        .filter(|member| member.has_started())
        .find(|member| {
            answering_id == Some(member.id)
                || member.name == node
                || state.node_of(member) == Some(node)
        })?;
    Some(ListedMember {
        member,
        list_seq: list.seq,
    })
}

#[cfg(test)]
mod tests {
    use crate::event::Verdict;
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;

    const INVARIANT: Invariant = Invariant::Truthful;

    fn joining() -> EventFixture {
        EventFixture::new(2)
            .lists_voters(1, &[1])
            .does_not_answer(2)
            .starts_kubeadm(2, "join")
            .lists_new_learner(1, 2)
    }

    #[test]
    fn a_successful_join_must_have_given_a_voter_that_serves() {
        let voter = joining()
            .lists_voters(1, &[1, 2])
            .lists_voters(2, &[1, 2])
            .ends_kubeadm(2, Some(0), None)
            .joined(2)
            .wait_ms(50)
            .lists_voters(1, &[1, 2]);
        assert_eq!(
            voter.judge(INVARIANT),
            (
                Verdict::Pass,
                "cp-2 joined, and is a voter that serves".into()
            )
        );
        let late = joining()
            .ends_kubeadm(2, Some(0), None)
            .joined(2)
            .wait_ms(9_800)
            .lists_voters(1, &[1, 2])
            .lists_voters(2, &[1, 2]);
        assert_eq!(late.verdict(INVARIANT), Verdict::Pass);
        // kubeadm saw a voter, but its process crashes repeatedly
        let dead = joining()
            .lists_voters(1, &[1, 2])
            .ends_kubeadm(2, Some(0), None)
            .joined(2);
        assert_eq!(
            dead.clone().verdict(INVARIANT),
            Verdict::Inconclusive,
            "it may come yet"
        );
        let (verdict, actual) = dead
            .wait_ms(10_100)
            .lists_voters(1, &[1, 2])
            .judge(INVARIANT);
        assert_eq!(verdict, Verdict::Fail);
        assert!(
            actual
                .ends_with("the list has it as a voter, and its member does not answer as a voter"),
            "{actual}"
        );
    }

    fn after_failed_join() -> EventFixture {
        joining()
            .wait_ms(10)
            .ends_kubeadm(2, Some(1), Some("etcd-join: x"))
            .wait_ms(1_100)
    }

    #[test]
    fn a_failed_join_may_leave_anything_but_a_voter_without_a_name() {
        for (events, residue) in [
            (after_failed_join().lists_voters(1, &[1]), "no member"),
            (
                after_failed_join().lists_new_learner(1, 2),
                "a learner without a name",
            ),
            (
                after_failed_join().lists_new_learners(1, &[2]),
                "a learner without a name",
            ),
            (after_failed_join().lists_voters(1, &[1, 2]), "a voter"),
        ] {
            assert_eq!(
                events.judge(INVARIANT),
                (
                    Verdict::Pass,
                    format!("cp-2 failed to join, and left {residue}")
                )
            );
        }
        assert_eq!(
            after_failed_join()
                .lists_nameless_voter(1, 2)
                .verdict(INVARIANT),
            Verdict::Fail
        );
        assert_eq!(
            after_failed_join().verdict(INVARIANT),
            Verdict::NotApplicable,
            "the case ends at once"
        );
        let nobody = EventFixture::new(2)
            .starts_kubeadm(1, "init")
            .lists_voters(1, &[1])
            .judge(INVARIANT);
        assert_eq!(nobody, (Verdict::NotApplicable, "nobody joined".into()));
    }
}
