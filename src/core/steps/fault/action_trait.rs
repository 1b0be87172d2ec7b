//! The trait of faults, and the macro that creates the keys below `do` from the table of all.

use async_trait::async_trait;

use super::{CheckContext, Fault, FaultContext, Guard, InjectError, Target};
use joinder_agent::CallAction;
use joinder_model::workflow::Findings;

/// A fault: its type contains its keys in a workflow.
#[async_trait]
pub(crate) trait FaultAction: Send + Sync {
    /// What it does: `kill etcd on cp2`.
    fn describe(&self) -> String;

    /// What it affects, on which nodes. Used to reject nodes that do not have it, and faults that would hide each other.
    fn targets(&self) -> Vec<Target> {
        Vec::new()
    }

    /// Reports other mistakes in its keys before anything is created.
    fn check(&self, _: &CheckContext<'_>, _: &mut Findings<'_>) {}

    /// Does its end undo anything? Otherwise `until` is rejected.
    fn needs_healing(&self) -> bool {
        true
    }

    /// Are its targets off until it is healed?
    fn turns_nodes_off(&self) -> bool {
        false
    }

    /// Must control planes have disks of their own?
    fn needs_disks(&self) -> bool {
        false
    }

    fn traffic_control(&self) -> Option<TrafficControl> {
        None
    }

    /// Does it need a shell in the nodes? Nodes without Kubernetes have no shell.
    fn needs_shell(&self) -> bool {
        self.traffic_control().is_none()
    }

    /// For faults that disturb kubeadm's calls: what the proxies do, and to how many calls. Such a fault is not injected in
    /// another way.
    fn call_disturbance(&self) -> Option<CallDisturbance> {
        None
    }

    /// Injects it. The guard proves that it took effect, and heals it.
    async fn inject(&self, _: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        Err(InjectError::OnlyByProxies)
    }
}

/// The part of the kernel with which a fault slows down a network.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum TrafficControl {
    TokenBucket,
    Netem,
}

/// What the proxies do to kubeadm's calls, from the one that triggers the fault on.
#[derive(Clone, Copy)]
pub struct CallDisturbance {
    pub action: CallAction,
    /// To how many calls.
    pub times: u32,
}

pub(super) fn describe_calls(count: u32) -> String {
    if count == 1 {
        "the call".into()
    } else {
        format!("{count} calls")
    }
}

/// Creates [`Action`](super::kind::Action): `KEY: MODULE::TYPE`.
macro_rules! faults {
    ($($key:literal: $module:ident::$kind:ident,)*) => {
        /// What a fault does: exactly one of these keys.
        #[derive(Clone, Debug, PartialEq, serde::Deserialize, schemars::JsonSchema)]
        pub enum Action {
            $(#[serde(rename = $key)] $kind($module::$kind),)*
        }

        impl Action {
            /// Its key in a workflow.
            pub fn key(&self) -> &'static str {
                match self {
                    $(Self::$kind(_) => $key,)*
                }
            }

            pub(in crate::fault) fn implementation(&self) -> &dyn super::action_trait::FaultAction {
                match self {
                    $(Self::$kind(action) => action,)*
                }
            }
        }
    };
}
pub(super) use faults;

impl Fault {
    pub fn shapes_traffic(&self) -> bool {
        self.action.implementation().traffic_control().is_some()
    }

    pub fn needs_netem(&self) -> bool {
        self.action.implementation().traffic_control() == Some(TrafficControl::Netem)
    }

    /// What it does to the call that triggers it, if anything.
    pub fn call_disturbance(&self) -> Option<CallDisturbance> {
        self.action.implementation().call_disturbance()
    }
}
