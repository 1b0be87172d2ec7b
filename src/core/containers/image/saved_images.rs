//! The names by which saved clusters keep their node images.
//!
//! A fork needs exactly the image of the saved cluster. A name of its own keeps that image when a build takes its other name, or when
//! the user removes that one. Each saved cluster has one, so the engine frees the image when the last of them is removed.

use super::default_versions::SAVED_REPOSITORY;
use super::name::is_in_local_repository;
use crate::engine::{ContainerEngine, EngineError, Image};

/// Gives an image one more name, with this tag, and returns that name.
pub async fn keep_for_saved_cluster(
    engine: &dyn ContainerEngine,
    image_id: &str,
    tag: &str,
) -> Result<String, EngineError> {
    engine.tag_image(image_id, SAVED_REPOSITORY, tag).await?;
    Ok(format!("{SAVED_REPOSITORY}:{tag}"))
}

pub(super) fn is_saved_name(name: &str) -> bool {
    is_in_local_repository(name, SAVED_REPOSITORY)
}

/// Whether saved clusters are all that still names the image.
pub(super) fn is_only_for_saved_clusters(image: &Image) -> bool {
    !image.tags.is_empty() && image.tags.iter().all(|name| is_saved_name(name))
}
