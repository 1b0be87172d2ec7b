//! Which calls are changed, and how. Each fault counts its own calls.

use std::sync::{Arc, Mutex};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use crate::sys::lock;

/// A fault for some calls.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disturb {
    /// The fault's key, unique in this proxy.
    pub key: String,
    /// The fault's name.
    pub id: String,
    /// The name of the call in etcd's API: `MemberAdd`.
    pub method: String,
    /// The members that the call must be sent to, `10.213.0.2:2379`; empty: any.
    pub endpoints: Vec<String>,
    /// The first call that is changed, counted from 1. If the answer is changed, only calls that etcd has executed count.
    pub nth: u32,
    /// How many calls are changed, including the first.
    pub times: u32,
    /// What happens to them.
    pub act: Act,
}

/// What happens to a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "act", rename_all = "kebab-case")]
pub enum Act {
    /// etcd executes it, and the answer is dropped: kubeadm waits until it gives up.
    DropAnswer,
    /// etcd's answer is delayed.
    Delay {
        /// By this many milliseconds.
        by: u64,
    },
    /// etcd does not receive it; kubeadm gets gRPC's error `Unavailable`.
    Refuse,
    /// It is held until the fault ends.
    Hold {
        /// On which side.
        at: Side,
    },
}

impl Act {
    /// Does it change the answer, and only if etcd has executed the call?
    fn waits(self) -> bool {
        matches!(self, Self::DropAnswer | Self::Hold { at: Side::Answer })
    }
}

impl Disturb {
    fn is_about(&self, method: &str, endpoint: &str) -> bool {
        self.method == method
            && (self.endpoints.is_empty() || self.endpoints.iter().any(|wanted| wanted == endpoint))
    }
}

/// A side of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Side {
    /// Before etcd sees it.
    Request,
    /// When etcd has answered.
    Answer,
}

/// All faults of the proxy. Clones share them.
#[derive(Clone, Default)]
pub(in crate::agent) struct Script(Arc<Mutex<Vec<Entry>>>);

#[derive(Clone)]
pub(super) struct Entry {
    pub(super) disturb: Disturb,
    seen: u32,
    /// The fault has ended.
    pub(super) lifted: CancellationToken,
}

impl Script {
    /// Adds a fault.
    pub(in crate::agent) fn add(&self, disturb: Disturb) {
        lock(&self.0).push(Entry {
            disturb,
            seen: 0,
            lifted: CancellationToken::new(),
        });
    }

    /// Ends a fault: calls that it holds continue, and later calls are not changed.
    pub(in crate::agent) fn lift(&self, key: &str) {
        lock(&self.0)
            .extract_if(.., |entry| entry.disturb.key == key)
            .for_each(|entry| entry.lifted.cancel());
    }

    /// Ends all faults.
    pub(super) fn clear(&self) {
        lock(&self.0)
            .drain(..)
            .for_each(|entry| entry.lifted.cancel());
    }

    /// May a fault change the answer to such a call?
    pub(super) fn waits_for(&self, method: &str, endpoint: &str) -> bool {
        lock(&self.0)
            .iter()
            .any(|entry| entry.disturb.act.waits() && entry.disturb.is_about(method, endpoint))
    }

    /// The faults that apply to a call on this side. `Answer`: etcd has executed the call.
    pub(super) fn strike(&self, method: &str, endpoint: &str, side: Side) -> Vec<Entry> {
        let mut struck = Vec::new();
        for entry in &mut *lock(&self.0) {
            let disturb = &entry.disturb;
            if disturb.act.waits() != (side == Side::Answer) || !disturb.is_about(method, endpoint)
            {
                continue;
            }
            entry.seen = entry.seen.saturating_add(1);
            if entry.seen >= disturb.nth && entry.seen - disturb.nth < disturb.times {
                struck.push(entry.clone());
            }
        }
        struck
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disturb(id: &str, nth: u32, times: u32, endpoints: &[&str]) -> Disturb {
        let endpoints = endpoints.iter().map(|text| (*text).to_owned()).collect();
        Disturb {
            key: id.into(),
            id: id.into(),
            method: "MemberAdd".into(),
            endpoints,
            nth,
            times,
            act: Act::Refuse,
        }
    }

    #[test]
    fn each_fault_counts_the_calls_that_it_is_about() {
        let script = Script::default();
        script.add(disturb("second", 2, 2, &[]));
        script.add(disturb("there", 1, 1, &["b:2379"]));
        let met = |method: &str, endpoint: &str| {
            script
                .strike(method, endpoint, Side::Request)
                .into_iter()
                .map(|struck| struck.disturb.id)
                .collect::<Vec<_>>()
        };
        assert_eq!(met("MemberAdd", "a:2379"), [""; 0]);
        assert_eq!(met("MemberList", "b:2379"), [""; 0]);
        assert_eq!(met("MemberAdd", "b:2379"), ["second", "there"]);
        assert_eq!(met("MemberAdd", "b:2379"), ["second"]);
        assert_eq!(met("MemberAdd", "b:2379"), [""; 0]);
    }

    #[test]
    fn what_is_lifted_lets_go_and_meets_nothing_more() {
        let script = Script::default();
        script.add(disturb("held", 1, 5, &[]));
        let struck = script.strike("MemberAdd", "a:2379", Side::Request);
        assert!(!struck[0].lifted.is_cancelled());
        script.lift("held");
        assert!(struck[0].lifted.is_cancelled());
        assert!(
            script
                .strike("MemberAdd", "a:2379", Side::Request)
                .is_empty()
        );
    }
}
