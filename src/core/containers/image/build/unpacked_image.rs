//! A copy of a node image like kind's in which the images of Kubernetes' components are unpacked, so that not each node has to do it.
//!
//! The script `images/unpack` does the work: first in a container, since the engine's builder may not mount, then in the builder.
//!
//! The unpacked copy of an image like kind's is an image, not a volume, because a run leaves no volumes, and a node may write
//! to its store. A component image that deletes files stays packed in it, because the marks of deleted files are lost inside
//! another image.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::time::Duration;

use super::cache::cache_key;
use super::image_store::{IMPORT_CONFIG_PATH, container_that_may_mount};
use super::layer::IO_BUFFER_BYTES;
use crate::engine::{ContainerEngine, ContainerSpec, Image, Tar, TarBuilder, label};
use crate::image::container::dockerfile::{CONTAINERD_IMPORT_CONFIG, DockerfileBuild};
use crate::image::container::dockerfile_writer::{DockerfileWriter, format_label};
use crate::image::container::exec::run_in_container;
use crate::image::container::temporary::{TemporaryObjects, random_id};
use crate::image::default_versions::UNPACKED_REPOSITORY;
use crate::image::error::{EngineContext, ImageError, PathContext, check_not_stopped};
use crate::image::lookup::local_images::image_reference;
use crate::image::session::Session;
use joinder_system::wait::timeout;

const UNPACK_SCRIPT: &str = include_str!("../../../../../images/unpack");
const SCRIPT_PATH: &str = "/kind/unpack";
/// Where the script leaves its result in the container.
const RESULT_DIR: &str = "/var/unpacked";
const ARCHIVE_NAME: &str = "unpacked.tar";

const ACTION: &str = "unpack the images in a node image";
const SCRIPT_TIMEOUT: Duration = Duration::from_mins(5);
const CONTAINER_ID_LENGTH: usize = 8;
const TAG_LENGTH: usize = 12;

/// Returns whether the component images inside this node image are still packed, so that each node would have to
/// unpack them.
///
/// This is decided by labels. They are already unpacked in an image that joinder has built ([`label::IMAGE`]) or
/// unpacked ([`label::UNPACKED_FROM`]), and in its variants, which inherit those labels.
pub(crate) fn has_packed_images(image: &Image) -> bool {
    !image.labels.contains_key(label::IMAGE) && !image.labels.contains_key(label::UNPACKED_FROM)
}

/// Returns the name for the unpacked copy of the node image `base`. The tag is a hash of the id of `base` and of the
/// unpacking script, so the same contents get the same name on every machine.
pub(crate) fn unpacked_image_name(base: &Image) -> String {
    let key = cache_key(&[&base.id, UNPACK_SCRIPT]);
    format!("{UNPACKED_REPOSITORY}:{}", &key[..TAG_LENGTH])
}

/// Builds the image `name`, a copy of the node image `base` in which the component images are already unpacked.
///
/// Unpacking needs mounts, which the engine's builder does not allow. So it is done in a container first, and the
/// result is passed to the builder as an archive in `work_dir`.
pub(crate) async fn build_unpacked_image(
    session: Session<'_>,
    base: &Image,
    name: &str,
    work_dir: &Path,
) -> Result<(), ImageError> {
    let archive_path = work_dir.join(ARCHIVE_NAME);
    let container_name = format!("joinder-unpack-{}", random_id(CONTAINER_ID_LENGTH)?);
    let container = ContainerSpec {
        // This only keeps the container running, so that `run_and_download` can execute the unpacking script in it.
        entrypoint: vec!["sleep".into(), "infinity".into()],
        ..container_that_may_mount(&container_name, image_reference(base))
    };
    let download = run_and_download(session, &container, &archive_path).await;

    let build = async {
        download?;
        build_from_archive(session, base, name, &archive_path).await
    };
    let temporary = TemporaryObjects {
        containers: vec![container_name],
        ..TemporaryObjects::default()
    };
    // The engine takes seconds to delete the container's files.
    let removal = temporary.remove_all(session.engine, session.stop);
    let (result, leftovers) = tokio::join!(build, removal);
    session.pass_on_and_report_leftovers(result, &leftovers)
}

