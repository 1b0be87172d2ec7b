//! Running kubeadm on a node: its configuration by version, its phases, and how joins will end.

pub mod config;
pub mod discovery;
mod execution;
pub mod overrides;
pub mod phases;
mod pod_settings;
pub mod predict;
pub mod probe;
pub mod version_rules;

pub use execution::{Kubeadm, KubeadmError};
pub use pod_settings::PodSettings;
