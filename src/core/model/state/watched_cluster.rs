//! What only a cluster that commands create needs in its state. They delete it without notice, so all that is judged must be known by then.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use super::{ClusterState, OperationRecord};
use crate::event::upstream::etcd::quorum;
use crate::event::upstream::kubeadm_args::KubeadmArgs;
use crate::event::{Event, FinalRead, LogChange, Member, NodeChange, Operation, Role, WatchNotice};
use joinder_system::clock::Stamp;

/// kinder removes one node after the other, within this time each.
const MAX_PAUSE_IN_TEARDOWN: Duration = Duration::from_secs(15);

#[derive(Clone, Debug, Default)]
pub struct WatchedClusterState {
    /// Empty if the nodes do not say.
    pub kubernetes: String,
    /// Whether it is older than the job.
    pub existed: bool,
    /// When the job's previous cluster was deleted.
    pub previous_cluster_ended: Option<Stamp>,
    /// When the job last created a cluster that is not watched, because this one existed.
    pub last_overlap: Option<Stamp>,
    /// Why a node is not watched.
    pub failure: Option<String>,
    pub last_read_back: Option<Arc<FinalRead>>,
    pub(super) nodes_running_unrecorded_kubeadm: BTreeSet<String>,
    /// By node and component.
    logs: BTreeMap<(String, String), FollowedLog>,
    /// By node, until a member turns out to have it.
    ipv6_addresses: BTreeMap<String, IpAddr>,
    /// The latest loss of nodes, which may turn out to be the end of the cluster.
    teardown: Option<Teardown>,
}

#[derive(Clone, Debug, Default)]
pub struct FollowedLog {
    pub failure: Option<String>,
    /// By text.
    pub last_matches: BTreeMap<String, Stamp>,
}

#[derive(Clone, Debug)]
struct Teardown {
    state_before: Arc<ClusterState>,
    first_node: String,
    last_loss: Stamp,
}

impl WatchedClusterState {
    pub(super) fn after(previous: &ClusterState) -> Self {
        let previous = Some(previous).filter(|state| !state.is_older_than_job());
        Self {
            previous_cluster_ended: previous.and_then(|state| Some(state.before_teardown()?.now)),
            ..Self::default()
        }
    }

    /// `None` if joinder has found no such log.
    pub fn find_log(&self, node: &str, component: &str) -> Option<&FollowedLog> {
        self.logs.get(&(node.to_owned(), component.to_owned()))
    }

    fn apply_log_change(&mut self, node: &str, component: &str, change: &LogChange, time: Stamp) {
        let key = (node.to_owned(), component.to_owned());
        let log = self.logs.entry(key).or_default();
        match change {
            LogChange::Opened => {}
            LogChange::Matched { text } => drop(log.last_matches.insert(text.clone(), time)),
            LogChange::Failed { reason } => log.failure = Some(reason.clone()),
        }
    }

    /// A new member has no name, so only its address leads to its node.
    fn take_advertised_addresses(&mut self, members: &[Member]) -> Vec<(String, IpAddr)> {
        let is_advertised =
            |address: IpAddr| members.iter().any(|member| member.has_address(address));
        self.ipv6_addresses
            .extract_if(.., |_node, address| is_advertised(*address))
            .collect()
    }
}

impl ClusterState {
    /// The state of a watched cluster when its commands began to delete it; `None` while it exists.
    pub fn before_teardown(&self) -> Option<&Self> {
        let teardown = self.watched.as_ref()?.teardown.as_ref()?;
        let mut operations = self.operations.iter();
        let is_deleted = operations.any(|record| record.operation == Operation::Delete);
        is_deleted.then_some(&teardown.state_before)
    }

    /// Such a cluster is forgotten if the job replaces it.
    pub fn is_older_than_job(&self) -> bool {
        self.watched.as_ref().is_some_and(|watched| watched.existed)
    }

    /// Whether any kubeadm changes the node now, recorded or not.
    pub fn is_kubeadm_running_on(&self, name: &str) -> bool {
        let mut watched = self.watched.iter();
        let mut runs = self
            .nodes
            .get(name)
            .into_iter()
            .flat_map(|node| &node.kubeadm_runs);
        watched.any(|it| it.nodes_running_unrecorded_kubeadm.contains(name))
            || runs.any(|run| run.ended.is_none())
    }

    pub fn is_node_gone(&self, name: &str) -> bool {
        let node = self.nodes.get(name);
        node.is_some_and(|node| node.is_removed || node.lost_reason.is_some())
    }

