//! Variants of node images: a base image with another release, files for an upgrade, or more images and files.
//!
//! The engine's builder builds them. The script `images/variant` does the steps that need a container of the base image.
//!
//! `docker commit` would keep labels and settings of the build's container, and an archive of the whole image is gigabytes.
//! Container images go into the store packed: a layer unpacked below another one loses what marks deleted files.

use std::path::Path;

use super::built_image::BuiltImage;
use super::cache::{Cache, CacheEntry, WorkDir, cache_key};
use super::variant_files::VariantFiles;
use super::variant_request::VariantRequest;
use crate::engine::{ContainerEngine, label};
use crate::image::container::dockerfile::DockerfileBuild;
use crate::image::container::dockerfile_writer::{
    CHANGED_FILES_DIR, DockerfileWriter, ScriptCommand, format_label,
};
use crate::image::container::temporary::remove_orphans;
use crate::image::error::{ImageError, PathContext};
use crate::image::host::requirements::Requirements;
use crate::image::lookup::local_images::{get_named_image, image_reference};
use crate::image::name::full_name;
use crate::image::release::fetch::{Fetcher, LocalFiles};
use crate::image::session::{OnProgress, Session};
use joinder_system::stop::Stop;

/// For the programs and images of two releases.
const REQUIRED_DISK_BYTES: u64 = 2 << 30;
const LOCK_NAME_PREFIX: &str = "variant";

/// Builds a variant of a node image: the base image with the releases, programs, images and files that the request
/// names.
///
/// If the build fails, an existing image with the requested name is left unchanged, and the error lists anything that
/// could not be cleaned up.
pub async fn build_variant(
    request: &VariantRequest,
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
    let name = full_name(&request.name)?;
    let work_dir = prepare_work_dir(session, cache_dir, &name, &|_default_message| {
        session.report("another build makes this image, waiting");
    })
    .await?;

    let result = fetch_and_build(session, request, &name, work_dir.path()).await;

    let leftovers = work_dir.remove();
    result.map_err(|error| error.with_leftovers(&leftovers))?;
    Ok(BuiltImage::newly_built(name, leftovers))
}

/// Checks the free disk space, removes what killed builds have left in the engine, and returns an empty folder for
/// building the image `image_name`.
///
/// The folder comes with a lock for that name. If another process holds the lock, this calls `on_wait` and waits.
pub(crate) async fn prepare_work_dir(
    session: Session<'_>,
    cache_dir: &Path,
    image_name: &str,
    on_wait: &OnProgress<'_>,
) -> Result<WorkDir, ImageError> {
    let cache = Cache::open(cache_dir)?;
    let requirements = Requirements {
        disk_bytes: REQUIRED_DISK_BYTES,
        ..Requirements::default()
    };
    requirements.check(cache.root())?;
    remove_orphans(session.engine).await?;

    // Borrow the cache's locking: this entry is never stored, and only names the lock and the folder.
    let entry = CacheEntry {
        name: LOCK_NAME_PREFIX,
        key: &cache_key(&[LOCK_NAME_PREFIX, image_name]),
    };
    let lock = cache.lock(entry, session.stop, on_wait).await?;
    lock.create_work_dir()
}

/// Gets the base image and the requested files, with downloads going to `work_dir`, and lets the engine build the image
/// `name` from them.
async fn fetch_and_build(
    session: Session<'_>,
    request: &VariantRequest,
    name: &str,
    work_dir: &Path,
) -> Result<(), ImageError> {
    let base_image = get_named_image(session, &request.base_image).await?;
    let base = image_reference(&base_image);

    let fetcher = Fetcher {
        dir: work_dir,
        local_files: LocalFiles::UseInPlace,
        engine: Some(session.engine),
        stop: session.stop,
        on_progress: session.on_progress,
    };
    let files = VariantFiles::fetch(request, &fetcher).await?;

    session.report(&format!("{name}: building it from {base}"));
    let archive = files
        .pack(request)
        .path_context("read the files for", Path::new(name))?;
    let build = DockerfileBuild::new(session)?;
    let dockerfile = variant_dockerfile(base, &build.label(), &files);
    build.run(name, &dockerfile, archive).await
}

/// Writes the Dockerfile of a variant, which is the node image `base` with `files` added or replaced. `build_label` is
/// the `KEY="VALUE"` by which the clean-up finds the images of this build.
fn variant_dockerfile(base: &str, build_label: &str, files: &VariantFiles) -> String {
    const FILES_STAGE: &str = "files";
    const WORK_STAGE: &str = "work";

    // Add the new programs to the base image.
    let mut dockerfile = DockerfileWriter::default();
    dockerfile.begin_stage(FILES_STAGE, base);
    match &files.kubernetes_version {
        Some(version) => {
            let kubernetes_label = format_label(label::KUBERNETES, version);
            dockerfile.set_labels(&[build_label, &kubernetes_label]);
        }
        None => dockerfile.set_labels(&[build_label]),
    }
    if files.has_files_for_root() {
        dockerfile.copy_context_files_to_root();
    }

    // Let a script import the image archives into containerd's store, and copy the user's files to their places.
    dockerfile.begin_stage(WORK_STAGE, FILES_STAGE);
    dockerfile.copy_helper_script();
    dockerfile.run_helper_script(ScriptCommand::ApplyChanges);

    // Keep the files that the script has changed, but not the script and its input.
    dockerfile.begin_final_stage_from(FILES_STAGE);
    dockerfile.copy_from_stage(WORK_STAGE, CHANGED_FILES_DIR, "/");
    dockerfile.finish()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::engine::EngineErrorKind;
    use crate::engine::fake::{FailingCalls, FailureMode, FakeEngine};
    use crate::engine::label::Labels;
    use crate::image::build::variant_files::tests::upgrade_request;

    #[tokio::test(start_paused = true)]
    async fn whatever_call_fails_there_is_no_image_and_no_file_left() {
        let dir = tempfile::tempdir().unwrap();
        let request = upgrade_request(&dir.path().join("up"));

        for failing_call in 1.. {
            let engine = FakeEngine::new(Arc::new(()));
            engine.add_image("base", Labels::new(), []);
            engine.fail_calls(
                FailingCalls::Nth(failing_call),
                FailureMode::Refuse(EngineErrorKind::Other),
            );

            let result = build_variant(&request, &engine, dir.path(), &Stop::new(), &|_| {}).await;
            let call_count = engine.calls().len();

            // once all calls of the build have succeeded, this one is refused
            let _ = engine.inspect_image("base").await;
            let exists = matches!(engine.inspect_image("a/variant:latest").await, Ok(Some(_)));
            assert_eq!(exists, result.is_ok(), "call {failing_call}: {result:?}");

            let cache_entries = std::fs::read_dir(dir.path().join("image")).unwrap();
            assert_eq!(cache_entries.count(), 1, "only the locks");

            if failing_call > call_count {
                assert!(exists && call_count > 4, "{call_count} calls");
                return;
            }
        }
    }
}
