//! Ledgers: a line for each round of a case, and statistics over many rounds.

pub mod comparison;
pub mod file;
mod skipped_lines;
pub mod statistics;
mod workflow_name;

pub use file::{LedgerEntry, LedgerSummary, merge_ledgers};
pub use workflow_name::short_name;
