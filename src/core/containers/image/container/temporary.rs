//! Containers and images that only exist during an operation: their labels, and their removal.

use std::path::Path;

use crate::engine::label::{self, Labels, Lifetime};
use crate::engine::ownership::owner_liveness;
use crate::engine::{Container, ContainerEngine, EngineError, Image};
use crate::image::error::{EngineContext, ImageError, PathContext};
use joinder_system::owner::Liveness;
use joinder_system::random;
use joinder_system::stop::Stop;

const BUILD_ROLE: &str = "build";

/// The labels by which [`remove_orphans`] finds an object if this process is killed.
pub(crate) fn temporary_labels() -> Labels {
    let run = format!("build-{}", std::process::id());
    let no_cluster = "";
    let labels = label::for_cluster(&run, no_cluster, Lifetime::Process);
    label::with_role(labels, BUILD_ROLE)
}

pub(crate) fn random_id(length: usize) -> Result<String, ImageError> {
    random::word(length).path_context("read", Path::new("/dev/urandom"))
}

/// Removes the temporary objects of processes that have ended.
pub(crate) async fn remove_orphans(engine: &dyn ContainerEngine) -> Result<(), ImageError> {
    try_remove_orphans(engine)
        .await
        .engine_context("remove what a killed build left")
}

/// Removes the containers, volumes and images that builds of images have left behind. Each has a label that names the
/// joinder process that created it, and is an orphan if that process has ended.
async fn try_remove_orphans(engine: &dyn ContainerEngine) -> Result<(), EngineError> {
    let filter = [format!("{}={BUILD_ROLE}", label::ROLE)];
    // `is_orphan` gets all containers: one that still runs shows that no restart of the machine has ended its owner.
    let containers = engine.list_containers(&filter).await?;

    for container in &containers {
        if is_orphan(&container.labels, &containers) {
            engine.remove_container(&container.name).await?;
        }
    }

    for volume in engine.list_volumes(&filter).await? {
        if is_orphan(&volume.labels, &containers) {
            engine.remove_volume(&volume.name).await?;
        }
    }

    for image in engine.list_images(&filter).await? {
        if is_orphan(&image.labels, &containers) {
            remove_by_all_names(engine, &image).await?;
        }
    }
    Ok(())
}

/// Whether the process that an object's `labels` name as its owner is known to have ended. If one of the `containers`
/// belongs to that owner and still runs, the owner cannot have been ended by a restart of the machine.
fn is_orphan(labels: &Labels, containers: &[Container]) -> bool {
    owner_liveness(labels, containers) == Some(Liveness::Ended)
}

/// Removes an image by removing each of its tags, or by its id if it has no tag. The engine refuses to remove an
/// image by its id while it has several tags.
async fn remove_by_all_names(
    engine: &dyn ContainerEngine,
    image: &Image,
) -> Result<(), EngineError> {
    if image.tags.is_empty() {
        return engine.remove_image(&image.id).await;
    }
    for tag in &image.tags {
        engine.remove_image(tag).await?;
    }
    Ok(())
}

/// Containers and images that must be removed when the work ends, however it ends.
#[derive(Debug, Default)]
pub(crate) struct TemporaryObjects {
    pub(crate) containers: Vec<String>,
    pub(crate) images: Vec<String>,
}

impl TemporaryObjects {
    /// Removes the containers, then the images. After a hard stop (the second Ctrl-C), the remaining ones are skipped.
    ///
    /// Returns a description of each object that is left, with the command that removes it.
    pub(crate) async fn remove_all(self, engine: &dyn ContainerEngine, stop: &Stop) -> Vec<String> {
        let mut leftovers = Vec::new();
        for name in self.containers {
            if stop.hard.is_cancelled() || engine.remove_container(&name).await.is_err() {
                leftovers.push(format!("container {name} (docker rm -f -v {name})"));
            }
        }
        for name in self.images {
            if stop.hard.is_cancelled() || engine.remove_image(&name).await.is_err() {
                leftovers.push(describe_leftover_image(&name));
            }
        }
        leftovers
    }
}

pub(super) fn describe_leftover_image(name: &str) -> String {
    format!("image {name} (docker rmi {name})")
}
