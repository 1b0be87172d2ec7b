//! Running kubeadm on a node: its configuration by version, its phases, and how joins will end.

pub(crate) mod api_versions;
pub(crate) mod config;
pub(crate) mod discovery;
mod execution;
pub mod overrides;
pub(crate) mod phases;
mod pod_settings;
pub mod predict;
pub(crate) mod probe;
pub(crate) mod version_rules;
mod witnesses;

pub(crate) use execution::{Kubeadm, KubeadmError};
pub(crate) use witnesses::Witnesses;
