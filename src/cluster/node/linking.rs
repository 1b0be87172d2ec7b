//! A dynamically linked joinder only starts in images with a C library that is as new as the one it was built with.

use thiserror::Error;

/// `cargo install --git` ignores `.cargo/config.toml`, and so does any build with `RUSTFLAGS`.
pub const IS_STATIC: bool = cfg!(target_feature = "crt-static");

/// Replaces a dynamically linked program.
pub const STATIC_INSTALL_COMMAND: &str = concat!(
    "RUSTFLAGS=-Ctarget-feature=+crt-static cargo install --locked --force --target host-tuple --git ",
    env!("CARGO_PKG_REPOSITORY")
);

/// What the engine reports if a program's loader is missing.
const NO_LOADER: &str = "no such file or directory";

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

impl LinkingError {
    /// Explains why joinder did not start in an image, from the container's output.
    ///
    /// "No such file or directory" means that glibc's dynamic loader is missing, unless it is the loader itself that says so about a shared
    /// library.
    pub(super) fn from_output(image: &str, output: &str) -> Self {
        let first_line = output
            .lines()
            .next()
            .unwrap_or("it has failed without a message");
        let is_loader_missing = first_line.to_lowercase().contains(NO_LOADER)
            && !first_line.contains("shared libraries");
        let reason = if is_loader_missing {
            "the image has no glibc"
        } else {
            first_line
        };

        Self {
            image: image.to_owned(),
            reason: reason.to_owned(),
        }
    }
}
