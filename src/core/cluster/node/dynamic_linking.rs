//! A dynamically linked joinder only starts in images with a C library that is as new as the one it was built with.

use thiserror::Error;

/// `cargo install --git` ignores `.cargo/config.toml`, and so does any build with `RUSTFLAGS`.
pub const IS_STATIC: bool = cfg!(target_feature = "crt-static");

/// Replaces a dynamically linked program. `URL` stands for the repository from which the user has installed it.
pub const STATIC_INSTALL_COMMAND: &str = "RUSTFLAGS=-Ctarget-feature=+crt-static cargo install --locked --force --target host-tuple --git URL";

/// joinder cannot run in an image.
#[derive(Clone, Debug, Error)]
#[error(
    "this joinder is linked dynamically, and cannot start in the image {image}: {reason}\n\
     hint: install a release, or build it statically: {STATIC_INSTALL_COMMAND}"
)]
pub struct LinkingError {
    image: String,
    reason: String,
}

/// Returns whether the error from starting a program means that glibc's dynamic loader is missing.
///
/// The kernel reports that as "No such file or directory". The loader uses the same words for a missing shared library,
/// but then the loader itself exists.
fn shows_missing_loader(error: &str) -> bool {
    error.to_lowercase().contains("no such file or directory")
        && !error.contains("shared libraries")
}

impl LinkingError {
    /// Explains why joinder's dynamically linked program did not start in an image, from the first line of the container's output.
    pub(super) fn from_output(image: &str, output: &str) -> Self {
        let reason = match output.lines().next() {
            Some(line) if shows_missing_loader(line) => "the image has no glibc",
            Some(line) => line,
            None => "it has failed without a message",
        };

        Self {
            image: image.to_owned(),
            reason: reason.to_owned(),
        }
    }
}
