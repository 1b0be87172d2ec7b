//! Observes nodes while they join: samplers in the nodes, and joinder's own clients of etcd.

mod clients;
mod data_hashes;
mod observer;

pub use clients::LoadSettings;
pub use observer::Observer;
