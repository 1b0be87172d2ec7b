//! Builds images: the plan, the programs, the layers, and the work in the engine.

pub(crate) mod cluster_api;
pub(crate) mod containers;
mod contents;
pub(crate) mod derive;
mod embedded;
pub(crate) mod etcd;
pub(crate) mod from_plan;
mod go_modules;
pub(crate) mod host;
mod layer;
pub(crate) mod local_binaries;
mod node;
pub(crate) mod plan;
pub(crate) mod rootfs;
pub(crate) mod variant;
