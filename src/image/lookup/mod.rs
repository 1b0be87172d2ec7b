//! Finds images that exist: in the engine, in the list of published ones, and in registries.

pub mod local_images;
pub(super) mod own_build;
pub(super) mod probe;
pub(super) mod published;
pub(super) mod pull;
