//! Why a comparison could not go on.

use std::io;
use std::path::PathBuf;

use joinder_containers::image::ImageError;
use joinder_system::wait::WaitError;

#[derive(Debug, thiserror::Error)]
pub enum QualifyError {
    #[error(transparent)]
    Image(#[from] ImageError),
    #[error("{new} and {old} have the same contents; name another image or version")]
    SameContents { new: String, old: String },
    #[error("{image} has Kubernetes {actual}; write that in place of {expected}")]
    WrongVersion {
        image: String,
        actual: String,
        expected: String,
    },
    #[error(
        "the engine's image of {version}, {image}, is not that of the release; name it with --image or --against-image, or remove it from the engine"
    )]
    NotTheRelease { version: String, image: String },
    #[error("cannot create {}", path.display())]
    CreateFolder { path: PathBuf, source: io::Error },
    #[error("cannot open {}", path.display())]
    OpenFolder { path: PathBuf, source: io::Error },
    #[error(transparent)]
    ShareLock(nix::Error),
    #[error(transparent)]
    WaitForLock(#[from] WaitError),
    #[error(transparent)]
    ReadLedger(io::Error),
    #[error("cannot write {}", path.display())]
    WriteFile { path: PathBuf, source: io::Error },
    #[error("{0} tests gave no result on this machine")]
    NoResults(usize),
    #[error("cannot hand over a result")]
    Deliver(#[source] io::Error),
}
