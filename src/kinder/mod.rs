//! kinder's workflows, actions and rules. Only the command line uses this module.

pub mod action;
mod language;
mod migrate;
mod run;

pub use language::{go_duration, plans, plans_of_text};
pub use migrate::{Migration, migrate};
pub use run::run_v1;
