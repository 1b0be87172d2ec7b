//! `joinder watch`: a running cluster, live.

mod snapshot;
mod watcher;

pub(crate) use watcher::WatchArgs;
pub(crate) use watcher::watch;
