//! Creates and removes clusters: from the request, to a topology, to running nodes.
//!
//! Networks, addresses, load balancer and readiness belong here; what kubeadm does on the nodes does not.

mod create;
mod create_options;
pub mod deployment;
mod etcd_flags;
mod etcd_only;
mod etcd_queries;
mod export;
mod fork;
mod fork_readiness;
mod garbage;
mod host_port;
mod images;
mod inspect;
mod inventory;
mod kubeconfig;
mod load_balancer;
mod name_clash;
mod network;
pub mod node;
mod node_objects;
pub mod observe;
mod pod_routes;
mod pod_subnet;
mod provision;
mod readiness;
mod remove;
mod resize;
mod running;
mod select;
mod selector_match;
mod selector_plan;
mod skew;
mod topology;
mod topology_error;
mod tracker;
mod unfreeze;
mod workload_status;

pub use create::create;
pub use create_options::CreateOptions;
pub use etcd_only::peer_url;
pub use etcd_queries::{member_list, member_status};
pub use fork::{ForkError, SaveRefusal, SavedCluster};
pub use garbage::{GarbageReport, UncertainRun, collect_garbage};
pub use images::ClusterImages;
pub use inspect::NewControlPlane;
pub use inventory::{ExistingCluster, InventoryError, attach, find_cluster, list_clusters};
pub use kubeconfig::KubeconfigError;
pub use name_clash::check_names_are_free;
pub use network::{NETWORK_RANGE, count_free_subnets, parse_address_range};
pub use pod_subnet::{PodRanges, PodSubnet, PodSubnetError};
pub use remove::{RemovalReport, remove_by_labels, remove_node};
pub(crate) use running::etcd_tag;
pub use running::{AbsentNode, Cluster, CreateError, EtcdStart, Secrets};
pub use select::{SelectError, select_nodes, select_one_node};
pub use selector_match::term_selects;
pub(crate) use selector_plan::{
    EmptySelection, FIRST_CONTROL_PLANE, check_selector, selector_name,
};
pub use topology::{
    DEFAULT_CLUSTER_NAME, EtcdOnlyOptions, KinderOptions, KubeadmSettings, PlannedNode, Topology,
};
pub use topology_error::TopologyError;
pub use tracker::{ClusterTracker, TrackedNode};
