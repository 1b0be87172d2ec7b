//! Makes the layer with a node's image store. containerd itself unpacks the component images for it, in a temporary container.

use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::layer::{IO_BUFFER_BYTES, Layer, LayerWriter, Packing};
use super::pod_images::PodImage;
use crate::engine::{ContainerSpec, Tar, TarBuilder};
use crate::image::container::dockerfile::CONTAINERD_IMPORT_CONFIG;
use crate::image::container::exec::run_in_container;
use crate::image::container::temporary::temporary_labels;
use crate::image::error::{EngineContext, ImageError, PathContext, check_not_stopped};
use crate::image::host::files::run_blocking;
use crate::image::session::Session;
use joinder_system::wait::{Attempt, WaitOptions, wait};

/// The store's path in a node image: outside `/var`, which is a separate volume on each node.
const STORE_DIR: &str = "kind/store";
/// The parts of containerd's folder that a node needs.
const STORE_PARTS: [&str; 4] = [
    "io.containerd.metadata.v1.bolt",
    "io.containerd.snapshotter.v1.overlayfs/metadata.db",
    "io.containerd.snapshotter.v1.overlayfs/snapshots",
    "io.containerd.content.v1.content/blobs",
];

// Paths in the container.
pub(super) const IMPORT_CONFIG_PATH: &str = "/kind/import.toml";
const UPLOADED_IMAGE_PATH: &str = "/var/lib/image.tar";

const START_TIMEOUT: Duration = Duration::from_mins(1);
const START_POLL_INTERVAL: Duration = Duration::from_millis(100);
const STOP_GRACE_PERIOD: Duration = Duration::from_secs(30);
/// Number of lines of containerd's log in the error if it does not start.
const ERROR_LOG_LINES: usize = 10;
const START_ACTION: &str = "start containerd in a build container";
const UNPACK_ACTION: &str = "unpack component images";

/// The container in which containerd runs. The caller removes it.
pub(super) struct StoreContainer<'a> {
    pub(super) session: Session<'a>,
    pub(super) name: String,
    /// An image that has containerd.
    pub(super) image: String,
    pub(super) work_dir: &'a Path,
}

