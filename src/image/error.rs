//! Errors about images.

use std::path::{Path, PathBuf};

use thiserror::Error;

use crate::engine::RuntimeError;
use crate::sys::wait::WaitError;

/// An error about images. Each says what was tried, on what, why it failed and, if known, what to do.
#[derive(Debug, Error)]
pub enum ImageError {
    /// An invalid version or name.
    #[error("{what} {given:?} cannot be used: {why}\nhint: write it like {like}")]
    Version {
        /// The subject of the version or name.
        what: &'static str,
        /// The given text.
        given: String,
        /// Why it is invalid.
        why: &'static str,
        /// A valid example.
        like: &'static str,
    },
    /// A file or a complete source that is not available.
    #[error("cannot get {what}: {why}")]
    Source {
        /// The name of the file or source.
        what: String,
        /// The reason.
        why: String,
    },
    /// An image that is not in the engine, and cannot be got.
    #[error("no {what} in the container engine{}\nhint: {hint}", .why.as_ref().map(|why| format!(", and {why}")).unwrap_or_default())]
    Missing {
        /// A description of the image.
        what: String,
        /// Why it cannot be pulled or derived, if that was tried.
        why: Option<String>,
        /// What to do.
        hint: String,
    },
    /// An image of which no nodes can be made.
    #[error("{why}\nhint: {hint}")]
    Unusable {
        /// What is wrong with it.
        why: String,
        /// What to do.
        hint: String,
    },
    /// A mistake in the list of published images.
    #[error(
        "{place}: {why}\nhint: each line of the file in JOINDER_IMAGES is a node image, as in mirror.example/kindest/node:v1.36.4, \
         or the repository of etcd's images, as in mirror.example/etcd"
    )]
    List {
        /// The file, with the line if there is one.
        place: String,
        /// What is wrong.
        why: String,
    },
    /// A command failed.
    #[error("cannot {op}: `{command}` ended with {status}{}{}", tail(.said), hint(.said))]
    Command {
        /// Its purpose, as a verb phrase.
        op: String,
        /// The command line.
        command: String,
        /// How it ended.
        status: String,
        /// The end of its output.
        said: String,
    },
    /// A file system error.
    #[error("cannot {op} {}: {source}{}", .path.display(), io_hint(.source))]
    Io {
        /// The action.
        op: &'static str,
        /// Its path.
        path: PathBuf,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// An engine error.
    #[error("cannot {op}: {source}{}", engine_hint(.source))]
    Engine {
        /// The action.
        op: &'static str,
        /// The cause.
        #[source]
        source: RuntimeError,
    },
    /// A wait that failed.
    #[error("cannot {op}: {source}")]
    Wait {
        /// The action.
        op: &'static str,
        /// The cause.
        #[source]
        source: WaitError,
    },
    /// A stop was requested. Finished stages stay in the cache.
    #[error("stopped during: {stage}")]
    Stopped {
        /// The stage that was being built.
        stage: String,
    },
    /// Anything else; contains the whole message.
    #[error("{0}")]
    Other(String),
    /// An error, and resources that could not be removed after it.
    #[error("{error}\nleft behind: {}", .left.join(", "))]
    Left {
        /// The original error.
        error: Box<ImageError>,
        /// The remaining resources.
        left: Vec<String>,
    },
}

impl ImageError {
    /// Whether it was a stop and not a failure.
    pub fn is_stop(&self) -> bool {
        match self {
            Self::Stopped { .. }
            | Self::Wait {
                source: WaitError::Stopped { .. },
                ..
            } => true,
            Self::Left { error, .. } => error.is_stop(),
            _ => false,
        }
    }
}

/// Says in a file system error what was done with which path.
pub(crate) trait OnPath<T> {
    /// `op` is a verb phrase.
    fn on(self, op: &'static str, path: &Path) -> Result<T, ImageError>;
}

impl<T> OnPath<T> for std::io::Result<T> {
    fn on(self, op: &'static str, path: &Path) -> Result<T, ImageError> {
        self.map_err(|source| ImageError::Io {
            op,
            path: path.to_owned(),
            source,
        })
    }
}

/// Says in an engine error what it was needed for.
pub(crate) trait Doing<T> {
    /// `op` is a verb phrase.
    fn doing(self, op: &'static str) -> Result<T, ImageError>;
}

impl<T> Doing<T> for Result<T, RuntimeError> {
    fn doing(self, op: &'static str) -> Result<T, ImageError> {
        self.map_err(|source| ImageError::Engine { op, source })
    }
}

fn tail(said: &str) -> String {
    if said.is_empty() {
        String::new()
    } else {
        format!(":\n  {}", said.replace('\n', "\n  "))
    }
}

const NO_SPACE: &str = "\nhint: the disk is full: free some space, or name a cache folder on another disk in XDG_CACHE_HOME (Go's own cache: GOCACHE)";

/// Advice by what a program said.
const HINTS: [(&[&str], &str); 7] = [
    (
        &[
            "no space left on device",
            "No space left on device",
            "You don't have enough free space",
        ],
        NO_SPACE,
    ),
    (
        &["GOTOOLCHAIN=local", "toolchain not available"],
        "\nhint: this version needs a newer Go",
    ),
    (
        &[
            "Unable to find a suitable mirror",
            "Couldn't download",
            "Failed getting release file",
            "Invalid Release file",
        ],
        "\nhint: is the Debian mirror of this machine's apt sources reachable, and does it serve that release?",
    ),
    (
        &["unshare failed", "cannot change root directory"],
        "\nhint: it needs mount and process namespaces of its own (CAP_SYS_ADMIN): run it on the machine itself, or in a privileged container",
    ),
    (
        &["No such script"],
        "\nhint: this debootstrap does not know the release: install a newer one",
    ),
    (
        &[
            "dial tcp",
            "no such host",
            "i/o timeout",
            "connection refused",
        ],
        "\nhint: the Go module proxy could not be reached: see `go env GOPROXY`",
    ),
    (
        &["signal: killed", "out of memory", "cannot allocate memory"],
        "\nhint: out of memory: linking Kubernetes needs about 3 GB",
    ),
];

fn hint(said: &str) -> &'static str {
    HINTS
        .iter()
        .find(|(words, _)| words.iter().any(|word| said.contains(word)))
        .map_or("", |(_, hint)| hint)
}

fn engine_hint(source: &RuntimeError) -> &'static str {
    if source.said.contains("no space left on device") {
        "\nhint: the engine's disk is full: free some space there (`docker system df` shows what uses it)"
    } else {
        ""
    }
}

fn io_hint(source: &std::io::Error) -> &'static str {
    use std::io::ErrorKind::{PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull};
    let kind = source.kind();
    if [StorageFull, QuotaExceeded].contains(&kind) {
        NO_SPACE
    } else if [PermissionDenied, ReadOnlyFilesystem].contains(&kind) {
        "\nhint: run as root, or name a cache folder of your own in XDG_CACHE_HOME"
    } else {
        ""
    }
}
