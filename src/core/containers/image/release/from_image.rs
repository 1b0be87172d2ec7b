//! Takes the files of a release out of a node image.

use std::fs::File;
use std::io::{self, Seek};
use std::path::Path;

use super::source::{FilePaths, NODE_BINARIES, RequestedFiles};
use super::store_verified::temporary_file_next_to;
use crate::engine::{ContainerSpec, TarBuilder};
use crate::image::container::dockerfile::DockerfileBuild;
use crate::image::container::dockerfile_writer::{
    DockerfileWriter, EXPORT_DIR, ScriptCommand, format_label,
};
use crate::image::container::temporary::{TemporaryObjects, temporary_labels};
use crate::image::error::{EngineContext, ImageError, PathContext};
use crate::image::host::files::run_blocking;
use crate::image::lookup::local_images::{get_named_image, image_reference};
use crate::image::session::Session;

/// Takes the requested files of Kubernetes out of a node image into `dir`, and returns their paths.
///
/// The images of the control plane first have to be exported from containerd's store in the node image. So a temporary
/// image is built in which a script has exported all files to one folder, and that folder is downloaded.
pub(super) async fn extract_files(
    session: Session<'_>,
    image_name: &str,
    requested: RequestedFiles,
    dir: &Path,
) -> Result<FilePaths, ImageError> {
    session.report(&format!("{image_name}: taking files out of it"));
    let container = prepare_export_container(session, image_name, requested).await?;
    let download_result = download_exported_files(session, &container, image_name, dir).await;

    // Clean up, whether or not the download has succeeded.
    let temporary = TemporaryObjects {
        containers: vec![container.name],
        images: vec![container.image],
    };
    let leftovers = temporary.remove_all(session.engine, session.stop).await;
    let tar = session.pass_on_and_report_leftovers(download_result, &leftovers)?;

    let dir = dir.to_owned();
    run_blocking(move || {
        unpack(tar, requested, &dir).path_context("unpack files of an image to", &dir)
    })
    .await
}

/// Builds a temporary image that is the node image `image_name` with the requested files exported to one folder.
/// Returns the specification of a container of that image, from which the folder can be downloaded.
async fn prepare_export_container(
    session: Session<'_>,
    image_name: &str,
    requested: RequestedFiles,
) -> Result<ContainerSpec, ImageError> {
    let node_image = get_named_image(session, image_name).await?;

    let build = DockerfileBuild::new(session)?;
    let temporary_image = format!("joinder/build:{}", build.id);
    let dockerfile = export_dockerfile(image_reference(&node_image), &build.label(), requested);
    let no_files = TarBuilder::default();
    build.run(&temporary_image, &dockerfile, no_files).await?;

    Ok(ContainerSpec {
        name: format!("joinder-files-{}", build.id),
        image: temporary_image,
        labels: temporary_labels(),
        ..ContainerSpec::default()
    })
}

/// Writes the Dockerfile of a temporary image: the node image `base`, in which a script has copied the requested files
/// to [`EXPORT_DIR`]. `build_label` is the `KEY="VALUE"` by which the clean-up finds the images of this build.
fn export_dockerfile(base: &str, build_label: &str, requested: RequestedFiles) -> String {
    let mut labels = vec![build_label.to_owned()];
    for (key, value) in temporary_labels() {
        labels.push(format_label(&key, &value));
    }
    let labels: Vec<&str> = labels.iter().map(String::as_str).collect();

    let mut dockerfile = DockerfileWriter::default();
    dockerfile.begin_final_stage_from(base);
    dockerfile.set_labels(&labels);
    dockerfile.copy_helper_script();
    dockerfile.run_helper_script(ScriptCommand::ExportFiles(&items_to_export(requested)));
    dockerfile.finish()
}

/// The helper script's words for the requested files: `version` for the version file, `images` for all image archives,
/// and the names of programs.
fn items_to_export(requested: RequestedFiles) -> Vec<&'static str> {
    match requested {
        RequestedFiles::All => [&["version", "images"], &NODE_BINARIES[..]].concat(),
        RequestedFiles::Images | RequestedFiles::AnyImages => vec!["images"],
        _ => requested.file_names(),
    }
}

/// Creates the container without starting it, and downloads the folder to which files of the node image were exported.
/// Returns the download as an open tar file, which is an unnamed temporary file in `dir`.
async fn download_exported_files(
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

    let mut tar = tempfile::tempfile_in(dir).path_context("write to", dir)?;
    let result = tokio::select! {
        biased;
        () = session.stop.soft.cancelled() => {
            return Err(ImageError::stopped(format!("take files out of {image_name}")));
        }
        result = engine.download_archive(&container.name, EXPORT_DIR, &mut tar) => result,
    };

    result.engine_context("read files of an image")?;
    Ok(tar)
}

/// Unpacks the regular files of an archive directly into `dir`, without their folders, and returns their paths.
fn unpack(mut tar: File, requested: RequestedFiles, dir: &Path) -> io::Result<FilePaths> {
    tar.rewind()?;

    let mut paths = FilePaths::new();
    for entry in tar::Archive::new(tar).entries()? {
        let mut entry = entry?;
        let file_name = file_name_of(&entry.path()?);
        let is_regular_file = entry.header().entry_type().is_file();
        if is_regular_file && is_wanted(&file_name, requested) {
            let destination = dir.join(&file_name);
            unpack_atomically(&mut entry, &destination)?;
            paths.insert(file_name, destination);
        }
    }
    Ok(paths)
}

fn file_name_of(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

/// Whether an exported file was asked for. A node image also exports images that are not part of Kubernetes' release,
/// such as etcd's.
fn is_wanted(file_name: &str, requested: RequestedFiles) -> bool {
    match requested {
        RequestedFiles::Images => file_name.starts_with("kube-"),
        _ => true,
    }
}

fn unpack_atomically(entry: &mut tar::Entry<'_, File>, destination: &Path) -> io::Result<()> {
    let temporary_path = temporary_file_next_to(destination)?.into_temp_path();
    entry.unpack(&temporary_path)?;
    temporary_path.persist(destination)?;
    Ok(())
}
