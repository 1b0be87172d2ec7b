//! A kubeadm command that has failed, and what was collected about it.

use crate::event::failure::FailureFacts;
use joinder_system::clock::Stamp;

#[derive(Clone, Debug)]
pub struct KubeadmFailure {
    /// When the facts had been collected, which is before its task ends.
    pub time: Stamp,
    pub node: String,
    pub facts: Box<FailureFacts>,
}
