//! The folder of a comparison: its ledger, its page, and the logs of each round.

use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use nix::fcntl::{FcntlArg, FdFlag, fcntl};

use crate::event::UsedImage;
use crate::qualify::{Comparison, Finding, Test};
use crate::sys::file::write_atomic;
use crate::sys::stop::Stop;
use crate::sys::wait::{Attempt, FOREVER, Patience, wait};

use crate::cli::stderr;

const LOCK_INTERVAL: Duration = Duration::from_millis(200);

/// The folder. It need not exist yet.
pub(super) struct Folder(pub(super) PathBuf);

impl Folder {
    pub(super) fn ledger(&self) -> PathBuf {
        self.0.join("rounds.jsonl")
    }

    pub(super) fn page(&self) -> PathBuf {
        self.0.join("qualify.md")
    }

    /// The artifacts of a round, and its log. Both sides may have the same version, so the name also tells their images apart.
    pub(super) fn round(&self, test: &Test, image: &UsedImage, round: usize) -> (PathBuf, PathBuf) {
        let build = image
            .own_id
            .clone()
            .unwrap_or_else(|| format!("etcd{}", image.etcd));
        let name = format!("{} {} {build} {round}", test.name(), image.kubernetes);
        let name = name.replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
        (self.0.join(&name), self.0.join(format!("{name}.log")))
    }

    /// Reads the ledger, if a test has written one. Returns what was left out, and why.
    pub(super) fn read_rounds(&self, comparison: &mut Comparison) -> std::io::Result<Vec<String>> {
        let ledger = self.ledger();
        if ledger.exists() {
            comparison.read(&[ledger])
        } else {
            Ok(Vec::new())
        }
    }

    pub(super) fn write_page(&self, comparison: &Comparison) -> anyhow::Result<Finding> {
        let ((page, finding), path) = (comparison.page(), self.page());
        write_atomic(&path, page.as_bytes(), 0o644)
            .with_context(|| format!("cannot write {}", path.display()))?;
        Ok(finding)
    }

    /// Creates the folder, and waits until nothing else uses it. Tests inherit the lock, because they run on if this process is killed.
    pub(super) async fn lock(&self, stop: &Stop) -> anyhow::Result<File> {
        let dir: &Path = &self.0;
        std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
        let folder = File::open(dir).with_context(|| format!("cannot open {}", dir.display()))?;
        fcntl(&folder, FcntlArg::F_SETFD(FdFlag::empty()))?;

        if is_locked(&folder) {
            let what = format!(
                "waiting for another `joinder qualify` in {}, or for its last test",
                dir.display()
            );
            stderr::say(&what);
            let patience = Patience {
                limit: FOREVER,
                every: LOCK_INTERVAL,
                stop: stop.soft.clone(),
            };
            wait(what, &patience, async || {
                if is_locked(&folder) {
                    Attempt::NotYet("it still runs".into())
                } else {
                    Attempt::Done(())
                }
            })
            .await?;
        }
        Ok(folder)
    }
}

/// Takes the lock if nobody else has it.
fn is_locked(folder: &File) -> bool {
    matches!(folder.try_lock(), Err(TryLockError::WouldBlock))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_test_that_outlives_its_qualify_keeps_the_folder_locked() {
        let (dir, stop) = (tempfile::tempdir().expect("a folder"), Stop::new());
        let folder = Folder(dir.path().to_owned());
        let held = folder.lock(&stop).await.expect("free");
        let _test = tokio::process::Command::new("sleep")
            .arg("60")
            .kill_on_drop(true)
            .spawn()
            .expect("started");

        drop(held);
        stop.soft.cancel();

        folder
            .lock(&stop)
            .await
            .expect_err("it waits until it is stopped");
    }
}
