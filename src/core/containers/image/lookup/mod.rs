//! Finds images that exist: in the engine, in the list of published ones, and in registries.

pub(super) mod custom_build;
pub mod local_images;
pub(super) mod probe;
pub mod published;
pub(super) mod pull;
