//! Publishes what the watch of a cluster finds.

use joinder_model::event::{Event, WatchNotice};
use joinder_model::state::Bus;

pub fn publish_notice(events: &Bus, notice: WatchNotice) {
    events.publish(Event::Watched { notice });
}

/// Reports that joinder does not see some or all of the cluster.
pub(super) fn publish_watch_failure(events: &Bus, reason: String) {
    events.warn(&reason);
    publish_notice(events, WatchNotice::Failed { reason });
}
