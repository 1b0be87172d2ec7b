//! Watches a cluster that commands create, with joinder, kind or kinder. Nothing here removes a container, or makes a command wait.
//!
//! `watcher` finds the containers, `visitor` follows each node from its start to its end, and `cluster` is what the nodes share.

mod cluster;
mod notices;
mod outage;
mod visitor;
mod watcher;

pub use notices::publish_watch_failure;
pub use watcher::ClusterWatcher;
