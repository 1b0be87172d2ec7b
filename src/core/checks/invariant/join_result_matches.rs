//! kubeadm's result of a join is true. A successful join has added a started voter that serves clients; a failed one
//! leaves no voter without a name, because that would be hard to repair.
//!
//! Upstream: kubernetes/kubeadm#3111, #3317; kubernetes/kubernetes#138403.

use std::time::Duration;

use super::{
    IfWatched, InvariantInfo, Need, OnViolation, PassedChecks, Policy, Rule, RuleContext,
    RuleResult, Symptom, Violation,
};
use joinder_model::event::{Event, EventRecord, FindingKind, Harm, Member, MemberStatus};
use joinder_model::state::{ClusterState, StableValue};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(7),
    requirement: "a successful join results in a voter that serves requests, and a failed one leaves no unstarted voter",
    evidence: "the ends of the step and of kubeadm, the member list, the member's own status",
    tolerance: "10 s; what a failed join has left is read 1 s after it",
    inconclusive_if: "no voter responded after a join",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::StopTasks,
    needs: &[Need::KubeadmEvents, Need::RecordedJoins],
    if_watched: IfWatched::IfEnforced,
    follows_failed_join: true,
};

/// kubeadm has already waited for the member; this is time for the samples.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(10);
/// What a failed join has left is read this long after it.
const WAIT_AFTER_FAILURE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct JoinResultMatches {
    unconfirmed: Vec<ReportedJoin>,
    confirmed: PassedChecks,
}

/// The end of a join, as kubeadm has reported it.
struct ReportedJoin {
    node: String,
    outcome: JoinOutcome,
    ended: Stamp,
    /// The number of the event that shows its end.
    end_event_number: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum JoinOutcome {
    Succeeded,
    Failed,
}

/// What the samples of etcd say about the result of a join.
enum SampleVerdict {
    Confirmed(Confirmation),
    Contradicted(Violation),
    Undecided,
}

/// What the samples show that agrees with the result of a join.
struct Confirmation {
    description: String,
    evidence: Vec<u64>,
}

impl Rule for JoinResultMatches {
    /// Remembers whether each join of a control plane has succeeded or failed according to kubeadm,
    /// and compares these claims with the samples of etcd that follow.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        if let Some(node) = context.control_plane_joined_by(&record.event) {
            let join = ReportedJoin::new(node, JoinOutcome::Succeeded, record);
            self.unconfirmed.push(join);
            // kubeadm has waited for its member, so the samples may already confirm the join.
            return self.compare_with_samples(context.state);
        }
        if let Some(node) = control_plane_that_failed_to_join(record, context) {
            let join = ReportedJoin::new(node, JoinOutcome::Failed, record);
            self.unconfirmed.push(join);
            // What a failed join has left can only be read from later samples.
            return Ok(());
        }

        match &record.event {
            Event::EtcdSampled { .. } => self.compare_with_samples(context.state),
            // Once a node joins again or is reset, etcd no longer shows the result of its last
            // join.
            Event::KubeadmStarted { node, pid, .. } if context.is_milestone_command(node, *pid) => {
                self.unconfirmed.retain(|join| join.node != *node);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// The invariant has held if, for every join, the samples of etcd agree with the success or
    /// failure that kubeadm has reported. Joins that are still waiting for samples when the case
    /// ends get one last check.
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        let mut confirmed = self.confirmed.clone();
        for join in &self.unconfirmed {
            match join.check_at_end_of_case(context.state) {
                SampleVerdict::Confirmed(confirmation) => {
                    confirmed.add_with_evidence(confirmation.description, confirmation.evidence);
                }
                SampleVerdict::Contradicted(violation) => return RuleResult::Violated(violation),
                SampleVerdict::Undecided => {
                    return join.result_without_samples(context.state);
                }
            }
        }

        if confirmed.is_empty() {
            context.result_without_joins()
        } else {
            confirmed.held_with_sentences()
        }
    }
}

impl JoinResultMatches {
    /// Compares the success or failure that kubeadm has reported for each unconfirmed join with the
    /// current samples of etcd. Returns a violation if they contradict it.
    fn compare_with_samples(&mut self, state: &ClusterState) -> Result<(), Violation> {
        for join in std::mem::take(&mut self.unconfirmed) {
            let verdict = match join.outcome {
                JoinOutcome::Succeeded => join.check_success(state),
                JoinOutcome::Failed => join.check_failure(state),
            };

            match verdict {
                SampleVerdict::Confirmed(confirmation) => {
                    self.confirmed
                        .add_with_evidence(confirmation.description, confirmation.evidence);
                }
                SampleVerdict::Contradicted(violation) => return Err(violation),
                SampleVerdict::Undecided => self.unconfirmed.push(join),
            }
        }
        Ok(())
    }
}

impl ReportedJoin {
    fn new(node: &str, outcome: JoinOutcome, record: &EventRecord) -> Self {
        Self {
            node: node.to_owned(),
            outcome,
            ended: record.time,
            end_event_number: record.seq,
        }
    }

