//! Builds the stages that the cache does not have yet.

use std::path::{Path, PathBuf};

use super::cache::Cache;
use super::stage::{NodeStages, Recipe, Stage, StageDirs, StageOutput};
use super::{debian_etcd, go_modules, rootfs};
use crate::image::error::ImageError;
use crate::image::release::fetch::fetch_programs;
use crate::image::release::server_layout::is_released;
use crate::image::session::OnProgress;
use joinder_system::stop::Stop;

/// Returns the recipe for a stage if the stage still has to be built. Returns `None` if its result is already in the
/// cache, or comes from a user's folder.
pub(super) fn recipe_if_unbuilt<'a>(stage: &'a Stage, cache: &Cache) -> Option<&'a Recipe> {
    match &stage.output {
        StageOutput::Cached(recipe) if !cache.contains(stage.cache_entry()) => Some(recipe),
        _ => None,
    }
}

#[derive(Clone, Copy)]
pub(super) struct StageBuilder<'a> {
    pub(super) cache: &'a Cache,
    pub(super) stop: &'a Stop,
    pub(super) on_progress: &'a OnProgress<'a>,
}

impl StageBuilder<'_> {
    /// Builds all stages of a node image that are not in the cache, and returns the folder with the result of each.
    pub(super) async fn build_node_stages(
        self,
        stages: &NodeStages<Stage>,
    ) -> Result<StageDirs, ImageError> {
        let mut stages = stages.clone();
        self.prefer_released_programs(&mut stages.kubernetes).await;
        self.download_modules(&stages).await?;
        self.build_in_parallel(&stages).await
    }

    /// If Kubernetes would have to be compiled but the release server has that version, changes the stage so that it
    /// downloads the programs instead.
    async fn prefer_released_programs(self, kubernetes: &mut Stage) {
        if let Some(Recipe::GoModules(_, version)) = recipe_if_unbuilt(kubernetes, self.cache)
            && is_released(version).await
        {
            kubernetes.output = StageOutput::Cached(Recipe::Release(version.clone()));
        }
    }

    /// Downloads the Go module of each stage that has to be compiled, so that a version that does not exist is reported
    /// before anything is built.
    async fn download_modules(self, stages: &NodeStages<Stage>) -> Result<(), ImageError> {
        for stage in stages.in_order() {
            if let Some(Recipe::GoModules(component, version)) =
                recipe_if_unbuilt(stage, self.cache)
            {
                go_modules::download_module(
                    component.main_module(),
                    version,
                    self.cache.root(),
                    self.stop,
                )
                .await?;
            }
        }
        Ok(())
    }

    /// Builds the root file system and the programs at the same time. They hardly compete: the root file system
    /// mostly waits for the network, and the programs for the CPU. If either build fails, the other one is stopped.
    async fn build_in_parallel(self, stages: &NodeStages<Stage>) -> Result<StageDirs, ImageError> {
        let shared_stop = self.stop.child();
        let builder = StageBuilder {
            stop: &shared_stop,
            ..self
        };

        let (rootfs, programs) = tokio::join!(
            stop_on_error(&shared_stop, builder.build(&stages.rootfs)),
            stop_on_error(&shared_stop, builder.build_programs(stages)),
        );

        match (rootfs, programs) {
            (Ok(rootfs), Ok(programs)) => Ok(programs.with_rootfs(rootfs)),
            // The build of the root file system was only stopped, and the other error says why.
            (Err(rootfs_error), Err(cause)) if rootfs_error.is_stop() => Err(cause),
            (Err(error), _) | (_, Err(error)) => Err(error),
        }
    }

    /// Builds each group of programs of a node image, one after the other, unless the cache has it. Returns the folder
    /// with the programs of each group.
    async fn build_programs(self, stages: &NodeStages<Stage>) -> Result<ProgramDirs, ImageError> {
        Ok(ProgramDirs {
            kubernetes: self.build(&stages.kubernetes).await?,
            etcd: self.build(&stages.etcd).await?,
            coredns: self.build(&stages.coredns).await?,
            crictl: self.build(&stages.crictl).await?,
            containerd: self.build(&stages.containerd).await?,
            pause: self.build(&stages.pause).await?,
        })
    }

    /// Returns the folder with the result of one build stage: a group of programs, or the root file system. Programs
    /// that the user has provided are used where they are. Anything else comes from the cache, and is built first if it
    /// is missing there.
    pub(super) async fn build(self, stage: &Stage) -> Result<PathBuf, ImageError> {
        let recipe = match &stage.output {
            StageOutput::UserFolder(dir) => return Ok(dir.clone()),
            StageOutput::Cached(recipe) => recipe,
        };

        let stage_dir = self
            .cache
            .get_or_build(
                stage.cache_entry(),
                self.stop,
                self.on_progress,
                async |dir| self.follow_recipe(recipe, dir).await,
            )
            .await?;

        // The root file system is directly in the stage's folder. All other recipes put their programs into `bin`.
        match recipe {
            Recipe::Debootstrap { .. } => Ok(stage_dir),
            _ => Ok(stage_dir.join("bin")),
        }
    }

    /// Builds the result of a stage into the empty folder `dir`.
    async fn follow_recipe(self, recipe: &Recipe, dir: &Path) -> Result<(), ImageError> {
        let stop = self.stop;
        match recipe {
            Recipe::Debootstrap { mirror } => rootfs::build_stage(mirror, dir, stop).await,
            Recipe::GoModules(component, version) => {
                go_modules::build_component(*component, version, dir, stop).await
            }
            Recipe::Release(version) => fetch_programs(version, dir, stop, self.on_progress).await,
            Recipe::Pause => go_modules::build_pause(dir, stop).await,
            Recipe::DebianEtcd => debian_etcd::build_stage(dir, stop).await,
        }
    }
}

/// Awaits `work`, and requests a soft stop if it fails.
async fn stop_on_error<T>(
    stop: &Stop,
    work: impl Future<Output = Result<T, ImageError>>,
) -> Result<T, ImageError> {
    work.await.inspect_err(|_| stop.soft.cancel())
}

/// The results of all stages but the root file system.
struct ProgramDirs {
    kubernetes: PathBuf,
    etcd: PathBuf,
    coredns: PathBuf,
    crictl: PathBuf,
    containerd: PathBuf,
    pause: PathBuf,
}

impl ProgramDirs {
    /// Adds the folder of the root file system to the folders of the programs, which gives all parts of a node image.
    fn with_rootfs(self, rootfs: PathBuf) -> StageDirs {
        StageDirs {
            rootfs,
            kubernetes: self.kubernetes,
            etcd: self.etcd,
            coredns: self.coredns,
            crictl: self.crictl,
            containerd: self.containerd,
            pause: self.pause,
        }
    }
}
