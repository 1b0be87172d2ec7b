//! The folder of a comparison: its ledger, its page, and the logs of each round.

use std::fs::{File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use semver::Version;

use super::comparison::Comparison;
use super::error::QualifyError;
use super::kubeadm_diff::StepRecorder;
use super::kubeadm_result::KUBEADM_DIFF_FILE;
use super::page::Page;
use super::test_definition::Test;
use joinder_model::event::UsedImage;
use joinder_run::runner::{ARTIFACTS_ROOT, IN_PROGRESS_FOLDER, check_file_names_are_free};
use joinder_system::file::write_atomic;
use joinder_system::input;
use joinder_system::stop::Stop;
use joinder_system::wait::{Attempt, FOREVER, WaitError, WaitOptions, wait};

const DEFAULT_NAME_PREFIX: &str = "qualify-v";
const PAGE_FILE: &str = "qualify.md";
const MAX_PAGE_BYTES: u64 = 64 << 20;
const LOCK_INTERVAL: Duration = Duration::from_millis(200);

/// The folder in which a comparison keeps its files. It need not exist yet.
pub struct ComparisonFolder {
    path: PathBuf,
}

impl ComparisonFolder {
    pub fn new(path: PathBuf) -> Self {
        Self { path }
    }

    pub(crate) fn by_default(new_version: &Version, has_own_build: bool) -> Self {
        let suffix = if has_own_build { "-custom" } else { "" };
        let name = format!("{DEFAULT_NAME_PREFIX}{new_version}{suffix}");
        Self::new(Path::new(ARTIFACTS_ROOT).join(name))
    }

    /// All that [`Self::by_default`] has named, and that exist.
    pub(crate) fn list_defaults() -> Vec<Self> {
        let entries = Path::new(ARTIFACTS_ROOT).read_dir().into_iter().flatten();
        entries
            .flatten()
            .filter(|entry| {
                entry
                    .file_name()
                    .to_string_lossy()
                    .starts_with(DEFAULT_NAME_PREFIX)
            })
            .map(|entry| Self::new(entry.path()))
            .collect()
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn ledger_path(&self) -> PathBuf {
        self.path.join("rounds.jsonl")
    }

    pub fn page_path(&self) -> PathBuf {
        self.path.join(PAGE_FILE)
    }

    /// Fails if a qualification in this folder would replace a file that joinder has not written.
    pub(crate) fn check_for_foreign_files(&self) -> io::Result<()> {
        let page = input::read_to_string(&self.page_path(), MAX_PAGE_BYTES);
        if page.is_ok_and(|text| Page::is_start_of_page(&text)) {
            return Ok(());
        }
        check_file_names_are_free(&self.path, &[PAGE_FILE])?;

        // A qualification that was killed may have a ledger, but no page yet.
        if self.ledger_path().exists() {
            return Ok(());
        }
        check_file_names_are_free(&self.path, &[KUBEADM_DIFF_FILE, IN_PROGRESS_FOLDER])
    }

    /// Stores the comparison of kubeadm for later calls and for `--merge`. Returns the path of the file.
    pub(crate) fn write_kubeadm_diff(
        &self,
        comparison: &Comparison,
    ) -> Result<PathBuf, QualifyError> {
        let path = self.path.join(KUBEADM_DIFF_FILE);
        let json =
            serde_json::json!([comparison.identity(), comparison.kubeadm.report()]).to_string();
        match write_atomic(&path, json.as_bytes(), 0o644) {
            Ok(()) => Ok(path),
            Err(source) => Err(QualifyError::WriteFile { path, source }),
        }
    }

    /// Stores what the steps of a round have written, if its test records that. Returns the path of the file.
    pub(super) fn write_steps(
        &self,
        steps: &StepRecorder,
    ) -> Result<Option<PathBuf>, QualifyError> {
        steps
            .save(&self.path)
            .map_err(|source| QualifyError::WriteFile {
                path: self.path.clone(),
                source,
            })
    }

    /// Returns the artifacts folder for one round of a test with a node image.
    pub(super) fn round_artifacts(
        &self,
        test: &Test,
        image: &UsedImage,
        round_name: &str,
    ) -> PathBuf {
        // The two compared images may have the same version of Kubernetes. This tells them apart.
        let build = match &image.custom_id {
            Some(id) => id.clone(),
            None => format!("etcd{}", image.etcd),
        };
        let test_name = test.name();
        let version = &image.kubernetes;
        let name = to_file_name(&format!("{test_name} {version} {build} {round_name}"));

        self.path.join(name)
    }

    /// Loads the results so far from the folder's ledger, which has one line for each executed test, into the
    /// comparison. Returns warnings about lines that were left out. A missing ledger is no error.
    pub(crate) fn read_rounds(
        &self,
        comparison: &mut Comparison,
    ) -> Result<Vec<String>, QualifyError> {
        let ledger = self.ledger_path();
        if !ledger.exists() {
            return Ok(Vec::new());
        }
        comparison
            .read_ledgers(&[ledger])
            .map_err(QualifyError::ReadLedger)
    }

    pub(crate) fn write_page(&self, comparison: &Comparison) -> Result<Page, QualifyError> {
        let page = Page::render(comparison);
        let path = self.page_path();

        write_atomic(&path, page.markdown.as_bytes(), 0o644)
            .map_err(|source| QualifyError::WriteFile { path, source })?;
        Ok(page)
    }

    /// Creates the folder and locks it, so that only one `joinder qualify` uses it. If another one has locked it, this
    /// tells the user and waits. The lock ends when the returned file is closed, and the child processes have ended.
    pub async fn lock(
        &self,
        stop: &Stop,
        show_message: impl Fn(&str),
    ) -> Result<File, QualifyError> {
        let folder = self.create_and_open()?;
        // The folder must stay locked while a test runs, even if this process is killed.
        share_with_child_processes(&folder).map_err(QualifyError::ShareLock)?;

        if !try_lock(&folder) {
            let description = format!(
                "waiting for another `joinder qualify` in {}, or for its last test",
                self.path.display()
            );
            show_message(&description);
            wait_for_lock(&folder, &description, stop).await?;
        }
        Ok(folder)
    }

    /// Creates the folder if it is missing, and opens the folder itself as a file, so that it can be locked.
    fn create_and_open(&self) -> Result<File, QualifyError> {
        let path = &self.path;
        std::fs::create_dir_all(path).map_err(|source| QualifyError::CreateFolder {
            path: path.clone(),
            source,
        })?;
        File::open(path).map_err(|source| QualifyError::OpenFolder {
            path: path.clone(),
            source,
        })
    }
}

/// Clears the file's close-on-exec flag, so that child processes inherit the file and its lock.
fn share_with_child_processes(file: &File) -> nix::Result<()> {
    fcntl(file, FcntlArg::F_SETFD(FdFlag::empty())).map(drop)
}

/// Tries to lock the folder, and returns `false` if another process holds the lock. Any other error counts as success,
/// so that a file system without locks can be used.
fn try_lock(folder: &File) -> bool {
    !matches!(folder.try_lock(), Err(TryLockError::WouldBlock))
}

/// Waits until the `joinder qualify` that holds the folder's lock has ended, and takes the lock. Only Ctrl-C ends the
/// wait early. `description` names the wait in the error.
async fn wait_for_lock(folder: &File, description: &str, stop: &Stop) -> Result<(), WaitError> {
    let options = WaitOptions {
        limit: FOREVER,
        interval: LOCK_INTERVAL,
        stop: stop.soft.clone(),
    };
    wait(description, &options, async || {
        if try_lock(folder) {
            Attempt::Done(())
        } else {
            Attempt::NotYet("it still runs".into())
        }
    })
    .await
}

/// Replaces everything but ASCII letters, digits and dots with dashes.
fn to_file_name(text: &str) -> String {
    text.replace(
        |character: char| !character.is_ascii_alphanumeric() && character != '.',
        "-",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_test_that_outlives_its_qualify_keeps_the_folder_locked() {
        let dir = tempfile::tempdir().expect("a folder");
        let stop = Stop::new();
        let folder = ComparisonFolder::new(dir.path().to_owned());
        let lock = folder.lock(&stop, |_| {}).await.expect("free");
        let _test = tokio::process::Command::new("sleep")
            .arg("60")
            .kill_on_drop(true)
            .spawn()
            .expect("started");

        drop(lock);
        stop.soft.cancel();

        folder
            .lock(&stop, |_| {})
            .await
            .expect_err("it waits until it is stopped");
    }
}
