//! Copies programs into an image together with the shared libraries that they need.

use std::fs;
use std::path::Path;

use crate::image::error::{ImageError, PathContext};
use crate::image::host::files::create_dirs;

/// Extracts the paths of the libraries from the output of `ldd`, by taking the first absolute path in each line.
///
/// Lines that end with a colon are skipped, because they name the examined program. The kernel's virtual library is
/// skipped too, because it has no path.
pub(super) fn libraries_in_ldd_output(output: &str) -> Vec<&str> {
    output
        .lines()
        .filter(|line| !line.ends_with(':'))
        .filter_map(|line| line.split_whitespace().find(|word| word.starts_with('/')))
        .collect()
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
