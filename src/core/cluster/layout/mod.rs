//! The names, roles and addresses of a cluster's nodes, decided before any container exists. No I/O.

pub(crate) mod addresses;
pub(crate) mod configured_endpoint;
pub(crate) mod etcd_flags;
pub(crate) mod host_scanner;
pub(crate) mod mount;
pub(crate) mod node_settings;
pub(crate) mod pod_subnet;
pub(crate) mod topology;
pub(crate) mod topology_error;
