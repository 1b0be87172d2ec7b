//! Rules and messages of etcd and kubeadm, and the versions they apply to. Pure functions; no other code matches these texts.
//!
//! The messages that show the cause of a failure are in `src/core/diagnosis/causes/`.

pub mod denial;
pub mod etcd;
pub mod klog;
pub mod kubeadm;
pub mod kubeadm_args;
mod kubeadm_error;
pub mod kubeadm_phases;
pub mod timeout;
