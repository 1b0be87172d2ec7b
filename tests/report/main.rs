//! Reports that are made from recorded events: their verdicts, and the HTML page.

mod page;
mod recorded_runs;
