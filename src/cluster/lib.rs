//! Creates and removes clusters: from the request, to a topology, to running nodes.
//!
//! The files next to this one handle networks, addresses, the load balancer and readiness; start at `create.rs`. On top of them,
//! [`kubeadm`] runs kubeadm in the nodes, and [`config_file`] turns a user's file of kubeadm or kind into a test cluster.
//! [`watched`] attaches to the nodes that other commands create.

mod addresses;
pub mod agent_client;
mod api_queries;
mod cluster_images;
pub mod config_file;
mod configured_endpoint;
mod control_plane_inspection;
mod create;
mod create_error;
mod create_options;
pub(crate) mod etcd_flags;
mod etcd_only;
mod etcd_queries;
mod etcd_services;
mod export_logs;
mod external_etcd;
mod firewall;
mod fork_readiness;
mod garbage;
mod host_port;
mod host_scanner;
mod inventory;
pub mod kubeadm;
mod kubeconfig;
mod load_balancer;
mod load_balancer_backends;
mod mount;
mod name_clash;
mod network;
mod network_files;
pub mod node;
mod node_objects;
mod node_settings;
pub mod observe;
mod offline;
mod pod_routes;
mod pod_subnet;
pub mod probe_deployment;
mod provision;
mod remove;
mod resize;
mod running_cluster;
mod running_manifests;
mod save_and_fork;
mod saved_logs;
mod selector_plan;
mod selector_running;
mod selector_term;
pub mod snapshot;
mod topology;
mod topology_error;
mod tracker;
mod unfreeze;
mod version_skew;
mod warning_events;
pub mod watched;
mod workload_status;

pub use addresses::{
    ClusterNetwork, FIRST_NODE_INDEX, Host, NetworkOptions, split_endpoint, url_host,
};
pub use api_queries::{
    ApiError, ApiRequestError, get_body, has_api_server_loaded_objects, retry_api_query,
};
pub use cluster_images::ClusterImages;
pub use cluster_images::UpgradeVersions;
pub use configured_endpoint::ConfiguredEndpoint;
pub use control_plane_inspection::{NewControlPlane, NodeSetup};
pub use create::{PartialCluster, create};
pub use create_error::CreateError;
pub use create_options::CreateOptions;
pub use etcd_only::peer_url;
pub use etcd_queries::{EtcdQueryError, member_list, member_status};
pub use external_etcd::ExternalEtcd;
pub use garbage::collect_garbage;
pub use garbage::{GarbageReport, UncertainRun};
pub use inventory::{ExistingCluster, advertised_address, list_clusters};
pub use inventory::{InventoryError, attach, find_cluster};
pub use kubeconfig::{KubeconfigError, KubeconfigFile, ServerAddress};
pub use load_balancer::LoadBalancer;
pub use name_clash::check_names_are_free;
pub use network::{
    NETWORK_RANGE, count_free_subnets, is_free, parse_address_range, preferred_subnet,
};
pub(crate) use pod_subnet::PodSubnet;
pub use pod_subnet::{PodRanges, PodSubnetError, PodSubnets};
pub use remove::{RemovalReport, remove_by_labels, remove_node};
pub use running_cluster::{AbsentNode, Cluster, InitialClusterState, Secrets, etcd_tag};
pub use running_manifests::ManifestError;
pub use save_and_fork::SavedCluster;
pub use save_and_fork::{ForkError, ForkPlan};
pub use saved_logs::read_saved_logs;
pub use selector_plan::{EmptySelection, FIRST_CONTROL_PLANE, check_selector};
pub use selector_running::{SelectError, select_nodes, select_one_node};
pub use selector_term::{selects_by_events, term_selects};
pub use topology::{
    DEFAULT_CLUSTER_NAME, KinderOptions, KubeadmSettings, NumberedNode, PlannedNode,
    ResizedTopology, Topology,
};
pub use topology_error::TopologyError;
pub use tracker::ClusterTracker;
pub use tracker::TrackedNode;
