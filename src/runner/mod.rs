//! Runs a plan task by task: limits, stopping, judging, and what counts as a failure.

mod case;
mod decision;
mod facts;
mod faults;
mod invariants;
mod judge;
mod kinder_case;
mod replay;
mod task;

pub use case::{clean_up, run};
pub use decision::CaseResult;
pub use replay::Replay;
pub(crate) use task::cleanup;

pub use kinder_case::run_v1;
