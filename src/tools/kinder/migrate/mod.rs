//! Writes a workflow of version 1 in version 2.
//!
//! The file keeps its text and comments where both versions read them alike, its imports are inlined, and kinder's commands become
//! joinder's steps. The result is planned, and must mean what the file means.

mod commands_to_steps;
mod comments;
mod convert;
mod equivalence;
mod fields;
mod kinder_call;
mod migrate_command;
mod quote;
mod source_file;
mod values;
mod writer;

pub use convert::migrate_workflow;
pub use migrate_command::{MigrateArgs, migrate};
