//! Images of nodes and of etcd without Kubernetes: sources of the binaries, images of the components, the cache, and finding images.
//!
//! Nothing here starts a cluster or knows how nodes are connected.

mod build;
pub mod default_versions;
pub mod error;
pub mod lookup;
mod provider;
mod release;
pub mod version;

pub use build::cluster_api::{CLUSTER_API_HOME, CLUSTER_API_MANAGERS, build_cluster_api};
pub use build::etcd::EtcdPlan;
pub use build::from_plan::{Built, build, build_etcd};
pub(crate) use build::host::{arch, executable};
pub use build::plan::{ImagePlan, Source};
pub use build::variant::{CopiedPath, VariantRequest, build_variant};
pub use error::ImageError;
pub use lookup::own_build::is_own_build;
pub use lookup::probe::{NodeVersions, node_versions};
pub use lookup::published::Published;
pub use provider::ImageProvider;
pub use release::download::get_artifacts;
pub use release::source::{Origin, What, version_of_label};
