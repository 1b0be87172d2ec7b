//! Every member has a name soon after its join has ended.
//!
//! Upstream: kubernetes-sigs/cluster-api#13221, kubernetes/kubeadm#3269.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{
    IfWatched, InvariantInfo, Need, OnViolation, Policy, Rule, RuleContext, RuleResult, Symptom,
    Violation,
};
use joinder_model::event::{Event, EventRecord, FindingKind, Harm, Member, MemberId};
use joinder_model::state::ClusterState;
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(3),
    requirement: "every etcd member has started 10s after its join has ended",
    evidence: "the list that changed last; a peer URL shows which node a member belongs to",
    tolerance: "10 s after the node's `kubeadm join` has ended or the member was first seen, since the kubelet may still be starting it; until the end for a learner that was added by hand for a node of the cluster; without Kubernetes, 10 s after its process was seen to start",
    inconclusive_if: "no voter returned a list",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Unavailability,
    on_violation: OnViolation::StopTasks,
    needs: &[Need::AllSamples, Need::KubeadmEvents, Need::RecordedJoins],
    if_watched: IfWatched::IfEnforced,
    follows_failed_join: true,
};

/// The kubelet may still be starting the container when kubeadm has ended, which takes seconds.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// Within this time, a sample shows a member that was added.
const LISTING_DELAY: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct MembersStart {
    members_awaiting_start: BTreeMap<MemberId, FirstListed>,
    /// For each member that has started: the event in which it was first listed.
    listings_of_started: BTreeSet<u64>,
    max_members: usize,
    last_list_seq: Option<u64>,
}

#[derive(Clone, Copy)]
struct FirstListed {
    time: Stamp,
    seq: u64,
    /// The attempt to start it that has been reported as failed.
    reported_attempt: Option<Stamp>,
}

/// The attempt to start a member.
struct StartAttempt {
    /// The member's node, or its peer URLs if that is unknown.
    location: String,
    /// Whether the member need not have started yet.
    is_in_progress: bool,
    /// When its join ended. Without Kubernetes, when its process was started.
    ended: Option<Stamp>,
}

impl StartAttempt {
    /// Finds out how far the attempt to start this etcd member is.
    fn of_member(member: &Member, state: &ClusterState) -> Self {
        let Some(name) = state.node_of(member) else {
            return Self::on_unknown_node(member, state);
        };
        let Some(node) = state.nodes.get(name) else {
            return Self::on_unknown_node(member, state);
        };

        if state.has_kubeadm {
            // The `kubeadm join` on the member's node starts it.
            Self {
                location: name.to_owned(),
                is_in_progress: node.is_joining,
                ended: node.last_join_ended,
            }
        } else {
            // The workflow launches the etcd process itself, and the attempt is over with that launch.
            Self {
                location: name.to_owned(),
                is_in_progress: node.etcd_started.is_none(),
                ended: node.etcd_started,
            }
        }
    }

    /// Whether no join has run since the member was added.
    fn was_added_by_hand(&self, first_listed: Stamp) -> bool {
        self.ended
            .is_none_or(|ended| ended < first_listed.before(LISTING_DELAY))
    }

    /// When the member was left without a start: by this attempt, or else by whoever added it.
    fn time_of_harm(&self, first_listed: Stamp) -> TimeRange {
        let added = TimeRange::new(first_listed.before(LISTING_DELAY), first_listed);
        match self.ended {
            Some(ended) if ended >= added.start => TimeRange::new(ended, ended),
            _ => added,
        }
    }

    /// The attempt to start an etcd member whose node is unknown. Any join may have added that
    /// member, so the attempt lasts until all joins have ended.
    fn on_unknown_node(member: &Member, state: &ClusterState) -> Self {
        let join_ends = state.nodes.values().filter_map(|node| node.last_join_ended);
        Self {
            location: member.peer_urls.join(" "),
            is_in_progress: state.nodes.values().any(|node| node.is_joining),
            ended: join_ends.max(),
        }
    }
}

