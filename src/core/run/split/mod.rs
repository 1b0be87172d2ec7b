//! Divides the work of a command between machines, so that all are done at about the same time.

mod durations;
mod part;

pub use durations::Durations;
pub use part::{MAX_PARTS, Part};
