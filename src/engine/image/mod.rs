//! Images of nodes and of etcd without Kubernetes: sources of the binaries, images of the components, the cache, and finding images.
//!
//! Nothing here starts a cluster or knows how nodes are connected.

pub mod build;
mod checksum;
mod cluster_api;
mod contents;
pub mod default_versions;
mod derive;
mod dir;
mod embedded;
mod engine;
pub mod error;
mod etcd;
pub mod find;
mod golang;
mod host;
mod http;
mod layer;
mod locate;
mod node;
pub mod own_build;
mod plan;
mod probe;
mod provider;
mod published;
mod pull;
mod released;
mod rootfs;
mod variant;
pub mod version;

pub use build::{Built, build, build_etcd};
pub use cluster_api::{CLUSTER_API_HOME, CLUSTER_API_MANAGERS, build_cluster_api};
pub use error::ImageError;
pub use etcd::EtcdPlan;
pub(crate) use host::{arch, executable};
pub use locate::{Origin, What, version_of_label};
pub use own_build::is_own_build;
pub use plan::{ImagePlan, Source};
pub use probe::{NodeVersions, node_versions};
pub use provider::ImageProvider;
pub use published::Published;
pub use released::get_artifacts;
pub use variant::{CopiedPath, VariantRequest, build_variant};
