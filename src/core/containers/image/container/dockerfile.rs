//! Builds by the engine's builder: a Dockerfile, a build context, and the script `images/variant` for steps inside a node image.
//!
//! The classic builder exists in all supported engines (Docker 20.10 to 29, Podman), and unlike `BuildKit` needs no session.

use std::io;
use std::path::Path;
use std::time::Duration;

use tokio::time::sleep;

use super::temporary::{describe_leftover_image, random_id};
use crate::engine::{EngineError, Tar, TarBuilder, label};
use crate::image::error::{ImageError, PathContext};
use crate::image::session::Session;

/// containerd's configuration while it only unpacks images at build time.
pub(crate) const CONTAINERD_IMPORT_CONFIG: &str =
    include_str!("../../../../../images/node/import.toml");
const HELPER_SCRIPT: &str = include_str!("../../../../../images/variant");

const BUILD_ID_LENGTH: usize = 12;
/// Pause between attempts to end a build after a stop.
const KILL_INTERVAL: Duration = Duration::from_millis(250);

/// Which images of a build are removed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Removal {
    /// Those without a tag.
    Intermediate,
    All,
}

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

    /// The label with the id of this build, as `KEY="VALUE"`. The Dockerfile must set it with `LABEL`, so that the
    /// containers and images of the build can be found and removed.
    pub(crate) fn label(&self) -> String {
        format!("{}=\"{}\"", label::VARIANT, self.id)
    }

    /// Lets the engine build the image `name` from a Dockerfile and the `files` that it copies.
    ///
    /// Afterwards the intermediate images are removed. After a failure or a soft stop (the first Ctrl-C), all images of
    /// the build are removed. Only a hard stop (the second Ctrl-C) skips this clean-up. Whatever could not be removed is
    /// named in the error, or else in a warning.
    pub(crate) async fn run(
        &self,
        name: &str,
        dockerfile: &str,
        files: TarBuilder,
    ) -> Result<(), ImageError> {
        let build_context = pack_build_context(files, dockerfile)
            .path_context("pack the build context of", Path::new(name))?;

        let build = self.session.engine.build_image(name, build_context);
        let Some(engine_result) = self.await_build(build).await else {
            return Err(self.hard_stop_error(name));
        };

        match engine_result {
            Ok(build_log) => {
                let leftovers = self.remove_images(Removal::Intermediate).await;
                self.report_warnings(&build_log);
                self.session.warn_about_leftovers(&leftovers);
                Ok(())
            }
            Err(engine_error) => {
                let error = self.build_error(name, engine_error);
                let leftovers = self.remove_images(Removal::All).await;
                Err(error.with_leftovers(&leftovers))
            }
        }
    }

    /// The error for a failed build. A soft stop makes the build fail, and is then reported instead of that failure.
    fn build_error(&self, name: &str, source: EngineError) -> ImageError {
        if self.session.stop.soft.is_cancelled() {
            return stopped_error(name);
        }
        ImageError::Engine {
            action: "build an image",
            source,
        }
    }

    /// Waits for the engine's `build` and returns its result. After a hard stop (the second Ctrl-C), returns `None`
    /// without waiting any longer.
    ///
    /// The engine has no call to cancel a build, but a build fails once the container of its current step is gone. So
    /// after a soft stop (the first Ctrl-C), this repeatedly kills that container until the build has ended.
    async fn await_build<T>(&self, mut build: impl Future<Output = T> + Unpin) -> Option<T> {
        loop {
            tokio::select! {
                // Check in this order, so that no step is killed once the build has ended.
                biased;
                () = self.session.stop.hard.cancelled() => return None,
                result = &mut build => return Some(result),
                () = self.wait_for_soft_stop_and_pause() => self.kill_running_step().await,
            }
        }
    }

    /// Passes on the warnings that the script `images/variant` has printed during the build.
    fn report_warnings(&self, build_log: &str) {
        for line in build_log.lines() {
            if line.starts_with("warning: ") {
                self.session.report(line);
            }
        }
    }

    fn label_filter(&self) -> String {
        format!("{}={}", label::VARIANT, self.id)
    }

    /// Waits until a soft stop has been requested, and then for the pause between two attempts to kill a step.
    async fn wait_for_soft_stop_and_pause(&self) {
        self.session.stop.soft.cancelled().await;
        sleep(KILL_INTERVAL).await;
    }

    /// Removes the container in which a `RUN` step of this build is running, if there is one. Errors are ignored, since
    /// the caller tries again.
    async fn kill_running_step(&self) {
        let engine = self.session.engine;
        let containers = engine.list_containers(&[self.label_filter()]).await;
        for container in containers.unwrap_or_default() {
            let _ = engine.remove_container(&container.name).await;
        }
    }

    /// The error after a hard stop, which leaves no time for the clean-up.
    fn hard_stop_error(&self, name: &str) -> ImageError {
        stopped_error(name).with_leftovers(&[self.describe_all_images()])
    }

    /// Describes all images of this build as one leftover, with the command that removes them. This is used when the
    /// individual images cannot be listed.
    fn describe_all_images(&self) -> String {
        let filter = self.label_filter();
        format!("images (docker image prune --filter label={filter})")
    }

    /// Removes images of this build. Returns a description of each image that could not be removed.
    async fn remove_images(&self, removal: Removal) -> Vec<String> {
        let engine = self.session.engine;
        let Ok(mut images) = engine.list_images(&[self.label_filter()]).await else {
            return vec![self.describe_all_images()];
        };
        if removal == Removal::Intermediate {
            images.retain(|image| image.tags.is_empty());
        }

        let mut leftovers = Vec::new();
        for image in images {
            if engine.remove_image(&image.id).await.is_err() {
                leftovers.push(describe_leftover_image(&image.id));
            }
        }
        leftovers
    }
}

fn stopped_error(image: &str) -> ImageError {
    ImageError::stopped(format!("build {image}"))
}

/// Makes the archive that the engine builds from: the caller's `files`, the Dockerfile, and the helper script with its
/// configuration for containerd.
fn pack_build_context(mut files: TarBuilder, dockerfile: &str) -> io::Result<Tar> {
    files.add_file("/Dockerfile", 0o644, dockerfile.as_bytes())?;
    files.add_file("/work/run", 0o755, HELPER_SCRIPT.as_bytes())?;
    files.add_file(
        "/work/containerd.toml",
        0o644,
        CONTAINERD_IMPORT_CONFIG.as_bytes(),
    )?;
    files.finish()
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;
    use crate::engine::EngineErrorKind;
    use crate::engine::fake::{FailingCalls, FailureMode, FakeEngine};
    use joinder_system::stop::Stop;

    #[tokio::test]
    async fn a_failed_clean_up_after_a_successful_build_gives_a_warning() {
        let engine = FakeEngine::new(Arc::new(()));
        let after_the_build = FailingCalls::FromNth(2);
        engine.fail_calls(after_the_build, FailureMode::Refuse(EngineErrorKind::Other));
        let progress = Mutex::new(String::new());
        let session = Session {
            engine: &engine,
            stop: &Stop::new(),
            on_progress: &|line| progress.lock().unwrap().push_str(line),
        };

        let build = DockerfileBuild::new(session).unwrap();
        build
            .run("a:1", "FROM b", TarBuilder::default())
            .await
            .unwrap();

        let output = progress.lock().unwrap().clone();
        assert!(
            output.starts_with("warning: cannot remove images (docker image prune "),
            "{output}"
        );
    }
}
