//! Errors about images.

use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;
use tokio::task::JoinError;

use super::release::error::ReleaseError;
use crate::engine::EngineError;
use joinder_system::stop::Stop;
use joinder_system::wait::WaitError;

const INVALID_LIST_HINT: &str = "each line of the file in JOINDER_IMAGES is a node image, as in mirror.example/kindest/node:v1.36.4, \
                                 or the repository of etcd's images, as in mirror.example/etcd";

/// An error about images. Each says what was tried, on what, why it failed and, if known, what to do.
///
/// An `action` is a verb phrase that follows "cannot".
#[derive(Debug, Error)]
pub enum ImageError {
    #[error("{subject} {given:?} cannot be used: {reason}\nhint: {}", spelling_hint(.example))]
    InvalidVersionOrName {
        subject: &'static str,
        given: String,
        reason: &'static str,
        example: &'static str,
    },

    /// The `reason` is usually the registry's answer.
    #[error("cannot get {image}: {reason}")]
    Pull { image: String, reason: String },

    /// The `subject` is a file of a release, or the source of all of them.
    #[error("cannot get {subject}: {source}")]
    Release {
        subject: String,
        source: Box<ReleaseError>,
    },

    #[error("no {description} in the container engine{}\nhint: {hint}", and_reason(.reason.as_deref()))]
    Missing {
        description: String,
        /// Why it cannot be pulled or derived, if that was tried.
        reason: Option<String>,
        hint: String,
    },

    /// An image of which no nodes can be made.
    #[error("{reason}\nhint: {hint}")]
    Unusable { reason: String, hint: String },

    /// A mistake in the list of published images.
    #[error("{location}: {reason}\nhint: {}", INVALID_LIST_HINT)]
    InvalidList {
        /// The file, with the line if there is one.
        location: String,
        reason: String,
    },

    #[error("cannot build images on this machine:\n  - {}", .problems.join("\n  - "))]
    UnmetRequirements { problems: Vec<String> },

    /// A user's folder with binaries of Kubernetes or etcd.
    #[error("{} cannot be a source of {product}:\n  - {}", .folder.display(), .problems.join("\n  - "))]
    InvalidBinaries {
        folder: PathBuf,
        product: &'static str,
        problems: Vec<String>,
    },

    #[error("{} is not the source of Cluster API: it has no manager and no config/crd", .folder.display())]
    NotClusterApi { folder: PathBuf },

    #[error(
        "cannot ask apt for etcd-server: apt-cache: {0}; --source debian needs a Debian machine"
    )]
    AptUnavailable(#[source] io::Error),

    #[error(
        "cannot ask apt for etcd-server: no version is available: {output:?}; try apt-get update"
    )]
    NoAptCandidate { output: String },

    #[error(
        "cannot download a Go module: `go mod download -json {query}` said {output:?}: {source}"
    )]
    InvalidGoOutput {
        query: String,
        output: String,
        source: serde_json::Error,
    },

    #[error("{module} {version} is not available as a Go module: {reason}\nhint: {}", available_versions_hint(.available))]
    UnknownModuleVersion {
        module: &'static str,
        version: String,
        reason: String,
        available: Vec<String>,
    },

    #[error(
        "cannot read `kubeadm config images list`: it names no image for {component}; it said {output:?}"
    )]
    IncompleteImageList {
        component: &'static str,
        output: String,
    },

    #[error("cannot {action}: it ended with exit code {code}")]
    ContainerFailed { action: &'static str, code: i64 },

    #[error("cannot {action}: `{command}` ended with {status}{}{}", indented_output(.output), hint_line(hint_for_output(.output)))]
    Command {
        action: String,
        command: String,
        status: String,
        /// The last lines of what the program has written.
        output: String,
    },

    #[error("cannot {action} {}: {source}{}", .path.display(), hint_line(hint_for_io(.source)))]
    Io {
        action: &'static str,
        path: PathBuf,
        source: io::Error,
    },

    #[error("cannot {action}: {source}{}", hint_line(hint_for_engine(.source)))]
    Engine {
        action: &'static str,
        source: EngineError,
    },

    #[error("cannot {action}: {source}")]
    Wait {
        action: &'static str,
        source: WaitError,
    },

    #[error("a part of the build was given up: {0}")]
    Thread(#[source] JoinError),

    /// A stop was requested. Finished stages stay in the cache.
    #[error("stopped during: {stage}")]
    Stopped { stage: String },

    /// An error, and resources that could not be removed after it.
    #[error("{error}\nleft behind: {}", .leftovers.join(", "))]
    WithLeftovers {
        error: Box<ImageError>,
        leftovers: Vec<String>,
    },
}

impl ImageError {
    pub(super) fn stopped(stage: impl Into<String>) -> Self {
        Self::Stopped {
            stage: stage.into(),
        }
    }

    pub(super) fn release(subject: &(impl ToString + ?Sized), source: ReleaseError) -> Self {
        Self::Release {
            subject: subject.to_string(),
            source: Box::new(source),
        }
    }

    /// Adds to the error a list of the containers, images and folders that could not be cleaned up. Returns the error
    /// unchanged if `leftovers` is empty.
    pub(super) fn with_leftovers(self, leftovers: &[String]) -> Self {
        if leftovers.is_empty() {
            return self;
        }
        Self::WithLeftovers {
            error: Box::new(self),
            leftovers: leftovers.to_vec(),
        }
    }

    /// The advice with which the error's message ends, after `hint:`. `None` if the message does not end with advice.
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::Missing { hint, .. } | Self::Unusable { hint, .. } => Some(hint.clone()),
            Self::InvalidVersionOrName { example, .. } => Some(spelling_hint(example)),
            Self::InvalidList { .. } => Some(INVALID_LIST_HINT.to_owned()),
            Self::UnknownModuleVersion { available, .. } => {
                Some(available_versions_hint(available))
            }
            Self::Command { output, .. } => hint_for_output(output).map(str::to_owned),
            Self::Io { source, .. } => hint_for_io(source).map(str::to_owned),
            Self::Engine { source, .. } => {
                hint_for_engine(source).or(source.hint()).map(str::to_owned)
            }
            _ => None,
        }
    }

    /// The error's message without its [`Self::hint`], for callers that show the two in different places.
    pub fn message_without_hint(&self) -> String {
        let message = self.to_string();
        let hint_suffix = hint_line(self.hint().as_deref());
        message
            .strip_suffix(&hint_suffix)
            .unwrap_or(&message)
            .to_owned()
    }

    /// Whether the work ended because a stop was requested, and not because something failed.
    pub fn is_stop(&self) -> bool {
        match self {
            Self::Stopped { .. } => true,
            Self::Wait { source, .. } => matches!(source, WaitError::Stopped { .. }),
            Self::WithLeftovers { error, .. } => error.is_stop(),
            _ => false,
        }
    }
}

