//! Reads `events.jsonl`, the record of a run.

mod failed_cases;
pub(crate) mod json_lines;
pub(crate) mod read;

pub use failed_cases::{FailedCase, failed_cases};
pub use read::{RebuildError, events, events_file};
