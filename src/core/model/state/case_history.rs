//! What kubeadm, the workflow and etcd's members have done in a case. It outlives the state of the cluster, so that a failure can
//! be explained at the end of a run.

use std::collections::BTreeSet;
use std::time::Duration;

use super::ClusterState;
use crate::event::upstream::kubeadm::failed_phase;
use crate::event::upstream::kubeadm_args::KubeadmArgs;
use crate::event::{
    Event, EventRecord, FaultStatus, Harm, IntentSource, MemberId, MemberMilestone, NodeChange,
    Notice, Operation, ProcessEnd,
};
use joinder_system::clock::Stamp;

/// Of each list, the older half is dropped at this length.
const MAX_ENTRIES: usize = 2_000;
/// The engine removes a container within this time of killing it.
const MAX_TIME_TO_REMOVAL: Duration = Duration::from_secs(5);
/// The samplers of a node that is killed do not all notice that at once.
const LOSS_DETECTION_TIME: Duration = Duration::from_millis(500);

#[derive(Clone, Debug, Default)]
pub struct CaseHistory {
    /// In the order in which they began. Commands that change nothing, such as `kubeadm version`, are left out unless a step has run them.
    pub commands: Vec<KubeadmCommand>,
    /// In the order in which they were recorded.
    pub changes: Vec<ClusterChange>,
    responding_nodes: BTreeSet<String>,
    /// The same when the logs were saved.
    responding_nodes_at_failure: BTreeSet<String>,
    last_leader: Option<MemberId>,
}

#[derive(Clone, Debug)]
pub struct KubeadmCommand {
    pub node: String,
    /// Set if joinder has not started it itself.
    pub pid: Option<u32>,
    pub argv: Vec<String>,
    pub began: Stamp,
    /// The number of the event that shows its start.
    pub seq: u64,
    /// How many voters etcd had when it began, if the node had one of them.
    pub voter_count: Option<usize>,
    pub end: Option<CommandEnd>,
}

#[derive(Clone, Debug)]
pub struct CommandEnd {
    pub time: Stamp,
    pub seq: u64,
    /// `None` if it was killed.
    pub exit_code: Option<i32>,
    pub phase: Option<String>,
    pub error: Option<String>,
}

#[derive(Clone, Debug)]
pub struct ClusterChange {
    pub time: Stamp,
    pub seq: u64,
    pub node: Option<String>,
    pub kind: ChangeKind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    FaultInjected {
        id: String,
        description: String,
    },
    FaultHealed {
        id: String,
    },
    Member {
        id: MemberId,
        milestone: MemberMilestone,
    },
    /// Another member than the last leader has become the leader.
    NewLeader,
    EtcdStoppedResponding,
    EtcdRespondsAgain,
    EtcdStoppedByStep,
    EtcdStartedByStep,
    /// The container engine has stopped or paused a node of a cluster that commands create.
    NodeStopped,
    NodeRunsAgain,
    /// Commands have removed all nodes of their cluster.
    ClusterDeleted,
    EtcdEnded(ProcessEnd),
    NodeRemoved,
    BackupRestored,
}

impl ClusterChange {
    /// Whether it has happened on the command's node while that has founded a cluster.
    pub fn is_during_init(&self, command: &KubeadmCommand) -> bool {
        self.node.as_ref() == Some(&command.node)
            && self.time >= command.began
            && command.end.as_ref().is_none_or(|end| self.time <= end.time)
            && command.args().founds_etcd_cluster()
    }
}

impl KubeadmCommand {
    pub fn args(&self) -> KubeadmArgs<'_> {
        KubeadmArgs::parse(&self.argv)
    }

    /// Its end, unless it has succeeded or still runs.
    pub fn failure(&self) -> Option<&CommandEnd> {
        self.end.as_ref().filter(|end| end.exit_code != Some(0))
    }

    pub fn has_succeeded(&self) -> bool {
        self.end.is_some() && self.failure().is_none()
    }
}

impl CaseHistory {
    /// Whether `init` or `join` has begun on the node, and never succeeded there. Single phases only count if no whole command has run.
    pub fn is_setup_incomplete(&self, node: &str) -> bool {
        let (phases, whole_commands): (Vec<_>, Vec<_>) = self
            .commands
            .iter()
            .filter(|command| command.node == node && command.args().setup().is_some())
            .partition(|command| command.args().single_phase().is_some());

        let setups = if whole_commands.is_empty() {
            phases
        } else {
            whole_commands
        };
        !setups.is_empty() && !setups.into_iter().any(KubeadmCommand::has_succeeded)
    }

