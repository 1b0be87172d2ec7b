//! I9: kubeadm only calls started voters. Requires a proxy between kubeadm and etcd.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use super::{InvariantInfo, Rule, RuleContext, RuleResult, Violation};
use crate::event::{EtcdCall, Event, EventRecord, parse_address};
use crate::state::ClusterState;
use crate::sys::clock::Stamp;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    title: "I9 endpoints",
    requirement: "kubeadm calls started voters only; it may ask a learner for its `Status`",
    evidence: "kubeadm's calls as the fault proxy saw them, and each voter's list",
    tolerance: "2 s around a promotion or a removal",
    origin: "kubernetes/kubeadm#3287",
    excused_by_known_join_failure: true,
    ..InvariantInfo::DEFAULTS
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
    call: EtcdCall,
    seq: u64,
}

/// When the members at each address were started voters.
#[derive(Default)]
struct VoterHistory {
    voter_since: BTreeMap<Ipv4Addr, Stamp>,
    former_voter_until: BTreeMap<Ipv4Addr, Stamp>,
}

impl Rule for Endpoints {
    fn apply(&mut self, entry: &EventRecord, context: &RuleContext) -> Result<(), Violation> {
        let tolerance = context.state.with_patience(TOLERANCE);

        match &entry.event {
            Event::EtcdCallProxied { node, call } => {
                self.count_call(&call.method);
                self.last_call_seq = entry.seq;

                if self.is_suspect(call, tolerance) {
                    self.suspect_calls.push(SuspectCall {
                        node: node.clone(),
                        call: call.clone(),
                        seq: entry.seq,
                    });
                }
                Ok(())
            }
            Event::EtcdSampled { .. } => {
                self.voters.update(context.state);
                self.recheck_suspect_calls(context.state.now, tolerance)
            }
            _ => Ok(()),
        }
    }

    fn finish(&self, context: &RuleContext) -> RuleResult {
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
    fn count_call(&mut self, method: &str) {
        let has_room =
            self.count_by_method.len() < MAX_METHODS || self.count_by_method.contains_key(method);
        let key = if has_room { method } else { "others" };
        *self.count_by_method.entry(key.to_owned()).or_default() += 1;
    }

    fn is_suspect(&self, call: &EtcdCall, tolerance: Duration) -> bool {
        let are_voters_known = !self.voters.voter_since.is_empty();
        call.method != METHOD_ALLOWED_ON_LEARNERS
            && are_voters_known
            && !self.voters.went_to_voter(call, tolerance)
    }

    /// Forgets the calls whose endpoints have turned out to be voters. Any other is a violation once the tolerance is over.
    fn recheck_suspect_calls(&mut self, now: Stamp, tolerance: Duration) -> Result<(), Violation> {
        self.suspect_calls
            .retain(|suspect| !self.voters.went_to_voter(&suspect.call, tolerance));

        for SuspectCall { node, call, seq } in &self.suspect_calls {
            if now.since(call.ended) > tolerance {
                let actual = format!(
                    "kubeadm of {node} sent {} to {}, which is not a started voter",
                    call.method, call.endpoint
                );
                return Err(Violation::new(actual, [*seq]).on_node(node));
            }
        }
        Ok(())
    }
}

impl VoterHistory {
    fn update(&mut self, state: &ClusterState) {
        let Some(list) = state.last_changed_member_list() else {
            return;
        };
        let current: Vec<Ipv4Addr> = list
            .value
            .iter()
            .filter(|member| !member.is_learner && member.has_started())
            .flat_map(|member| &member.peer_urls)
            .filter_map(|url| parse_address(url))
            .collect();

        for address in &current {
            self.voter_since.entry(*address).or_insert(list.since);
        }
        for (address, _) in self
            .voter_since
            .extract_if(.., |address, _| !current.contains(address))
        {
            self.former_voter_until.insert(address, state.now);
        }
    }

    /// Whether the endpoint was a voter at the time of the call, give or take the tolerance.
    fn went_to_voter(&self, call: &EtcdCall, tolerance: Duration) -> bool {
        let Some(address) = parse_address(&call.endpoint) else {
            return false;
        };

        let is_voter = self
            .voter_since
            .get(&address)
            .is_some_and(|since| since.since(call.ended) <= tolerance);
        let was_voter = self
            .former_voter_until
            .get(&address)
            .is_some_and(|until| call.began.since(*until) <= tolerance);
        is_voter || was_voter
    }
}

#[cfg(test)]
mod tests {
    use crate::event::Verdict;
    use crate::invariant::Invariant;
    use crate::invariant::fixture::EventFixture;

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
