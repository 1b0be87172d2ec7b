//! The programs in a node that `logs` and `resources` are about.

use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Component {
    /// All processes in the node.
    Node,
    Etcd,
    KubeApiserver,
    Kubelet,
    Kubeadm,
}

impl Component {
    /// Its name in workflows and in events.
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Etcd => "etcd",
            Self::KubeApiserver => "kube-apiserver",
            Self::Kubelet => "kubelet",
            Self::Kubeadm => "kubeadm",
        }
    }

    pub(super) fn is_part_of_kubernetes(self) -> bool {
        matches!(self, Self::KubeApiserver | Self::Kubelet | Self::Kubeadm)
    }
}

impl fmt::Display for Component {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
