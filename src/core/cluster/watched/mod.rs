//! Watches a cluster that commands create, with joinder, kind or kinder. Nothing here removes a container, or makes a command wait.
//!
//! `job_clusters` knows which clusters are the job's, `watcher` finds their containers, `visitor` follows each node from its start to its
//! end, and `cluster` is what the nodes share.

mod cluster;
mod job_clusters;
mod log_follower;
mod notices;
mod outage;
mod visitor;
mod watcher;

pub use cluster::WatchSettings;
pub use log_follower::LogQuery;
pub use notices::publish_notice;
pub use watcher::ClusterWatcher;
