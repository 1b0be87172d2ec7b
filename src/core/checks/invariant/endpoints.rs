//! kubeadm only calls started voters. Requires a proxy between kubeadm and etcd.
//!
//! Upstream: kubernetes/kubeadm#3287.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use super::{
    IfWatched, InvariantInfo, Need, OnViolation, Policy, Rule, RuleContext, RuleResult, Violation,
};
use joinder_model::event::{Event, EventRecord, FindingKind, KubeadmCall, Member, parse_address};
use joinder_model::state::ClusterState;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(9),
    requirement: "kubeadm calls started voters only; it may ask a learner for its `Status`",
    evidence: "kubeadm's calls as the fault proxy saw them, and each voter's list",
    tolerance: "2 s around a promotion or a removal",
    etcd_flags: &["advertise-client-urls"],
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::StopTasks,
    needs: &[Need::KubeadmEvents],
    if_watched: IfWatched::Never,
    follows_failed_join: true,
};

/// How late a promotion may be sampled, and how late kubeadm may learn of a removal.
const TOLERANCE: Duration = Duration::from_secs(2);
/// At most this many methods are counted separately, so that unknown ones do not fill the memory.
const MAX_METHODS: usize = 20;
/// The joining node has to ask its learner for its status.
const METHOD_ALLOWED_ON_LEARNERS: &str = "Status";

#[derive(Default)]
pub(super) struct Endpoints {
    voters: VoterHistory,
    /// Calls to endpoints that may still turn out to be voters.
    suspect_calls: Vec<SuspectCall>,
    count_by_method: BTreeMap<String, u64>,
    last_call_seq: u64,
}

struct SuspectCall {
    /// Where the kubeadm runs that made it.
    node: String,
    call: KubeadmCall,
    seq: u64,
}

impl SuspectCall {
    fn to_violation(&self) -> Violation {
        let actual = format!(
            "kubeadm of {} sent {} to {}, which is not a started voter",
            self.node, self.call.method, self.call.endpoint
        );
        let time = TimeRange::new(self.call.began, self.call.ended);
        Violation::new(actual, [self.seq], time).on_node(&self.node)
    }
}

/// When the members at each address were started voters.
#[derive(Default)]
struct VoterHistory {
    voter_since: BTreeMap<IpAddr, Stamp>,
    former_voter_until: BTreeMap<IpAddr, Stamp>,
}

impl Rule for Endpoints {
    /// Checks that kubeadm only sends its etcd calls to voters that have started.
    ///
    /// The sampled member list may lag behind by up to `TOLERANCE`. So a call to an endpoint that is not known as
    /// a voter is only a suspect at first, and is checked again with each new sample.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let tolerance = context.state.extend_for_slow_machine(TOLERANCE);

        match &record.event {
            Event::EtcdCallProxied { node, call } => {
                self.count_call(&call.method);
                self.last_call_seq = record.seq;

                if self.is_suspect(call, tolerance) {
                    self.suspect_calls.push(SuspectCall {
                        node: node.clone(),
                        call: call.clone(),
                        seq: record.seq,
                    });
                }
                Ok(())
            }
            Event::EtcdSampled { .. } => {
                self.voters.update(context.state);
                self.forget_calls_to_voters(tolerance);
                self.fail_on_overdue_suspect(context.state.now, tolerance)
            }
            _ => Ok(()),
        }
    }

    /// The invariant has held if kubeadm's calls to etcd were recorded, and all are known to have gone to running
    /// voters. Only `Status` may also go to a learner.
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        if self.count_by_method.is_empty() {
            let reason = if context.state.has_kubeadm {
                "no proxy saw kubeadm's calls"
            } else {
                "no kubeadm runs here"
            };
            return RuleResult::NotApplicable(reason.into());
        }
        if let Some(SuspectCall { node, call, .. }) = self.suspect_calls.first() {
            return RuleResult::NotApplicable(format!(
                "the run ended before it was known whether {}, called by {node}, is a voter",
                call.endpoint
            ));
        }

        let total: u64 = self.count_by_method.values().sum();
        let counts: Vec<String> = self
            .count_by_method
            .iter()
            .map(|(method, count)| format!("{count} {method}"))
            .collect();
        let actual = format!(
            "kubeadm's calls to etcd, {total}: {}; all but Status to started voters",
            counts.join(", ")
        );
        RuleResult::held(actual, [self.last_call_seq])
    }
}

impl Endpoints {
    /// Counts a call under its method, or under "others" once there are too many different methods.
    fn count_call(&mut self, method: &str) {
        let has_room =
            self.count_by_method.len() < MAX_METHODS || self.count_by_method.contains_key(method);
        let key = if has_room { method } else { "others" };
        *self.count_by_method.entry(key.to_owned()).or_default() += 1;
    }

    /// Whether kubeadm's call went to an endpoint that is not known to be a started voter. `Status`
    /// may be sent to any member, and no call is suspect before the first voter is known.
    fn is_suspect(&self, call: &KubeadmCall, tolerance: Duration) -> bool {
        let are_voters_known = !self.voters.voter_since.is_empty();
        if call.method == METHOD_ALLOWED_ON_LEARNERS || !are_voters_known {
            return false;
        }
        !self.voters.includes_endpoint_of(call, tolerance)
    }

