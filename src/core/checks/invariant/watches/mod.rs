//! Whether watchers get each event once and in order.

pub(super) mod complete_watches;
mod known_changes;
mod refusals;
#[cfg(test)]
mod tests;
mod watch_flaw;
mod watcher_check;

pub use watch_flaw::list_watch_bugs;
