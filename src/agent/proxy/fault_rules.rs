//! Which calls are changed, and how. Each fault counts its own calls.

use std::sync::{Arc, Mutex};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use crate::sys::lock;

/// A fault for some calls.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallFault {
    /// Unique in this proxy.
    pub key: String,
    /// The fault's name in the workflow.
    pub id: String,
    /// The name of the call in etcd's API: `MemberAdd`.
    pub method: String,
    /// The members that the call must be sent to, `10.213.0.2:2379`; empty: any.
    pub endpoints: Vec<String>,
    /// The first call that is changed, counted from 1. If the answer is changed, only calls that etcd has executed count.
    pub nth: u32,
    /// How many calls are changed, including the first.
    pub times: u32,
    #[serde(rename = "act")]
    pub action: CallAction,
}

impl CallFault {
    fn matches(&self, method: &str, endpoint: &str) -> bool {
        let matches_endpoint =
            self.endpoints.is_empty() || self.endpoints.iter().any(|listed| listed == endpoint);
        self.method == method && matches_endpoint
    }

    /// Whether this fault changes the matching call with this number, counted from 1: it changes `times` calls, from the `nth` on.
    fn changes_call_number(&self, number: u32) -> bool {
        number >= self.nth && number - self.nth < self.times
    }
}

/// What happens to a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "act", rename_all = "kebab-case")]
pub enum CallAction {
    /// etcd executes it, and the answer is dropped: kubeadm waits until it gives up.
    DropAnswer,
    /// etcd's answer is delayed.
    Delay {
        #[serde(rename = "by")]
        millis: u64,
    },
    /// etcd does not receive it; kubeadm gets gRPC's error `Unavailable`.
    Refuse,
    /// It is held until the fault ends.
    Hold {
        #[serde(rename = "at")]
        stage: CallStage,
    },
}

impl CallAction {
    /// The stage of a call at which a fault with this action counts it, and decides whether to change it.
    fn counting_stage(self) -> CallStage {
        match self {
            Self::DropAnswer => CallStage::Answer,
            Self::Delay { .. } | Self::Refuse => CallStage::Request,
            Self::Hold { stage } => stage,
        }
    }
}

/// A side of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Side")]
pub enum CallStage {
    /// Before etcd sees it.
    Request,
    /// When etcd has answered.
    Answer,
}

#[derive(Clone)]
pub(super) struct ActiveFault {
    fault: CallFault,
    matching_calls: u32,
    /// Cancelled when the fault ends.
    pub(super) removed: CancellationToken,
}

impl ActiveFault {
    pub(super) fn key(&self) -> &str {
        &self.fault.key
    }

    pub(super) fn name(&self) -> &str {
        &self.fault.id
    }

    pub(super) fn action(&self) -> CallAction {
        self.fault.action
    }

    /// Whether this fault holds calls at this stage until it ends.
    pub(super) fn holds(&self, stage: CallStage) -> bool {
        self.action() == CallAction::Hold { stage }
    }

    /// Whether this fault counts such a call at this stage. Which of the counted calls it changes depends on their number.
    fn counts_calls_of(&self, method: &str, endpoint: &str, stage: CallStage) -> bool {
        self.action().counting_stage() == stage && self.fault.matches(method, endpoint)
    }
}

/// All faults of the proxy. Clones share them.
#[derive(Clone, Default)]
pub(in crate::agent) struct FaultRules(Arc<Mutex<Vec<ActiveFault>>>);

impl FaultRules {
    pub(in crate::agent) fn add(&self, fault: CallFault) {
        lock(&self.0).push(ActiveFault {
            fault,
            matching_calls: 0,
            removed: CancellationToken::new(),
        });
    }

    /// Ends a fault: calls that it holds continue, and later calls are not changed.
    pub(in crate::agent) fn remove(&self, key: &str) {
        for active in lock(&self.0).extract_if(.., |active| active.key() == key) {
            active.removed.cancel();
        }
    }

    /// Ends all faults.
    pub(super) fn clear(&self) {
        for active in lock(&self.0).drain(..) {
            active.removed.cancel();
        }
    }

    /// Whether a fault may hold or drop the answer to such a call.
    pub(super) fn may_change_answer(&self, method: &str, endpoint: &str) -> bool {
        lock(&self.0)
            .iter()
            .any(|active| active.counts_calls_of(method, endpoint, CallStage::Answer))
    }

    /// Counts a call to etcd, and returns the faults that must disturb it.
    ///
    /// A fault disturbs only certain calls, such as the second `MemberAdd` to one member. So each fault has its own count of
    /// the calls that match its method and endpoint. It counts them at one `stage`: when the request arrives, or when etcd
    /// has executed it.
    pub(super) fn count_and_find_faults(
        &self,
        method: &str,
        endpoint: &str,
        stage: CallStage,
    ) -> Vec<ActiveFault> {
        let mut applying = Vec::new();
        for active in lock(&self.0).iter_mut() {
            if !active.counts_calls_of(method, endpoint, stage) {
                continue;
            }

            active.matching_calls = active.matching_calls.saturating_add(1);
            if active.fault.changes_call_number(active.matching_calls) {
                applying.push(active.clone());
            }
        }
        applying
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refuse_member_add(name: &str, nth: u32, times: u32, endpoints: &[&str]) -> CallFault {
        CallFault {
            key: name.into(),
            id: name.into(),
            method: "MemberAdd".into(),
            endpoints: endpoints.iter().map(ToString::to_string).collect(),
            nth,
            times,
            action: CallAction::Refuse,
        }
    }

    #[test]
    fn each_fault_counts_the_calls_that_it_matches() {
        let rules = FaultRules::default();
        rules.add(refuse_member_add("second", 2, 2, &[]));
        rules.add(refuse_member_add("there", 1, 1, &["b:2379"]));

        for (method, endpoint, expected) in [
            ("MemberAdd", "a:2379", vec![]),
            ("MemberList", "b:2379", vec![]),
            ("MemberAdd", "b:2379", vec!["second", "there"]),
            ("MemberAdd", "b:2379", vec!["second"]),
            ("MemberAdd", "b:2379", vec![]),
        ] {
            let applying = rules.count_and_find_faults(method, endpoint, CallStage::Request);
            let names: Vec<&str> = applying.iter().map(ActiveFault::name).collect();
            assert_eq!(names, expected, "{method} to {endpoint}");
        }
    }

    #[test]
    fn a_removed_fault_releases_its_calls_and_changes_no_more() {
        let rules = FaultRules::default();
        rules.add(refuse_member_add("held", 1, 5, &[]));
        let before = rules.count_and_find_faults("MemberAdd", "a:2379", CallStage::Request);
        assert!(!before[0].removed.is_cancelled());

        rules.remove("held");

        assert!(before[0].removed.is_cancelled());
        let after = rules.count_and_find_faults("MemberAdd", "a:2379", CallStage::Request);
        assert!(after.is_empty());
    }
}
