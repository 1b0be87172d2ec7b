//! Why a record cannot be used.

use std::io;
use std::path::PathBuf;

use thiserror::Error;

use crate::event::{EVENT_FORMAT, OLDEST_EVENT_FORMAT};

/// A record cannot be read, or what was asked for cannot be made from it.
#[derive(Debug, Error)]
pub enum RecordError {
    #[error(
        "cannot read {path}: {cause}; name the artifacts directory of a run (`joinder get runs` lists them)"
    )]
    Read { path: PathBuf, cause: io::Error },
    #[error(
        "{path} has format {format}, but this joinder reads formats {OLDEST_EVENT_FORMAT} to {EVENT_FORMAT}; use the version that wrote it{}",
        in_brackets(.written_by.as_deref())
    )]
    UnsupportedFormat {
        path: PathBuf,
        format: u32,
        written_by: Option<String>,
    },
    #[error("{path} contains no readable event: {reason}")]
    NoEvent {
        path: PathBuf,
        reason: NoEventReason,
    },
    #[error(
        "{path} contains no case that started, so there is nothing to show; any report page next to it is from another run"
    )]
    NoCase { path: PathBuf },
    #[error("{path} contains no failed case, so there is nothing to report")]
    NothingFailed { path: PathBuf },
    #[error(
        "{path} is incomplete: the run ended with exit code {exit_code}, but no failed case is recorded"
    )]
    FailureNotRecorded { path: PathBuf, exit_code: u8 },
    #[error("{path} contains no failed case, but is incomplete: {}", .warnings.join("; "))]
    IncompleteWithoutFailure {
        path: PathBuf,
        warnings: Vec<String>,
    },
    #[error(
        "{path} refers to the directory {folder:?}, which is not part of this run: the file was changed, or is not joinder's"
    )]
    FolderOutsideRun { path: PathBuf, folder: String },
    #[error("cannot write {path}: {cause}")]
    Write { path: PathBuf, cause: io::Error },
}

#[derive(Debug, Error)]
pub enum NoEventReason {
    #[error("{0}")]
    Damaged(DamagedLine),
    #[error("this version knows none of their kinds")]
    UnknownKinds,
    #[error("its only line is incomplete")]
    IncompleteLine,
    #[error("it is empty")]
    EmptyFile,
}

#[derive(Debug, Error)]
#[error("line {number}: {problem}")]
pub struct DamagedLine {
    pub(super) number: usize,
    pub(super) problem: String,
}

fn in_brackets(version: Option<&str>) -> String {
    match version {
        Some(version) => format!(" ({version})"),
        None => String::new(),
    }
}
