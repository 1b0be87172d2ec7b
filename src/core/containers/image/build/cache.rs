//! The cache folder: finished stages on disk, by the digest of their inputs.
//!
//! A stage is built in `NAME-KEY.tmp` while `locks/NAME-KEY` is locked, and then renamed to `NAME-KEY`: such a folder is complete.
//! The lock ends with its process, so an unlocked `.tmp` folder was left by a killed build.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use sha2::{Digest, Sha256};

use crate::image::error::{ImageError, PathContext};
use crate::image::host::files::list_names;
use crate::image::session::OnProgress;
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::stop::Stop;
use joinder_system::wait::{Attempt, WaitOptions, wait};

/// Maximum time to wait for another build.
const LOCK_TIMEOUT: Duration = Duration::from_hours(2);
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How many digits of a key are used in file names. This many are enough to avoid collisions.
const KEY_DIGITS_IN_NAMES: usize = 24;
const UNFINISHED_SUFFIX: &str = ".tmp";
const LOCKS_DIR: &str = "locks";
const LOCK_ACTION: &str = "take the lock";

/// The SHA-256 of a list of texts, in hexadecimal. Each text is preceded by its length, so that `["ab", "c"]` and
/// `["a", "bc"]` differ.
pub fn cache_key(parts: &[impl AsRef<str>]) -> String {
    let mut hasher = Sha256::new();
    for part in parts.iter().map(AsRef::as_ref) {
        hasher.update((part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    format!("{:x}", hasher.finalize())
}

/// Identifies a stage, or other work that only one process at a time may do.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CacheEntry<'a> {
    pub(crate) name: &'static str,
    pub(crate) key: &'a str,
}

impl CacheEntry<'_> {
    fn file_name(self) -> String {
        let digits = KEY_DIGITS_IN_NAMES.min(self.key.len());
        format!("{}-{}", self.name, &self.key[..digits])
    }
}

#[derive(Debug)]
pub(crate) struct Cache {
    root: PathBuf,
}

impl Cache {
    /// Opens the part of joinder's cache folder that is for images, and removes what killed builds have left in it.
    pub(crate) fn open(cache_dir: &Path) -> Result<Self, ImageError> {
        let root = cache_dir.join("image");
        fs::create_dir_all(root.join(LOCKS_DIR))
            .path_context("create the cache directory", &root)?;

        let cache = Self { root };
        cache.remove_abandoned_work_dirs()?;
        Ok(cache)
    }

    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// Removes the unfinished folders (`NAME.tmp`) of builds that were killed. A running build holds the lock `NAME`,
    /// so a folder whose lock is free is abandoned.
    fn remove_abandoned_work_dirs(&self) -> Result<(), ImageError> {
        let names = list_names(&self.root).path_context("list the cache directory", &self.root)?;
        for name in names {
            let Some(lock_name) = name.strip_suffix(UNFINISHED_SUFFIX) else {
                continue;
            };

            let lock_path = self.root.join(LOCKS_DIR).join(lock_name);
            let lock_file = File::create(&lock_path).path_context(LOCK_ACTION, &lock_path)?;
            let is_abandoned = lock_file.try_lock().is_ok();
            if is_abandoned {
                remove_if_exists(&self.root.join(&name))?;
            }
        }
        Ok(())
    }

    pub(super) fn contains(&self, entry: CacheEntry<'_>) -> bool {
        self.finished_dir(entry).is_dir()
    }

    fn finished_dir(&self, entry: CacheEntry<'_>) -> PathBuf {
        self.root.join(entry.file_name())
    }

    /// Takes the file lock of a cache entry, so that no other build works on it. If another build holds the lock, this
    /// tells the user once, and tries again until the lock is free.
    pub(crate) async fn lock(
        &self,
        entry: CacheEntry<'_>,
        stop: &Stop,
        on_progress: &OnProgress<'_>,
    ) -> Result<EntryLock, ImageError> {
        let path = self.root.join(LOCKS_DIR).join(entry.file_name());
        let file = File::create(&path).path_context(LOCK_ACTION, &path)?;
        wait_for_file_lock(&file, &path, entry.name, stop, on_progress).await?;

        Ok(EntryLock {
            _file: file,
            work_dir: self.root.join(entry.file_name() + UNFINISHED_SUFFIX),
        })
    }

    /// Returns the folder of a cache entry. If it does not exist yet, `build` fills a temporary folder, which is then
    /// renamed, so that the cache never has half an entry. Of several processes that need the entry, only one builds
    /// it.
    pub(super) async fn get_or_build(
        &self,
        entry: CacheEntry<'_>,
        stop: &Stop,
        on_progress: &OnProgress<'_>,
        build: impl AsyncFnOnce(&Path) -> Result<(), ImageError>,
    ) -> Result<PathBuf, ImageError> {
        if let Some(dir) = self.reuse_if_built(entry, on_progress) {
            return Ok(dir);
        }

        let lock = self.lock(entry, stop, on_progress).await?;
        // Look again: another build may have finished the entry while this one waited for the lock.
        if let Some(dir) = self.reuse_if_built(entry, on_progress) {
            return Ok(dir);
        }

        let work_dir = lock.create_work_dir()?;
        let finished_dir = self.finished_dir(entry);
        let build_and_keep = async {
            build(work_dir.path()).await?;
            fs::rename(work_dir.path(), &finished_dir).path_context("keep the stage", &finished_dir)
        };

        if let Err(error) = report_duration(entry.name, on_progress, build_and_keep).await {
            let leftovers = work_dir.remove();
            return Err(error.with_leftovers(&leftovers));
        }
        Ok(finished_dir)
    }

    /// If the entry is already built, tells the user so and returns its folder.
    fn reuse_if_built(
        &self,
        entry: CacheEntry<'_>,
        on_progress: &OnProgress<'_>,
    ) -> Option<PathBuf> {
        if !self.contains(entry) {
            return None;
        }
        on_progress(&format!("  {}: already built", entry.name));
        Some(self.finished_dir(entry))
    }
}

/// Locks `file`, and waits for as long as another process holds the lock. The user is told once about the wait.
///
/// `path` is the file's path, and `name` says what is being built. Both are only used in messages.
async fn wait_for_file_lock(
    file: &File,
    path: &Path,
    name: &str,
    stop: &Stop,
    on_progress: &OnProgress<'_>,
) -> Result<(), ImageError> {
    let options = WaitOptions {
        limit: LOCK_TIMEOUT,
        interval: LOCK_POLL_INTERVAL,
        stop: stop.soft.clone(),
    };
    let mut has_told_user = false;
    // `wait` calls the closure at each interval, until the attempt is something other than `NotYet`.
    let wait_result = wait(format!("another build of {name}"), &options, || {
        let attempt = try_lock(file, path);
        let is_held_by_other = matches!(attempt, Attempt::NotYet(_));
        if is_held_by_other && !has_told_user {
            has_told_user = true;
            on_progress(&format!("  {name}: waiting for another build of it"));
        }
        std::future::ready(attempt)
    })
    .await;

    // The wait fails after a timeout or a stop. `lock_result` has the errors of the file system.
    let lock_result = wait_result.map_err(|source| ImageError::Wait {
        action: "wait for another build",
        source,
    })?;
    lock_result.path_context(LOCK_ACTION, path)
}

/// Tries once to lock a file. Returns `NotYet` if another process holds the lock, so that the caller tries again.
/// Success and all other errors are final.
fn try_lock(file: &File, path: &Path) -> Attempt<io::Result<()>> {
    match file.try_lock() {
        Ok(()) => Attempt::Done(Ok(())),
        Err(TryLockError::Error(error)) => Attempt::Done(Err(error)),
        Err(TryLockError::WouldBlock) => {
            Attempt::NotYet(format!("it still holds {}", path.display()))
        }
    }
}

/// The right to work on an entry, until it is dropped.
#[derive(Debug)]
pub(crate) struct EntryLock {
    _file: File,
    work_dir: PathBuf,
}

impl EntryLock {
    /// Creates an empty folder in which the locked entry can be built. The returned value keeps holding the lock.
    pub(crate) fn create_work_dir(self) -> Result<WorkDir, ImageError> {
        remove_if_exists(&self.work_dir)?;
        fs::create_dir(&self.work_dir).path_context("create the directory", &self.work_dir)?;
        Ok(WorkDir { lock: self })
    }
}

/// A folder for unfinished work, which starts empty. Dropping it releases the lock, but does not remove the folder.
pub(crate) struct WorkDir {
    lock: EntryLock,
}

impl WorkDir {
    pub(crate) fn path(&self) -> &Path {
        &self.lock.work_dir
    }

    /// Removes the folder. Returns what is left over: nothing, or the path of the folder if it cannot be removed.
    pub(crate) fn remove(&self) -> Vec<String> {
        match remove_if_exists(self.path()) {
            Ok(()) => Vec::new(),
            Err(_) => vec![self.path().display().to_string()],
        }
    }
}

/// Awaits `work`, and tells the user when it begins and, if it succeeds, how long it took.
pub(super) async fn report_duration(
    stage: &str,
    on_progress: &OnProgress<'_>,
    work: impl Future<Output = Result<(), ImageError>>,
) -> Result<(), ImageError> {
    let start = Stamp::now();
    on_progress(&format!("  {stage} …"));

    work.await?;

    let duration = Stamp::now().since(start);
    on_progress(&format!("  {stage}: built in {}", human_duration(duration)));
    Ok(())
}

fn remove_if_exists(dir: &Path) -> Result<(), ImageError> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result.path_context("remove the unfinished directory", dir),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::image::host::files::write_text;

    const ENTRY: CacheEntry<'static> = CacheEntry {
        name: "x",
        key: "0123",
    };

    fn ignore_progress(_: &str) {}

    #[test]
    fn the_parts_of_a_key_cannot_run_into_each_other() {
        assert_ne!(cache_key(&["ab", "c"]), cache_key(&["a", "bc"]));
        assert_ne!(cache_key(&["a"]), cache_key(&["a", ""]));
    }

    #[tokio::test]
    async fn two_builds_share_one_stage() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        let stop = Stop::new();
        let build_count = AtomicUsize::new(0);
        let messages = Mutex::new(Vec::new());
        let on_progress = |line: &str| messages.lock().unwrap().push(line.to_owned());
        let build = async |dir: &Path| {
            build_count.fetch_add(1, Ordering::SeqCst);
            tokio::time::sleep(Duration::from_millis(250)).await;
            write_text(&dir.join("file"), "complete")
        };

        let (first, second) = tokio::join!(
            cache.get_or_build(ENTRY, &stop, &on_progress, &build),
            cache.get_or_build(ENTRY, &stop, &on_progress, &build)
        );

        assert_eq!(first.unwrap(), second.unwrap());
        assert_eq!(build_count.load(Ordering::SeqCst), 1);
        let messages = messages.lock().unwrap().join("\n");
        assert!(messages.contains("waiting"), "{messages}");
        assert!(messages.contains("already built"), "{messages}");
    }

    #[tokio::test]
    async fn a_failed_stage_leaves_nothing_and_can_be_built_again() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        let stop = Stop::new();

        let failing = cache.get_or_build(ENTRY, &stop, &ignore_progress, async |_| {
            Err(ImageError::stopped("x"))
        });
        failing.await.unwrap_err();
        assert!(!cache.root().join("x-0123.tmp").exists());
        assert!(!cache.contains(ENTRY));

        let succeeding = cache.get_or_build(ENTRY, &stop, &ignore_progress, async |_| Ok(()));
        succeeding.await.unwrap();
    }

    #[test]
    fn only_the_work_of_killed_builds_is_removed() {
        let dir = tempfile::tempdir().unwrap();
        let root = Cache::open(dir.path()).unwrap().root;
        for name in ["killed-1.tmp/sub", "running-2.tmp", "finished-3"] {
            fs::create_dir_all(root.join(name)).unwrap();
        }
        let running_lock = File::create(root.join("locks/running-2")).unwrap();
        running_lock.lock().unwrap();

        Cache::open(dir.path()).unwrap();

        assert!(!root.join("killed-1.tmp").exists());
        assert!(root.join("running-2.tmp").exists());
        assert!(root.join("finished-3").exists());
    }

    #[tokio::test]
    async fn a_stop_ends_the_wait_for_another_build() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        let stop = Stop::new();
        let _first = cache.lock(ENTRY, &stop, &ignore_progress).await.unwrap();

        stop.soft.cancel();
        let second = cache.lock(ENTRY, &stop, &ignore_progress).await;

        assert!(second.unwrap_err().is_stop());
    }
}
