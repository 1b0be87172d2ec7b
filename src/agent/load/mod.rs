//! joinder's own clients, as they run in a node: their settings, their rate and their calls.

mod api;
mod config;
mod data;
mod etcd;
mod outcome;
mod scheduler;

pub use config::{LoadClient, LoadSpec};
pub(super) use data::{preload, read_final_state};
pub(super) use etcd::MemberError;
pub(super) use scheduler::run_client;
