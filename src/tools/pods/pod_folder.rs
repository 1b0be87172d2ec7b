//! The folder through which the processes of a pod talk to each other. Each file appears at once and completely.

use std::fs::{File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;

use joinder_system::file::write_atomic;

/// The path of the folder in a pod.
pub(super) const MOUNT_PATH: &str = "/joinder-work";
/// The environment variable in which the supervisor passes the folder's path to the command that it starts.
pub(super) const FOLDER_VARIABLE: &str = "JOINDER_POD_FOLDER";

#[derive(Clone, Debug)]
pub(super) struct PodFolder(pub(super) PathBuf);

impl PodFolder {
    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    pub(super) fn assignment_file(&self) -> PathBuf {
        self.0.join("assignment.json")
    }

    /// Returns the folder with the copies of the user's files. It corresponds to `/` on the user's machine.
    pub(super) fn inputs(&self) -> PathBuf {
        self.0.join("inputs")
    }

    /// Returns the path of the pod's copy of a file or folder of the user's machine.
    pub(super) fn copy_of(&self, users_path: &Path) -> PathBuf {
        self.inputs()
            .join(users_path.strip_prefix("/").unwrap_or(users_path))
    }

    pub(super) fn artifacts(&self) -> PathBuf {
        self.0.join("artifacts")
    }

    /// Returns the path of the file that describes the delivery with this number. Deliveries are numbered from 0.
    pub(super) fn delivery_file(&self, number: usize) -> PathBuf {
        self.0.join(format!("delivery-{number}.json"))
    }

    pub(super) fn archive_file(&self, number: usize) -> PathBuf {
        self.0.join(format!("delivery-{number}.tar.gz"))
    }

    pub(super) fn activity_file(&self) -> PathBuf {
        self.0.join("activity.json")
    }

    pub(super) fn command_end_file(&self) -> PathBuf {
        self.0.join("end.json")
    }

    /// Returns the path of the file that appears when the user's machine has stored all results, so that the pod may
    /// exit.
    fn release_file(&self) -> PathBuf {
        self.0.join("release.json")
    }

    pub(super) fn mark_results_as_fetched(&self) -> io::Result<()> {
        write_json(&self.release_file(), &true)
    }

    pub(super) fn are_results_fetched(&self) -> bool {
        self.release_file().exists()
    }

    /// Marks a session with the user's machine as open, by holding a shared lock on the folder until the returned file
    /// is dropped.
    pub(super) fn mark_session_as_open(&self) -> io::Result<File> {
        let folder = File::open(&self.0)?;
        folder.lock_shared()?;
        Ok(folder)
    }

    /// Returns whether a session with the user's machine is open. Each open session holds a lock on the folder.
    pub(super) fn has_session(&self) -> bool {
        let Ok(folder) = File::open(self.path()) else {
            return false;
        };
        matches!(folder.try_lock(), Err(TryLockError::WouldBlock))
    }
}

/// Rewrites each path of a pod's artifact in `text` to the path of its copy in `folder` on the user's machine.
pub(super) fn with_local_paths(text: &str, folder: &Path) -> String {
    let in_pod = PodFolder(MOUNT_PATH.into()).artifacts();
    text.replace(&in_pod.display().to_string(), &folder.display().to_string())
}

pub(super) fn write_json(path: &Path, value: &impl Serialize) -> io::Result<()> {
    write_atomic(path, &serde_json::to_vec(value)?, 0o600)
}

/// Reads and parses a JSON file. Returns `None` if the file does not exist yet.
pub(super) fn read_json<T: DeserializeOwned>(path: &Path) -> io::Result<Option<T>> {
    match std::fs::read(path) {
        Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes)?)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}
