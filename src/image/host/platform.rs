//! This machine's architecture, and which programs it has.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use crate::sys::env;

/// With the names of Go and Debian.
// RENAME: host_arch
pub(crate) fn arch() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

// RENAME: is_executable_file
pub(crate) fn executable(path: &Path) -> bool {
    let Ok(metadata) = path.metadata() else {
        return false;
    };
    metadata.is_file() && metadata.permissions().mode() & 0o111 != 0
}

pub(super) fn is_installed(program: &str) -> bool {
    let Some(search_path) = env::var("PATH") else {
        return false;
    };
    search_path
        .split(':')
        .any(|dir| executable(&Path::new(dir).join(program)))
}
