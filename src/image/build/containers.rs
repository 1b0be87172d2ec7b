//! What builds do in the engine: temporary containers and images with their removal, and images made by the engine itself.

use std::path::Path;
use std::time::Duration;

use futures_util::StreamExt;
use tokio::time::sleep;

use super::embedded::{IMPORT, VARIANT_SCRIPT};
use super::layer::{Config, Layer, write_archive};
use super::rootfs::blocking;
use crate::engine::label::{self, Labels, Lifetime, ROLE, VARIANT};
use crate::engine::ownership::owner_liveness;
use crate::engine::{Archive, Runtime, RuntimeError};
use crate::image::error::{Doing, ImageError, OnPath};
use crate::sys::owner::Liveness;
use crate::sys::random;
use crate::sys::stop::Stop;

/// The role of everything that only exists while an image is built.
const BUILD: &str = "build";
/// The folder for the script and its files in a build container; a `COPY work` creates it.
pub(crate) const WORK: &str = "/variant";
/// Pause between attempts to end a build.
const EVERY: Duration = Duration::from_millis(250);

/// Receives messages about the progress, one line each.
pub(crate) type Say<'a> = dyn Fn(&str) + Send + Sync + 'a;

/// The labels of temporary objects of this process.
pub(crate) fn labels() -> Labels {
    label::with_role(
        label::common(
            &format!("build-{}", std::process::id()),
            "",
            Lifetime::Process,
        ),
        BUILD,
    )
}

/// Removes what builds of ended processes left behind.
pub(crate) async fn sweep(runtime: &dyn Runtime) -> Result<(), ImageError> {
    let role = [format!("{ROLE}={BUILD}")];
    let swept = async {
        let containers = runtime.containers(&role).await?;
        let ownerless =
            |labels: &Labels| owner_liveness(labels, &containers) == Some(Liveness::Ended);
        for container in &containers {
            if ownerless(&container.labels) {
                runtime.remove(&container.name).await?;
            }
        }
        for volume in runtime.volumes(&role).await? {
            if ownerless(&volume.labels) {
                runtime.remove_volume(&volume.name).await?;
            }
        }
        for image in runtime.images(&role).await? {
            if ownerless(&image.labels) {
                for name in if image.tags.is_empty() {
                    vec![image.id]
                } else {
                    image.tags
                } {
                    runtime.remove_image(&name).await?;
                }
            }
        }
        Ok::<_, RuntimeError>(())
    };
    swept.await.doing("remove what a killed build left")
}

/// Containers and images that must be removed when the work ends, however it ends.
#[derive(Debug, Default)]
pub(crate) struct Leftovers {
    /// Containers, with their volumes.
    pub(crate) containers: Vec<String>,
    /// Images.
    pub(crate) images: Vec<String>,
}

impl Leftovers {
    /// Removes everything, and returns what could not be removed. Only a hard stop interrupts it.
    pub(crate) async fn clear(self, runtime: &dyn Runtime, stop: &Stop) -> Vec<String> {
        let mut left = Vec::new();
        for name in self.containers {
            if stop.hard.is_cancelled() || runtime.remove(&name).await.is_err() {
                left.push(format!("container {name} (docker rm -f -v {name})"));
            }
        }
        for name in self.images {
            if stop.hard.is_cancelled() || runtime.remove_image(&name).await.is_err() {
                left.push(format!("image {name} (docker rmi {name})"));
            }
        }
        left
    }
}

/// Adds what could not be removed to the error, if there is one.
pub(crate) fn with_left<T>(
    result: Result<T, ImageError>,
    left: Vec<String>,
) -> Result<(T, Vec<String>), ImageError> {
    match result {
        Ok(value) => Ok((value, left)),
        Err(error) if left.is_empty() => Err(error),
        Err(error) => Err(ImageError::Left {
            error: Box::new(error),
            left,
        }),
    }
}

/// Writes an image's archive and loads it into the engine.
pub(crate) async fn load(
    runtime: &dyn Runtime,
    stop: &Stop,
    dir: &Path,
    (name, config, layers): (&str, Config, Vec<Layer>),
) -> Result<(), ImageError> {
    let path = dir.join("image.tar");
    let (to, tag) = (path.clone(), name.to_owned());
    blocking(move || write_archive(&to, &tag, &config, &layers).on("write the image archive", &to))
        .await?;
    let op = "load the image into the engine";
    stop_before(op, stop)?;
    runtime.load(&path).await.doing(op)?;
    std::fs::remove_file(&path).on("remove", &path)
}