impl Rule for MembersStart {
    /// Whenever a voter returns a member list, checks each member that has no name yet. etcd only
    /// lists a member's name once the member has started.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let Event::EtcdSampled { sample, .. } = &record.event else {
            return Ok(());
        };
        if sample.members.is_none() {
            return Ok(());
        }

        // The sampled list may be outdated, because voters learn of a change at different times. So the most recently
        // changed list of any voter is checked.
        let Some(list) = context.state.last_changed_member_list() else {
            return Ok(());
        };
        self.max_members = self.max_members.max(list.value.len());
        self.last_list_seq = Some(list.seq);

        let (started, unstarted): (Vec<&Member>, Vec<&Member>) =
            list.value.iter().partition(|member| member.has_started());
        let listings = started
            .iter()
            .filter_map(|member| self.members_awaiting_start.get(&member.id));
        self.listings_of_started
            .extend(listings.map(|listed| listed.seq));
        self.forget_members_except(&unstarted);
        for member in unstarted {
            self.check_unstarted_member(member, sample.observed_at, record.seq, context.state)?;
        }
        Ok(())
    }

    fn withdraws(&self, violation: &Violation, _: &RuleContext) -> bool {
        self.listings_of_started.contains(&violation.0.evidence[0])
    }

    /// The invariant has held if all members in the last list have names, which shows that they
    /// have started. It is not applicable if one still had time to start.
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        let Some(last_list_seq) = self.last_list_seq else {
            return context.result_if_etcd_gave_no_evidence("no voter returned a list");
        };

        if let Some((id, listed)) = self.members_awaiting_start.first_key_value() {
            let timeout = human_duration(context.state.extend_for_slow_machine(START_TIMEOUT));
            return RuleResult::NotApplicable(match listed.reported_attempt {
                Some(_) => format!("member {id} had no name at the end, which is intended"),
                None => format!("member {id} had no name at the end, but for less than {timeout}"),
            });
        }

        let actual = format!("all of up to {} members have names", self.max_members);
        RuleResult::held(actual, [last_list_seq])
    }
}

impl MembersStart {
    fn forget_members_except(&mut self, still_unstarted: &[&Member]) {
        self.members_awaiting_start
            .retain(|id, _| still_unstarted.iter().any(|member| member.id == *id));
    }

    /// Returns a violation if a member has still not started after `START_TIMEOUT`. The time counts from the end of
    /// its join or from its first appearance in the list, whichever is later. `seq` is the current sample's event.
    fn check_unstarted_member(
        &mut self,
        member: &Member,
        now: Stamp,
        seq: u64,
        state: &ClusterState,
    ) -> Result<(), Violation> {
        let first_listed = self
            .members_awaiting_start
            .entry(member.id)
            .or_insert(FirstListed {
                time: now,
                seq,
                reported_attempt: None,
            });
        let attempt = StartAttempt::of_member(member, state);
        if attempt.is_in_progress {
            return Ok(());
        }

        let waiting_since = match attempt.ended {
            Some(ended) => ended.max(first_listed.time),
            None => first_listed.time,
        };
        let waited = now.since(waiting_since);
        if waited < state.extend_for_slow_machine(START_TIMEOUT)
            || first_listed.reported_attempt.replace(waiting_since) == Some(waiting_since)
        {
            return Ok(());
        }

        // etcd lists a member without a name until it has started.
        let actual = format!(
            "member {} of {} is without a name, and no join of it has run for {}",
            member.id,
            attempt.location,
            human_duration(waited)
        );
        let began = attempt.time_of_harm(first_listed.time);
        let mut violation = Violation::new(actual, [first_listed.seq, seq], began);
        if let Some(node) = state.node_of(member) {
            violation = violation.on_node(node);
            // A runbook sets no deadline, and a kubelet whose own API server lacks etcd can take minutes to start a pod.
            if member.is_learner
                && state.has_kubeadm
                && attempt.was_added_by_hand(first_listed.time)
            {
                violation = violation.kept_open();
            }
        }
        // kubeadm's voter that does not run has already endangered the quorum.
        if member.is_learner || !state.has_kubeadm {
            violation = violation.with_symptom(Symptom::Timeout);
        }
        Err(violation.showing(harm_of(member)))
    }
}

