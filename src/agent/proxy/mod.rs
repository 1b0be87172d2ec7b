//! A proxy between the node's kubeadm and etcd: reports each call, and drops, delays, refuses or holds those that a fault selects.
//!
//! `redirect` leads kubeadm's connections to the proxy, `certificates` lets it pass for both sides, and `connection` handles one
//! connection. `call` applies the faults that `fault_rules` selects to one call, and `forward` passes it on.

mod body;
mod call;
mod certificates;
mod connection;
mod fault_rules;
mod forward;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod grpc;
mod redirect;
mod serve;

#[cfg(test)]
mod tests;

pub(super) use body::read_body;
pub(super) use fault_rules::FaultRules;
pub use fault_rules::{CallAction, CallFault, CallStage};
pub(super) use grpc::GrpcStatus;
pub(super) use redirect::BYPASS_MARK;
pub(super) use serve::{ProxyError, serve};
