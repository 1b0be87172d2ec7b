//! kinder's workflows, actions and rules. Only the command line uses this module.

pub mod action;
mod language;
mod migrate;

pub use language::{go_duration, plans, plans_of_text};
pub use migrate::{Migration, migrate};
