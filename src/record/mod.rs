//! Writes and reads `events.jsonl`, the record of a run.

mod error;
mod failed_cases;
#[cfg(test)]
pub(crate) mod fixture;
pub(crate) mod json_lines;
mod read;
mod warnings;
mod write;

pub use error::RebuildError;
pub use failed_cases::{FailedCase, failed_cases};
pub use read::{events, events_file};
pub(crate) use write::{FinishError, RecordWriter};

pub(crate) const EVENTS_FILE: &str = "events.jsonl";
