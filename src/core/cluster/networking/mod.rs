//! A cluster's network: its subnet, routes, firewall and load balancer.

pub(crate) mod firewall;
pub(crate) mod host_port;
pub(crate) mod load_balancer;
pub(crate) mod load_balancer_backends;
pub(crate) mod network;
pub(crate) mod network_files;
pub(crate) mod offline;
pub(crate) mod pod_routes;
