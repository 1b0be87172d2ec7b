//! A proxy between the node's kubeadm and etcd, or the API server: reports each call, and drops, delays, refuses or holds those that a
//! fault selects.
//!
//! `redirect` leads kubeadm's connections to the proxy, `certificates` lets it pass for both sides, and `connection` handles one
//! connection. `proxied_call` applies the faults that `fault_rules` selects to one call, and `forward` passes it on.
//!
//! For etcd, connections to port 2379 are redirected, except those to 127.0.0.1, so the API server and the samplers are not affected.
//! Connections to the API server pass through uninspected if the cluster has no `ca.key` when the fault is armed, or if they do not use HTTP/2.
//!
//! The proxy that disturbs calls runs in the node and speaks HTTP/2 itself. Only there can the original destination of a
//! redirected connection be read, and only below a server library can a call continue after its client has given up.

mod api_connection;
mod api_request;
mod body;
mod certificates;
mod connection;
mod connection_error;
mod fault_rules;
mod forward;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod frame_fuzzing;
mod grpc;
mod kubeadm_cgroup;
mod listener;
mod proxied_call;
mod redirect;
mod traffic;

#[cfg(test)]
mod api_tests;
#[cfg(test)]
mod tests;

pub(super) use body::{END_OF_STREAM, MORE_FOLLOWS, read_body};
pub(super) use fault_rules::FaultRules;
pub use fault_rules::{CallAction, CallFault, CallStage};
pub(super) use grpc::GrpcStatus;
pub(super) use kubeadm_cgroup::{
    enter_kubeadm_cgroup_if_proxied, path_with_kubeadm_wrapper_if_proxied,
};
pub(super) use listener::{ProxyError, remove_fault, serve};
pub(super) use redirect::BYPASS_MARK;
pub use traffic::{ApiServers, AuthorityFiles};
pub(super) use traffic::{LateAuthority, Traffic};
