//! Reads and writes single files of a node, through the engine.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;

use super::connection::Node;
use super::node_error::{NodeError, Result};
use super::path;
use joinder_agent::node_layout::{API_SERVER_MANIFEST_NAME, ETCD_MANIFEST_NAME, NodeLayout};
use joinder_containers::engine::{Tar, api};
use joinder_model::event::inspection::MANIFESTS_DIR;

const STAGING_TIMEOUT: Duration = Duration::from_secs(30);
/// Copies `$1` into the new folder `$2`, if it exists. kubeadm may delete files meanwhile.
const COPY_TO_STAGING: &str = r#"mkdir -p -m 700 "$2" && { cp -a "$1" "$2/" || true; }"#;
/// Moves the file `$1` to `$2`, and removes its folder.
const MOVE_FROM_STAGING: &str = r#"mkdir -p "${2%/*}" && mv "$1" "$2" && rmdir "${1%/*}""#;

impl Node {
    /// Writes one file into the node. Paths on tmpfs (`/tmp`, `/run`) cannot be written.
    pub async fn write_file(&self, path: &str, mode: u32, bytes: &[u8]) -> Result<()> {
        if !self.is_on_disk_mounted_in_node(path) {
            return self.upload_file(path, mode, bytes).await;
        }

        // The engine cannot write to a disk that is mounted inside the node, so the file is uploaded elsewhere and then
        // moved.
        let staged = format!("{}/file", self.new_staging_dir()?);
        self.upload_file(&staged, mode, bytes).await?;
        self.run_script(MOVE_FROM_STAGING, &[&staged, path], STAGING_TIMEOUT)
            .await?;
        Ok(())
    }

    /// Returns whether this path is on one of the disks that the node has mounted itself. The engine cannot see those
    /// disks, so their files must be copied through the staging folder.
    fn is_on_disk_mounted_in_node(&self, path: &str) -> bool {
        let path = Path::new(path);
        self.has_disks
            && (path.starts_with(path::KUBERNETES_DIR) || path.starts_with(path::ETCD_DATA))
    }

    async fn upload_file(&self, path: &str, mode: u32, bytes: &[u8]) -> Result<()> {
        let tar = Tar::with_single_file(path, mode, bytes)
            .map_err(|source| NodeError::files(&self.name, source))?;
        self.engine.upload_archive(&self.name, tar).await?;
        Ok(())
    }

    /// Reads a file or folder of the node as a tar archive.
    ///
    /// # Errors
    /// The engine's error, which has the kind `NotFound` if the path does not exist.
    pub async fn read_tar(&self, path: &str) -> Result<Vec<u8>> {
        if !self.is_on_disk_mounted_in_node(path) {
            return self.download_tar(path).await;
        }

        // The engine cannot read a disk that is mounted inside the node, so the node first copies the files elsewhere.
        let staging_dir = self.new_staging_dir()?;
        self.run_script(COPY_TO_STAGING, &[path, &staging_dir], STAGING_TIMEOUT)
            .await?;
        let name = Path::new(path).file_name().unwrap_or_default().display();
        let result = self.download_tar(&format!("{staging_dir}/{name}")).await;
        self.run(&["rm", "-rf", &staging_dir], STAGING_TIMEOUT)
            .await?;
        result
    }

    async fn download_tar(&self, path: &str) -> Result<Vec<u8>> {
        let mut tar = Vec::new();
        self.engine
            .download_archive(&self.name, path, &mut tar)
            .await?;
        Ok(tar)
    }

    /// Reads one file of the node.
    ///
    /// # Errors
    /// The engine's error, which has the kind `NotFound` if the file does not exist.
    pub async fn read_file(&self, path: &str) -> Result<Bytes> {
        let tar = self.read_tar(path).await?;
        let bytes =
            api::read_single_file(&tar).map_err(|source| NodeError::files(&self.name, source))?;
        Ok(bytes.into())
    }

    pub async fn read_file_if_exists(&self, path: &str) -> Result<Option<Bytes>> {
        match self.read_file(path).await {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reads the node's static pod manifests, which show the ports and folders that kubeadm has configured. Returns the
    /// default layout if the node has no folder of manifests.
    pub async fn layout(&self) -> Result<NodeLayout> {
        let mut manifests = self.read_manifests().await?;
        Ok(NodeLayout {
            api_server_manifest: manifests
                .remove(API_SERVER_MANIFEST_NAME)
                .unwrap_or_default(),
            etcd_manifest: manifests.remove(ETCD_MANIFEST_NAME).unwrap_or_default(),
        })
    }

    /// Reads all files in the directory of the static pod manifests, by their names. The directory may be missing.
    pub(crate) async fn read_manifests(&self) -> Result<BTreeMap<String, String>> {
        let tar = match self.read_tar(MANIFESTS_DIR).await {
            Ok(tar) => tar,
            Err(error) if error.is_not_found() => return Ok(BTreeMap::new()),
            Err(error) => return Err(error),
        };
        unpack_directory(&tar).map_err(|source| NodeError::files(&self.name, source))
    }

    /// Reads the Kubernetes version of the node's image, such as `v1.36.3`.
    pub(crate) async fn read_kubernetes_version(&self) -> Result<String> {
        let bytes = self.read_file(path::VERSION_FILE).await?;
        Ok(String::from_utf8_lossy(&bytes).trim().to_owned())
    }
}

/// The texts in the archive of one directory, by their names. Subdirectories are left out.
fn unpack_directory(tar: &[u8]) -> io::Result<BTreeMap<String, String>> {
    let mut files = BTreeMap::new();
    for entry in tar::Archive::new(tar).entries()? {
        let mut entry = entry?;
        let path = entry.path()?.into_owned();
        let parts: Vec<_> = path.iter().collect();
        let [_directory, name] = parts[..] else {
            continue;
        };

        let mut bytes = Vec::new();
        entry.read_to_end(&mut bytes)?;
        let text = String::from_utf8_lossy(&bytes).into_owned();
        files.insert(name.to_string_lossy().into_owned(), text);
    }
    Ok(files)
}
