//! Output: lines and a live view for people, commands for CI systems, files for programs, and the summary at the end.
//! Only this module writes to the terminal.
//!
//! Each of `line`, `frame`, `summary`, `junit`, `github`, `gitlab`, `page` and `trace` turns the state into one format.

mod board;
mod compare;
mod differ;
mod failed_case;
mod files;
mod frame;
mod github;
mod gitlab;
mod issue;
mod json_lines;
mod jsonl;
mod junit;
mod kinder;
mod ledger;
mod line;
mod live;
mod logs;
mod markdown;
mod mode;
mod names;
mod page;
mod print;
mod qualify;
mod rebuild;
mod rounds;
mod screen;
#[cfg(test)]
mod script;
mod skipped_lines;
mod slow;
mod summary;
mod tone;
mod trace;
mod view;
mod workflow_name;

pub use board::{Board, Member, Row, Slot, Use};
pub use compare::compare;
pub use failed_case::{FailedCase, failed_cases};
pub use issue::issue;
pub use jsonl::Artifacts;
pub use kinder::KinderLines;
pub use ledger::{Entry as LedgerEntry, merge};
pub use line::plain_words as words;
pub use mode::{harmless, harmless_json, printable};
pub use qualify::{Candidate, Comparison, Finding, Side, Test};
pub use rebuild::{RebuildError, events, events_file, rebuild};
pub use screen::{Screen, reader_gone};
pub use summary::Written;
pub use tone::plain;
pub use view::Reporter;
