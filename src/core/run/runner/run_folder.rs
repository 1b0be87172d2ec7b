//! The folder with the artifacts of a run.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use super::options::RoundOptions;
use super::run_files::make_room;
use super::schedule::ScheduledCase;
use joinder_model::ledger::file::LedgerSchedule;
use joinder_model::record::RecordWriter;
use joinder_report::ArtifactsWriter;
use joinder_system::env;

/// By default, each run has a folder in here.
pub const ARTIFACTS_ROOT: &str = "_artifacts";
/// A link to the folder of the last run.
pub const LATEST_LINK: &str = "_artifacts/latest";

#[derive(Debug, thiserror::Error)]
#[error("cannot create ./_artifacts; name another directory with --artifacts")]
pub struct CreateRootError(#[source] io::Error);

/// The folder of a run. It need not exist yet.
#[derive(Debug)]
pub struct RunFolder {
    path: PathBuf,
    run_id: String,
    /// Held from [`Self::claim`] on. At the end of the run, the lock on its record takes over.
    lock: OnceLock<File>,
}

impl RunFolder {
    pub(crate) fn new(path: PathBuf, run_id: &str) -> Self {
        Self {
            path,
            run_id: run_id.to_owned(),
            lock: OnceLock::new(),
        }
    }

    /// Uses the requested folder, else `$ARTIFACTS`, else `_artifacts/RUN_ID`.
    pub fn choose(requested: Option<&Path>, run_id: &str) -> Self {
        let path = if let Some(requested) = requested {
            requested.to_owned()
        } else if let Some(from_environment) = env::var("ARTIFACTS") {
            // A joinder that a task calls inherits the folder of that task's run.
            let folder = PathBuf::from(from_environment);
            if is_in_use(&folder) {
                folder.join(run_id)
            } else {
                folder
            }
        } else {
            Self::default_path(run_id)
        };
        Self::new(path, run_id)
    }

    pub fn default_path(run_id: &str) -> PathBuf {
        Path::new(ARTIFACTS_ROOT).join(run_id)
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    fn is_default(&self) -> bool {
        self.path == Self::default_path(&self.run_id)
    }

    /// Creates `_artifacts` if the run uses its default folder, which is inside it.
    pub fn create_root(&self) -> Result<(), CreateRootError> {
        if self.is_default() {
            fs::create_dir_all(ARTIFACTS_ROOT).map_err(CreateRootError)?;
        }
        Ok(())
    }

    /// Creates the folder if needed, and takes it for the run of `schedule`. An earlier run in it moves into a subfolder.
    ///
    /// # Errors
    /// With [`io::ErrorKind::ResourceBusy`] if another run uses it. Also if the run would replace a foreign file.
    pub fn claim(&self, schedule: &[ScheduledCase]) -> io::Result<()> {
        ArtifactsWriter::check_folder(&self.path)?;
        let folder = File::open(&self.path)?;
        if is_held_by_another(&folder.try_lock()) || RecordWriter::is_writing_in(&self.path) {
            let message = format!(
                "another joinder is writing to {}; wait for it, or name another directory with --artifacts",
                self.path.display()
            );
            return Err(io::Error::new(io::ErrorKind::ResourceBusy, message));
        }
        self.lock.get_or_init(|| folder);

        make_room(&self.path, &self.run_id, schedule)
    }

    /// The folder to use instead if this one is in use.
    pub(super) fn subfolder(&self) -> Self {
        Self::new(self.path.join(&self.run_id), &self.run_id)
    }

    /// Creates the folder of a case, which is in use until the returned file is closed. Errors are left to the writer of
    /// the logs, which reports them.
    pub(crate) fn claim_for_case(&self, case: &ScheduledCase) -> Option<File> {
        if case.is_only_case() {
            return None;
        }
        let path = self.path.join(case.folder_name());
        fs::create_dir_all(&path).ok()?;
        let folder = File::open(path).ok()?;
        folder.try_lock().ok()?;
        Some(folder)
    }

    /// Points `_artifacts/latest` at this run, if the run uses its default folder. The link is only
    /// a convenience, so errors are ignored.
    pub fn update_latest_link(&self) {
        if self.is_default() {
            if Path::new(LATEST_LINK).is_symlink() {
                let _ = fs::remove_file(LATEST_LINK);
            }
            let _ = std::os::unix::fs::symlink(&self.run_id, LATEST_LINK);
        }
    }

    /// The path of the ledger, the file that gets one line for each round's result. `None` if the run needs no ledger.
    pub fn ledger_path(&self, rounds: &RoundOptions) -> Option<PathBuf> {
        if rounds.ledger.is_some() {
            return rounds.ledger.clone();
        }
        let needs_ledger = rounds.repeat.is_some()
            || rounds.until_fail
            || matches!(rounds.schedule, LedgerSchedule::Part(_));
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

fn is_in_use(path: &Path) -> bool {
    let is_claimed = path.is_dir()
        && File::open(path).is_ok_and(|folder| is_held_by_another(&folder.try_lock_shared()));
    is_claimed || RecordWriter::is_writing_in(path)
}

/// Other errors do not count, so that a file system without locks can be used.
fn is_held_by_another(attempt: &Result<(), TryLockError>) -> bool {
    matches!(attempt, Err(TryLockError::WouldBlock))
}
