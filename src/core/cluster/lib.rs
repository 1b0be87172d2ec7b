//! Creates and removes clusters: from the request, to a topology, to running nodes.
//!
//! `layout` decides what a cluster consists of, and `lifecycle` creates it; start at `lifecycle/create.rs`.
//! [`kubeadm`] runs kubeadm in the nodes, and [`config_file`] turns a user's file of kubeadm or kind into a test cluster.
//! [`watched`] attaches to the nodes that other commands create.

pub mod agent_client;
pub mod config_file;
mod etcd;
mod inventory;
pub mod kubeadm;
mod kubeconfig;
mod layout;
mod lifecycle;
mod logs;
mod networking;
pub mod node;
pub mod observe;
mod query;
mod running_cluster;
mod select;
pub mod snapshot;
mod tracker;
pub mod watched;

pub use etcd::etcd_only::peer_url;
pub use etcd::external_etcd::ExternalEtcd;
pub use inventory::{ExistingCluster, advertised_address, list_clusters};
pub use inventory::{InventoryError, attach, find_cluster};
pub use kubeconfig::{KubeconfigError, KubeconfigFile, ServerAddress};
pub use layout::addresses::{
    ClusterNetwork, FIRST_NODE_INDEX, Host, NetworkOptions, split_endpoint, url_host,
};
pub use layout::configured_endpoint::ConfiguredEndpoint;
pub(crate) use layout::pod_subnet::PodSubnet;
pub use layout::pod_subnet::{PodRanges, PodSubnetError, PodSubnets};
pub use layout::topology::{
    DEFAULT_CLUSTER_NAME, KinderOptions, KubeadmSettings, NumberedNode, PlannedNode,
    ResizedTopology, Topology,
};
pub use layout::topology_error::TopologyError;
pub use lifecycle::cluster_images::ClusterImages;
pub use lifecycle::cluster_images::UpgradeVersions;
pub use lifecycle::create::{PartialCluster, create};
pub use lifecycle::create_error::CreateError;
pub use lifecycle::create_options::CreateOptions;
pub use lifecycle::garbage::collect_garbage;
pub use lifecycle::garbage::{GarbageReport, UncertainRun};
pub use lifecycle::name_clash::check_names_are_free;
pub use lifecycle::remove::{RemovalReport, remove_by_labels, remove_node};
pub use lifecycle::save_and_fork::SavedCluster;
pub use lifecycle::save_and_fork::{ForkError, ForkPlan};
pub use logs::saved_logs::read_saved_logs;
pub use networking::load_balancer::LoadBalancer;
pub use networking::network::{
    NETWORK_RANGE, count_free_subnets, is_free, parse_address_range, preferred_subnet,
};
pub use query::api_queries::{
    ApiError, ApiRequestError, get_body, has_api_server_loaded_objects, retry_api_query,
};
pub use query::control_plane_inspection::{NewControlPlane, NodeSetup};
pub use query::etcd_queries::{EtcdQueryError, member_list, member_status};
pub use query::probe_deployment;
pub use query::running_manifests::ManifestError;
pub use running_cluster::{AbsentNode, Cluster, InitialClusterState, Secrets, etcd_tag};
pub use select::selector_plan::{EmptySelection, FIRST_CONTROL_PLANE, check_selector};
pub use select::selector_running::{SelectError, select_nodes, select_one_node};
pub use select::selector_term::{selects_by_events, term_selects};
pub use tracker::ClusterTracker;
pub use tracker::TrackedNode;
