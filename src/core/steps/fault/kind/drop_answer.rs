//! `dropAnswer`: the server executes a call, but kubeadm never receives the answer.

use std::num::NonZeroU32;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::{CallDisturbance, FaultAction, describe_calls};
use joinder_agent::CallAction;

/// Drops the response to a call that etcd or the API server has executed.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: lost, on: {call: MemberPromote, node: cp2}, do: {dropAnswer: {times: 1}}}
/// ```
///
/// kubeadm waits until its timeout: 2 s for etcd, 10 s for the API server. etcd's errors, and the API server's 429 and 5xx, are passed on and
/// do not count.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DropAnswer {
    /// How many calls, including the one that triggers the fault. Default: 1.
    pub times: Option<NonZeroU32>,
}

impl DropAnswer {
    fn times(&self) -> u32 {
        self.times.map_or(1, NonZeroU32::get)
    }
}

impl FaultAction for DropAnswer {
    fn describe(&self) -> String {
        format!("drop the answer to {}", describe_calls(self.times()))
    }

    fn call_disturbance(&self) -> Option<CallDisturbance> {
        Some(CallDisturbance {
            action: CallAction::DropAnswer,
            times: self.times(),
        })
    }
}
