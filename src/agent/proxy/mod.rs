//! A proxy between the node's kubeadm and etcd: reports each call, and drops, delays, refuses or holds those that a fault selects.
//!
//! `rules` redirects kubeadm's connections to the proxy, `trust` makes the certificates, `link` handles one connection, `call` one call,
//! and `script` decides which calls are changed.

mod body;
mod call;
mod certificates;
mod connection;
mod fault_rules;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod redirect;
mod serve;

#[cfg(test)]
mod tests;

pub(super) use body::whole;
pub(super) use call::status;
pub(super) use fault_rules::Script;
pub use fault_rules::{Act, Disturb, Side};
pub(super) use redirect::MARK as BYPASS_MARK;
pub(super) use serve::serve;
