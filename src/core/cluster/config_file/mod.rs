//! The files that people have of their own clusters: kubeadm's configuration, kind's, and Cluster API's. They become a workflow's `cluster`.
//!
//! `read` checks a file. `translate` then gives it the addresses of a test cluster, and takes out what cannot work in one.
//!
//! A user's configuration file becomes an ordinary `cluster` while the case is planned. Nothing later knows of the file, and a
//! record has none of its addresses.

mod added_nodes;
mod address_flags;
mod address_map;
mod address_translator;
mod change_report;
mod cluster_api;
#[cfg(test)]
mod completeness_tests;
mod conflicts;
mod container_settings;
mod copied_mounts;
mod document;
mod etcd_proxy;
#[cfg(test)]
mod fidelity_tests;
mod find_documents;
mod foreign_hosts;
mod hidden_mistakes;
mod inline;
mod inline_checks;
mod join_hazards;
mod kept_mistakes;
mod kind_cluster;
mod kind_json_patch;
mod kubeadm_shapes;
mod kubelet_shape;
mod needed_files;
mod pod_ranges;
mod read;
mod removed_settings;
mod shape;
mod skipped_phases;
mod subnet_checks;
#[cfg(test)]
mod tests;
mod topology_settings;
mod translate;
mod value_rule;
mod versions;
mod yaml_to_json;

pub use change_report::ConfigReport;
pub use foreign_hosts::ForeignHosts;
pub use inline::{find_foreign_hosts, is_path};
pub use inline_checks::{InlineMistakes, check_inline_documents};
pub use read::{ConfigFile, Format};
pub use topology_settings::ClusterSize;
pub use versions::VersionSource;