fn harm_of(unstarted: &Member) -> Harm {
    if unstarted.is_learner {
        Harm::UnstartedLearner
    } else {
        Harm::UnstartedVoter
    }
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::Verdict;

    const INVARIANT: Invariant = Invariant::Started;

    fn joining() -> EventFixture {
        EventFixture::new(2)
            .lists_voters(1, &[1])
            .starts_kubeadm(2, "join")
            .lists_new_learner(1, 2)
    }

    #[test]
    fn a_member_that_never_starts_breaks_it_after_its_join() {
        let events = joining().wait_ms(60_000).lists_new_learner(1, 2);
        assert_eq!(
            events.clone().verdict(INVARIANT),
            Verdict::NotApplicable,
            "its join goes on"
        );
        let events = events
            .ends_kubeadm(2, Some(1), Some("etcd-join: timed out"))
            .wait_ms(9_000)
            .lists_new_learner(1, 2);
        assert_eq!(
            events.clone().verdict(INVARIANT),
            Verdict::NotApplicable,
            "there is time yet"
        );
        let (verdict, actual) = events
            .wait_ms(1_500)
            .lists_new_learner(1, 2)
            .judge(INVARIANT);
        assert_eq!(
            (verdict, actual.as_str()),
            (
                Verdict::Fail,
                "member 2 of cp-2 is without a name, and no join of it has run for 10.5s"
            )
        );
    }

    #[test]
    fn an_expected_failure_excuses_only_its_own_node_and_no_expected_violation() {
        let failed = joining()
            .ends_kubeadm(2, Some(1), Some("etcd-join: timed out"))
            .wait_ms(11_000)
            .lists_new_learner(1, 2);

        for (events, expected_to_fail, expects_violation, verdict) in [
            (&failed, 2, false, Verdict::NotApplicable),
            (&failed, 1, false, Verdict::Fail),
            (&failed, 2, true, Verdict::Pass),
            (&joining(), 2, true, Verdict::Fail),
        ] {
            let actual = events.clone().verdict_if_failure_is_expected(
                expected_to_fail,
                INVARIANT,
                expects_violation,
            );
            assert_eq!(actual, verdict, "{expected_to_fail} {expects_violation}");
        }
    }

    #[test]
    fn a_learner_that_was_added_by_hand_has_time_until_the_end() {
        let added = EventFixture::new(2)
            .lists_voters(1, &[1])
            .starts_kubeadm(2, "join")
            .ends_kubeadm(2, Some(0), None)
            .wait_ms(5_000)
            .lists_new_learner(1, 2)
            .repeat_samples(120);

        assert_eq!(added.clone().verdict(INVARIANT), Verdict::Fail);
        assert_eq!(
            added.lists_voters(1, &[1, 2]).verdict(INVARIANT),
            Verdict::Pass
        );
    }

    #[test]
    fn on_a_slow_machine_it_has_more_time() {
        let late = joining()
            .ends_kubeadm(2, Some(0), None)
            .wait_ms(19_000)
            .lists_new_learner(1, 2)
            .lists_voters(1, &[1, 2]);

        assert_eq!(
            late.clone().with_patience(1).verdict(INVARIANT),
            Verdict::Fail
        );
        assert_eq!(late.with_patience(2).verdict(INVARIANT), Verdict::Pass);
    }

    #[test]
    fn without_kubernetes_the_time_counts_from_the_start_of_the_process() {
        let added = EventFixture::new(2)
            .lists_voters(1, &[1])
            .lists_new_learner(1, 2)
            .wait_ms(60_000)
            .lists_new_learner(1, 2);
        assert_eq!(
            added.clone().verdict(INVARIANT),
            Verdict::NotApplicable,
            "the workflow has not started it yet"
        );
        let runs = added.starts_etcd(2).wait_ms(9_000).lists_new_learner(1, 2);
        assert_eq!(
            runs.clone().verdict(INVARIANT),
            Verdict::NotApplicable,
            "there is time yet"
        );
        assert_eq!(
            runs.wait_ms(1_500)
                .lists_new_learner(1, 2)
                .verdict(INVARIANT),
            Verdict::Fail
        );
    }

    #[test]
    fn a_member_may_start_late_or_be_removed() {
        let late = joining()
            .ends_kubeadm(2, Some(0), None)
            .does_not_answer(2)
            .repeat_samples(9)
            .wait_ms(900)
            .lists_new_learner(1, 2)
            .wait_ms(50)
            .lists_voters(1, &[1, 2])
            .repeat_samples(20);
        assert_eq!(late.verdict(INVARIANT), Verdict::Pass);
        let removed = joining()
            .ends_kubeadm(2, Some(1), None)
            .does_not_answer(2)
            .repeat_samples(9)
            .wait_ms(900)
            .lists_voters(1, &[1])
            .repeat_samples(10);
        assert_eq!(removed.verdict(INVARIANT), Verdict::Pass);
        assert_eq!(
            EventFixture::new(1).initialized().verdict(INVARIANT),
            Verdict::Inconclusive
        );
    }
}
