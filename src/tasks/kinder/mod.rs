//! kinder's workflows, actions and rules. Only the command line uses this module.
//!
//! kinder's files have their own reader and runner; events, logs and JUnit are shared. What YAML 1.1 and Go templates produce
//! is compared with tables that Go's own libraries wrote (`tests/data/kinder`).

pub mod action;
mod language;
mod migrate;

pub use crate::step::go_duration::parse_go_duration;
pub use language::{plan_workflow_file, plan_workflow_text};
pub use migrate::{Migration, migrate_workflow};
