//! `capi`: lets Cluster API's own controllers create, replace and remove control planes. joinder is their infrastructure provider.
//!
//! Cluster API's managers run in one more node of the cluster's network, because Docker separates the networks of two clusters.
//! joinder changes their objects with kubectl in that node, so it needs no client library for Kubernetes, and the program in
//! each node does not grow.

mod capi_step;
mod cloud_init;
mod kubeadm_settings;
mod machine_deletion;
mod management;
mod new_version;
mod objects;
mod provider;
mod settings_check;

pub use capi_step::Capi;
