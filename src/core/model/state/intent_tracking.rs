//! Which events begin and end an intent.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{ClusterState, Intent, MemberHistory};
use crate::event::upstream::kubeadm_args::KubeadmArgs;
use crate::event::{
    CallKind, ClientCall, Event, EventRecord, Harm, IntentSource, MemberId, MemberStatus,
    NodeChange, Notice, Operation, ProcessEnd, WatchNotice,
};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// How long a new kubelet may need to remove the static pods of the old one.
const KUBELET_TAKEOVER: Duration = Duration::from_secs(30);

impl ClusterState {
    /// The state must already include the event.
    pub(super) fn track_intents(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::IntentBegan {
                source,
                nodes,
                harm,
                began,
            } => self.begin_intents(source, nodes, harm, *began),
            Event::IntentEnded {
                source,
                node,
                begins_cluster,
            } => {
                self.end_intents(source, node.as_deref());
                if *begins_cluster {
                    self.forget_split();
                }
            }
            Event::Paused { .. } => {
                let nodes: Vec<String> = self.nodes.keys().cloned().collect();
                self.begin_intents(&IntentSource::Pause, &nodes, Harm::VARIANTS, self.now);
            }
            Event::Resumed { .. } => self.end_intents(&IntentSource::Pause, None),
            Event::Restored {} => self.discard_writes(&IntentSource::Restore, self.last_backup()),
            Event::OperationFinished {
                operation: Operation::Delete,
                began,
                ..
            } => self.discard_writes(&IntentSource::Engine, *began),

            Event::KubeadmStarted { node, pid, argv } => {
                // In joinder's own clusters, a kubeadm that a command starts is what is tested.
                let is_intended = pid.is_none() || self.watched.is_some();
                self.track_kubeadm_start(node, &KubeadmArgs::parse(argv), is_intended, self.now);
            }
            Event::KubeadmFinished { node, pid, .. } => {
                let run = self.node_mut(node).kubeadm_run_mut(*pid);
                if run.is_some_and(|run| run.pid.is_none() || run.is_milestone()) {
                    self.end_intents(&IntentSource::Reset, Some(node));
                    self.end_intents(&IntentSource::Upgrade, Some(node));
                }
            }
            Event::Noticed {
                node,
                observed_at,
                notice: Notice::ProcessStarted { component, .. },
            } if component == "kubelet" => self.track_kubelet_start(node, *observed_at),
            // The new kubelet kills the old pod only once.
            Event::Noticed {
                node,
                notice:
                    Notice::EtcdEnded {
                        end: ProcessEnd::Killed,
                    },
                ..
            } => (self.intents).release_early(&IntentSource::Upgrade, node, self.now),
            Event::NodeUp { node, .. } => self.end_intents_on_former_container(node),
            Event::NodeChanged {
                change: NodeChange::Removed,
                ..
            } => self.give_up_cluster_if_all_are_reset(),
            Event::Watched { notice } => self.track_watch_notice(notice),

            Event::EtcdSampled { node, sample } if sample.status.is_none() => {
                self.end_reset_unless_running(node);
            }
            Event::TaskStarted { .. } => self.end_what_no_client_can_disprove(),
            Event::ClientCallFinished { call } => self.recover_by_write(call),
            _ => {}
        }
    }

    fn begin_intents(&mut self, source: &IntentSource, nodes: &[String], harm: &[Harm], at: Stamp) {
        for node in nodes {
            for harm in harm {
                self.intents.begin(source, node, *harm, at);
                self.note_change_of_intent(node, *harm);
            }
        }
    }

    fn end_intents(&mut self, source: &IntentSource, node: Option<&str>) {
        for intent in self.intents.release(source, node, self.now) {
            self.note_change_of_intent(&intent.node, intent.harm);
            if *source == IntentSource::Upgrade {
                self.node_mut(&intent.node).awaits_new_kubelet = true;
            }
            if intent.harm == Harm::LostWrites
                && !matches!(source, IntentSource::Expectation { .. })
            {
                self.client_history.restart_registers(self.now);
            }
        }
    }

    /// A new container of that name owes nothing to the old one, even if the fault that has killed that one is never healed.
    fn end_intents_on_former_container(&mut self, node: &str) {
        let sources: Vec<IntentSource> = (self.intents.iter())
            .filter(|intent| intent.node == node && intent.source.acts_on_container())
            .map(|intent| intent.source.clone())
            .collect();
        for source in &sources {
            self.end_intents(source, Some(node));
        }
    }

    fn note_change_of_intent(&mut self, node: &str, harm: Harm) {
        let concerns_etcd = matches!(harm, Harm::Outage | Harm::Disruption | Harm::Lag);
        if concerns_etcd && self.may_have_member(node) {
            self.last_change_of_members = Some(self.now);
        }
    }

    fn discard_writes(&mut self, source: &IntentSource, since: Stamp) {
        let time = TimeRange::new(since, self.now);
        for node in self.nodes.keys() {
            self.intents.add(source, node, Harm::LostWrites, time);
        }
        self.client_history.restart_registers(self.now);
    }

    fn last_backup(&self) -> Stamp {
        let mut operations = self.operations.iter();
        let backup = operations.rfind(|record| record.operation == Operation::Backup);
        backup.map_or(self.now, |backup| backup.began)
    }

    fn track_watch_notice(&mut self, notice: &WatchNotice) {
        match notice {
            WatchNotice::UnrecordedKubeadm { node, argv, began } => {
                let start = began.unwrap_or(self.now);
                self.track_kubeadm_start(node, &KubeadmArgs::parse(argv), true, start);
                if began.is_none() {
                    self.end_intents(&IntentSource::Upgrade, Some(node));
                }
            }
            WatchNotice::UnrecordedKubeadmEnded { node, .. } => {
                self.end_intents(&IntentSource::Upgrade, Some(node));
            }
            _ => {}
        }
    }

    fn track_kubeadm_start(
        &mut self,
        node: &str,
        args: &KubeadmArgs<'_>,
        is_intended: bool,
        start: Stamp,
    ) {
        if args.setup().is_some() {
            // An installer's upgrade may run single phases of `init`.
            if args.single_phase().is_none() {
                self.node_mut(node).awaits_new_kubelet = false;
            }
            let is_reset_of_node =
                |intent: &Intent| intent.source == IntentSource::Reset && intent.node == node;
            self.intents.recover(self.now, is_reset_of_node);
        } else if is_intended && (args.is_reset() || args.deletes_etcd_data()) {
            // The member is meant to leave, so the others are meant to keep their quorum.
            self.intend_by_kubeadm(
                &IntentSource::Reset,
                node,
                &[Harm::ApiOutage, Harm::Crash],
                start,
            );
            self.give_up_cluster_if_all_are_reset();
        } else if is_intended && args.changes_cluster() && args.upgrade_subcommand().is_some() {
            self.intend_by_kubeadm(&IntentSource::Upgrade, node, &[Harm::Kill], start);
        }
    }

    /// An upgrade ends with a new kubelet. If that computes other UIDs for the static pods, it kills them: kubernetes/kubernetes#116080.
    fn track_kubelet_start(&mut self, node: &str, start: Stamp) {
        if std::mem::take(&mut self.node_mut(node).awaits_new_kubelet) {
            let end = start.after(self.extend_for_slow_machine(KUBELET_TAKEOVER));
            let time = TimeRange::new(start, end);
            self.intents
                .add(&IntentSource::Upgrade, node, Harm::Kill, time);
        }
    }

    /// The commands that create a cluster own its nodes, so they may also take one down.
    fn intend_by_kubeadm(
        &mut self,
        source: &IntentSource,
        node: &str,
        harm: &[Harm],
        start: Stamp,
    ) {
        let mut harm = harm.to_vec();
        harm.extend(self.watched.is_some().then_some(Harm::Outage));
        self.begin_intents(source, &[node.to_owned()], &harm, start);
    }

    /// A reset that was not recorded, or that has given up the whole cluster, is over for a node when its etcd is gone.
    fn end_reset_unless_running(&mut self, node: &str) {
        let runs_unrecorded =
            (self.watched.iter()).any(|it| it.nodes_running_unrecorded_kubeadm.contains(node));
        if !runs_unrecorded && self.node_mut(node).running_kubeadm_mut().is_none() {
            self.end_intents(&IntentSource::Reset, Some(node));
        }
    }

    fn give_up_cluster_if_all_are_reset(&mut self) {
        let voters = Vec::from_iter(self.voter_nodes());
        let is_gone = |name: &String| {
            self.is_reset(name) || self.nodes.get(name).is_some_and(|node| node.is_removed)
        };
        if voters.iter().any(|node| self.is_reset(node)) && voters.iter().all(is_gone) {
            let harm = [Harm::Outage, Harm::LostWrites];
            self.begin_intents(&IntentSource::Reset, &voters, &harm, self.now);
        }
    }

    /// A task may cut a member off and leave it running, so what a task has declared ends with a write, if there are clients.
    pub(super) fn recover_by_status(&mut self, node: &str, status: &MemberStatus, time: Stamp) {
        let ends_declaration =
            self.clients.is_empty() && status.knows_leader() && status.errors.is_empty();
        self.intents.recover(time, |intent| {
            let is_proof = match intent.source {
                IntentSource::Task { .. } => ends_declaration && intent.harm != Harm::ApiOutage,
                _ => true,
            };
            intent.node == node && is_proof
        });
    }

    fn recover_by_write(&mut self, call: &ClientCall) {
        if call.kind != CallKind::Write || !call.is_answered() {
            return;
        }
        self.intents.recover(call.began, |intent| {
            let is_proof = if is_about_api(intent, &self.members) {
                call.is_through_api_server()
            } else {
                call.node == intent.node
            };
            matches!(intent.source, IntentSource::Task { .. }) && is_proof
        });
    }

    /// Without a client of the API, nothing would ever end what a task has declared about that.
    fn end_what_no_client_can_disprove(&mut self) {
        let mut clients = self.clients.values();
        if !clients.any(|client| client.is_writer && client.is_through_api_server) {
            self.intents.recover(self.now, |intent| {
                matches!(intent.source, IntentSource::Task { .. })
                    && is_about_api(intent, &self.members)
            });
        }
    }
}

/// Whether only the API can show that the node works again.
fn is_about_api(intent: &Intent, members: &BTreeMap<MemberId, MemberHistory>) -> bool {
    let mut members = members.values();
    intent.harm == Harm::ApiOutage
        || !members.any(|member| member.is_on_node(&intent.node) && member.is_listed())
}
