//! What joinder has seen of the clusters that commands create, and what it has missed.

use crate::event::upstream::kubeadm_args::KubeadmArgs;
use crate::event::{ClusterWatch, JobKind, WatchNotice};
use joinder_system::clock::Stamp;

#[derive(Clone, Debug)]
pub struct WatchRecord {
    pub plan: ClusterWatch,
    /// In the order in which they were watched.
    pub clusters: Vec<Attachment>,
    /// The clusters that were not watched, because another one was.
    pub overlapping_clusters: Vec<String>,
    /// The clusters that were not watched, because they may be another job's. The newest is the last.
    pub skipped_clusters: Vec<String>,
    /// Whether the job may have created a cluster without joinder's knowledge.
    pub may_have_missed_cluster: bool,
    /// Of the last cluster. Empty if it is unknown.
    pub kubernetes: String,
    pub has_external_etcd: bool,
    /// The nodes that a kubeadm has changed without being recorded, each once.
    pub nodes_with_unrecorded_kubeadm: Vec<String>,
    /// The first node of the last cluster on which that may have been a join.
    pub node_with_unrecorded_join: Option<String>,
    /// Why the first part of a cluster that is not watched is missing.
    pub failure: Option<String>,
    /// That of the wrapped command, once it has ended.
    pub exit_code: Option<u8>,
    /// Whether SIGINT has killed that command.
    pub was_interrupted: bool,
}

#[derive(Clone, Debug)]
pub struct Attachment {
    pub cluster: String,
    /// When joinder attached to its first node.
    pub time: Stamp,
    /// Whether the cluster is older than the job.
    pub existed: bool,
}

impl WatchRecord {
    pub fn new(plan: ClusterWatch) -> Self {
        Self {
            plan,
            clusters: Vec::new(),
            overlapping_clusters: Vec::new(),
            skipped_clusters: Vec::new(),
            may_have_missed_cluster: false,
            kubernetes: String::new(),
            has_external_etcd: false,
            nodes_with_unrecorded_kubeadm: Vec::new(),
            node_with_unrecorded_join: None,
            failure: None,
            exit_code: None,
            was_interrupted: false,
        }
    }

    pub fn apply(&mut self, notice: &WatchNotice, time: Stamp) {
        match notice {
            WatchNotice::Attached {
                cluster,
                kubernetes,
                existed,
                ..
            } => {
                if self.clusters.pop_if(|replaced| replaced.existed).is_some() {
                    self.failure = None;
                }
                let cluster = self.plan.cluster.as_ref().unwrap_or(cluster).clone();
                self.clusters.push(Attachment {
                    cluster,
                    time,
                    existed: *existed,
                });
                self.kubernetes.clone_from(kubernetes);
                self.has_external_etcd = false;
                self.node_with_unrecorded_join = None;
            }
            WatchNotice::Overlapping { cluster } => self.overlapping_clusters.push(cluster.clone()),
            WatchNotice::Skipped { cluster, existed } => {
                self.skipped_clusters.retain(|earlier| earlier != cluster);
                self.skipped_clusters.push(cluster.clone());
                self.may_have_missed_cluster |= !existed;
            }
            WatchNotice::NoEngine => self.may_have_missed_cluster = true,
            WatchNotice::ExternalEtcd => self.has_external_etcd = true,
            WatchNotice::UnrecordedKubeadm { node, argv, .. } => {
                if !self.nodes_with_unrecorded_kubeadm.contains(node) {
                    self.nodes_with_unrecorded_kubeadm.push(node.clone());
                }
                if KubeadmArgs::parse(argv).may_be_join() {
                    self.node_with_unrecorded_join.get_or_insert(node.clone());
                }
            }
            WatchNotice::CommandEnded {
                exit_code,
                was_interrupted,
            } => {
                self.exit_code = Some(*exit_code);
                self.was_interrupted = *was_interrupted;
            }
            WatchNotice::Failed { reason } => {
                self.failure.get_or_insert(reason.clone());
            }
            WatchNotice::Ipv6Address { .. }
            | WatchNotice::UnrecordedKubeadmEnded { .. }
            | WatchNotice::Log { .. }
            | WatchNotice::WritesReadBack { .. } => {}
        }
    }

    /// Why joinder has not seen all nodes of a cluster.
    pub fn describe_missing_nodes(&self) -> Option<String> {
        let has_found_none = self.clusters.is_empty();
        let without_reason = || has_found_none.then(|| "no new cluster has appeared".to_owned());
        let reason = self.failure.clone().or_else(without_reason)?;
        match self.describe_skipped_clusters() {
            Some(skipped) if has_found_none => Some(format!("{reason}; {skipped}")),
            _ => Some(reason),
        }
    }

    pub fn describe_skipped_clusters(&self) -> Option<String> {
        let newest = self.skipped_clusters.last()?;
        Some(format!(
            "joinder has skipped {}; if the job uses such a cluster, name it, as in `--name {newest}`",
            self.skipped_clusters.join(", ")
        ))
    }

    /// A wrapped command that has failed may never have come to its cluster, and its own error says why.
    pub fn requires_cluster(&self) -> bool {
        let is_in_doubt = self.plan.job == Some(JobKind::Workflow) && self.may_have_missed_cluster;
        (self.plan.requires_cluster() || is_in_doubt) && !self.has_command_failed()
    }

    pub fn has_command_failed(&self) -> bool {
        self.exit_code.is_some_and(|code| code != 0)
    }
}
