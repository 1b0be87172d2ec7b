//! The command line: parses the arguments, and calls a small command here or a tool in `src/tools`. Start at `dispatch.rs`.
//!
//! This crate and those below it exist for the binary `joinder` and its tests. They are not an API: any item may change in any
//! release. `ARCHITECTURE.md` says what is in each.

mod agent;
mod build_images;
mod clusters;
mod dispatch;
mod explain;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod grammar;
mod list_runs;
mod report;
mod run;
mod version;
mod workflows;

pub use dispatch::main;
