//! Why the files of a release cannot be got.

use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;
use tokio::task::JoinError;

use super::http::HttpError;
use crate::image::checksum::ChecksumError;
use joinder_system::wait::WaitError;

/// The texts follow "cannot get SUBJECT: ", so "it" is the file or the source that was asked for.
#[derive(Debug, Error)]
pub enum ReleaseError {
    #[error("{0:?} is not a label: write it like ci/latest-1.36, release/stable-1.36 or v1.36.3")]
    NotALabel(String),
    #[error("cannot read label {label} in {}: {source}", .path.display())]
    UnreadableLabel {
        label: String,
        path: PathBuf,
        source: io::Error,
    },
    #[error("label {label} is {excerpt:?}, which is not a version")]
    LabelWithoutVersion { label: String, excerpt: String },
    #[error("it names {version}")]
    LabelOfOtherMinor { version: String },

    #[error(
        "{0}; it is also not a version (v1.36.3), a label (ci/latest), a URL or an image (image:NAME)"
    )]
    UnknownSource(#[source] io::Error),
    #[error("it is one file; a directory is needed")]
    NotAFolder,
    #[error(transparent)]
    UnreadableFolder(io::Error),
    #[error("there is no *.tar in it")]
    NoArchives,
    #[error("it has no {}", .0.join(", "))]
    MissingFiles(Vec<String>),

    #[error("it has no version")]
    NoVersion,
    #[error("its file version contains {0:?}, which is not a version")]
    InvalidVersionFile(String),
    #[error("its binaries are of {version}")]
    ProgramsOfOtherVersion { version: String },

    #[error("it is an image, which needs a container engine")]
    ImageWithoutEngine,
    #[error("files in an image have no location of their own")]
    InsideImage,

    #[error("the directory {} does not exist; create it first", .0.display())]
    MissingDestination(PathBuf),
    #[error("{}: {source}", .path.display())]
    File { path: PathBuf, source: io::Error },

    /// A label or a version file. The hint may be empty.
    #[error("{source}{hint}")]
    TextDownload { source: WaitError, hint: String },
    /// The hint may be empty.
    #[error("{source}{hint}")]
    FileDownload { source: HttpError, hint: String },
    #[error(transparent)]
    Checksum(#[from] ChecksumError),
    #[error(transparent)]
    Thread(#[from] JoinError),
}

/// For `map_err`: adds the path to a file system error.
pub(super) fn file_error(path: &Path) -> impl FnOnce(io::Error) -> ReleaseError {
    move |source| ReleaseError::File {
        path: path.to_owned(),
        source,
    }
}