    /// Checks a join that kubeadm has reported as successful: the node's etcd member must be a
    /// voter, both in the member list and in its own status. The samples have a limited time to
    /// show that.
    fn check_success(&self, state: &ClusterState) -> SampleVerdict {
        if let Some(confirmation) = self.confirm_working_voter(state) {
            return SampleVerdict::Confirmed(confirmation);
        }

        // A node to which joinder has lost its connection gives no samples, which proves nothing.
        let is_connection_lost = state.lost_reason(&self.node).is_some();
        let timeout = state.extend_for_slow_machine(CONFIRMATION_TIMEOUT);
        let has_time_left = state.now.since(self.ended) < timeout;
        if is_connection_lost || has_time_left {
            SampleVerdict::Undecided
        } else {
            SampleVerdict::Contradicted(self.violation_for_false_success(state))
        }
    }

    /// Returns a confirmation if the node's member is a voter both in its own status and in the member list.
    fn confirm_working_voter(&self, state: &ClusterState) -> Option<Confirmation> {
        let node = &self.node;
        let status = fresh_voter_status(state, node)?;
        let listed = find_started_member(state, node)?;
        let is_listed_as_voter = listed.member.id == status.value.id && !listed.member.is_learner;

        is_listed_as_voter.then(|| Confirmation {
            description: format!("{node} joined, and is a voter that serves"),
            evidence: vec![self.end_event_number, listed.list_event_number, status.seq],
        })
    }

    /// Builds the violation for a join that kubeadm has reported as successful, but that has given
    /// no working voter.
    fn violation_for_false_success(&self, state: &ClusterState) -> Violation {
        let listed = find_started_member(state, &self.node);
        let in_list = match listed {
            None => "no list contains a started member of that node",
            Some(listed) if listed.member.is_learner => "the list has it as a learner",
            Some(_) => "the list has it as a voter",
        };
        let in_status = if fresh_voter_status(state, &self.node).is_some() {
            "its member answers as a voter"
        } else {
            "its member does not answer as a voter"
        };
        let waited = human_duration(state.extend_for_slow_machine(CONFIRMATION_TIMEOUT));
        let actual = format!(
            "kubeadm join on {} succeeded, but {waited} later {in_list}, and {in_status}",
            self.node
        );

        let mut evidence = vec![self.end_event_number];
        if let Some(listed) = listed {
            evidence.push(listed.list_event_number);
        }
        let symptom = match listed {
            Some(listed) if !listed.member.is_learner => Symptom::Timeout,
            _ => Symptom::WrongAnswer,
        };
        Violation::new(actual, evidence, TimeRange::new(self.ended, state.now))
            .on_node(&self.node)
            .with_symptom(symptom)
    }

    /// Checks what a failed join has left in etcd's member list. A change needs a moment to show
    /// there, so only a list that was reported some time after the join counts.
    fn check_failure(&self, state: &ClusterState) -> SampleVerdict {
        let Some(list) = state.last_changed_member_list() else {
            return SampleVerdict::Undecided;
        };

        let time_from_join_to_list = list.last_reported.since(self.ended);
        if time_from_join_to_list < state.extend_for_slow_machine(WAIT_AFTER_FAILURE) {
            return SampleVerdict::Undecided;
        }
        self.check_member_left_behind(list, state)
    }

    /// Gives a last check to a join that the samples have not confirmed by the end of the case.
    fn check_at_end_of_case(&self, state: &ClusterState) -> SampleVerdict {
        // A successful join was already compared with every sample.
        if self.outcome == JoinOutcome::Succeeded {
            return SampleVerdict::Undecided;
        }

        // No more samples will come, so any member list from after the failed join is good enough.
        match last_reported_member_list(state) {
            Some(list) if list.last_reported >= self.ended => {
                self.check_member_left_behind(list, state)
            }
            _ => SampleVerdict::Undecided,
        }
    }

