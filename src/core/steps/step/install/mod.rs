//! `install`: hands the nodes to the user's own installer.

mod ansible_command_line;
mod ansible_guard;
mod handover;
mod install_step;
mod inventory;
mod ssh;

pub use install_step::Install;
