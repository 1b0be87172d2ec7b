//! `delay`: the answer to a call arrives late.

use std::num::NonZeroU32;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::{CallDisturbance, CheckContext, FaultAction, describe_calls};
use joinder_agent::CallAction;
use joinder_model::workflow::{DurationSpec, Findings};
use joinder_system::clock::to_millis;

/// Delays the response to a call.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: late, on: {call: MemberAdd}, do: {delay: {by: 2s, times: 3}}}
/// ```
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Delay {
    /// The length of the delay.
    pub by: DurationSpec,
    /// How many calls to delay, including the one that triggers the fault. Default: 1.
    pub times: Option<NonZeroU32>,
}

impl FaultAction for Delay {
    fn describe(&self) -> String {
        format!(
            "delay the answer to {} by {}",
            describe_calls(self.times()),
            self.by
        )
    }

    fn check(&self, context: &CheckContext<'_>, findings: &mut Findings<'_>) {
        if self.by.duration().is_zero() {
            findings.report(&context.path.key("by"), "this delays nothing");
        }
    }

    fn call_disturbance(&self) -> Option<CallDisturbance> {
        let millis = to_millis(self.by.duration());
        Some(CallDisturbance {
            action: CallAction::Delay { millis },
            times: self.times(),
        })
    }
}

impl Delay {
    fn times(&self) -> u32 {
        self.times.map_or(1, NonZeroU32::get)
    }
}
