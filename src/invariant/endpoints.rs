//! I9: kubeadm only calls started voters. Requires a proxy between kubeadm and etcd.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use super::{About, End, Rule, Shown, View};
use crate::event::{Entry, EtcdCall, Event, address_of};
use crate::sys::clock::Stamp;

pub(super) const ABOUT: About = About {
    title: "I9 endpoints",
    wanted: "kubeadm calls started voters only; it may ask a learner for its `Status`",
    evidence: "kubeadm's calls as the fault proxy saw them, and each voter's list",
    tolerance: "2 s around a promotion or a removal",
    origin: "kubernetes/kubeadm#3287",
    known_with_join: true,
    ..About::USUAL
};

/// How late a promotion may be sampled, and how late kubeadm may learn of a removal.
const SPREAD: Duration = Duration::from_secs(2);
/// Kinds of calls that are counted separately.
const METHODS: usize = 20;
/// The joining node has to ask its learner for its status.
const OF_ANYBODY: &str = "Status";

/// Current and former voters, and calls to endpoints that may still turn out to be voters.
#[derive(Default)]
pub(super) struct Endpoints {
    voters: BTreeMap<Ipv4Addr, Stamp>,
    former: BTreeMap<Ipv4Addr, Stamp>,
    open: Vec<(String, EtcdCall, u64)>,
    /// How often each call was made.
    calls: BTreeMap<String, u64>,
    last: u64,
}

impl Rule for Endpoints {
    fn apply(&mut self, entry: &Entry, view: &View) -> Option<Shown> {
        if let Event::Proxied { node, call } = &entry.event {
            // unknown methods must not fill the memory
            let method = if self.calls.len() < METHODS || self.calls.contains_key(&call.method) {
                &call.method
            } else {
                "others"
            };
            *self.calls.entry(method.to_owned()).or_default() += 1;
            self.last = entry.seq;
            if call.method != OF_ANYBODY
                && !self.voters.is_empty()
                && self.stranger(call, view.extended(SPREAD))
            {
                self.open.push((node.clone(), call.clone(), entry.seq));
            }
        }
        let Event::Etcd { .. } = &entry.event else {
            return None;
        };
        self.keep(view);
        self.settle(view.now, view.extended(SPREAD))
    }

    fn end(&self, view: &View) -> End {
        let calls: Vec<String> = self
            .calls
            .iter()
            .map(|(method, times)| format!("{times} {method}"))
            .collect();
        match (calls.is_empty(), self.open.first()) {
            (true, _) if !view.has_kubeadm => End::NotApplicable("no kubeadm runs here".into()),
            (true, _) => End::NotApplicable("no proxy saw kubeadm's calls".into()),
            (_, Some((node, call, _))) => End::NotApplicable(format!(
                "the run ended before it was known whether {}, called by {node}, is a voter",
                call.endpoint
            )),
            (false, None) => {
                let all: u64 = self.calls.values().sum();
                let saw = format!(
                    "kubeadm's calls to etcd, {all}: {}; all but Status to started voters",
                    calls.join(", ")
                );
                End::Held(Shown::new(saw, [self.last]))
            }
        }
    }
}

impl Endpoints {
    fn keep(&mut self, view: &View) {
        let Some(list) = view.latest() else { return };
        let voters = list
            .value
            .iter()
            .filter(|member| !member.learner && member.started());
        let now: Vec<Ipv4Addr> = voters
            .flat_map(|member| member.peer_urls.iter().filter_map(|url| address_of(url)))
            .collect();
        for address in &now {
            self.voters.entry(*address).or_insert(list.since);
        }
        self.voters.retain(|address, _| {
            let stays = now.contains(address);
            if !stays {
                self.former.insert(*address, view.now);
            }
            stays
        });
    }

    /// Is it neither a voter nor a recent voter?
    fn stranger(&self, call: &EtcdCall, spread: Duration) -> bool {
        let Some(address) = address_of(&call.endpoint) else {
            return true;
        };
        let voter = self
            .voters
            .get(&address)
            .is_some_and(|since| since.since(call.ended) <= spread);
        let was = self
            .former
            .get(&address)
            .is_some_and(|until| call.began.since(*until) <= spread);
        !voter && !was
    }

    fn settle(&mut self, now: Stamp, spread: Duration) -> Option<Shown> {
        let open = std::mem::take(&mut self.open);
        self.open = open
            .into_iter()
            .filter(|(_, call, _)| self.stranger(call, spread))
            .collect();
        let (node, call, seq) = self
            .open
            .iter()
            .find(|(_, call, _)| now.since(call.ended) > spread)?;
        let saw = format!(
            "kubeadm of {node} sent {} to {}, which is not a started voter",
            call.method, call.endpoint
        );
        Some(Shown::new(saw, [*seq]).on(node))
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::EventFixture;
    use crate::event::Verdict;
    use crate::invariant::Invariant;

    const ONE: Invariant = Invariant::Endpoints;

    fn tale() -> EventFixture {
        EventFixture::new(3)
            .looks(1, &[1, 2])
            .kubeadm(3, "join")
            .learners_of(1, &[1, 2], &[3])
    }

    #[test]
    fn a_call_to_a_learner_breaks_it() {
        let asked = tale().proxied(3, "MemberList", 2).proxied(3, "Status", 3);
        assert_eq!(
            asked.clone().judged(ONE),
            (Verdict::Pass, "kubeadm's calls to etcd, 2: 1 MemberList, 1 Status; all but Status to started voters".into())
        );
        let broken = asked
            .proxied(3, "MemberList", 3)
            .wait(2_500)
            .learners_of(1, &[1, 2], &[3]);
        let (verdict, saw) = broken.judged(ONE);
        assert_eq!(
            (verdict, saw.as_str()),
            (
                Verdict::Fail,
                "kubeadm of cp-3 sent MemberList to 10.0.0.3:2379, which is not a started voter"
            )
        );
    }

    #[test]
    fn one_that_is_seen_to_be_a_voter_just_after_does_not() {
        let late = tale()
            .proxied(3, "Range", 3)
            .wait(1_500)
            .looks(1, &[1, 2, 3])
            .wait(3_000)
            .looks(1, &[1, 2, 3]);
        assert_eq!(late.judged(ONE).0, Verdict::Pass);
        let removed = tale()
            .looks(1, &[1])
            .wait(500)
            .proxied(3, "MemberRemove", 2)
            .wait(3_000)
            .looks(1, &[1]);
        assert_eq!(
            removed.judged(ONE).0,
            Verdict::Pass,
            "it had been one a moment before"
        );
        assert_eq!(
            tale().judged(ONE).0,
            Verdict::NotApplicable,
            "the workflow has no proxy"
        );
        let alone = EventFixture::new(1).looks(1, &[1]).judged(ONE);
        assert_eq!(
            alone,
            (Verdict::NotApplicable, "no kubeadm runs here".into())
        );
        assert_eq!(
            tale().proxied(3, "Range", 3).judged(ONE).0,
            Verdict::NotApplicable,
            "it ends too early to say"
        );
    }
}
