//! Reports that are made from recorded events: their verdicts, and the HTML page.

mod accounts;
#[path = "../common/files.rs"]
mod files;
mod measurements;
mod page;
mod recorded_runs;
