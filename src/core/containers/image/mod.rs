//! Images of nodes and of etcd without Kubernetes: finds, pulls, derives and builds them.
//!
//! [`ImageProvider`] chooses among these ways. Each folder uses only those before it: `host`, `container`, `lookup`, `release`, `build`.
//! Nothing here starts a cluster or knows how nodes are connected.

mod build;
mod checksum;
mod cluster_api;
mod container;
pub mod default_versions;
pub(crate) mod error;
mod host;
pub mod kubernetes_releases;
pub mod lookup;
mod name;
mod provider;
mod release;
mod saved_images;
mod session;
mod unpacked_copies;
pub mod version;

pub use build::{
    BinarySource, BuiltImage, CopiedPath, EtcdImagePlan, NodeImagePlan, VariantRequest,
    build_etcd_image, build_node_image, build_variant, cache_key, container_that_may_mount,
};
pub use cluster_api::{
    CLUSTER_API_HOME, CLUSTER_API_MANAGERS, CONTROL_PLANE_MANAGER, build_cluster_api_image,
};
pub use error::ImageError;
pub use host::{host_arch, is_executable_file};
pub use lookup::custom_build::is_custom_build;
pub use lookup::probe::node_versions;
pub use lookup::published::PublishedImages;
pub use name::is_derived_node_image_name;
pub use provider::{ImageProvider, resolve_exact_version};
pub use release::version_label::newest_release;
pub use release::{ReleaseSource, RequestedFiles, get_artifacts, resolve_release_label};
pub use saved_images::keep_for_saved_cluster;
pub use unpacked_copies::{CopyRemoval, KeptCopy, remove_unpacked_copies};
