//! Takes the files of a release out of a node image.

use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Seek};
use std::path::Path;

use super::download::temporary_file_next_to;
use super::source::{FilePaths, NODE_BINARIES, RequestedFiles};
use crate::engine::{ContainerSpec, TarBuilder};
use crate::image::container::dockerfile::{DockerfileBuild, SCRIPT_DIR};
use crate::image::container::temporary::{TemporaryObjects, temporary_labels};
use crate::image::error::{EngineContext, ImageError, PathContext};
use crate::image::host::files::run_blocking;
use crate::image::lookup::local_images::{get_named_image, image_reference};
use crate::image::session::Session;

/// Takes the requested files out of a node image into `dir`, and returns their paths.
///
/// Image archives first have to be exported from containerd's store. So a temporary image is built in which a script
/// has collected all files in one folder; that folder is downloaded, and the image is removed.
pub(super) async fn extract_files(
    session: Session<'_>,
    image_name: &str,
    requested: RequestedFiles,
    dir: &Path,
) -> Result<FilePaths, ImageError> {
    session.report(&format!("{image_name}: taking files out of it"));
    let image = get_named_image(session, image_name).await?;

    let build = DockerfileBuild::new(session)?;
    let temporary_image = format!("joinder/build:{}", build.id);
    let dockerfile = collecting_dockerfile(image_reference(&image), &build.label(), requested);
    build
        .run(&temporary_image, &dockerfile, TarBuilder::default())
        .await?;

    let container = ContainerSpec {
        name: format!("joinder-files-{}", build.id),
        image: temporary_image,
        labels: temporary_labels(),
        ..ContainerSpec::default()
    };
    let result = read_collected_files(session, &container, image_name, dir).await;

    let temporary = TemporaryObjects {
        containers: vec![container.name],
        images: vec![container.image],
    };
    let leftovers = temporary.remove_all(session.engine, session.stop).await;
    let tar = result.map_err(|error| error.with_leftovers(&leftovers))?;
    session.warn_about_leftovers(&leftovers);

    let dir = dir.to_owned();
    run_blocking(move || {
        unpack(tar, requested, &dir).path_context("unpack files of an image to", &dir)
    })
    .await
}

/// A Dockerfile that runs the script `images/variant` in the image `base`. Its command `take` collects the requested
/// files in the folder `out`.
fn collecting_dockerfile(base: &str, build_label: &str, requested: RequestedFiles) -> String {
    let mut labels = build_label.to_owned();
    for (key, value) in temporary_labels() {
        let _ = write!(labels, " {key}=\"{value}\"");
    }

    // `version` and `images` are keywords of the script; any other word is the name of a program.
    let items = match requested {
        RequestedFiles::All => [&["version", "images"], &NODE_BINARIES[..]].concat(),
        RequestedFiles::Images | RequestedFiles::AnyImages => vec!["images"],
        _ => requested.file_names(),
    };
    let arguments = items.join(" ");

    format!(
        "FROM {base}\n\
         LABEL {labels}\n\
         COPY work {SCRIPT_DIR}\n\
         RUN {SCRIPT_DIR}/run take {arguments}\n"
    )
}

/// Creates the container without starting it, and downloads the folder in which the script has collected the files.
/// Returns the download as an open tar file, which is an unnamed temporary file in `dir`.
async fn read_collected_files(
    session: Session<'_>,
    container: &ContainerSpec,
    image_name: &str,
    dir: &Path,
) -> Result<File, ImageError> {
    let engine = session.engine;
    engine
        .create_container(container)
        .await
        .engine_context("open an image")?;

    let collected_dir = format!("{SCRIPT_DIR}/out");
    let mut tar = tempfile::tempfile_in(dir).path_context("write to", dir)?;
    let result = tokio::select! {
        biased;
        () = session.stop.soft.cancelled() => {
            return Err(ImageError::stopped(format!("take files out of {image_name}")));
        }
        result = engine.download_archive(&container.name, &collected_dir, &mut tar) => result,
    };

    result.engine_context("read files of an image")?;
    Ok(tar)
}

/// Unpacks the regular files of an archive directly into `dir`, without their folders, and returns their paths. Each
/// file appears atomically.
fn unpack(mut tar: File, requested: RequestedFiles, dir: &Path) -> io::Result<FilePaths> {
    tar.rewind()?;

    let mut paths = FilePaths::new();
    for entry in tar::Archive::new(tar).entries()? {
        let mut entry = entry?;
        let name = entry
            .path()?
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        // A node image also has images that are not part of Kubernetes' release, such as etcd's.
        let is_unwanted_image = requested == RequestedFiles::Images && !name.starts_with("kube-");
        if is_unwanted_image || !entry.header().entry_type().is_file() {
            continue;
        }

        let destination = dir.join(&name);
        let temporary_path = temporary_file_next_to(&destination)?.into_temp_path();
        entry.unpack(&temporary_path)?;
        temporary_path.persist(&destination)?;
        paths.insert(name, destination);
    }
    Ok(paths)
}
