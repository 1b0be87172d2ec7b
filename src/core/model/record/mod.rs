//! Writes and reads `events.jsonl`, the record of a run.

mod error;
#[cfg(any(test, feature = "test-support"))]
pub mod fixture;
mod frequent_events;
pub mod json_lines;
mod read;
mod warnings;
mod write;

pub use error::RecordError;
pub use read::{
    RecordReader, events_file, find_run_of_case, read_events, read_events_with_secrets,
};
pub use warnings::{EndEvent, describe_damage};
pub use write::{FinishError, RecordWriter};

pub const EVENTS_FILE: &str = "events.jsonl";
