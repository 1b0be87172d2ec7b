//! The parts of a node's mount, `FROM:TO[:OPTION]`.

use std::path::{Path, PathBuf};

/// joinder's own option: the node gets a copy of `FROM`, and the engine mounts nothing.
pub(crate) const COPY_OPTION: &str = ":copy";

/// A file or directory of this machine that a node gets as a copy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CopiedMount {
    /// It comes first, so that a directory is sorted before the copies inside it.
    pub(crate) target: PathBuf,
    pub(crate) source: PathBuf,
}

impl CopiedMount {
    /// Returns `None` for any mount but `FROM:TO:copy`.
    pub(crate) fn parse(mount: &str) -> Option<Self> {
        let (source, target) = mount.strip_suffix(COPY_OPTION)?.rsplit_once(':')?;
        Some(Self {
            target: target.into(),
            source: source.into(),
        })
    }
}

/// Returns `TO` of `FROM:TO[:OPTION]`.
pub(crate) fn mount_target(mount: &str) -> Option<&Path> {
    mount.split(':').nth(1).map(Path::new)
}

/// Whether one path is at, above or below the other.
pub(crate) fn overlaps(path: &Path, other: &Path) -> bool {
    path.starts_with(other) || other.starts_with(path)
}
