//! `joinder qualify`: its flags, and the order of its work.

mod patch_release;
pub(crate) mod qualify_args;
pub(crate) mod qualify_command;
mod qualify_kubeadm;
mod qualify_versions;
