//! `joinder doctor`: gathers facts, checks them, and prints the result.

mod checks;
mod gather;
mod preflight;
mod verb;

pub(super) use preflight::{inotify_warning, preflight};
pub(super) use verb::doctor;
