//! `join`: `kubeadm join` on some nodes, in one of several orders.

mod join_step;
mod joiner;
mod kubelet_restart;
mod parallel;
mod retry;
mod secrets;
mod serial;
mod staged;

pub use join_step::{Join, Order};
pub(super) use joiner::Joiner;
pub(super) use secrets::renew_secrets_if_unknown;
