//! Copies programs into an image together with the shared libraries that they need.

use std::fs;
use std::path::Path;

use crate::image::error::{ImageError, PathContext};
use crate::image::host::files::create_dirs;

/// Extracts the paths of the libraries from the output of `ldd`, which has lines such as
/// `libc.so.6 => /lib/libc.so.6 (0x7f3a)`.
pub(super) fn libraries_in_ldd_output(output: &str) -> Vec<&str> {
    let mut libraries = Vec::new();
    for line in output.lines() {
        // Given several programs, `ldd` puts `PROGRAM:` above the libraries of each.
        if line.ends_with(':') {
            continue;
        }
        // The line of the kernel's virtual library has no path.
        if let Some(path) = line.split_whitespace().find(|word| word.starts_with('/')) {
            libraries.push(path);
        }
    }
    libraries
}

/// Copies a file to the same path under another root.
pub(super) fn copy_between_roots(
    path: &str,
    source_root: &Path,
    destination_root: &Path,
) -> Result<(), ImageError> {
    let relative_path = path.trim_start_matches('/');
    let source = source_root.join(relative_path);
    let destination = destination_root.join(relative_path);

    if let Some(dir) = destination.parent() {
        create_dirs(dir)?;
    }
    fs::copy(&source, &destination).path_context("copy", &source)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn libraries_and_the_loader_are_read_from_ldd() {
        let output = "/usr/sbin/nft:\n\tlinux-vdso.so.1 (0x00007ffd)\n\tlibmnl.so.0 => /lib/x86_64-linux-gnu/libmnl.so.0 (0x00007f)\n\t/lib64/ld-linux-x86-64.so.2 (0x00007f)\n";

        assert_eq!(
            libraries_in_ldd_output(output),
            [
                "/lib/x86_64-linux-gnu/libmnl.so.0",
                "/lib64/ld-linux-x86-64.so.2"
            ]
        );
        assert!(libraries_in_ldd_output("\tnot a dynamic executable\n").is_empty());
    }
}