    pub fn was_etcd_responding_at_failure(&self, node: &str) -> bool {
        self.responding_nodes_at_failure.contains(node)
    }

    /// If the command has founded an etcd cluster in place of an earlier one, the time at which that has first responded. The members do
    /// not show a new cluster, because it can have the IDs of the old one.
    pub fn find_replacement_by(&self, command: &KubeadmCommand) -> Option<Stamp> {
        let had_members = self
            .member_changes()
            .any(|change| change.time < command.began);
        let was_empty = command.voter_count.is_none()
            || self.commands.iter().any(|earlier| {
                earlier.node == command.node
                    && earlier.seq < command.seq
                    && earlier.args().deletes_etcd_data()
            });

        let first_response = self.changes.iter().find(|change| {
            change.kind == ChangeKind::EtcdRespondsAgain && change.is_during_init(command)
        })?;
        (had_members && was_empty).then_some(first_response.time)
    }

    pub fn member_changes(&self) -> impl Iterator<Item = &ClusterChange> {
        let changes = self.changes.iter();
        changes.filter(|change| matches!(change.kind, ChangeKind::Member { .. }))
    }

    /// `cluster` must already include the event.
    pub(super) fn record(&mut self, entry: &EventRecord, cluster: &ClusterState) {
        self.record_stop_or_start(entry, cluster);
        match &entry.event {
            Event::KubeadmStarted { node, pid, argv } => {
                let voters = cluster.voter_nodes();
                self.add_command(KubeadmCommand {
                    node: node.clone(),
                    pid: *pid,
                    argv: argv.clone(),
                    began: entry.time,
                    seq: entry.seq,
                    voter_count: voters.contains(node).then_some(voters.len()),
                    end: None,
                });
            }
            Event::KubeadmFinished {
                node,
                pid,
                exit_code,
                phase,
                error,
                ..
            } => {
                // In old records, `phase` is only the last one that kubeadm has announced.
                let phase = error.as_deref().and_then(failed_phase).or(phase.as_deref());
                let end = CommandEnd {
                    time: entry.time,
                    seq: entry.seq,
                    exit_code: *exit_code,
                    phase: phase.map(str::to_owned),
                    error: error.clone(),
                };
                self.end_command(node, *pid, end);
            }
            Event::FaultChanged {
                id,
                node,
                description,
                status,
                ..
            } => {
                self.record_fault(entry, id, node, description, status);
            }
            Event::MemberMilestone {
                id,
                milestone,
                observed_at,
                ..
            } => {
                let kind = ChangeKind::Member {
                    id: *id,
                    milestone: *milestone,
                };
                self.add_change(*observed_at, entry.seq, node_of(*id, cluster), kind);
            }
            Event::EtcdSampled { node, sample } => {
                self.record_response(sample.observed_at, entry.seq, node, sample.status.is_some());
                self.record_leader(entry.seq, cluster);
            }
            Event::NodeChanged {
                node,
                change: NodeChange::Removed,
            } => {
                self.add_change(entry.time, entry.seq, Some(node), ChangeKind::NodeRemoved);
            }
            Event::OperationFinished {
                operation: Operation::Delete,
                ..
            } => {
                if let Some(before) = cluster.before_teardown() {
                    self.fold_deletion(before.now, entry.seq);
                }
            }
            Event::LogsSaved { .. } => {
                self.responding_nodes_at_failure
                    .clone_from(&self.responding_nodes);
            }
            Event::Restored {} => {
                self.add_change(entry.time, entry.seq, None, ChangeKind::BackupRestored);
            }
            _ => {}
        }
        if entry.event.begins_cluster() {
            self.last_leader = None;
        }
    }

    fn record_stop_or_start(&mut self, entry: &EventRecord, cluster: &ClusterState) {
        match &entry.event {
            Event::NodeChanged {
                node,
                change: NodeChange::EtcdStopped { began },
            } if has_member(node, cluster) => {
                self.add_change(*began, entry.seq, Some(node), ChangeKind::EtcdStoppedByStep);
            }
            Event::IntentBegan {
                source,
                nodes,
                harm,
                began,
            } if harm.contains(&Harm::Outage) => {
                let kind = match source {
                    IntentSource::Step => ChangeKind::EtcdStoppedByStep,
                    IntentSource::Engine => ChangeKind::NodeStopped,
                    _ => return,
                };
                for node in nodes.iter().filter(|node| has_member(node, cluster)) {
                    self.add_change(*began, entry.seq, Some(node), kind.clone());
                }
            }
            Event::Noticed {
                node,
                observed_at,
                notice: Notice::EtcdEnded { end },
            } if cluster.voter_nodes().contains(node) => {
                let kind = ChangeKind::EtcdEnded(end.clone());
                self.add_change(*observed_at, entry.seq, Some(node), kind);
            }
            Event::IntentEnded {
                source: IntentSource::Engine,
                node: Some(node),
                ..
            } if has_member(node, cluster) => {
                self.add_change(entry.time, entry.seq, Some(node), ChangeKind::NodeRunsAgain);
            }
            Event::IntentEnded {
                source: IntentSource::Step,
                node: Some(node),
                ..
            }
            | Event::NodeChanged {
                node,
                change: NodeChange::EtcdStarted,
            } => {
                self.add_change(
                    entry.time,
                    entry.seq,
                    Some(node),
                    ChangeKind::EtcdStartedByStep,
                );
            }
            _ => {}
        }
    }

