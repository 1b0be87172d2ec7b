//! Why a search cannot begin or go on.

use std::io;
use std::path::{Path, PathBuf};

#[derive(Debug, thiserror::Error)]
pub enum ExploreError {
    #[error("{file} has no task {task:?}{hint}")]
    UnknownTask {
        file: String,
        task: String,
        hint: String,
    },
    #[error("the task {task:?} cannot be explored: {reason}")]
    UnsuitableTask { task: String, reason: &'static str },
    #[error("the task {task:?} has run no kubeadm that calls etcd or the API server; see {}", report.display())]
    NoPoints { task: String, report: PathBuf },
    #[error("the task {task:?} has failed without any fault, on {cluster_count} clusters: {reason}\nsee {}\nto repeat it: {command}", report.display())]
    FailsWithoutFault {
        task: String,
        cluster_count: usize,
        reason: String,
        report: PathBuf,
        command: String,
    },
    #[error("{count} clusters in a row could not be set up; see {}", report.display())]
    RepeatedSetupFailure { count: usize, report: PathBuf },
    #[error("another `joinder explore` uses {}; wait for it, or name another directory with --artifacts", .0.display())]
    FolderInUse(PathBuf),
    #[error("{} has a search with another workflow, image or kubeadm; remove it, or name another directory with --artifacts", .0.display())]
    OtherSearch(PathBuf),
    #[error("{}:{line}: this is not a line that this joinder has written: {source}\ndelete that line, and the search repeats its work", path.display())]
    DamagedJournal {
        path: PathBuf,
        line: usize,
        source: serde_json::Error,
    },
    #[error("cannot use {}", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error("a generated workflow is not valid; please report this bug\n{0}")]
    InvalidWorkflow(String),
    /// The machine or an image does not allow a run.
    #[error(transparent)]
    Run(anyhow::Error),
}

impl ExploreError {
    /// For `map_err`.
    pub(super) fn file(path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        |source| Self::File { path, source }
    }
}