    /// Drops the suspect calls whose endpoints have turned out to be voters.
    fn forget_calls_to_voters(&mut self, tolerance: Duration) {
        self.suspect_calls
            .retain(|suspect| !self.voters.includes_endpoint_of(&suspect.call, tolerance));
    }

    /// Returns a violation if a call is still suspect more than `tolerance` after its end. If its endpoint were a
    /// voter, the samples would have shown that by now.
    fn fail_on_overdue_suspect(&self, now: Stamp, tolerance: Duration) -> Result<(), Violation> {
        for suspect in &self.suspect_calls {
            if now.since(suspect.call.ended) > tolerance {
                return Err(suspect.to_violation());
            }
        }
        Ok(())
    }
}

impl VoterHistory {
    /// Notes from the latest member list which addresses have gained a running voter, and which have lost theirs.
    fn update(&mut self, state: &ClusterState) {
        let Some(list) = state.last_changed_member_list() else {
            return;
        };
        let voter_addresses = addresses_of_started_voters(&list.value);

        // `list.since` is when this list was first reported.
        for address in &voter_addresses {
            self.voter_since.entry(*address).or_insert(list.since);
        }

        let former_voters = self
            .voter_since
            .extract_if(.., |address, _| !voter_addresses.contains(address));
        for (address, _since) in former_voters {
            self.former_voter_until.insert(address, state.now);
        }
    }

    /// Whether a running voter was at the endpoint of a call at the time of the call, give or take `tolerance`.
    fn includes_endpoint_of(&self, call: &KubeadmCall, tolerance: Duration) -> bool {
        let Some(address) = parse_address(&call.endpoint) else {
            return false;
        };

        // `since` is zero if the call ended after the member became a voter.
        let is_current_voter = self
            .voter_since
            .get(&address)
            .is_some_and(|became_voter| became_voter.since(call.ended) <= tolerance);
        // Likewise, it is zero if the call began before the member left.
        let was_still_voter = self
            .former_voter_until
            .get(&address)
            .is_some_and(|left_list| call.began.since(*left_list) <= tolerance);

        is_current_voter || was_still_voter
    }
}

fn addresses_of_started_voters(members: &[Member]) -> Vec<IpAddr> {
    members
        .iter()
        .filter(|member| !member.is_learner && member.has_started())
        .flat_map(|member| &member.peer_urls)
        .filter_map(|url| parse_address(url))
        .collect()
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::Verdict;

    const INVARIANT: Invariant = Invariant::Endpoints;

    fn third_is_learner() -> EventFixture {
        EventFixture::new(3)
            .lists_voters(1, &[1, 2])
            .starts_kubeadm(3, "join")
            .lists_started_learners(1, &[1, 2], &[3])
    }

    #[test]
    fn a_call_to_a_learner_breaks_it() {
        let asked = third_is_learner()
            .calls_etcd(3, "MemberList", 2)
            .calls_etcd(3, "Status", 3);
        assert_eq!(
            asked.clone().judge(INVARIANT),
            (
                Verdict::Pass,
                "kubeadm's calls to etcd, 2: 1 MemberList, 1 Status; \
                 all but Status to started voters"
                    .into()
            )
        );
        let broken = asked
            .calls_etcd(3, "MemberList", 3)
            .wait_ms(2_500)
            .lists_started_learners(1, &[1, 2], &[3]);
        let (verdict, actual) = broken.judge(INVARIANT);
        assert_eq!(
            (verdict, actual.as_str()),
            (
                Verdict::Fail,
                "kubeadm of cp-3 sent MemberList to 10.0.0.3:2379, which is not a started voter"
            )
        );
    }

    #[test]
    fn a_call_shortly_before_a_promotion_or_after_a_removal_is_allowed() {
        let late = third_is_learner()
            .calls_etcd(3, "Range", 3)
            .wait_ms(1_500)
            .lists_voters(1, &[1, 2, 3])
            .wait_ms(3_000)
            .lists_voters(1, &[1, 2, 3]);
        assert_eq!(late.verdict(INVARIANT), Verdict::Pass);
        let removed = third_is_learner()
            .lists_voters(1, &[1])
            .wait_ms(500)
            .calls_etcd(3, "MemberRemove", 2)
            .wait_ms(3_000)
            .lists_voters(1, &[1]);
        assert_eq!(
            removed.verdict(INVARIANT),
            Verdict::Pass,
            "it had been one a moment before"
        );
        assert_eq!(
            third_is_learner().verdict(INVARIANT),
            Verdict::NotApplicable,
            "the workflow has no proxy"
        );
        let alone = EventFixture::new(1).lists_voters(1, &[1]).judge(INVARIANT);
        assert_eq!(
            alone,
            (Verdict::NotApplicable, "no kubeadm runs here".into())
        );
        assert_eq!(
            third_is_learner()
                .calls_etcd(3, "Range", 3)
                .verdict(INVARIANT),
            Verdict::NotApplicable,
            "it ends too early to say"
        );
    }
}
