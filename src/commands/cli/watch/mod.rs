//! `joinder watch`: a running cluster, live.

mod snapshot;
mod watcher;

pub(super) use watcher::{WatchArgs, watch};
