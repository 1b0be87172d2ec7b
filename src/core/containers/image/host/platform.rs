//! This machine's architecture, and which programs it has.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use joinder_system::env;

/// This machine's architecture, by the name that Go and Debian use for it.
pub fn host_arch() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

pub fn is_executable_file(path: &Path) -> bool {
    let Ok(metadata) = path.metadata() else {
        return false;
    };
    let has_execute_bit = metadata.permissions().mode() & 0o111 != 0;
    metadata.is_file() && has_execute_bit
}

pub(super) fn is_installed(program: &str) -> bool {
    let Some(search_path) = env::var("PATH") else {
        return false;
    };
    search_path
        .split(':')
        .any(|dir| is_executable_file(&Path::new(dir).join(program)))
}
