//! A proxy between the node's kubeadm and etcd: reports each call, and drops, delays, refuses or holds those that a fault selects.
//!
//! `rules` redirects kubeadm's connections to the proxy, `trust` makes the certificates, `link` handles one connection, `call` one call,
//! and `script` decides which calls are changed.

mod body;
mod call;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod link;
mod rules;
mod script;
mod serve;
mod trust;

#[cfg(test)]
mod tests;

pub(super) use body::whole;
pub(super) use call::status;
pub(super) use rules::MARK as BYPASS_MARK;
pub(super) use script::Script;
pub use script::{Act, Disturb, Side};
pub(super) use serve::serve;
