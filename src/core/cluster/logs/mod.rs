//! Saves the logs of a cluster's nodes, and reads them again.

pub(crate) mod export_logs;
pub(crate) mod saved_logs;
pub(crate) mod warning_events;
