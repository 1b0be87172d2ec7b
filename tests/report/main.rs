//! Reports that are made from recorded events: their verdicts, and the HTML page.

mod measurements;
mod page;
mod recorded_runs;
