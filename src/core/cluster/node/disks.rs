//! A control plane's own disks, for etcd's data and for `/etc/kubernetes`. The scripts in `images/disk` do the work in the node.
//!
//! A node mounts its own disks, from an empty file system that joinder carries. So the image needs no `mkfs`, and the loop
//! devices end with the container, whoever removes it. A slow disk is a limit in control groups: a frozen file system would
//! outlive its node.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::connection::Node;
use super::initial_files::NodeFile;
use super::path;
use crate::agent_client::AgentError;

/// Copying a disk takes as long as its data needs.
const DISK_COMMAND_TIMEOUT: Duration = Duration::from_mins(2);
const FIND_DISK: &str = include_str!("shell/find_disk.sh");

/// Returns the files that give a node disks of its own: the scripts that mount and throttle them, and an empty disk image.
pub(crate) fn disk_files() -> [NodeFile; 3] {
    let disks = include_str!("../../../../images/disk/disks");
    let limit_disk = include_str!("../../../../images/disk/limit-disk");
    let empty_disk = include_bytes!("../../../../images/disk/empty-disk.tar.gz");
    [
        NodeFile::new(path::DISKS_SCRIPT, 0o755, disks),
        NodeFile::new(path::LIMIT_DISK_SCRIPT, 0o755, limit_disk),
        NodeFile::new(path::EMPTY_DISK, 0o644, empty_disk.as_slice()),
    ]
}

impl Node {
    /// Finds out whether a new node has mounted its separate disks, and records the answer in `has_disks`.
    pub(crate) async fn check_disks(&mut self) -> Result<(), AgentError> {
        match self.find_disk(path::KUBERNETES_DIR).await {
            Ok(script_output) => {
                // only an absolute path names a mount point
                self.has_disks = script_output.starts_with('/');
                Ok(())
            }
            Err(error) => {
                self.has_disks = false;
                Err(error)
            }
        }
    }

    /// Returns the mount point of the node's own disk that contains `folder`.
    ///
    /// # Errors
    /// [`AgentError::Refused`] with the reason, if the folder is not on a disk of its own.
    pub async fn find_disk(&self, folder: &str) -> Result<String, AgentError> {
        let args = [path::DISKS_SCRIPT, folder];
        let output = self
            .run_script(FIND_DISK, &args, DISK_COMMAND_TIMEOUT)
            .await?;
        Ok(output.trim().to_owned())
    }

    /// Simulates a power failure for the node's disks: stops its processes, and arranges that the next boot finds only
    /// the data that has been written to the disks so far. The caller must kill the container afterwards.
    pub async fn discard_unsynced_writes(&self) -> Result<(), AgentError> {
        self.run(&[path::DISKS_SCRIPT, "cut-power"], DISK_COMMAND_TIMEOUT)
            .await?;
        Ok(())
    }

    /// Limits the rate of writes to one of the node's disks. `disk` is a mount point that [`Self::find_disk`] has returned.
    pub async fn limit_disk(&self, disk: &str, bytes_per_second: u64) -> Result<(), AgentError> {
        // set first, so that the limit is lifted later even if the script fails halfway
        self.has_disk_limit.store(true, Ordering::Relaxed);
        let rate = bytes_per_second.to_string();
        let argv = [path::LIMIT_DISK_SCRIPT, "set", disk, &rate];
        let no_error_prefix = "";
        self.run_with_error_prefix(&argv, no_error_prefix, DISK_COMMAND_TIMEOUT)
            .await?;
        Ok(())
    }

    /// Removes the limit on writes that [`Self::limit_disk`] has set. Does nothing if there is no limit.
    pub async fn lift_disk_limit(&self) -> Result<(), AgentError> {
        if self.has_disk_limit.load(Ordering::Relaxed) {
            self.run(&[path::LIMIT_DISK_SCRIPT, "lift"], DISK_COMMAND_TIMEOUT)
                .await?;
            self.has_disk_limit.store(false, Ordering::Relaxed);
        }
        Ok(())
    }
}
