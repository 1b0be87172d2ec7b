//! `refuse`: a call does not reach etcd.

use std::num::NonZeroU32;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::agent::CallAction;
use crate::fault::{CallDisturbance, FaultAction, describe_calls};

/// Refuses a call before etcd sees it.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: refused, on: {call: MemberAdd}, do: {refuse: {times: 3}}}
/// ```
///
/// kubeadm gets gRPC's `Unavailable` immediately.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Refuse {
    /// How many calls, including the one that triggers the fault.
    pub times: NonZeroU32,
}

impl FaultAction for Refuse {
    fn describe(&self) -> String {
        format!("refuse {}", describe_calls(self.times.get()))
    }

    fn call_disturbance(&self) -> Option<CallDisturbance> {
        Some(CallDisturbance {
            action: CallAction::Refuse,
            times: self.times.get(),
        })
    }
}
