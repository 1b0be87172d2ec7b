//! When the unpacked copy of a node image is worth building, and how the copies are removed.
//!
//! Building a copy takes longer than it saves one cluster. A machine that only ever creates one, as in a CI job, should
//! not pay for it, so the cache directory remembers which images have been used.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::build::cache_key;
use super::default_versions::UNPACKED_REPOSITORY;
use super::name::is_in_local_repository;
use super::saved_images::is_saved_name;
use crate::engine::{ContainerEngine, EngineError, label};

const HISTORY_DIR: &str = "unpacked";
const USED_FILE: &str = "used";
const FAILED_FILE: &str = "failed";
/// The cause of a failure, such as a full disk, may go away.
const RETRY_INTERVAL: Duration = Duration::from_hours(24);

/// What this machine has done with one node image.
pub(super) struct UsageHistory {
    dir: PathBuf,
}

impl UsageHistory {
    pub(super) fn new(cache_dir: &Path, copy_name: &str) -> Self {
        Self {
            dir: cache_dir.join(HISTORY_DIR).join(cache_key(&[copy_name])),
        }
    }

    pub(super) fn is_copy_worth_building(&self) -> bool {
        let has_failed_recently = self
            .time_since_failure()
            .is_some_and(|time| time < RETRY_INTERVAL);
        self.dir.join(USED_FILE).exists() && !has_failed_recently
    }

    pub(super) fn record_use(&self) {
        self.touch(USED_FILE);
    }

    pub(super) fn record_failure(&self) {
        self.touch(FAILED_FILE);
    }

    fn time_since_failure(&self) -> Option<Duration> {
        let metadata = fs::metadata(self.dir.join(FAILED_FILE)).ok()?;
        Some(metadata.modified().ok()?.elapsed().unwrap_or_default())
    }

    /// An error is ignored: nodes work without the copy, which could not be built in this directory either.
    fn touch(&self, name: &str) {
        let _ = fs::create_dir_all(&self.dir).and_then(|()| fs::write(self.dir.join(name), "\n"));
    }
}

/// The result of [`remove_unpacked_copies`].
#[derive(Debug, Default)]
pub struct CopyRemoval {
    pub removed: Vec<String>,
    /// The copies that the engine has refused to remove, for example because a cluster uses them.
    pub refusals: Vec<EngineError>,
    pub kept: Vec<KeptCopy>,
}

/// A copy that saved clusters need.
#[derive(Debug, PartialEq, Eq)]
pub struct KeptCopy {
    pub name: String,
    /// The names by which they keep it.
    pub saved_names: Vec<String>,
}

/// Removes the unpacked copies of all node images that no saved cluster needs, and forgets that those images have been used.
///
/// # Errors
/// If the engine cannot list its images.
pub async fn remove_unpacked_copies(
    engine: &dyn ContainerEngine,
    cache_dir: &Path,
) -> Result<CopyRemoval, EngineError> {
    let images = engine
        .list_images(&[label::UNPACKED_FROM.to_owned()])
        .await?;

    let mut removal = CopyRemoval::default();
    for image in images {
        let (saved_names, other_names): (Vec<String>, Vec<String>) =
            image.tags.into_iter().partition(|name| is_saved_name(name));
        // An image that the user has built from a copy inherits its label.
        let name_of_copy = other_names
            .into_iter()
            .find(|name| is_in_local_repository(name, UNPACKED_REPOSITORY));
        let Some(name) = name_of_copy else { continue };

        if !saved_names.is_empty() {
            removal.kept.push(KeptCopy { name, saved_names });
            continue;
        }
        match engine.remove_image(&name).await {
            Ok(()) => removal.removed.push(name),
            Err(error) => removal.refusals.push(error),
        }
    }
    // If the history stays, the next copy is only built one cluster earlier.
    let _ = fs::remove_dir_all(cache_dir.join(HISTORY_DIR));
    Ok(removal)
}
