//! Rules and messages of etcd and kubeadm, and the versions they apply to. Pure functions; no other code matches these texts.

pub mod etcd;
pub mod kubeadm;
mod kubeadm_error;
