//! The folder with the artifacts of a run.

use std::io;
use std::path::{Path, PathBuf};

use super::options::RoundOptions;
use joinder_model::record::RecordWriter;
use joinder_system::env;

/// By default, each run has a folder in here.
pub(crate) const ARTIFACTS_ROOT: &str = "_artifacts";
/// A link to the folder of the last run.
pub(crate) const LATEST_LINK: &str = "_artifacts/latest";

#[derive(Debug, thiserror::Error)]
#[error("cannot create ./_artifacts; name another directory with --artifacts")]
pub(crate) struct CreateRootError(#[source] io::Error);

/// The folder of a run. It need not exist yet.
#[derive(Debug)]
pub(crate) struct RunFolder {
    path: PathBuf,
    run_id: String,
}

impl RunFolder {
    pub(super) fn new(path: PathBuf, run_id: &str) -> Self {
        Self {
            path,
            run_id: run_id.to_owned(),
        }
    }

    /// Uses the requested folder, else `$ARTIFACTS`, else `_artifacts/RUN_ID`.
    pub(crate) fn choose(requested: Option<&Path>, run_id: &str) -> Self {
        let path = if let Some(requested) = requested {
            requested.to_owned()
        } else if let Some(from_environment) = env::var("ARTIFACTS") {
            // A joinder that a task calls inherits the folder of that task's run.
            let folder = PathBuf::from(from_environment);
            if RecordWriter::is_writing_in(&folder) {
                folder.join(run_id)
            } else {
                folder
            }
        } else {
            Self::default_path(run_id)
        };
        Self::new(path, run_id)
    }

    pub(crate) fn default_path(run_id: &str) -> PathBuf {
        Path::new(ARTIFACTS_ROOT).join(run_id)
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    fn is_default(&self) -> bool {
        self.path == Self::default_path(&self.run_id)
    }

    /// Creates `_artifacts` if the run uses its default folder, which is inside it.
    pub(crate) fn create_root(&self) -> Result<(), CreateRootError> {
        if self.is_default() {
            std::fs::create_dir_all(ARTIFACTS_ROOT).map_err(CreateRootError)?;
        }
        Ok(())
    }

    /// Points `_artifacts/latest` at this run, if the run uses its default folder. The link is only
    /// a convenience, so errors are ignored.
    pub(crate) fn update_latest_link(&self) {
        if self.is_default() {
            let _ = std::fs::remove_file(LATEST_LINK);
            let _ = std::os::unix::fs::symlink(&self.run_id, LATEST_LINK);
        }
    }

    /// The path of the ledger, the file that gets one line for each round's result. `None` if the run needs no ledger.
    pub(crate) fn ledger_path(&self, rounds: &RoundOptions) -> Option<PathBuf> {
        if rounds.ledger.is_some() {
            return rounds.ledger.clone();
        }
        let needs_ledger = rounds.repeat.is_some() || rounds.until_fail || rounds.part.is_some();
        if !needs_ledger {
            return None;
        }

        // Runs share their ledger, so a run in `_artifacts/RUN_ID` uses `_artifacts/rounds.jsonl`.
        let folder = match self.path.parent() {
            Some(parent) if self.path.ends_with(&self.run_id) => parent,
            _ => &self.path,
        };
        Some(folder.join("rounds.jsonl"))
    }
}
