//! The folder of a comparison: its ledger, its page, and the logs of each round.

use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::fcntl::{FcntlArg, FdFlag, fcntl};

use super::comparison::Comparison;
use super::error::QualifyError;
use super::page::{Finding, Page};
use super::test::Test;
use crate::event::UsedImage;
use crate::sys::file::write_atomic;
use crate::sys::stop::Stop;
use crate::sys::wait::{Attempt, FOREVER, WaitOptions, wait};

const LOCK_INTERVAL: Duration = Duration::from_millis(200);

/// The folder need not exist yet.
pub(crate) struct ComparisonFolder {
    path: PathBuf,
}

pub(super) struct RoundPaths {
    pub(super) artifacts: PathBuf,
    pub(super) log: PathBuf,
}

impl ComparisonFolder {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self { path }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn ledger_path(&self) -> PathBuf {
        self.path.join("rounds.jsonl")
    }

    pub(crate) fn page_path(&self) -> PathBuf {
        self.path.join("qualify.md")
    }

    /// Both sides may have the same version, so the names also tell their images apart.
    pub(super) fn round_paths(&self, test: &Test, image: &UsedImage, round: usize) -> RoundPaths {
        let build = match &image.custom_id {
            Some(id) => id.clone(),
            None => format!("etcd{}", image.etcd),
        };
        let name = format!("{} {} {build} {round}", test.name(), image.kubernetes);
        let name = name.replace(
            |character: char| !character.is_ascii_alphanumeric() && character != '.',
            "-",
        );

        RoundPaths {
            artifacts: self.path.join(&name),
            log: self.path.join(format!("{name}.log")),
        }
    }

    /// Reads the ledger into the comparison, if a test has written one. Returns warnings about what was left out.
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

    pub(crate) fn write_page(&self, comparison: &Comparison) -> Result<Finding, QualifyError> {
        let page = Page::render(comparison);
        let path = self.page_path();

        write_atomic(&path, page.markdown.as_bytes(), 0o644)
            .map_err(|source| QualifyError::WriteFile { path, source })?;
        Ok(page.finding)
    }

    /// Creates the folder, and waits until nothing else uses it. The lock ends when the returned file is closed.
    pub(crate) async fn lock(
        &self,
        stop: &Stop,
        show_message: impl Fn(&str),
    ) -> Result<File, QualifyError> {
        let path = &self.path;
        std::fs::create_dir_all(path).map_err(|source| QualifyError::CreateFolder {
            path: path.clone(),
            source,
        })?;
        let folder = File::open(path).map_err(|source| QualifyError::OpenFolder {
            path: path.clone(),
            source,
        })?;
        // tests inherit the lock, because they run on if this process is killed
        fcntl(&folder, FcntlArg::F_SETFD(FdFlag::empty())).map_err(QualifyError::ShareLock)?;

        if try_lock(&folder) {
            return Ok(folder);
        }

        let description = format!(
            "waiting for another `joinder qualify` in {}, or for its last test",
            path.display()
        );
        show_message(&description);
        let options = WaitOptions {
            limit: FOREVER,
            interval: LOCK_INTERVAL,
            stop: stop.soft.clone(),
        };
        wait(description, &options, async || {
            if try_lock(&folder) {
                Attempt::Done(())
            } else {
                Attempt::NotYet("it still runs".into())
            }
        })
        .await?;
        Ok(folder)
    }
}

/// `false` only if another process has the lock, so that a file system without locks can be used.
fn try_lock(folder: &File) -> bool {
    !matches!(folder.try_lock(), Err(TryLockError::WouldBlock))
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
