//! Output: lines and a live view for people, commands for CI systems, files for programs, and the summary at the end.
//! Only this module writes to the terminal.
//!
//! Each of `line`, `frame`, `summary`, `junit`, `github`, `gitlab`, `page` and `trace` turns the state into one format.

mod artifacts;
mod case_files;
mod ci;
mod compare;
mod html;
mod issue;
mod rebuild;
mod reporter;
mod task_logs;
mod task_names;
mod terminal;
mod trace;

pub use artifacts::Artifacts;
pub use compare::compare;
pub use issue::issue;
pub use rebuild::rebuild;
pub use reporter::Reporter;
pub use terminal::event_text::plain_words as words;
pub use terminal::kinder_lines::KinderLines;
pub use terminal::mode::{harmless, harmless_json, printable};
pub use terminal::summary::Written;
pub use terminal::watch_output::{Screen, reader_gone};
pub use terminal::watch_table::{Board, Member, Row, Slot, Use};
