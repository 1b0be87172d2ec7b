//! What joinder has seen of a cluster that commands create, and what it has missed.

use crate::event::upstream::kubeadm_args::KubeadmArgs;
use crate::event::{ClusterWatch, WatchNotice};
use joinder_system::clock::Stamp;

#[derive(Clone, Debug)]
pub struct WatchRecord {
    pub plan: ClusterWatch,
    /// When joinder attached to the first node.
    pub since: Option<Stamp>,
    /// Empty if it is unknown.
    pub kubernetes: String,
    pub has_external_etcd: bool,
    /// The nodes that a kubeadm has changed without being recorded, each once.
    pub nodes_with_unrecorded_kubeadm: Vec<String>,
    /// The first of them on which that may have been a join.
    pub node_with_unrecorded_join: Option<String>,
    /// Why the first part of the cluster that is not watched is missing.
    pub failure: Option<String>,
}

impl WatchRecord {
    pub fn new(plan: ClusterWatch) -> Self {
        Self {
            plan,
            since: None,
            kubernetes: String::new(),
            has_external_etcd: false,
            nodes_with_unrecorded_kubeadm: Vec::new(),
            node_with_unrecorded_join: None,
            failure: None,
        }
    }

    pub fn apply(&mut self, notice: &WatchNotice, time: Stamp) {
        match notice {
            WatchNotice::Attached { kubernetes, .. } => {
                self.since.get_or_insert(time);
                self.kubernetes.clone_from(kubernetes);
                self.has_external_etcd = false;
            }
            WatchNotice::ExternalEtcd => self.has_external_etcd = true,
            WatchNotice::UnrecordedKubeadm { node, argv } => {
                if !self.nodes_with_unrecorded_kubeadm.contains(node) {
                    self.nodes_with_unrecorded_kubeadm.push(node.clone());
                }
                if KubeadmArgs::parse(argv).may_be_join() {
                    self.node_with_unrecorded_join.get_or_insert(node.clone());
                }
            }
            WatchNotice::Failed { reason } => {
                self.failure.get_or_insert(reason.clone());
            }
            WatchNotice::WritesReadBack { .. } => {}
        }
    }

    /// Why joinder has not seen all nodes of the cluster.
    pub fn describe_missing_nodes(&self) -> Option<String> {
        let has_found_none = self.since.is_none();
        self.failure.clone().or_else(|| {
            has_found_none.then(|| {
                format!(
                    "no new node of a cluster named {:?} has appeared; if it has another name, pass that with --name",
                    self.plan.cluster
                )
            })
        })
    }
}
