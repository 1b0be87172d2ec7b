//! Creates and removes clusters: from the request, to a topology, to running nodes.
//!
//! Networks, addresses, load balancer and readiness belong here; what kubeadm does on the nodes does not.

mod create;
pub mod deployment;
mod etcd_only;
mod etcd_queries;
mod export;
mod fork;
mod garbage;
mod inspect;
mod inventory;
mod kubeconfig;
mod load_balancer;
mod network;
pub mod node;
mod node_objects;
pub mod observe;
mod pod_routes;
mod pod_subnet;
mod readiness;
mod remove;
mod resize;
mod running;
mod select;
mod selector_match;
mod selector_plan;
mod skew;
mod topology;
mod tracker;
mod unfreeze;
mod workload_status;

pub use create::{Creation, create};
pub use etcd_only::peer_url;
pub use etcd_queries::{member_list, status};
pub use fork::{ForkError, Saved};
pub use garbage::{GarbageReport, UncertainRun, collect_garbage};
pub use inspect::NewControlPlane;
pub use inventory::{Found, InventoryError, attach, clusters, find, refuse_taken};
pub use kubeconfig::KubeconfigError;
pub use network::{RANGE, free_subnets, span};
pub use pod_subnet::{PodRanges, PodSubnet, PodSubnetError};
pub use remove::{Gone, remove, remove_node};
pub(crate) use running::etcd_tag;
pub use running::{Absent, Cluster, CreateError, Secrets, Start};
pub use select::{SelectError, only, select};
pub use selector_match::means;
pub(crate) use selector_plan::{Empty, FIRST, look_up, short};
pub use topology::{
    DEFAULT_NAME, EtcdAlone, Extras, Images, NodePlace, Settings, Topology, TopologyError,
};
pub use tracker::{Followed, Following};
