//! Which calls are changed, and how. Each fault counts its own calls.

use std::sync::{Arc, Mutex};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use joinder_model::event::{CallName, Server};
use joinder_system::lock;

/// A fault for some calls.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallFault {
    /// Unique in this proxy.
    pub key: String,
    /// The fault's name in the workflow.
    pub id: String,
    /// Which calls.
    pub method: CallName,
    /// Calls only count after the server has executed one of these.
    pub since: Option<CallName>,
    /// The servers that the call must be sent to, `10.213.0.2:2379`; empty: any.
    pub endpoints: Vec<String>,
    /// The first call that is changed, counted from 1. If the answer is changed, only calls that the server has executed count.
    pub nth: u32,
    /// How many calls are changed, including the first.
    pub times: u32,
    #[serde(rename = "act")]
    pub action: CallAction,
}

impl CallFault {
    /// Returns whether a call to `endpoint` is of the kind that this fault is for. A fault that lists no endpoints
    /// applies to all.
    fn matches(&self, call: &CallName, endpoint: &str) -> bool {
        let matches_endpoint =
            self.endpoints.is_empty() || self.endpoints.iter().any(|listed| listed == endpoint);
        self.method.selects(call) && matches_endpoint
    }

    /// Returns whether this fault disturbs the matching call with this `number`, counted from 1. It disturbs
    /// `self.times` calls in a row, starting with call number `self.nth`.
    fn disturbs_nth_call(&self, number: u32) -> bool {
        number >= self.nth && number - self.nth < self.times
    }
}

/// What happens to a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "act", rename_all = "kebab-case")]
pub enum CallAction {
    /// The server executes it, and the answer is dropped: kubeadm waits until it gives up.
    DropAnswer,
    /// The answer is delayed.
    Delay {
        #[serde(rename = "by")]
        millis: u64,
    },
    /// The server does not receive it; kubeadm gets gRPC's error `Unavailable`, or HTTP's 500.
    Refuse,
    /// The same with another code of gRPC or HTTP.
    RefuseWith { status: u16 },
    /// Its connection breaks, and new ones are refused until the fault ends.
    RefuseConnections,
    /// It is held until the fault ends.
    Hold {
        #[serde(rename = "at")]
        stage: CallStage,
    },
}

impl CallAction {
    /// A fault disturbs only certain calls, such as the second `MemberAdd`, and so has to count calls. This returns
    /// when a fault with this action counts a call: when the request arrives, or when the server has answered.
    fn counting_stage(self) -> CallStage {
        match self {
            Self::DropAnswer => CallStage::Answer,
            Self::Delay { .. }
            | Self::Refuse
            | Self::RefuseWith { .. }
            | Self::RefuseConnections => CallStage::Request,
            Self::Hold { stage } => stage,
        }
    }
}

/// A side of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Side")]
pub enum CallStage {
    /// Before the server sees it.
    Request,
    /// When the server has responded.
    Answer,
}

#[derive(Clone)]
pub(super) struct ActiveFault {
    fault: CallFault,
    /// False until the call of `since` has been executed.
    has_begun_counting: bool,
    matching_calls: u32,
    /// Cancelled when the fault ends.
    removed: CancellationToken,
}

impl ActiveFault {
    pub(super) fn key(&self) -> &str {
        &self.fault.key
    }

    pub(super) fn rule(&self) -> &CallFault {
        &self.fault
    }

    /// Returns whether this fault has not begun to count calls yet, and will begin once the server has executed `call`.
    fn waits_for(&self, call: &CallName) -> bool {
        match &self.fault.since {
            Some(awaited_call) => !self.has_begun_counting && awaited_call.selects(call),
            None => false,
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.fault.id
    }

    pub(super) fn has_ended(&self) -> bool {
        self.removed.is_cancelled()
    }

    pub(super) async fn wait_until_ended(&self) {
        self.removed.cancelled().await;
    }

    pub(super) fn action(&self) -> CallAction {
        self.fault.action
    }

    /// Whether this fault holds calls at this stage until it ends.
    pub(super) fn holds(&self, stage: CallStage) -> bool {
        self.action() == CallAction::Hold { stage }
    }

    /// Whether this fault counts such a call at this stage. Which of the counted calls it changes depends on their number.
    fn counts_calls_of(&self, call: &CallName, endpoint: &str, stage: CallStage) -> bool {
        self.has_begun_counting
            && self.action().counting_stage() == stage
            && self.fault.matches(call, endpoint)
    }
}

/// The faults of the node's proxies. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct FaultRules {
    faults: Arc<Mutex<Vec<ActiveFault>>>,
}

