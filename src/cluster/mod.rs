//! Creates and removes clusters: from the request, to a topology, to running nodes.
//!
//! Networks, addresses, load balancer and readiness belong here; what kubeadm does on the nodes does not.

mod api_queries;
mod cluster_images;
mod control_plane_inspection;
mod create;
mod create_error;
mod create_options;
pub mod deployment;
mod etcd_flags;
mod etcd_only;
mod etcd_queries;
mod export_logs;
mod fork;
mod fork_readiness;
mod garbage;
mod host_port;
mod inventory;
mod kubeconfig;
mod load_balancer;
mod load_balancer_backends;
mod name_clash;
mod network;
pub mod node;
mod node_objects;
pub mod observe;
mod pod_routes;
mod pod_subnet;
mod provision;
mod remove;
mod resize;
mod running;
mod selector_plan;
mod selector_running;
mod selector_term;
mod skew;
mod topology;
mod topology_error;
mod tracker;
mod unfreeze;
mod workload_status;

pub use api_queries::{ApiError, ApiRequestError, NodeReadiness, ReadyzError};
pub use cluster_images::{ClusterImages, UpgradeVersions};
pub use control_plane_inspection::NewControlPlane;
pub use create::create;
pub use create_error::CreateError;
pub use create_options::CreateOptions;
pub use etcd_only::peer_url;
pub use etcd_queries::{EtcdQueryError, member_list, member_status};
pub use fork::{ForkError, ForkPlan, SaveRefusal, SavedCluster};
pub use garbage::{GarbageReport, UncertainRun, collect_garbage};
pub use inventory::{ExistingCluster, InventoryError, attach, find_cluster, list_clusters};
pub use kubeconfig::KubeconfigError;
pub use name_clash::check_names_are_free;
pub use network::{NETWORK_RANGE, count_free_subnets, parse_address_range};
pub use pod_subnet::{PodRanges, PodSubnet, PodSubnetError};
pub use remove::{RemovalReport, remove_by_labels, remove_node};
pub(crate) use running::etcd_tag;
pub use running::{AbsentNode, Cluster, EtcdStart, NodesByState, Secrets};
pub(crate) use selector_plan::{EmptySelection, FIRST_CONTROL_PLANE, check_selector};
pub use selector_running::{SelectError, select_nodes, select_one_node};
pub use selector_term::term_selects;
pub(crate) use topology::NumberedNode;
pub use topology::{
    DEFAULT_CLUSTER_NAME, EtcdOnlyOptions, KinderOptions, KubeadmSettings, PlannedNode,
    ResizedTopology, Topology,
};
pub use topology_error::TopologyError;
pub use tracker::{ClusterTracker, TrackedNode};
pub use workload_status::{PodNotReady, WorkloadError};
