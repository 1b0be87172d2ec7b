//! `build node-image-variant`, and the release files for it.

mod artifacts;
mod build;

pub(crate) use artifacts::{ArtifactsArgs, get_artifacts};
pub(crate) use build::{VariantArgs, build_variant};
