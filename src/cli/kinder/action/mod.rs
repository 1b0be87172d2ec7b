//! `joinder do ACTION`: flags, actions, and their output.

mod command;
mod output;

pub(crate) use command::{Do, act};