    /// The nodes whose voters are known not to respond.
    pub fn silent_voter_nodes(&self) -> Vec<String> {
        let is_silent = |node: &String| {
            let sample = self.last_sample(node);
            self.is_kept_down(node) || sample.is_some_and(|sample| sample.status.is_none())
        };
        self.voter_nodes().into_iter().filter(is_silent).collect()
    }

    pub fn has_quorum_without(&self, voter_count: usize) -> bool {
        let voters = self.members.values().filter(|it| it.is_voter()).count();
        voters.saturating_sub(voter_count) >= quorum(voters)
    }

    /// A follower names its leader for a moment after that has gone, so the silent voters are counted too.
    pub fn do_samples_show_quorum(&self) -> bool {
        !self.serving_voter_nodes().is_empty()
            && self.has_quorum_without(self.silent_voter_nodes().len())
    }

    /// Must come before the rest of the state includes the event.
    pub(super) fn track_watched_cluster(&mut self, event: &Event) {
        if let Event::Watched {
            notice:
                WatchNotice::Attached {
                    kubernetes,
                    existed,
                    ..
                },
        } = event
        {
            let watched = self.watched.get_or_insert_default();
            watched.kubernetes.clone_from(kubernetes);
            watched.existed = *existed;
        }
        let Some(watched) = &mut self.watched else {
            return;
        };

        match event {
            Event::Watched { notice } => self.apply_watch_notice(notice),
            Event::WritesReadBack { read } => watched.last_read_back = Some(Arc::new(read.clone())),
            Event::EtcdSampled { sample, .. } => {
                let members = sample.members.as_deref().unwrap_or_default();
                for (node, address) in watched.take_advertised_addresses(members) {
                    self.node_mut(&node).address = Some(address);
                }
            }
            Event::NodeChanged {
                node,
                change: NodeChange::AgentLost { .. } | NodeChange::Removed,
            } if !self.is_node_gone(node) => self.track_loss_of_node(node),
            _ => {}
        }
    }

    fn apply_watch_notice(&mut self, notice: &WatchNotice) {
        let watched = self.watched.get_or_insert_default();
        match notice {
            WatchNotice::Ipv6Address { node, address } => {
                watched
                    .ipv6_addresses
                    .insert(node.clone(), IpAddr::V6(*address));
            }
            WatchNotice::Log {
                node,
                component,
                change,
            } => watched.apply_log_change(node, component, change, self.now),
            WatchNotice::Overlapping { .. } => watched.last_overlap = Some(self.now),
            WatchNotice::Failed { reason } => watched.failure = Some(reason.clone()),
            WatchNotice::UnrecordedKubeadm {
                node,
                began: Some(_),
                ..
            } => drop(
                watched
                    .nodes_running_unrecorded_kubeadm
                    .insert(node.clone()),
            ),
            WatchNotice::UnrecordedKubeadmEnded { node, argv, began } => {
                watched.nodes_running_unrecorded_kubeadm.remove(node);
                if let Some(began) = began {
                    self.record_time_of_setup(node, &KubeadmArgs::parse(argv), *began);
                }
            }
            _ => {}
        }
    }

    fn record_time_of_setup(&mut self, node: &str, args: &KubeadmArgs<'_>, began: Stamp) {
        let is_set_up = args.runs_all_essential_phases() && !self.lacks_its_voter(node);
        if let Some(operation) = args.setup().filter(|_| is_set_up) {
            let duration = self.now.since(began);
            self.node_mut(node).operations.push(OperationRecord {
                operation,
                began,
                duration,
            });
        }
    }

    /// The exit code of a kubeadm that was not recorded is unknown, but this shows that it has failed.
    fn lacks_its_voter(&self, node: &str) -> bool {
        let role_of = |name: &str| self.nodes.get(name).and_then(|it| it.role);
        let is_stacked = !self
            .nodes
            .keys()
            .any(|name| matches!(role_of(name), Some(Role::Etcd | Role::EtcdHost)));
        is_stacked
            && role_of(node) == Some(Role::ControlPlane)
            && !self.voter_nodes().contains(node)
    }

    fn track_loss_of_node(&mut self, node: &str) {
        let earlier = self.watched.as_mut().and_then(|it| it.teardown.take());
        let ongoing = earlier.filter(|teardown| {
            self.is_node_gone(&teardown.first_node)
                && self.now.since(teardown.last_loss) <= MAX_PAUSE_IN_TEARDOWN
        });

        let mut teardown = ongoing.unwrap_or_else(|| Teardown {
            state_before: Arc::new(self.clone()),
            first_node: node.to_owned(),
            last_loss: self.now,
        });
        teardown.last_loss = self.now;
        let watched = self.watched.get_or_insert_default();
        watched.teardown = Some(teardown);
        watched.nodes_running_unrecorded_kubeadm.remove(node);
    }
}
