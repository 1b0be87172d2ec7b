//! Finds images that exist: in the engine, in the list of published ones, and in registries.

pub mod local_images;
pub mod own_build;
pub(crate) mod probe;
pub(crate) mod published;
pub(crate) mod pull;
