//! Observes nodes while they join: samplers in the nodes, and joinder's own clients of etcd.

mod agent_restart;
mod api_clients;
mod client_supervisor;
mod data_hashes;
mod observer;
mod read_back;

pub use client_supervisor::LoadSettings;
pub use observer::Observer;
pub use read_back::{ReadBackError, read_back_writes};
