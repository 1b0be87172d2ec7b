//! kinder's workflows, actions and rules. Only the command line uses this module.

pub mod action;
mod language;
mod migrate;

pub use language::{DurationError, parse_go_duration, plan_workflow_file, plan_workflow_text};
pub use migrate::{Migration, migrate_workflow};
