//! Parses the command line, and prints its help. `commands.rs` lists the commands.

pub(crate) mod commands;
pub(crate) mod flag_groups;
pub(crate) mod help;
pub(crate) mod parse;
pub(crate) mod pflag;
pub(crate) mod version_labels;
