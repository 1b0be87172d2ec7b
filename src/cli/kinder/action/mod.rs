//! `joinder do ACTION`: flags, actions, and their output.

mod args;
mod command;
mod output;

pub(crate) use args::Do;
pub(crate) use command::run_action;
