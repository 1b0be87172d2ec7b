//! `hold`: a call makes no progress until the fault ends.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::{CallDisturbance, FaultAction};
use joinder_agent::{CallAction, CallStage};

/// Holds a call until the fault ends.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: held, on: {call: MemberList, nth: 2}, do: {hold: {at: request}}, until: 3s}
/// ```
///
/// With `at: request`, the server only receives the call when the fault ends, and never if kubeadm has already given up.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Hold {
    /// Where it is held.
    pub at: CallStage,
}

impl FaultAction for Hold {
    fn describe(&self) -> String {
        match self.at {
            CallStage::Request => "hold a call before the server sees it".into(),
            CallStage::Answer => "hold the answer to a call".into(),
        }
    }

    fn call_disturbance(&self) -> Option<CallDisturbance> {
        Some(CallDisturbance {
            action: CallAction::Hold { stage: self.at },
            times: 1,
        })
    }
}