async fn build_from_archive(
    session: Session<'_>,
    base: &Image,
    name: &str,
    archive_path: &Path,
) -> Result<(), ImageError> {
    check_not_stopped(session.stop, ACTION)?;

    let mut files = TarBuilder::default();
    files
        .add_local_file(&format!("/{ARCHIVE_NAME}"), 0o600, archive_path)
        .path_context("read", archive_path)?;
    let build = DockerfileBuild::new(session)?;
    let dockerfile = unpacked_dockerfile(base, &build.label());
    build.run(name, &dockerfile, files).await
}

/// Starts the container, runs the unpacking script in it, and downloads the result to `archive_path`.
async fn run_and_download(
    session: Session<'_>,
    container: &ContainerSpec,
    archive_path: &Path,
) -> Result<(), ImageError> {
    start_with_script(session.engine, container).await?;
    run_script(session, &container.name).await?;
    download_result(session.engine, &container.name, archive_path).await
}

/// Creates the container, copies the unpacking script into it, and starts the container. The script is not run yet.
async fn start_with_script(
    engine: &dyn ContainerEngine,
    container: &ContainerSpec,
) -> Result<(), ImageError> {
    let name = &container.name;
    let files = pack_script().path_context("pack", Path::new(SCRIPT_PATH))?;

    engine
        .create_container(container)
        .await
        .engine_context(ACTION)?;
    engine
        .upload_archive(name, files)
        .await
        .engine_context(ACTION)?;
    engine.start_container(name).await.engine_context(ACTION)
}

/// Packs the unpacking script together with the configuration for the containerd that it starts.
fn pack_script() -> io::Result<Tar> {
    let mut files = TarBuilder::default();
    files.add_file(SCRIPT_PATH, 0o755, UNPACK_SCRIPT.as_bytes())?;
    files.add_file(
        IMPORT_CONFIG_PATH,
        0o644,
        CONTAINERD_IMPORT_CONFIG.as_bytes(),
    )?;
    files.finish()
}

/// Runs the unpacking script in a running container, and fails unless it exits with code 0.
///
/// After a stop or a timeout, this returns without killing the script. The script ends when the caller removes the
/// container.
async fn run_script(session: Session<'_>, container: &str) -> Result<(), ImageError> {
    let argv = [SCRIPT_PATH, "unpack"];
    let script = timeout(
        SCRIPT_TIMEOUT,
        run_in_container(session.engine, container, &argv),
    );
    let result = match session.stop.soft.run_until_cancelled(script).await {
        Some(Ok(result)) => result.engine_context(ACTION)?,
        Some(Err(_timeout)) => return Err(script_error("no end in time".to_owned(), "")),
        None => return Err(ImageError::stopped(ACTION)),
    };

    if result.exit_code == 0 {
        return Ok(());
    }
    Err(script_error(
        format!("exit code {}", result.exit_code),
        &result.output,
    ))
}

fn script_error(status: String, output: &str) -> ImageError {
    ImageError::Command {
        action: ACTION.to_owned(),
        command: format!("{SCRIPT_PATH} unpack"),
        status,
        output: output.trim().to_owned(),
    }
}

/// Downloads the folder in which the unpacking script has left its result, as a tar file at `archive_path`.
async fn download_result(
    engine: &dyn ContainerEngine,
    container: &str,
    archive_path: &Path,
) -> Result<(), ImageError> {
    let file = File::create(archive_path).path_context("create", archive_path)?;
    let mut writer = BufWriter::with_capacity(IO_BUFFER_BYTES, file);
    engine
        .download_archive(container, RESULT_DIR, &mut writer)
        .await
        .engine_context(ACTION)?;
    writer.flush().path_context("write", archive_path)
}

/// Writes the Dockerfile that adds the archive of unpacked layers to the node image `base`. `build_label` is the
/// `KEY="VALUE"` by which the clean-up finds the images of this build.
fn unpacked_dockerfile(base: &Image, build_label: &str) -> String {
    let mut dockerfile = DockerfileWriter::default();
    dockerfile.begin_final_stage_from(image_reference(base));
    dockerfile.set_labels(&[build_label, &format_label(label::UNPACKED_FROM, &base.id)]);
    dockerfile.extract_archive(ARCHIVE_NAME, "/kind/");
    // The archive includes a copy of the script. Its command `link` fills containerd's folder with links to the layers.
    dockerfile.run("/kind/unpacked/script link");
    dockerfile.finish()
}
