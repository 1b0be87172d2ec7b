//! The part of `one-cluster` that notices an installer that replaces its working cluster with a new one.
//!
//! The cluster ID does not show that: etcd derives it from the peer URL, so a second `kubeadm init` on the same node gives the same ID.

use super::{RuleContext, Violation};
use joinder_model::event::{Event, EventRecord, Harm, MemberId, MemberStatus, Operation};
use joinder_model::state::ClusterState;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

#[derive(Default)]
pub(super) enum ReplacedCluster {
    /// No command runs whose kubeadm is recorded.
    #[default]
    NoInstaller,
    /// The installer may repeat `kubeadm init` until that succeeds.
    NoCluster,
    WorkingCluster,
    /// It has run `kubeadm init` again. That is harmless if it fails its preflight checks, or if etcd keeps its data.
    RepeatedInit(RepeatedInit),
    Replaced,
}

pub(super) struct RepeatedInit {
    node: String,
    began: Stamp,
    seq: u64,
    old_cluster_id: Option<MemberId>,
    /// How far the log of the node's member had come; 0 if it had no member.
    old_raft_index: u64,
}

impl ReplacedCluster {
    pub(super) fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let Some(next) = self.next_state(record, context) else {
            return Ok(());
        };
        match std::mem::replace(self, next) {
            Self::RepeatedInit(init) if self.has_happened() => {
                Err(init.to_violation(record.seq, context))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn has_happened(&self) -> bool {
        matches!(self, Self::Replaced)
    }

    /// `None` if the event changes nothing.
    fn next_state(&self, record: &EventRecord, context: &RuleContext) -> Option<Self> {
        let state = context.state;
        let is_installer = |index| context.setup.installer_tasks.contains(index);

        match (self, &record.event) {
            (Self::NoInstaller, Event::TaskStarted { index, .. }) if is_installer(index) => {
                Some(if state.has_leader_report_at(record.time) {
                    Self::WorkingCluster
                } else {
                    Self::NoCluster
                })
            }
            (Self::Replaced, _) => None,
            (_, Event::TaskFinished { index, .. }) if is_installer(index) => {
                Some(Self::NoInstaller)
            }
            (
                Self::NoCluster,
                Event::OperationFinished {
                    operation: Operation::Init,
                    ..
                },
            ) => Some(Self::WorkingCluster),
            // An `init` in single phases has no event for its end until the task ends.
            (Self::NoCluster, Event::KubeadmStarted { node, .. }) if context.is_joining(node) => {
                Some(Self::WorkingCluster)
            }
            (Self::WorkingCluster | Self::RepeatedInit(_), Event::KubeadmStarted { node, .. })
                if record.event.begins_cluster() =>
            {
                Some(Self::RepeatedInit(RepeatedInit::new(node, record, state)))
            }
            (Self::RepeatedInit(init), Event::EtcdSampled { node, sample }) => {
                let is_replaced = *node == init.node && init.has_founded(sample.status.as_ref()?);
                is_replaced.then_some(Self::Replaced)
            }
            _ => None,
        }
    }
}

impl RepeatedInit {
    fn new(node: &str, record: &EventRecord, state: &ClusterState) -> Self {
        let mut statuses = state
            .nodes
            .keys()
            .filter_map(|name| state.last_status(name));
        Self {
            node: node.to_owned(),
            began: record.time,
            seq: record.seq,
            old_cluster_id: statuses.find_map(|status| status.cluster_id),
            old_raft_index: state
                .last_status(node)
                .map_or(0, |status| status.raft_index),
        }
    }

    /// Whether this status of the node's member is that of a new cluster.
    fn has_founded(&self, status: &MemberStatus) -> bool {
        let has_other_id = self
            .old_cluster_id
            .zip(status.cluster_id)
            .is_some_and(|(old, new)| old != new);
        has_other_id || status.raft_index < self.old_raft_index
    }

    fn to_violation(&self, sample_seq: u64, context: &RuleContext) -> Violation {
        let state = context.state;
        let node = &self.node;
        let mut runs = state
            .nodes
            .get(node)
            .into_iter()
            .flat_map(|node| &node.kubeadm_runs);
        let reset = runs
            .rfind(|run| run.wipes_member && run.began < self.began)
            .map(|run| format!("kubeadm reset at {} and ", state.format_time(run.began)));

        let actual = format!(
            "the installer has replaced the cluster: on {node} it ran {}kubeadm init at {}, so the data of the first one is lost",
            reset.unwrap_or_default(),
            state.format_time(self.began)
        );
        // The installer goes on, so that its expectations still show what it has lost.
        Violation::new(actual, [self.seq, sample_seq], TimeRange::at(self.began))
            .on_node(node)
            .showing(Harm::SecondCluster)
            .kept_open()
            .with_sentence("the cluster was replaced")
            .possibly_intended(context)
    }
}
