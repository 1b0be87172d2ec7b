//! What the binary was built from. It tells this crate, so that a new commit recompiles only the binary's own.

use std::sync::OnceLock;

static COMMIT: OnceLock<&str> = OnceLock::new();

pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

/// That of a release build, with `-changed` if the sources differ from it.
pub fn commit() -> Option<&'static str> {
    COMMIT.get().copied()
}
