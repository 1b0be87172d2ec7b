//! `build node-image-variant`, and the release files for it.

mod artifacts;
mod build_command;

pub use artifacts::{ArtifactsArgs, get_artifacts};
pub use build_command::{VariantArgs, build_variant};
