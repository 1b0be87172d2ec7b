//! A copy of a node image like kind's in which the images of Kubernetes' components are unpacked, so that not each node has to do it.
//!
//! The script `images/unpack` does the work: first in a container, since the engine's builder may not mount, then in the builder.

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
use crate::sys::wait::timeout;

const SCRIPT: &str = include_str!("../../../images/unpack");
const SCRIPT_PATH: &str = "/kind/unpack";
/// Where the script leaves its result in the container.
const RESULT_DIR: &str = "/var/unpacked";
const ARCHIVE_NAME: &str = "unpacked.tar";

const ACTION: &str = "unpack the images in a node image";
const SCRIPT_TIMEOUT: Duration = Duration::from_mins(5);
const CONTAINER_ID_LENGTH: usize = 8;
const TAG_LENGTH: usize = 12;

/// Whether nodes of this image would have to unpack its images. Those that joinder has built or unpacked, and their variants, have labels.
pub(crate) fn has_packed_images(image: &Image) -> bool {
    !image.labels.contains_key(label::IMAGE) && !image.labels.contains_key(label::UNPACKED_FROM)
}

/// The same name on each machine, for the same contents.
pub(crate) fn unpacked_image_name(base: &Image) -> String {
    let key = cache_key(&[&base.id, SCRIPT]);
    format!("{UNPACKED_REPOSITORY}:{}", &key[..TAG_LENGTH])
}

/// Builds the image `name` from `base`. `work_dir` takes the unpacked layers in between.
pub(crate) async fn build_unpacked_image(
    session: Session<'_>,
    base: &Image,
    name: &str,
    work_dir: &Path,
) -> Result<(), ImageError> {
    let archive_path = work_dir.join(ARCHIVE_NAME);
    unpack_in_container(session, base, &archive_path).await?;
    check_not_stopped(session.stop, ACTION)?;

    let mut files = TarBuilder::default();
    files
        .add_local_file(&format!("/{ARCHIVE_NAME}"), 0o600, &archive_path)
        .path_context("read", &archive_path)?;
    let build = DockerfileBuild::new(session)?;
    build
        .run(name, &dockerfile(base, &build.label()), files)
        .await
}

/// Writes the unpacked layers of `base` to an archive, by means of a container that is removed afterwards.
async fn unpack_in_container(
    session: Session<'_>,
    base: &Image,
    archive_path: &Path,
) -> Result<(), ImageError> {
    let name = format!("joinder-unpack-{}", random_id(CONTAINER_ID_LENGTH)?);
    let container = ContainerSpec {
        entrypoint: vec!["sleep".into(), "infinity".into()],
        ..container_that_may_mount(&name, image_reference(base))
    };

    let result = async {
        start_with_script(session.engine, &container).await?;
        run_script(session, &name).await?;
        download_result(session.engine, &name, archive_path).await
    }
    .await;

    let temporary = TemporaryObjects {
        containers: vec![name],
        ..TemporaryObjects::default()
    };
    let leftovers = temporary.remove_all(session.engine, session.stop).await;
    result.map_err(|error| error.with_leftovers(&leftovers))?;
    session.warn_about_leftovers(&leftovers);
    Ok(())
}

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

fn pack_script() -> io::Result<Tar> {
    let mut files = TarBuilder::default();
    files.add_file(SCRIPT_PATH, 0o755, SCRIPT.as_bytes())?;
    files.add_file(
        IMPORT_CONFIG_PATH,
        0o644,
        CONTAINERD_IMPORT_CONFIG.as_bytes(),
    )?;
    files.finish()
}

/// After a stop or a timeout, the script ends with its container.
async fn run_script(session: Session<'_>, container: &str) -> Result<(), ImageError> {
    let argv = [SCRIPT_PATH, "unpack"];
    let script = timeout(
        SCRIPT_TIMEOUT,
        run_in_container(session.engine, container, &argv),
    );
    let result = match session.stop.soft.run_until_cancelled(script).await {
        Some(Ok(result)) => result.engine_context(ACTION)?,
        Some(Err(_elapsed)) => return Err(script_error("no end in time".to_owned(), "")),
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

/// `build_label` is the `KEY="VALUE"` by which the clean-up finds the images of this build.
fn dockerfile(base: &Image, build_label: &str) -> String {
    let mut dockerfile = DockerfileWriter::default();
    dockerfile.begin_final_stage(image_reference(base));
    dockerfile.set_labels(&[build_label, &format_label(label::UNPACKED_FROM, &base.id)]);
    dockerfile.extract_archive(ARCHIVE_NAME, "/kind/");
    dockerfile.run("/kind/unpacked/script link");
    dockerfile.finish()
}
