//! File operations whose errors name the path, and a thread for those that take long.

use std::path::Path;
use std::{fs, io};

use crate::image::error::{ImageError, PathContext};

pub(crate) fn read_text(path: &Path) -> Result<String, ImageError> {
    fs::read_to_string(path).path_context("read", path)
}

pub(crate) fn write_text(path: &Path, text: &str) -> Result<(), ImageError> {
    fs::write(path, text).path_context("write", path)
}

pub(crate) fn create_dirs(path: &Path) -> Result<(), ImageError> {
    fs::create_dir_all(path).path_context("create the directory", path)
}

/// The names of everything in a folder, in no particular order.
pub(crate) fn list_names(dir: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dir)? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    Ok(names)
}

pub(crate) fn has_extension(name: &str, extension: &str) -> bool {
    Path::new(name)
        .extension()
        .is_some_and(|actual| actual == extension)
}

/// Runs blocking work in a separate thread.
pub(crate) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ImageError> + Send + 'static,
) -> Result<T, ImageError> {
    tokio::task::spawn_blocking(work)
        .await
        .map_err(ImageError::Thread)?
}
