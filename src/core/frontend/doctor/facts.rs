//! What is known about the engine and its machine.

use joinder_containers::engine::docker::Endpoint;
use joinder_containers::engine::{EngineError, EngineInfo};
use joinder_containers::image::ImageError;
use joinder_containers::image::lookup::local_images::NodeImageChoice;

/// `None` means unknown.
#[derive(Clone, Debug, Default)]
pub(super) struct Facts {
    /// Number of nodes that the cluster will have.
    pub(super) nodes: u64,
    pub(super) engine: Option<EngineInfo>,
    /// Why the engine cannot be reached.
    pub(super) engine_error: Option<ErrorMessage>,
    /// The engine's address, and why it was chosen.
    pub(super) endpoint: Option<Endpoint>,
    /// The release of the kernel that joinder runs on.
    pub(super) local_kernel: Option<String>,
    /// Is joinder linked dynamically?
    pub(super) is_linked_dynamically: bool,
    /// The capabilities of the engine's process, as the kernel's bit set.
    pub(super) capabilities: Option<u64>,
    /// `fs.inotify.max_user_instances`.
    pub(super) inotify_limit: Option<u64>,
    /// How many of them the engine's user has, at least.
    pub(super) inotify_in_use: u64,
    /// `fs.inotify.max_user_watches`.
    pub(super) inotify_watches: Option<u64>,
    /// `fs.file-max` minus the open files.
    pub(super) files_left: Option<u64>,
    pub(super) joinder_file_limit: Option<u64>,
    /// The hard limit, which containers inherit.
    pub(super) engine_file_limit: Option<u64>,
    /// In bytes, where the engine stores its data.
    pub(super) free_disk: Option<u64>,
    /// In bytes.
    pub(super) available_memory: Option<u64>,
    pub(super) free_subnets: Option<usize>,
    /// The names of the proxy variables that are set.
    pub(super) proxy_variables: Vec<&'static str>,
    /// `NO_PROXY` or `no_proxy`.
    pub(super) no_proxy: String,
    /// Does `/dev/kmsg` exist?
    pub(super) has_kmsg: Option<bool>,
    /// The default node image, or why it is missing.
    pub(super) image: Option<Result<NodeImageChoice, ErrorMessage>>,
}

/// An error's message, apart from its hint at what to do.
#[derive(Clone, Debug, Default)]
pub(super) struct ErrorMessage {
    pub(super) text: String,
    pub(super) hint: Option<String>,
}

impl From<EngineError> for ErrorMessage {
    fn from(error: EngineError) -> Self {
        Self {
            text: error.without_hint(),
            hint: error.hint().map(str::to_owned),
        }
    }
}

impl From<ImageError> for ErrorMessage {
    fn from(error: ImageError) -> Self {
        Self {
            text: error.message_without_hint(),
            hint: error.hint(),
        }
    }
}
