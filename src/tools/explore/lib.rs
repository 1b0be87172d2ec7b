//! Searches for bugs of kubeadm: records good runs of a task, injects faults at each of its calls and phases, and
//! compares the results.
//!
//! `explore_command.rs` has the flags, and `search.rs` the search.
//! Everything that runs is an ordinary workflow, which `workflows.rs` writes and `judge.rs` reads
//! the events of. Most trials share a run of kubeadm: `grouping.rs` chooses them, and `shared_judge.rs` gives each its result.

mod baseline;
mod batch_runner;
mod call_alignment;
mod case_runner;
mod confirm;
mod error;
mod exit;
mod expectations;
mod explore_command;
mod explored_task;
mod fault_trials;
mod finding;
mod finding_files;
#[cfg(test)]
mod fixture;
mod folder;
mod grouping;
#[cfg(test)]
mod guide_tests;
mod images;
mod journal;
mod judge;
mod known_bugs;
mod on_pods;
mod options;
mod page;
mod point;
mod point_names;
mod progress;
#[cfg(test)]
mod recorded_tests;
mod schedule;
mod search;
mod series;
mod shared_failure;
mod shared_judge;
mod symptom;
mod task_log;
mod trial_group;
mod unretried_calls;
mod workflows;

pub use case_runner::CaseRunner;
pub use error::ExploreError;
pub use explored_task::Subject;
pub use folder::SearchFolder;
pub use images::ResolvedImages;
pub use options::{ConfirmationOrder, Method, OtherVersion, SearchOptions};
pub use progress::{ListedPoint, SearchResult};
pub use search::Search;

pub(crate) use case_runner::NoExecutor;
pub use exit::classify_explore_error;
pub use explore_command::{ExploreArgs, explore};
pub use folder::PAGE_FILE;
