//! Running kubeadm on a node: its configuration by version, its phases, and how joins will end.

pub mod api_versions;
pub mod config;
pub mod discovery;
mod execution;
mod failure_facts;
pub(crate) mod flags_of_one_node;
pub mod join_situation;
pub mod overrides;
pub mod phases;
mod pod_settings;
pub mod predict;
mod recording;
pub mod shared_documents;
mod stored_settings;
mod transcript;
mod unavailable_components;
pub mod version_rules;
pub mod versioned_settings;
pub mod watch;
pub mod yaml_error;

pub use execution::{Kubeadm, KubeadmError};
pub use failure_facts::FailureInspector;
