//! This machine: its programs and files, and whether it can build images.

pub(super) mod apt;
pub(super) mod binaries;
pub(super) mod command;
mod elf;
pub(super) mod files;
pub(super) mod kubeadm;
mod platform;
pub(super) mod requirements;

pub use platform::{host_arch, is_executable_file};
