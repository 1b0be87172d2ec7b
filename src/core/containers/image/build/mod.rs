//! Builds images: from a plan, out of cached stages and layers that joinder writes; or from another image, with the engine's builder.

mod built_image;
pub(super) mod cache;
mod component;
mod coredns;
mod debian_etcd;
pub(super) mod derived_images;
mod embedded;
mod etcd_image;
pub(super) mod from_plan;
mod go_mod_file;
pub(super) mod go_modules;
mod image_archive;
mod image_store;
pub(super) mod installer_image;
mod layer;
mod libraries;
mod node_contents;
mod node_image;
mod plan;
mod pod_images;
mod rootfs;
mod stage;
mod stage_builder;
pub(super) mod unpacked_image;
pub(super) mod variant;
pub(super) mod variant_files;
mod variant_request;

pub use built_image::BuiltImage;
pub use cache::cache_key;
pub(super) use component::STRIP_SYMBOLS;
pub use from_plan::{build_etcd_image, build_node_image};
pub use image_store::container_that_may_mount;
pub use plan::{EtcdImagePlan, NodeImagePlan};
pub use stage::BinarySource;
pub use variant::build_variant;
pub use variant_request::{CopiedPath, VariantRequest};
