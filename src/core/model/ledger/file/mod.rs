//! Ledger files: runs append a JSON line for each round of a case, and `joinder report --rounds` merges them into a
//! table.
//!
//! A ledger may come from other versions of joinder and may be merged by hand, so its lines are not trusted.

mod check_path;
mod parts;
mod planned_cases;
mod reader;
mod round;
mod table;
#[cfg(test)]
mod tests;
mod writer;

pub(crate) use check_path::CheckPath;
pub use planned_cases::{PlannedCase, PlannedCases};
pub use reader::{LedgerContents, read_ledgers};
pub use round::LedgerEntry;
pub use round::{Reason, RunPart};
pub use table::{LedgerSummary, merge_ledgers};
pub use writer::{LedgerSchedule, LedgerWriter};
