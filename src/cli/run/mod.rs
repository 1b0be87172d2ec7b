//! `joinder run` and `test workflow`. Start at `run_command.rs`.

pub(crate) mod ignored_flags;
pub(crate) mod ledger_schedule;
pub(crate) mod list_cases;
pub(crate) mod rerun;
pub(crate) mod run_args;
pub(crate) mod run_command;
pub(crate) mod test_workflow;
pub(crate) mod wrapped_command;
