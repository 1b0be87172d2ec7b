//! `install`: hands the nodes to the user's own installer.

mod handover;
mod install_step;

pub use install_step::Install;
