//! What a watcher needs of etcd, or of an API server.

use std::convert::Infallible;
use std::fmt::Display;

use joinder_model::event::WatchStep;

pub(super) trait WatchSource: Sync {
    /// Returns the revision of a consistent read.
    fn list(&self) -> impl Future<Output = Result<u64, WatchEnd>> + Send;

    /// Passes on what comes after `position`, until the watch ends.
    fn watch(
        &self,
        position: u64,
        on_step: &(impl Fn(WatchStep) + Sync),
    ) -> impl Future<Output = Result<Infallible, WatchEnd>> + Send;
}

/// Why a watch has ended, or could not begin.
pub(super) enum WatchEnd {
    Expired,
    Forbidden,
    Closed(String),
}

impl WatchEnd {
    pub(super) fn closed(reason: impl Display) -> Self {
        Self::Closed(reason.to_string())
    }
}
