//! Observes nodes while they join: samplers in the nodes, and joinder's own clients of etcd and of the API servers.

mod agent_restart;
mod api_clients;
mod client_context;
mod client_supervisor;
mod data_hashes;
mod observer;
mod read_back;
mod watchers;

pub use client_context::LoadSettings;
pub use observer::Observer;
pub use read_back::{ReadBackError, read_back_writes};
