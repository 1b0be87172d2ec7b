//! Watches a cluster that commands create, with joinder, kind or kinder. Nothing here removes a container, or makes a command wait.
//!
//! `watcher` finds the containers, `visitor` follows each node from its start to its end, and `cluster` is what the nodes share.

mod cluster;
mod visitor;
mod watcher;

pub use watcher::ClusterWatcher;

use joinder_model::event::{Event, WatchNotice};
use joinder_model::state::Bus;

fn publish_notice(events: &Bus, notice: WatchNotice) {
    events.publish(Event::Watched { notice });
}

/// Reports that joinder does not see some or all of the cluster.
pub fn publish_watch_failure(events: &Bus, reason: String) {
    events.warn(&reason);
    publish_notice(events, WatchNotice::Failed { reason });
}
