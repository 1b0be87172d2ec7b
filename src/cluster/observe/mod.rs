//! Observes nodes while they join: samplers in the nodes, and joinder's own clients of etcd.

mod agent_restart;
mod api_clients;
mod client_supervisor;
mod data_hashes;
mod observer;

pub use client_supervisor::LoadSettings;
pub use observer::Observer;