    /// Replaces the losses of nodes and members that a deletion consists of, which read like a crash, with one change.
    fn fold_deletion(&mut self, first_loss: Stamp, seq: u64) {
        let mut changes = self.changes.iter();
        let first_removal =
            changes.find(|it| it.kind == ChangeKind::NodeRemoved && it.time >= first_loss);
        // A node that was lost long before its removal was stopped, which is a change of its own.
        let earliest = first_removal.map_or(first_loss, |it| it.time.before(MAX_TIME_TO_REMOVAL));
        let began = first_loss.before(LOSS_DETECTION_TIME).max(earliest);

        self.changes.retain(|change| {
            change.time < began
                || matches!(
                    change.kind,
                    ChangeKind::EtcdEnded(_) | ChangeKind::Member { .. }
                )
        });
        self.responding_nodes.clear();
        self.add_change(began, seq, None, ChangeKind::ClusterDeleted);
    }

    fn add_command(&mut self, command: KubeadmCommand) {
        if command.pid.is_none() || command.args().changes_cluster() {
            push_and_thin_out(&mut self.commands, command);
        }
    }

    fn end_command(&mut self, node: &str, pid: Option<u32>, end: CommandEnd) {
        let mut commands = self.commands.iter_mut();
        let command = commands.rfind(|command| command.node == node && command.pid == pid);
        if let Some(command) = command {
            command.end.get_or_insert(end);
        }
    }

    fn record_fault(
        &mut self,
        entry: &EventRecord,
        id: &str,
        node: &str,
        description: &str,
        status: &FaultStatus,
    ) {
        let id = id.to_owned();
        let (time, kind) = match status {
            FaultStatus::Triggered { began, .. } => {
                let description = description.to_owned();
                (*began, ChangeKind::FaultInjected { id, description })
            }
            FaultStatus::Healed => (entry.time, ChangeKind::FaultHealed { id }),
            _ => return,
        };
        let node = Some(node).filter(|node| !node.is_empty());
        self.add_change(time, entry.seq, node, kind);
    }

    fn record_response(&mut self, time: Stamp, seq: u64, node: &str, responds: bool) {
        if responds == self.responding_nodes.contains(node) {
            return;
        }

        let kind = if responds {
            self.responding_nodes.insert(node.to_owned());
            ChangeKind::EtcdRespondsAgain
        } else {
            self.responding_nodes.remove(node);
            ChangeKind::EtcdStoppedResponding
        };
        self.add_change(time, seq, Some(node), kind);
    }

    fn record_leader(&mut self, seq: u64, cluster: &ClusterState) {
        if let Some(term) = cluster.terms.last()
            && let Some(leader) = term.leader
            && self
                .last_leader
                .replace(leader)
                .is_some_and(|last| last != leader)
        {
            self.add_change(
                term.start,
                seq,
                node_of(leader, cluster),
                ChangeKind::NewLeader,
            );
        }
    }

    fn add_change(&mut self, time: Stamp, seq: u64, node: Option<&str>, kind: ChangeKind) {
        let node = node.map(str::to_owned);
        push_and_thin_out(
            &mut self.changes,
            ClusterChange {
                time,
                seq,
                node,
                kind,
            },
        );
    }
}

fn node_of(member: MemberId, cluster: &ClusterState) -> Option<&str> {
    cluster.members.get(&member)?.node.as_deref()
}

/// A restart announces an outage of etcd on any node, also on a worker.
fn has_member(node: &str, cluster: &ClusterState) -> bool {
    let mut members = cluster.members.values();
    members.any(|member| member.node.as_deref() == Some(node))
}

fn push_and_thin_out<T>(entries: &mut Vec<T>, entry: T) {
    if entries.len() == MAX_ENTRIES {
        entries.drain(..MAX_ENTRIES / 2);
    }
    entries.push(entry);
}
