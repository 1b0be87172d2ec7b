//! Reports that are made from recorded events: their verdicts and accounts. `tests/page` has the tests in a browser.

mod accounts;
#[path = "../common/files.rs"]
mod files;
mod recorded_runs;