impl StoreContainer<'_> {
    /// Makes an image layer that preloads `images` into a node's containerd. A containerd in the temporary container
    /// imports them, and the files that it writes become the layer.
    pub(super) async fn build_store_layer(
        &self,
        images: Vec<PodImage>,
        creation_time: &str,
    ) -> Result<Layer, ImageError> {
        self.start_containerd().await?;

        for (index, image) in images.into_iter().enumerate() {
            check_not_stopped(self.session.stop, UNPACK_ACTION)?;
            let image_name = image.name.clone();
            let archive_path = self.work_dir.join(format!("{index}.tar"));
            self.upload_image(image, creation_time, archive_path)
                .await?;
            self.import_uploaded_image(&image_name).await?;
        }

        self.stop_containerd().await?;
        self.download_store().await
    }

    /// The specification of a temporary container that runs only containerd, to unpack images into containerd's store.
    fn spec(&self) -> ContainerSpec {
        ContainerSpec {
            entrypoint: vec![
                "containerd".into(),
                "--config".into(),
                IMPORT_CONFIG_PATH.into(),
            ],
            ..container_that_may_mount(&self.name, &self.image)
        }
    }

    /// Creates the container, copies containerd's configuration into it, starts it, and waits until containerd answers.
    async fn start_containerd(&self) -> Result<(), ImageError> {
        let engine = self.session.engine;
        engine
            .create_container(&self.spec())
            .await
            .engine_context(START_ACTION)?;
        engine
            .upload_archive(&self.name, pack_containerd_config()?)
            .await
            .engine_context(START_ACTION)?;
        engine
            .start_container(&self.name)
            .await
            .engine_context(START_ACTION)?;

        self.wait_for_containerd().await
    }

    async fn wait_for_containerd(&self) -> Result<(), ImageError> {
        let wait_options = WaitOptions {
            limit: START_TIMEOUT,
            interval: START_POLL_INTERVAL,
            stop: self.session.stop.soft.clone(),
        };
        let condition = "containerd answers in the build container";
        wait(condition, &wait_options, || self.ping_containerd())
            .await
            .map_err(|source| ImageError::Wait {
                action: START_ACTION,
                source,
            })
    }

    /// Checks once whether containerd answers in its container.
    async fn ping_containerd(&self) -> Attempt<()> {
        let engine = self.session.engine;
        let exec_error = match run_in_container(engine, &self.name, &["ctr", "version"]).await {
            Ok(result) if result.exit_code == 0 => return Attempt::Done(()),
            Ok(result) => return Attempt::NotYet(result.output.trim().to_owned()),
            Err(error) => error.to_string(),
        };

        // `ctr` could not be run at all. If the container has exited, waiting is pointless, and its log says why.
        if self.has_exited().await {
            let log = engine.container_logs(&self.name, ERROR_LOG_LINES).await;
            return Attempt::Never(log.unwrap_or(exec_error));
        }
        Attempt::NotYet(exec_error)
    }

    /// Whether the container is known to have exited.
    async fn has_exited(&self) -> bool {
        match self.session.engine.inspect_container(&self.name).await {
            Ok(container) => container.state == "exited",
            Err(_) => false,
        }
    }

    /// Writes the archive of an image to the temporary file `archive_path`, and copies it into the container as
    /// [`UPLOADED_IMAGE_PATH`].
    async fn upload_image(
        &self,
        image: PodImage,
        creation_time: &str,
        archive_path: PathBuf,
    ) -> Result<(), ImageError> {
        let creation_time = creation_time.to_owned();
        let upload = run_blocking(move || {
            image
                .write_archive(&creation_time, &archive_path)
                .path_context("write the component image", &archive_path)?;
            // The engine extracts whatever is uploaded, so the image's archive is wrapped in a second one.
            pack_for_upload(&archive_path).path_context("read", &archive_path)
        })
        .await?;

        let engine = self.session.engine;
        engine
            .upload_archive(&self.name, upload)
            .await
            .engine_context(UNPACK_ACTION)
    }

    /// Lets containerd import and unpack the archive that was uploaded last. `image_name` is only for the error.
    async fn import_uploaded_image(&self, image_name: &str) -> Result<(), ImageError> {
        let argv = [
            "ctr",
            "--namespace",
            "k8s.io",
            "images",
            "import",
            "--local",
            UPLOADED_IMAGE_PATH,
        ];
        let result = run_in_container(self.session.engine, &self.name, &argv)
            .await
            .engine_context(UNPACK_ACTION)?;

        if result.exit_code == 0 {
            return Ok(());
        }
        Err(ImageError::Command {
            action: format!("unpack {image_name} in the build container"),
            command: argv.join(" "),
            status: format!("exit code {}", result.exit_code),
            output: result.output.trim().to_owned(),
        })
    }

    /// Stops the container, whose main process is containerd, and fails if that reports an error. containerd's
    /// databases are only complete after a graceful shutdown.
    async fn stop_containerd(&self) -> Result<(), ImageError> {
        let action = "end containerd in the build container";
        let engine = self.session.engine;
        engine
            .stop_container(&self.name, STOP_GRACE_PERIOD)
            .await
            .engine_context(action)?;

        let container = engine
            .inspect_container(&self.name)
            .await
            .engine_context(action)?;
        match container.exit_code {
            Some(0) | None => Ok(()),
            Some(code) => Err(ImageError::ContainerFailed { action, code }),
        }
    }

    /// Downloads containerd's folder from the stopped container, and makes a layer of the parts that a node needs.
    async fn download_store(&self) -> Result<Layer, ImageError> {
        let action = "read the unpacked images from the build container";
        let engine = self.session.engine;
        let download_path = self.work_dir.join("containerd.tar");

        let file = File::create(&download_path).path_context(action, &download_path)?;
        let mut writer = BufWriter::with_capacity(IO_BUFFER_BYTES, file);
        engine
            .download_archive(&self.name, "/var/lib/containerd", &mut writer)
            .await
            .engine_context(action)?;
        writer.flush().path_context(action, &download_path)?;

        let layer_path = self.work_dir.join("store.tar");
        run_blocking(move || {
            repack_store(&download_path, &layer_path).path_context(action, &download_path)
        })
        .await
    }
}

/// Returns the specification of a temporary container in which containerd can unpack images. containerd mounts each
/// layer to unpack it, so the container gets the right to mount, which it would not have by default.
pub fn container_that_may_mount(name: &str, image: &str) -> ContainerSpec {
    ContainerSpec {
        name: name.to_owned(),
        image: image.to_owned(),
        labels: temporary_labels(),
        capabilities: vec!["SYS_ADMIN".into()],
        unconfined: true,
        tmpfs: vec!["/run".into(), "/tmp".into()],
        // containerd keeps its overlayfs layers in `/var`, and cannot stack them on the engine's overlayfs.
        volumes: vec!["/var".into()],
        stop_signal: Some("SIGTERM".into()),
        ..ContainerSpec::default()
    }
}

