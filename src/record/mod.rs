//! Writes and reads `events.jsonl`, the record of a run.

mod error;
mod failed_cases;
#[cfg(test)]
pub(crate) mod fixture;
pub(crate) mod json_lines;
mod read;
mod warnings;
mod write;

pub(crate) use error::RecordError;
pub(crate) use failed_cases::{FailedCase, FailedCases, read_failed_cases};
pub(crate) use read::{events_file, read_events};
pub(crate) use warnings::{EndEvent, describe_damage};
pub(crate) use write::{FinishError, RecordWriter};

pub(crate) const EVENTS_FILE: &str = "events.jsonl";
