//! Reads and writes single files of a node, through the engine.

use bytes::Bytes;

use super::connection::Node;
use super::node_error::{NodeError, Result};
use super::path;
use crate::engine::{Tar, api};

impl Node {
    /// Writes one file into the node. Paths on tmpfs (`/tmp`, `/run`) cannot be written.
    pub async fn write_file(&self, path: &str, mode: u32, bytes: &[u8]) -> Result<()> {
        let tar = Tar::with_single_file(path, mode, bytes)
            .map_err(|source| NodeError::files(&self.name, source))?;
        self.engine.upload_archive(&self.name, tar).await?;
        Ok(())
    }

    /// A file or folder of the node as a tar archive.
    ///
    /// # Errors
    /// The engine's; `NotFound` if it does not exist.
    pub async fn read_tar(&self, path: &str) -> Result<Vec<u8>> {
        let mut tar = Vec::new();
        self.engine
            .download_archive(&self.name, path, &mut tar)
            .await?;
        Ok(tar)
    }

    /// Reads one file of the node.
    ///
    /// # Errors
    /// The engine's; `NotFound` if it does not exist.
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

    /// The Kubernetes version of its image, `v1.36.3`.
    pub(crate) async fn read_kubernetes_version(&self) -> Result<String> {
        let bytes = self.read_file(path::VERSION_FILE).await?;
        Ok(String::from_utf8_lossy(&bytes).trim().to_owned())
    }
}
