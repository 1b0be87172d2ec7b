//! `install`: hands the nodes to the user's own installer.

mod ansible_guard;
mod handover;
mod install_step;
mod kubeconfig;

pub use install_step::Install;
