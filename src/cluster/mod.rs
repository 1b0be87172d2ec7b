//! Creates and removes clusters: from the request, to a topology, to running nodes.
//!
//! Networks, addresses, load balancer and readiness belong here; what kubeadm does on the nodes does not.

mod admit;
mod alone;
mod ask;
mod create;
pub mod deployment;
mod export;
mod follow;
mod fork;
mod garbage;
mod grow;
mod inspect;
mod inventory;
mod kubeconfig;
mod load_balancer;
mod network;
pub mod node;
mod node_objects;
pub mod observe;
mod pick;
mod planned;
mod pod_routes;
mod pod_subnet;
mod remove;
mod running;
mod select;
mod settled;
mod skew;
mod topology;
mod unfreeze;

pub use alone::peer_url;
pub use ask::{member_list, status};
pub use create::{Creation, create};
pub use follow::{Followed, Following};
pub use fork::{ForkError, Saved};
pub use garbage::{GarbageReport, UncertainRun, collect_garbage};
pub use inspect::NewControlPlane;
pub use inventory::{Found, InventoryError, attach, clusters, find, refuse_taken};
pub use kubeconfig::KubeconfigError;
pub use network::{RANGE, free_subnets, span};
pub use pick::means;
pub(crate) use planned::{Empty, FIRST, look_up, short};
pub use pod_subnet::{PodRanges, PodSubnet, PodSubnetError};
pub use remove::{Gone, remove, remove_node};
pub(crate) use running::etcd_tag;
pub use running::{Absent, Cluster, CreateError, Secrets, Start};
pub use select::{SelectError, only, select};
pub use topology::{
    DEFAULT_NAME, EtcdAlone, Extras, Images, NodePlace, Settings, Topology, TopologyError,
};
