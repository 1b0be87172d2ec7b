//! Copies the programs and images of a release from a node image to the nodes' folders for upgrades.
//!
//! That takes about as long as the upgrade itself, and a search repeats an upgrade hundreds of times. So the files are
//! extracted once for all clusters, and uploaded once to each node.

use std::fmt::Display;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;

use crate::step::{CaseContext, Result, StepError};
use joinder_cluster::node::{Node, path};
use joinder_containers::engine::{Tar, TarBuilder};
use joinder_containers::image::{ReleaseSource, RequestedFiles, get_artifacts};
use joinder_system::stop::Stop;

/// In a node's folder for upgrades: the ID of the node image whose files were uploaded last.
const SOURCE_FILE: &str = "source";

pub(super) const IMPORT_IMAGES: &str = include_str!("shell/import_images.sh");
/// Timeout for importing several images of 100 MB.
pub(super) const IMPORT_TIMEOUT: Duration = Duration::from_mins(5);

static LAST_EXTRACTED: Mutex<Option<Arc<ExtractedRelease>>> = Mutex::const_new(None);

/// Extracts the programs and images of Kubernetes `version` from the node image `image`, and uploads them into each node's folder
/// for upgrades.
pub(super) async fn copy_release_to_nodes(
    context: &CaseContext,
    nodes: &[Arc<Node>],
    image: &str,
    version: &str,
    stop: &Stop,
) -> Result<()> {
    let release = extract_unless_cached(context, image, stop).await?;
    let source_path = format!("{}/{SOURCE_FILE}", path::UPGRADE_DIR);
    let source = release.image_id.as_bytes();

    for node in nodes {
        if node.read_file_if_exists(&source_path).await?.as_deref() == Some(source) {
            continue;
        }
        let archive = release.to_archive(version).map_err(to_step_error)?;
        context.engine.upload_archive(&node.name, archive).await?;
        node.write_file(&source_path, 0o644, source).await?;
    }
    Ok(())
}

/// Gives a node the component images of the node image `image`, which has Kubernetes `version`.
pub(crate) async fn import_images_of_release(
    context: &CaseContext,
    node: &Arc<Node>,
    image: &str,
    version: &str,
    stop: &Stop,
) -> Result<()> {
    copy_release_to_nodes(context, slice::from_ref(node), image, version, stop).await?;

    let dir = format!("{}/{version}", path::UPGRADE_DIR);
    node.run_script(IMPORT_IMAGES, &[&dir], IMPORT_TIMEOUT)
        .await?;
    Ok(())
}

async fn extract_unless_cached(
    context: &CaseContext,
    image: &str,
    stop: &Stop,
) -> Result<Arc<ExtractedRelease>> {
    let engine = context.engine.as_ref();
    let Some(inspected) = engine.inspect_image(image).await? else {
        return Err(to_step_error(format!(
            "the image {image} was removed during the run"
        )));
    };

    let mut cache = LAST_EXTRACTED.lock().await;
    if let Some(release) = cache.as_ref()
        && release.image_id == inspected.id
    {
        return Ok(release.clone());
    }

    let dir = tempfile::tempdir().map_err(to_step_error)?;
    get_artifacts(
        &ReleaseSource::Image(image.to_owned()),
        RequestedFiles::All,
        dir.path(),
        Some(engine),
        stop,
        &|progress: &str| context.events.note(progress),
    )
    .await
    .map_err(to_step_error)?;

    let release = ExtractedRelease::open(inspected.id, dir.path()).map_err(to_step_error)?;
    Ok(cache.insert(Arc::new(release)).clone())
}

/// Its files stay open after their directory is deleted, so they disappear with the process, however that ends.
struct ExtractedRelease {
    image_id: String,
    files_by_name: Vec<(String, File)>,
}

impl ExtractedRelease {
    fn open(image_id: String, dir: &Path) -> io::Result<Self> {
        let mut files_by_name = Vec::new();
        for entry in dir.read_dir()? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            files_by_name.push((name, File::open(entry.path())?));
        }
        Ok(Self {
            image_id,
            files_by_name,
        })
    }

    /// Packs the files with their paths in a node. kinder's layout is used: the file named `version` is directly in the
    /// folder for upgrades, and all other files are in a subfolder that is named after the version.
    fn to_archive(&self, version: &str) -> io::Result<Tar> {
        let mut archive = TarBuilder::default();
        for (name, file) in &self.files_by_name {
            let path_in_node = if name == "version" {
                format!("{}/{name}", path::UPGRADE_DIR)
            } else {
                format!("{}/{version}/{name}", path::UPGRADE_DIR)
            };

            let mode = file.metadata()?.permissions().mode() & 0o777;
            // Opening it again gives each upload its own position in the file.
            let source = format!("/proc/self/fd/{}", file.as_raw_fd());
            archive.add_local_file(&path_in_node, mode, Path::new(&source))?;
        }
        archive.finish()
    }
}

fn to_step_error(error: impl Display) -> StepError {
    StepError::Failed(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_archive_has_the_whole_file_after_its_directory_is_deleted() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("kubeadm"), "the binary").unwrap();
        let release = ExtractedRelease::open("id".to_owned(), dir.path()).unwrap();
        dir.close().unwrap();

        for archive in [release.to_archive("v1"), release.to_archive("v1")] {
            let text = String::from_utf8(archive.unwrap().into_bytes().unwrap()).unwrap();

            assert!(text.contains("upgrade/v1/kubeadm") && text.contains("the binary"));
        }
    }
}