fn pack_containerd_config() -> Result<Tar, ImageError> {
    let config = CONTAINERD_IMPORT_CONFIG.as_bytes();
    Tar::with_single_file(IMPORT_CONFIG_PATH, 0o644, config)
        .path_context("pack files for", Path::new(IMPORT_CONFIG_PATH))
}

/// Wraps the archive of an image in another tar archive, which can be uploaded into the container.
///
/// The file `image_archive` is deleted right away. Its contents stay readable, because the returned archive keeps the
/// file open.
fn pack_for_upload(image_archive: &Path) -> io::Result<Tar> {
    let mut upload = TarBuilder::default();
    upload.add_local_file(UPLOADED_IMAGE_PATH, 0o600, image_archive)?;
    fs::remove_file(image_archive)?;
    upload.finish()
}

/// Copies the [`STORE_PARTS`], the files in which containerd keeps its images, from `containerd_archive` into a new
/// layer. Then removes the archive.
fn repack_store(containerd_archive: &Path, layer_path: &Path) -> io::Result<Layer> {
    let mut layer = LayerWriter::create(layer_path, Packing::Plain)?;
    for part in STORE_PARTS {
        layer.add_parent_dirs(&format!("{STORE_DIR}/{part}"))?;
    }
    copy_store_parts(containerd_archive, &mut layer)?;

    let layer = layer.finish()?;
    fs::remove_file(containerd_archive)?;
    Ok(layer)
}

/// Copies the entries of the [`STORE_PARTS`] from an archive of containerd's folder into the layer.
fn copy_store_parts(containerd_archive: &Path, layer: &mut LayerWriter) -> io::Result<()> {
    let reader = BufReader::with_capacity(IO_BUFFER_BYTES, File::open(containerd_archive)?);
    let mut archive = tar::Archive::new(reader);
    for entry in archive.entries()? {
        let mut entry = entry?;
        let path_in_archive = entry.path()?;
        if let Some(destination) = path_in_node_image(&path_in_archive) {
            layer.add_entry(&destination, &mut entry)?;
        }
    }
    Ok(())
}

/// Where a file of containerd's folder belongs in a node image: `containerd/PATH` becomes `kind/store/PATH`. `None`
/// if a node does not need the file.
fn path_in_node_image(path_in_archive: &Path) -> Option<PathBuf> {
    let path_in_store: PathBuf = path_in_archive.components().skip(1).collect();
    let is_needed = STORE_PARTS
        .iter()
        .any(|part| path_in_store.starts_with(part));
    is_needed.then(|| Path::new(STORE_DIR).join(path_in_store))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::archive::entry_paths;

    #[test]
    fn the_layer_has_only_the_parts_of_the_store_that_a_node_needs() {
        let dir = tempfile::tempdir().unwrap();
        let mut archive = TarBuilder::default();
        for path in [
            "/containerd/io.containerd.metadata.v1.bolt/meta.db",
            "/containerd/io.containerd.snapshotter.v1.overlayfs/metadata.db",
            "/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots/1/fs/pause",
            "/containerd/io.containerd.content.v1.content/blobs/sha256/ab",
            "/containerd/io.containerd.content.v1.content/ingest/half",
            "/containerd/tmpmounts/x",
        ] {
            archive.add_file(path, 0o755, path.as_bytes()).unwrap();
        }
        let archive_path = dir.path().join("containerd.tar");
        fs::write(
            &archive_path,
            archive.finish().unwrap().into_bytes().unwrap(),
        )
        .unwrap();

        let layer = repack_store(&archive_path, &dir.path().join("store.tar")).unwrap();

        let paths = entry_paths(&fs::read(layer.file).unwrap()).join("\n");
        for needed in [
            "kind/store/io.containerd.metadata.v1.bolt/meta.db",
            "snapshots/1/fs/pause",
            "blobs/sha256/ab",
            "overlayfs/metadata.db",
        ] {
            assert!(paths.contains(needed), "{paths}");
        }
        for unneeded in ["ingest", "tmpmounts"] {
            assert!(!paths.contains(unneeded), "{paths}");
        }
        assert!(!archive_path.exists());
    }
}
