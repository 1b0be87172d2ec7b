//! The trait of faults, and the macro that creates the keys below `do` from the table of all.

use async_trait::async_trait;

use super::{FaultContext, Guard, Place, Refused, Target};
use crate::agent::Act;
use crate::workflow::Findings;

/// A fault: its type contains its keys in a workflow.
#[async_trait]
pub(crate) trait Kind: Send + Sync {
    /// What it does: `kill etcd on cp2`.
    fn describe(&self) -> String;

    /// What it affects, on which nodes. Used to reject nodes that do not have it, and faults that would hide each other.
    fn targets(&self) -> Vec<Target> {
        Vec::new()
    }

    /// Reports other mistakes in its keys before anything is created.
    fn check(&self, _: &Place<'_>, _: &mut Findings<'_>) {}

    /// Does its end undo anything? Otherwise `until` is rejected.
    fn heals(&self) -> bool {
        true
    }

    /// Does it work on nodes without Kubernetes, which have no shell?
    fn works_without_shell(&self) -> bool {
        false
    }

    /// For faults that disturb kubeadm's calls to etcd: what the proxies do, and to how many calls. Such a fault is not injected in
    /// another way.
    fn on_calls(&self) -> Option<(Act, u32)> {
        None
    }

    /// Injects it. The guard proves that it took effect, and heals it.
    async fn inject(&self, _: &FaultContext) -> Result<Box<dyn Guard>, Refused> {
        Err(Refused::Failed("only the proxies inject it".into()))
    }
}

/// The number of calls as text.
pub(super) fn calls(times: u32) -> String {
    if times == 1 {
        "the call".into()
    } else {
        format!("{times} calls")
    }
}

/// Creates [`Action`](super::kind::Action): `KEY: MODULE::TYPE`.
macro_rules! faults {
    ($($key:literal: $module:ident::$kind:ident,)*) => {
        /// What a fault does: exactly one of these keys.
        #[derive(Clone, Debug, PartialEq, serde::Deserialize, schemars::JsonSchema)]
        #[allow(missing_docs, reason = "each type has its own")]
        pub enum Action {
            $(#[serde(rename = $key)] $kind($module::$kind),)*
        }

        impl Action {
            /// The fault and its key.
            pub(in crate::fault) fn kind(&self) -> (&'static str, &dyn super::registry::Kind) {
                match self {
                    $(Self::$kind(kind) => ($key, kind),)*
                }
            }
        }
    };
}
pub(super) use faults;