/// Returns an error if a stop was requested.
pub(crate) fn stop_before(stage: &str, stop: &Stop) -> Result<(), ImageError> {
    if stop.soft.is_cancelled() {
        Err(ImageError::Stopped {
            stage: stage.to_owned(),
        })
    } else {
        Ok(())
    }
}

/// Runs a command in a container to its end; returns its exit code and output.
pub(crate) async fn exec(
    runtime: &dyn Runtime,
    container: &str,
    argv: &[&str],
) -> Result<(i64, String), RuntimeError> {
    let argv: Vec<String> = argv.iter().map(|a| (*a).to_owned()).collect();
    let mut exec = runtime.exec(container, &argv).await?;
    drop(exec.input);
    let mut said = Vec::new();
    while let Some(piece) = exec.output.next().await {
        said.extend_from_slice(&piece?.1);
    }
    // its output has ended, so the process has too; the code is missing if the engine lost it
    let code = runtime.exec_code(&exec.id).await?.unwrap_or(-1);
    Ok((code, String::from_utf8_lossy(&said).into_owned()))
}

/// A build by the engine's own builder: a Dockerfile, a context, and the script `images/variant` for steps inside a node image.
///
/// The classic builder exists in all supported engines (Docker 20.10 to 29, Podman), and unlike `BuildKit` needs no session.
pub(crate) struct Build<'a> {
    runtime: &'a dyn Runtime,
    stop: &'a Stop,
    /// A label on all images of the build, to find the intermediate ones.
    pub(crate) word: String,
}

impl<'a> Build<'a> {
    pub(crate) fn new(runtime: &'a dyn Runtime, stop: &'a Stop) -> Result<Self, ImageError> {
        Ok(Self {
            runtime,
            stop,
            word: random::word(12).on("read", Path::new("/dev/urandom"))?,
        })
    }

    /// The label for the Dockerfile's first stage.
    pub(crate) fn label(&self) -> String {
        format!("{VARIANT}=\"{}\"", self.word)
    }

    /// Builds an image with this name. After a failure or a stop everything is removed, or the error lists what is left.
    pub(crate) async fn run(
        &self,
        name: &str,
        dockerfile: &str,
        mut context: Archive,
        say: &Say<'_>,
    ) -> Result<(), ImageError> {
        let script = [
            ("run", 0o755, VARIANT_SCRIPT),
            ("containerd.toml", 0o644, IMPORT),
        ];
        let packed = || {
            context.file("/Dockerfile", 0o644, dockerfile.as_bytes())?;
            for (file, mode, text) in script {
                context.file(&format!("/work/{file}"), mode, text.as_bytes())?;
            }
            context.finish()
        };
        let context = packed().on("pack the build context of", Path::new(name))?;
        let label = [format!("{VARIANT}={}", self.word)];
        let mut build = self.runtime.build(name, context);
        let built = loop {
            let stopped = async {
                self.stop.soft.cancelled().await;
                sleep(EVERY).await;
            };
            tokio::select! {
                biased;
                () = self.stop.hard.cancelled() => {
                    let error = Box::new(ImageError::Stopped { stage: format!("build {name}") });
                    return Err(ImageError::Left { error, left: vec![format!("images (docker image prune --filter label={})", label[0])] });
                }
                built = &mut build => break built,
                // The engine finishes its current step after a stop, so wait for it. A step that runs in a container can be killed.
                () = stopped => for container in self.runtime.containers(&label).await.unwrap_or_default() {
                    let _ = self.runtime.remove(&container.name).await;
                },
            }
        };
        let built = match built.doing("build an image") {
            Err(_) if self.stop.soft.is_cancelled() => Err(ImageError::Stopped {
                stage: format!("build {name}"),
            }),
            built => built,
        };
        let left = self.tidy(built.is_err(), &label).await;
        let (said, _) = with_left(built, left)?;
        said.lines()
            .filter(|line| line.starts_with("warning: "))
            .for_each(say);
        Ok(())
    }

    /// Removes the images of earlier stages and, after a failure, all images of the build. Returns what could not be removed.
    async fn tidy(&self, failed: bool, label: &[String]) -> Vec<String> {
        let mut left = Vec::new();
        for image in self.runtime.images(label).await.unwrap_or_default() {
            if (failed || image.tags.is_empty())
                && self.runtime.remove_image(&image.id).await.is_err()
            {
                left.push(format!("image {0} (docker rmi {0})", image.id));
            }
        }
        left
    }
}