/// Fails with [`ImageError::Stopped`] if a stop was requested. `next_stage` names the work that then does not begin.
pub(super) fn check_not_stopped(stop: &Stop, next_stage: &str) -> Result<(), ImageError> {
    if stop.soft.is_cancelled() {
        return Err(ImageError::stopped(next_stage));
    }
    Ok(())
}

/// Says in a file system error what was done with which path.
pub(super) trait PathContext<T> {
    fn path_context(self, action: &'static str, path: &Path) -> Result<T, ImageError>;
}

impl<T> PathContext<T> for io::Result<T> {
    fn path_context(self, action: &'static str, path: &Path) -> Result<T, ImageError> {
        self.map_err(|source| ImageError::Io {
            action,
            path: path.to_owned(),
            source,
        })
    }
}

/// Says in an engine error what the call was needed for.
pub(super) trait EngineContext<T> {
    fn engine_context(self, action: &'static str) -> Result<T, ImageError>;
}

impl<T> EngineContext<T> for Result<T, EngineError> {
    fn engine_context(self, action: &'static str) -> Result<T, ImageError> {
        self.map_err(|source| ImageError::Engine { action, source })
    }
}

fn and_reason(reason: Option<&str>) -> String {
    match reason {
        Some(reason) => format!(", and {reason}"),
        None => String::new(),
    }
}

fn indented_output(output: &str) -> String {
    if output.is_empty() {
        return String::new();
    }
    format!(":\n  {}", output.replace('\n', "\n  "))
}

const DISK_FULL_HINT: &str = "the disk is full: free some space, or name a cache directory on another disk in XDG_CACHE_HOME (Go's own cache: GOCACHE)";

/// Advice for a failed program whose output has one of the phrases.
struct OutputHint {
    phrases: &'static [&'static str],
    hint: &'static str,
}

const OUTPUT_HINTS: [OutputHint; 7] = [
    OutputHint {
        phrases: &[
            "no space left on device",
            "No space left on device",
            "You don't have enough free space",
        ],
        hint: DISK_FULL_HINT,
    },
    OutputHint {
        phrases: &["GOTOOLCHAIN=local", "toolchain not available"],
        hint: "this version needs a newer Go",
    },
    OutputHint {
        phrases: &[
            "Unable to find a suitable mirror",
            "Couldn't download",
            "Failed getting release file",
            "Invalid Release file",
        ],
        hint: "is the Debian mirror reachable, and does it serve that release? `joinder build node-image --mirror` selects another",
    },
    OutputHint {
        phrases: &["unshare failed", "cannot change root directory"],
        hint: "it needs mount and process namespaces of its own (CAP_SYS_ADMIN): run it on the machine itself, or in a privileged container",
    },
    OutputHint {
        phrases: &["No such script"],
        hint: "this debootstrap does not know the release: install a newer one",
    },
    OutputHint {
        phrases: &[
            "dial tcp",
            "no such host",
            "i/o timeout",
            "connection refused",
        ],
        hint: "the Go module proxy could not be reached: see `go env GOPROXY`",
    },
    OutputHint {
        phrases: &["signal: killed", "out of memory", "cannot allocate memory"],
        hint: "out of memory: linking Kubernetes needs about 3 GB",
    },
];

/// Advice for a failed program, if its output shows a known cause.
fn hint_for_output(output: &str) -> Option<&'static str> {
    for OutputHint { phrases, hint } in OUTPUT_HINTS {
        if phrases.iter().any(|phrase| output.contains(phrase)) {
            return Some(hint);
        }
    }
    None
}

fn hint_for_engine(error: &EngineError) -> Option<&'static str> {
    if error.message.contains("no space left on device") {
        Some(
            "the engine's disk is full: free some space there (`docker system df` shows what uses it)",
        )
    } else {
        None
    }
}

fn hint_for_io(error: &io::Error) -> Option<&'static str> {
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Some(DISK_FULL_HINT),
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
            Some("run as root, or name a cache directory of your own in XDG_CACHE_HOME")
        }
        _ => None,
    }
}

fn spelling_hint(example: &str) -> String {
    format!("write it like {example}")
}

fn available_versions_hint(versions: &[String]) -> String {
    format!("available versions are {}", versions.join(", "))
}

/// The line that a hint adds to the end of a message; empty without a hint.
fn hint_line(hint: Option<&str>) -> String {
    match hint {
        Some(hint) => format!("\nhint: {hint}"),
        None => String::new(),
    }
}
