//! Running kubeadm on a node: its configuration by version, its phases, and how joins will end.

pub mod config;
pub mod discovery;
pub mod networking;
pub mod overrides;
pub mod phases;
pub mod predict;
pub mod probe;
mod run;
pub mod version_rules;

pub use run::{Kubeadm, KubeadmError};
