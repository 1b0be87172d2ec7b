//! Builds images from a plan: checks this machine, builds the stages, and assembles the image.

use std::path::Path;

use super::built_image::BuiltImage;
use super::cache::{Cache, CacheEntry, report_duration};
use super::component::Component;
use super::etcd_image::assemble_etcd_image;
use super::node_image::assemble_node_image;
use super::plan::{EtcdImagePlan, NodeImagePlan};
use super::stage::{BinarySource, Recipe, VersionedStage};
use super::stage_builder::{StageBuilder, recipe_if_unbuilt};
use crate::engine::{ContainerEngine, Image, label};
use crate::image::container::temporary::{TemporaryObjects, remove_orphans};
use crate::image::default_versions::{ETCD_IMAGE_KIND, NODE_IMAGE_KIND};
use crate::image::error::{EngineContext, ImageError};
use crate::image::host::kubeadm::default_etcd_version;
use crate::image::host::requirements::Requirements;
use crate::image::lookup::local_images::{has_name, kind_filter, list_built_images};
use crate::image::session::{OnProgress, Session};
use crate::image::version::Version;
use joinder_system::stop::Stop;

// The disk space that each part of a build needs in the cache folder.
const ROOTFS_STAGE_BYTES: u64 = 1500 << 20;
const KUBERNETES_STAGE_BYTES: u64 = 800 << 20;
const SMALL_STAGE_BYTES: u64 = 120 << 20;
const NODE_ASSEMBLY_BYTES: u64 = 3500 << 20;
/// An archive of the binaries and one of the image.
const ETCD_ASSEMBLY_BYTES: u64 = 200 << 20;

/// Builds the node image that `plan` describes, unless the engine already has it.
///
/// The parts of the image are built first, each in a stage of its own: the root file system, and each group of
/// programs. They stay in `cache_dir`, where other builds can use them. Then the image is assembled from them. After
/// Ctrl-C or a failure, unfinished parts are removed from the cache and from the engine; the error lists what could not
/// be removed.
pub async fn build_node_image(
    plan: &NodeImagePlan,
    engine: &dyn ContainerEngine,
    cache_dir: &Path,
    stop: &Stop,
    on_progress: &OnProgress<'_>,
) -> Result<BuiltImage, ImageError> {
    let session = Session {
        engine,
        stop,
        on_progress,
    };
    let image = PlannedImage::node(plan);
    if image.is_up_to_date(engine).await? {
        return Ok(BuiltImage::existing(plan.name.clone()));
    }

    let cache = Cache::open(cache_dir)?;
    // Builds that were killed may have left containers and images.
    remove_orphans(engine).await?;
    node_requirements(plan, &cache).check(cache.root())?;

    let builder = StageBuilder {
        cache: &cache,
        stop,
        on_progress,
    };
    let stage_dirs = builder.build_node_stages(&plan.stages).await?;

    image
        .assemble_under_lock(session, &cache, async |work_dir, objects_to_remove| {
            assemble_node_image(session, plan, &stage_dirs, work_dir, objects_to_remove).await
        })
        .await
}

/// Adds up the tools and the disk space that this machine needs to build a node image. Each part of the image (a stage)
/// only counts if it is not in the cache yet.
fn node_requirements(plan: &NodeImagePlan, cache: &Cache) -> Requirements {
    let mut requirements = Requirements {
        disk_bytes: NODE_ASSEMBLY_BYTES,
        ..Requirements::default()
    };

    for stage in plan.stages.in_order() {
        match recipe_if_unbuilt(stage, cache) {
            // This stage need not be built.
            None => {}
            Some(Recipe::Debootstrap { .. }) => {
                requirements.builds_rootfs = true;
                requirements.disk_bytes += ROOTFS_STAGE_BYTES;
            }
            Some(Recipe::GoModules(Component::Kubernetes, _)) => {
                requirements.compiles_go = true;
                requirements.disk_bytes += KUBERNETES_STAGE_BYTES;
            }
            // All other stages compile smaller Go programs.
            Some(_) => {
                requirements.compiles_go = true;
                requirements.disk_bytes += SMALL_STAGE_BYTES;
            }
        }
    }
    requirements
}

