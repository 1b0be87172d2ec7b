//! `joinder doctor`: gathers facts, checks them, and prints the result.

mod checks;
mod command;
mod facts;
mod gather;
mod preflight;

pub(super) use command::doctor;
pub(super) use preflight::{inotify_warning, preflight};
