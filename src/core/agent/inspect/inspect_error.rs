//! Why a part of an inspection failed.

use std::io;
use std::path::PathBuf;

use thiserror::Error;

use crate::etcd::EtcdError;
use crate::http_client::HttpError;
use joinder_model::event::NotCollected;

/// Why something could not be read or tried.
#[derive(Debug, Error)]
pub(crate) enum InspectError {
    #[error("cannot read {path}: {source}")]
    Read { path: PathBuf, source: io::Error },
    #[error("not valid YAML: {0}")]
    Yaml(#[from] serde_saphyr::Error),
    #[error("not valid JSON: {0}")]
    Json(#[from] serde_json::Error),
    #[error("not a valid certificate or key: {0}")]
    Pem(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error("{0} is missing")]
    Missing(String),
    #[error("{path} was answered with status {status}: {message}")]
    Status {
        path: String,
        status: u16,
        message: String,
    },
    #[error("{target} did not answer in time")]
    ProbeTimeout { target: String },
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error("cannot read etcd's process: {0}")]
    Process(#[from] procfs::ProcError),
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl InspectError {
    pub(super) fn invalid_pem(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Self::Pem(error.into())
    }

    pub(super) fn missing(description: impl Into<String>) -> Self {
        Self::Missing(description.into())
    }

    /// Returns a function for `map_err` that turns an I/O error into the error that `path` cannot be read.
    pub(super) fn reading(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Read {
            path: path.into(),
            source,
        }
    }
}

impl From<InspectError> for NotCollected {
    fn from(error: InspectError) -> Self {
        Self::from_error(error)
    }
}