/// Builds the etcd image of a plan, unless the engine already has it. etcd's programs are kept in `cache_dir`, where
/// the builds of node images use them too.
pub async fn build_etcd_image(
    plan: &EtcdImagePlan,
    engine: &dyn ContainerEngine,
    cache_dir: &Path,
    stop: &Stop,
    on_progress: &OnProgress<'_>,
) -> Result<BuiltImage, ImageError> {
    let session = Session {
        engine,
        stop,
        on_progress,
    };
    let image = PlannedImage::etcd(plan);
    if image.is_up_to_date(engine).await? {
        return Ok(BuiltImage::existing(plan.name.clone()));
    }

    let cache = Cache::open(cache_dir)?;
    etcd_requirements(plan, &cache).check(cache.root())?;

    let builder = StageBuilder {
        cache: &cache,
        stop,
        on_progress,
    };
    let bin_dir = builder.build(&plan.stage).await?;

    image
        .assemble_under_lock(session, &cache, async |work_dir, _objects_to_remove| {
            assemble_etcd_image(session, plan, bin_dir, work_dir).await
        })
        .await
}

/// What this machine needs to assemble an image of etcd, and to compile etcd if the cache does not have it yet.
fn etcd_requirements(plan: &EtcdImagePlan, cache: &Cache) -> Requirements {
    let mut requirements = Requirements {
        disk_bytes: ETCD_ASSEMBLY_BYTES,
        ..Requirements::default()
    };
    if let Some(Recipe::GoModules(..)) = recipe_if_unbuilt(&plan.stage, cache) {
        requirements.compiles_go = true;
        requirements.disk_bytes += SMALL_STAGE_BYTES;
    }
    requirements
}

/// Compiles a version of Kubernetes, and asks the compiled kubeadm which version of etcd it installs. Returns `None`
/// if kubeadm's answer includes no version of etcd.
///
/// The programs stay in the cache for the node image that is built next.
pub(crate) async fn compile_and_ask_for_etcd(
    kubernetes: &str,
    cache_dir: &Path,
    stop: &Stop,
    on_progress: &OnProgress<'_>,
) -> Result<Option<Version>, ImageError> {
    let source = BinarySource::Version(kubernetes.to_owned());
    let VersionedStage { version, stage } = VersionedStage::for_kubernetes(&source)?;
    let cache = Cache::open(cache_dir)?;

    let requirements = Requirements {
        compiles_go: recipe_if_unbuilt(&stage, &cache).is_some(),
        // Only the node image needs a root file system, but check for that now, before the compiler has run for minutes.
        builds_rootfs: true,
        disk_bytes: KUBERNETES_STAGE_BYTES,
    };
    requirements.check(cache.root())?;

    let builder = StageBuilder {
        cache: &cache,
        stop,
        on_progress,
    };
    let bin_dir = builder.build(&stage).await?;
    default_etcd_version(&bin_dir.join("kubeadm"), &version.tagged(), stop).await
}

/// What the plans for both kinds of images have in common.
struct PlannedImage<'a> {
    /// The value of [`label::IMAGE`].
    kind: &'static str,
    name: &'a str,
    digest: &'a str,
    /// What progress messages call its assembly.
    progress_name: &'static str,
}

impl<'a> PlannedImage<'a> {
    fn node(plan: &'a NodeImagePlan) -> Self {
        Self {
            kind: NODE_IMAGE_KIND,
            name: &plan.name,
            digest: &plan.digest,
            progress_name: "node",
        }
    }

    fn etcd(plan: &'a EtcdImagePlan) -> Self {
        Self {
            kind: ETCD_IMAGE_KIND,
            name: &plan.name,
            digest: &plan.digest,
            progress_name: "etcd image",
        }
    }

    /// Whether the engine has an image with this name that was built from the same inputs. A built image has the digest
    /// of its inputs in the label [`label::PLAN`].
    async fn is_up_to_date(&self, engine: &dyn ContainerEngine) -> Result<bool, ImageError> {
        let filters = [
            kind_filter(self.kind),
            format!("{}={}", label::PLAN, self.digest),
        ];
        let images = list_built_images(engine, &filters).await?;
        if !images.iter().any(|image| has_name(image, self.name)) {
            return Ok(false);
        }

        // Podman lists `NAME` as `localhost/NAME`, so `has_name` accepts both. Docker treats them as different names,
        // so also check that the engine finds the image as `NAME`.
        Ok(self.find_by_name(engine).await?.is_some())
    }

