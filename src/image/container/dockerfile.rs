//! Builds by the engine's builder: a Dockerfile, a build context, and the script `images/variant` for steps inside a node image.
//!
//! The classic builder exists in all supported engines (Docker 20.10 to 29, Podman), and unlike `BuildKit` needs no session.

use std::io;
use std::path::Path;
use std::time::Duration;

use tokio::time::sleep;

use super::temporary::{describe_leftover_image, random_id};
use crate::engine::{Tar, TarBuilder, label};
use crate::image::error::{EngineContext, ImageError, PathContext};
use crate::image::session::Session;

/// The folder for the script and its files in a build container; a `COPY work` creates it.
pub(crate) const SCRIPT_DIR: &str = "/variant";
/// containerd's configuration while it only unpacks images at build time.
pub(crate) const CONTAINERD_IMPORT_CONFIG: &str = include_str!("../../../images/node/import.toml");
const SCRIPT: &str = include_str!("../../../images/variant");

const BUILD_ID_LENGTH: usize = 12;
/// Pause between attempts to end a build after a stop.
const KILL_INTERVAL: Duration = Duration::from_millis(250);

pub(crate) struct DockerfileBuild<'a> {
    session: Session<'a>,
    /// In a label on all images of the build, to find the intermediate ones.
    pub(crate) id: String,
}

impl<'a> DockerfileBuild<'a> {
    pub(crate) fn new(session: Session<'a>) -> Result<Self, ImageError> {
        Ok(Self {
            session,
            id: random_id(BUILD_ID_LENGTH)?,
        })
    }

    /// What the Dockerfile's first stage must have after `LABEL`.
    pub(crate) fn label(&self) -> String {
        format!("{}=\"{}\"", label::VARIANT, self.id)
    }

    /// Builds an image with this name. After a failure or a stop everything is removed, or the error lists what is left.
    pub(crate) async fn run(
        &self,
        name: &str,
        dockerfile: &str,
        context: TarBuilder,
    ) -> Result<(), ImageError> {
        let stop = self.session.stop;
        let context = complete_context(context, dockerfile)
            .path_context("pack the build context of", Path::new(name))?;

        let mut build = self.session.engine.build_image(name, context);
        let result = loop {
            tokio::select! {
                biased;
                () = stop.hard.cancelled() => return Err(self.abandoned_error(name)),
                result = &mut build => break result,
                // The engine finishes its current step after a stop, so wait for it. A step that runs in a container can be killed.
                () = self.wait_for_soft_stop() => self.kill_running_step().await,
            }
        };
        let result = match result {
            Err(_) if stop.soft.is_cancelled() => Err(stopped_error(name)),
            result => result.engine_context("build an image"),
        };

        let leftovers = self.remove_unneeded_images(result.is_err()).await;
        let output = result.map_err(|error| error.with_leftovers(&leftovers))?;

        for line in output.lines() {
            if line.starts_with("warning: ") {
                self.session.report(line);
            }
        }
        Ok(())
    }

    fn label_filter(&self) -> String {
        format!("{}={}", label::VARIANT, self.id)
    }

    /// Returns a little later, which paces the attempts to kill a step.
    async fn wait_for_soft_stop(&self) {
        self.session.stop.soft.cancelled().await;
        sleep(KILL_INTERVAL).await;
    }

    async fn kill_running_step(&self) {
        let engine = self.session.engine;
        let containers = engine.list_containers(&[self.label_filter()]).await;
        for container in containers.unwrap_or_default() {
            let _ = engine.remove_container(&container.name).await;
        }
    }

    /// The error after a hard stop, which leaves no time for the clean-up.
    fn abandoned_error(&self, name: &str) -> ImageError {
        let filter = self.label_filter();
        let leftover = format!("images (docker image prune --filter label={filter})");
        stopped_error(name).with_leftovers(&[leftover])
    }

    /// Removes the images of earlier stages and, after a failure, all images of the build. Returns what could not be removed.
    async fn remove_unneeded_images(&self, has_failed: bool) -> Vec<String> {
        let engine = self.session.engine;
        let images = engine.list_images(&[self.label_filter()]).await;

        let mut leftovers = Vec::new();
        for image in images.unwrap_or_default() {
            let is_unneeded = has_failed || image.tags.is_empty();
            if is_unneeded && engine.remove_image(&image.id).await.is_err() {
                leftovers.push(describe_leftover_image(&image.id));
            }
        }
        leftovers
    }
}

fn stopped_error(image: &str) -> ImageError {
    ImageError::stopped(format!("build {image}"))
}

fn complete_context(mut context: TarBuilder, dockerfile: &str) -> io::Result<Tar> {
    context.add_file("/Dockerfile", 0o644, dockerfile.as_bytes())?;
    context.add_file("/work/run", 0o755, SCRIPT.as_bytes())?;
    context.add_file(
        "/work/containerd.toml",
        0o644,
        CONTAINERD_IMPORT_CONFIG.as_bytes(),
    )?;
    context.finish()
}
