//! The processes that a fault can name.

use joinder_containers::image::CONTROL_PLANE_MANAGER;
use joinder_model::event::Harm;
use joinder_model::workflow::Selector;
use joinder_system::string_enum;

string_enum! {
    /// What can be killed, paused and restarted.
    Component {
        /// The whole node.
        Node = "node",
        /// kubeadm, while it runs.
        Kubeadm = "kubeadm",
        /// The kubelet.
        Kubelet = "kubelet",
        /// etcd.
        Etcd = "etcd",
        /// kube-apiserver.
        KubeApiserver = "kube-apiserver",
        /// kube-controller-manager.
        KubeControllerManager = "kube-controller-manager",
        /// kube-scheduler.
        KubeScheduler = "kube-scheduler",
        /// Cluster API's controller of the `KubeadmControlPlane`. It runs in the management cluster, so it takes no `nodes`.
        CapiControlPlaneManager = "capi-control-plane-manager",
    }
}

impl Component {
    pub(super) fn is_only_on_control_planes(self) -> bool {
        !matches!(self, Self::Node | Self::Kubeadm | Self::Kubelet)
    }

    pub(super) fn is_in_management_cluster(self) -> bool {
        self == Self::CapiControlPlaneManager
    }

    /// What it does to a node if this is killed, paused or restarted. The kubelet kills a process that stays paused.
    pub(super) fn harm_of_stop(self) -> &'static [Harm] {
        match self {
            Self::Node | Self::Etcd => &Harm::OF_STOP,
            Self::KubeApiserver => &[Harm::ApiOutage],
            Self::Kubelet => &[Harm::Disruption],
            Self::Kubeadm
            | Self::KubeControllerManager
            | Self::KubeScheduler
            | Self::CapiControlPlaneManager => &[],
        }
    }

    /// `etcd on cp2`; for a whole node only `cp2`.
    pub(super) fn describe_on(self, nodes: &Selector) -> String {
        match self {
            Self::Node => nodes.to_string(),
            Self::CapiControlPlaneManager => self.as_str().to_owned(),
            _ => format!("{} on {nodes}", self.as_str()),
        }
    }

    pub(super) fn process_name(self) -> &'static str {
        match self {
            Self::CapiControlPlaneManager => CONTROL_PLANE_MANAGER,
            _ => self.as_str(),
        }
    }
}
