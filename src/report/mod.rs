//! Output: lines and a live view for people, commands for CI systems, files for programs, and the summary at the end.
//! Only this module writes to the terminal.
//!
//! `terminal`, `ci`, `html`, `trace` and `issue` turn the state into their formats. `reporter` does so during a run, `rebuild` from a record.

mod artifacts;
mod case_files;
mod case_queries;
mod ci;
mod compare;
mod html;
mod issue;
mod kinder_format;
mod node_times;
mod periods;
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
pub use reporter::{Reporter, Written};
pub use terminal::cluster_snapshot::{Board, Member, Row, Slot, Use};
pub use terminal::event_text::words;
pub use terminal::kinder_lines::KinderLines;
pub use terminal::mode::{harmless, harmless_json, printable};
pub use terminal::watch_output::{Screen, reader_gone};
