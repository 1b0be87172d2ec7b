//! Runs a plan task by task: limits, stopping, judging, and what counts as a failure.

mod decision;
mod facts;
mod faults;
mod invariants;
mod judge;
mod plan;
mod replay;
mod run;
mod task;

pub use decision::CaseResult;
pub use plan::{Artifacts, Group, Language, Loaded, Plan, Request, Step, Task, Workflow};
pub(crate) use plan::{OtherLanguage, plans, plans_of_text};
pub use replay::Replay;
pub use run::{clean_up, run};
pub(crate) use task::cleanup;
