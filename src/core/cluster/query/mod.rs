//! Questions to the API servers, the members and the nodes of a running cluster.

pub(crate) mod api_queries;
pub(crate) mod control_plane_inspection;
pub(crate) mod etcd_queries;
pub(crate) mod node_objects;
pub mod probe_deployment;
pub(crate) mod running_manifests;
pub(crate) mod workload_status;
