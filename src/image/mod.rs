//! Images of nodes and of etcd without Kubernetes: finds, pulls, derives and builds them.
//!
//! [`ImageProvider`] chooses among these ways. Each folder uses only those before it: `host`, `container`, `lookup`, `release`, `build`.
//! Nothing here starts a cluster or knows how nodes are connected.

mod build;
mod checksum;
mod cluster_api;
mod container;
pub mod default_versions;
pub mod error;
mod host;
pub mod lookup;
mod name;
mod provider;
mod release;
mod session;
pub mod version;

pub use build::{
    Built, CopiedPath, EtcdPlan, ImagePlan, Source, VariantRequest, build, build_etcd,
    build_variant,
};
pub use cluster_api::{CLUSTER_API_HOME, CLUSTER_API_MANAGERS, build_cluster_api};
pub use error::ImageError;
pub(crate) use host::{arch, executable};
pub use lookup::own_build::is_own_build;
pub use lookup::probe::{NodeVersions, node_versions};
pub use lookup::published::Published;
pub use provider::ImageProvider;
pub use release::{Origin, What, get_artifacts, version_of_label};
