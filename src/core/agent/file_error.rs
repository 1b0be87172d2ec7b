//! Errors of the file system that name their file.

use std::path::{Path, PathBuf};
use std::{fs, io};

use thiserror::Error;

#[derive(Debug, Error)]
#[error("{path}: {source}")]
pub(super) struct FileError {
    path: PathBuf,
    source: io::Error,
}

impl FileError {
    pub(super) fn new(path: impl Into<PathBuf>, source: io::Error) -> Self {
        Self {
            path: path.into(),
            source,
        }
    }
}

pub(super) fn read_file(path: impl AsRef<Path>) -> Result<Vec<u8>, FileError> {
    fs::read(&path).map_err(|source| FileError::new(path.as_ref(), source))
}