    /// Looks up what this failed join has left in the member list. Anything is acceptable except a voter that has
    /// never started, because it counts for the quorum without running.
    fn check_member_left_behind(
        &self,
        list: &StableValue<Vec<Member>>,
        state: &ClusterState,
    ) -> SampleVerdict {
        let node = &self.node;
        let evidence = vec![self.end_event_number, list.seq];
        // etcd lists a member without a name until it has started.
        let member = find_member_by_name_or_address(&list.value, node, state);

        if member.is_some_and(is_unstarted_voter) {
            let actual = format!(
                "the join of {node} failed and left a voter without a name: \
                 it counts for the quorum, but is not running"
            );
            let violation =
                Violation::new(actual, evidence, TimeRange::at(self.ended)).on_node(node);
            return SampleVerdict::Contradicted(violation.showing(Harm::UnstartedVoter));
        }

        let left_behind = match member {
            None => "no member",
            Some(member) if !member.is_learner => "a voter",
            Some(learner) if learner.has_started() => "a learner with a name",
            Some(_) => "a learner without a name",
        };
        SampleVerdict::Confirmed(Confirmation {
            description: format!("{node} failed to join, and left {left_behind}"),
            evidence,
        })
    }

    /// Returns the result of the invariant if no sample of etcd has shown the effect of this join. That is "not
    /// applicable" if the workflow had members down or the case ended too soon, and otherwise "inconclusive".
    fn result_without_samples(&self, state: &ClusterState) -> RuleResult {
        let node = &self.node;
        let reason = format!("no voter answered after the join of {node}");
        if state.is_silence_intended_since(self.ended) {
            return RuleResult::NotApplicable(format!(
                "{reason}, while the workflow had members down"
            ));
        }

        // A failed join usually ends the case, and so the sampling, before the next list arrives.
        if self.outcome == JoinOutcome::Failed && self.did_sampling_end_soon_after(state) {
            return RuleResult::NotApplicable(format!(
                "the case ended right after the join of {node} had failed"
            ));
        }

        RuleResult::Inconclusive(reason)
    }

    /// Whether the last sample of etcd was taken less than `CONFIRMATION_TIMEOUT` after the end of this join.
    fn did_sampling_end_soon_after(&self, state: &ClusterState) -> bool {
        let Some(last_sample) = time_of_last_sample(state) else {
            return false;
        };
        last_sample.since(self.ended) < state.extend_for_slow_machine(CONFIRMATION_TIMEOUT)
    }
}

/// A member, with the event that shows its list.
#[derive(Clone, Copy)]
struct ListedMember<'a> {
    member: &'a Member,
    list_event_number: u64,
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

/// Finds the node's member in the member list that changed last; `None` if it is not there or has not started.
fn find_started_member<'a>(state: &'a ClusterState, node: &str) -> Option<ListedMember<'a>> {
    let list = state.last_changed_member_list()?;
    let id_in_last_status = last_status(state, node).map(|status| status.value.id);

    // A member need not have the name of its node. So it is also recognized by its ID, and by its address
    // (`node_of`).
    let member = list
        .value
        .iter()
        .filter(|member| member.has_started())
        .find(|member| {
            id_in_last_status == Some(member.id)
                || member.name == node
                || state.node_of(member) == Some(node)
        })?;
    Some(ListedMember {
        member,
        list_event_number: list.seq,
    })
}

fn find_member_by_name_or_address<'a>(
    members: &'a [Member],
    node: &str,
    state: &ClusterState,
) -> Option<&'a Member> {
    let address = state.nodes.get(node).and_then(|node| node.address);
    members.iter().find(|member| {
        let has_node_address = address.is_some_and(|address| member.has_address(address));
        member.name == node || has_node_address
    })
}

fn is_unstarted_voter(member: &Member) -> bool {
    !member.is_learner && !member.has_started()
}

/// If this event is the end of a failed `kubeadm join` on a control plane that is meant to run etcd, returns the name
/// of that node.
fn control_plane_that_failed_to_join<'a>(
    record: &'a EventRecord,
    context: &RuleContext,
) -> Option<&'a str> {
    let Event::KubeadmFinished {
        node, exit_code, ..
    } = &record.event
    else {
        return None;
    };

    // The event does not name the command. But if it ends a join, the state has already stored its time in
    // `last_join_ended`.
    let node_state = context.state.nodes.get(node)?;
    let was_join = node_state.last_join_ended == Some(record.time);
    let has_failed = *exit_code != Some(0);

    if was_join && has_failed && context.has_stacked_member(node) {
        Some(node)
    } else {
        None
    }
}

/// The member list that any node has reported last, however long ago that was.
fn last_reported_member_list(state: &ClusterState) -> Option<&StableValue<Vec<Member>>> {
    state
        .nodes
        .values()
        .filter_map(|node| node.member_list.as_ref())
        .max_by_key(|list| list.last_reported)
}

/// When the etcd of any node was last sampled.
fn time_of_last_sample(state: &ClusterState) -> Option<Stamp> {
    state
        .nodes
        .keys()
        .filter_map(|node| state.last_sample(node))
        .map(|sample| sample.observed_at)
        .max()
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::Verdict;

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