    /// The image that has the planned name in the engine, whatever it was built from.
    async fn find_by_name(
        &self,
        engine: &dyn ContainerEngine,
    ) -> Result<Option<Image>, ImageError> {
        engine
            .inspect_image(self.name)
            .await
            .engine_context("look for the image")
    }

    /// Calls `assemble` to make the image, while holding a lock so that only one process does so.
    ///
    /// `assemble` gets an empty folder for its files, and a list to which it adds the temporary containers and images
    /// that it creates.
    async fn assemble_under_lock(
        &self,
        session: Session<'_>,
        cache: &Cache,
        assemble: impl AsyncFnOnce(&Path, &mut TemporaryObjects) -> Result<(), ImageError>,
    ) -> Result<BuiltImage, ImageError> {
        let engine = session.engine;
        let lock = cache
            .lock(self.cache_entry(), session.stop, session.on_progress)
            .await?;
        // Another process may have made the image while this one waited for the lock.
        if self.is_up_to_date(engine).await? {
            return Ok(BuiltImage::existing(self.name.to_owned()));
        }

        let work_dir = lock.create_work_dir()?;
        let outdated_image = self.find_by_name(engine).await?;

        let mut temporary = TemporaryObjects::default();
        let assembly = assemble(work_dir.path(), &mut temporary);
        let result = self.assemble_until_hard_stop(session, assembly).await;

        // Clean up, whether or not the assembly has succeeded.
        let mut leftovers = temporary.remove_all(engine, session.stop).await;
        leftovers.extend(work_dir.remove());
        result.map_err(|error| error.with_leftovers(&leftovers))?;

        if let Some(replaced) = outdated_image {
            remove_replaced_image(engine, &replaced).await;
        }
        Ok(BuiltImage::newly_built(self.name.to_owned(), leftovers))
    }

    fn cache_entry(&self) -> CacheEntry<'_> {
        CacheEntry {
            name: self.kind,
            key: self.digest,
        }
    }

    /// Waits until the image is assembled, and tells the user how long that took.
    ///
    /// Cancelling is a last resort: the engine may still execute a cancelled call, and create something after the
    /// clean-up. So the first Ctrl-C lets `assembly` stop by itself, and only the second one (a hard stop) cancels it.
    async fn assemble_until_hard_stop(
        &self,
        session: Session<'_>,
        assembly: impl Future<Output = Result<(), ImageError>>,
    ) -> Result<(), ImageError> {
        tokio::select! {
            result = report_duration(self.progress_name, session.on_progress, assembly) => result,
            () = session.stop.hard.cancelled() => {
                Err(ImageError::stopped(format!("put the {} image together", self.kind)))
            }
        }
    }
}

/// Removes an image that has lost its name to a newly built one, provided that joinder has built it and that it has no
/// other name.
///
/// A failure is ignored, because the engine refuses to remove an image that a container still uses.
async fn remove_replaced_image(engine: &dyn ContainerEngine, replaced: &Image) {
    let has_label_of_joinder_build = replaced.labels.contains_key(label::PLAN);
    if !has_label_of_joinder_build {
        return;
    }

    // `replaced` still lists the tags from before the build.
    let Ok(Some(current)) = engine.inspect_image(&replaced.id).await else {
        return;
    };
    if current.tags.is_empty() {
        let _ = engine.remove_image(&replaced.id).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::engine::fake::FakeEngine;
    use crate::engine::label::Labels;

    #[tokio::test]
    async fn an_image_with_the_prefix_localhost_exists_if_the_engine_finds_it_without() {
        let planned = PlannedImage {
            kind: NODE_IMAGE_KIND,
            name: "my/node:1",
            digest: "abc",
            progress_name: "image",
        };
        let labels = label::from_pairs([
            (label::IMAGE, NODE_IMAGE_KIND),
            (label::PLAN, "abc"),
            (label::CREATED, "1970-01-01T00:00:00Z"),
        ]);
        let engine = FakeEngine::new(Arc::new(()));

        engine.add_image("localhost/my/node:1", labels, []);
        assert!(
            !planned.is_up_to_date(&engine).await.unwrap(),
            "as in Docker"
        );

        // Without labels, this name is not in the list of built images, but can be inspected.
        engine.add_image("my/node:1", Labels::new(), []);
        assert!(
            planned.is_up_to_date(&engine).await.unwrap(),
            "as in Podman"
        );
    }
}