impl FaultRules {
    pub(crate) fn add(&self, fault: CallFault) {
        lock(&self.faults).push(ActiveFault {
            has_begun_counting: fault.since.is_none(),
            fault,
            matching_calls: 0,
            removed: CancellationToken::new(),
        });
    }

    /// Ends a fault, and returns it: calls that it holds continue, and later calls are not changed.
    pub(super) fn remove(&self, key: &str) -> Vec<CallFault> {
        self.remove_matching(|fault| fault.key == key)
    }

    /// Ends all faults for calls to this server.
    pub(super) fn remove_all_of(&self, server: Server) {
        self.remove_matching(|fault| fault.method.server() == server);
    }

    /// Ends the faults for which `matches` is true, releases the calls that they hold, and returns those faults.
    fn remove_matching(&self, matches: impl Fn(&CallFault) -> bool) -> Vec<CallFault> {
        let mut removed = Vec::new();
        for active in lock(&self.faults).extract_if(.., |active| matches(&active.fault)) {
            active.removed.cancel();
            removed.push(active.fault);
        }
        removed
    }

    /// Returns whether some fault begins to count calls once the server has executed `call`. If so,
    /// [`Self::activate_faults_waiting_for`] must be called before kubeadm gets the answer.
    pub(super) fn is_any_activated_by(&self, call: &CallName) -> bool {
        lock(&self.faults)
            .iter()
            .any(|active| active.waits_for(call))
    }

    /// Records that the server has executed `call`. The faults that were waiting for such a call begin to count.
    pub(super) fn activate_faults_waiting_for(&self, call: &CallName) {
        for active in lock(&self.faults).iter_mut() {
            if active.waits_for(call) {
                active.has_begun_counting = true;
            }
        }
    }

    /// Whether a fault may hold or drop the answer to such a call.
    pub(super) fn may_change_answer(&self, call: &CallName, endpoint: &str) -> bool {
        lock(&self.faults)
            .iter()
            .any(|active| active.counts_calls_of(call, endpoint, CallStage::Answer))
    }

    /// Counts a call, and returns the faults that must disturb it.
    ///
    /// A fault disturbs only certain calls, such as the second `MemberAdd` to one member. So each fault has its own count of
    /// the calls that match its method and endpoint. It counts them at one `stage`: when the request arrives, or when the server
    /// has executed it.
    pub(super) fn count_call_and_find_faults(
        &self,
        call: &CallName,
        endpoint: &str,
        stage: CallStage,
    ) -> Vec<ActiveFault> {
        let mut applying = Vec::new();
        for active in lock(&self.faults).iter_mut() {
            if !active.counts_calls_of(call, endpoint, stage) {
                continue;
            }

            active.matching_calls = active.matching_calls.saturating_add(1);
            if active.fault.disturbs_nth_call(active.matching_calls) {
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
            since: None,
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
            let applying =
                rules.count_call_and_find_faults(&method.into(), endpoint, CallStage::Request);
            let names: Vec<&str> = applying.iter().map(ActiveFault::name).collect();
            assert_eq!(names, expected, "{method} to {endpoint}");
        }
    }

    #[test]
    fn since_ignores_any_number_of_earlier_calls() {
        let rules = FaultRules::default();
        rules.add(CallFault {
            since: Some("get nodes".into()),
            ..refuse_member_add("first", 1, 1, &[])
        });
        let count = || {
            rules
                .count_call_and_find_faults(&"MemberAdd".into(), "a:2379", CallStage::Request)
                .len()
        };

        rules.activate_faults_waiting_for(&"list pods".into());
        assert_eq!([count(), count()], [0, 0]);

        rules.activate_faults_waiting_for(&"get nodes/cp2".into());
        assert_eq!([count(), count()], [1, 0]);
    }

    #[test]
    fn a_removed_fault_releases_its_calls_and_changes_no_more() {
        let rules = FaultRules::default();
        rules.add(refuse_member_add("held", 1, 5, &[]));
        let before =
            rules.count_call_and_find_faults(&"MemberAdd".into(), "a:2379", CallStage::Request);
        assert!(!before[0].removed.is_cancelled());

        rules.remove("held");

        assert!(before[0].removed.is_cancelled());
        let after =
            rules.count_call_and_find_faults(&"MemberAdd".into(), "a:2379", CallStage::Request);
        assert!(after.is_empty());
    }
}
