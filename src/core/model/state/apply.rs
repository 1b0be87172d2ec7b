//! Applies events to the state of a cluster.

use std::sync::Arc;
use std::time::Duration;

use super::fault_log::{FaultKey, GRPC_OK};
use super::join_tracker::FinishedJoin;
use super::kubeadm_run::{AnnouncedPhase, KubeadmRun, UnseenKubeadm, name_command};
use super::member_tracking::SAMPLE_INTERVAL;
use super::{
    ClusterState, JoinSpan, LeaderTerm, NodeMilestone, Observation, OperationRecord, RecordedSpan,
    learner_slot,
};
use crate::event::upstream::kubeadm_args::KubeadmArgs;
use crate::event::{
    ClientCall, EtcdSample, Event, EventRecord, FaultStatus, KubeadmCall, Member, MemberId,
    MemberMilestone, NodeChange, Notice, Operation, Role, WatchNotice,
};
use joinder_system::clock::Stamp;

impl ClusterState {
    /// Updates the cluster's state with the next event. Returns the events that follow from it: new milestones of
    /// members, and the timing of a join that has just finished.
    pub fn apply(&mut self, entry: &EventRecord) -> Vec<Event> {
        self.now = entry.time;
        if entry.event.begins_cluster() {
            self.cluster_began = self.now;
            self.forget_leader();
            self.client_history.reads.restart(self.now);
        }

        self.track_watched_cluster(&entry.event);
        self.apply_cluster_event(entry);
        self.apply_node_event(entry);
        self.apply_kubeadm_event(entry);
        let mut derived_events = self.apply_etcd_event(entry);
        self.track_intents(entry);
        self.track_member_damage(entry);
        self.track_coverage(entry);
        self.track_watchers(entry);
        self.denials.apply(&entry.event);
        if let Event::EtcdSampled { node, .. } = &entry.event {
            self.track_split(node);
        }

        if let Some(join) = self.join_tracker.apply(entry, &self.members) {
            derived_events.extend(self.report_join(&join));
        }
        derived_events
    }

    /// Returns the events that say how the time was spent in joins that succeeded, but whose nodes were never seen Ready. It is called
    /// when the nodes are no longer watched, so that nothing more can be learnt about them.
    pub(crate) fn finish_open_joins(&mut self) -> Vec<Event> {
        let joins = self.join_tracker.finish_succeeded_joins();
        joins
            .iter()
            .flat_map(|join| self.report_join(join))
            .collect()
    }

    /// Records that joinder has no access to a node any more.
    pub fn mark_lost(&mut self, name: &str, reason: &str) {
        let node = self.node_mut(name);
        node.last_list = None;
        node.lost_reason = Some(reason.to_owned());
    }

    /// Applies an event that concerns the cluster as a whole; other events are ignored.
    fn apply_cluster_event(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::CaseStarted { plan, .. } => {
                self.timeout_factor = plan.patience;
                self.client_history.lacks_watchers = !plan.has_intents;
            }
            Event::OperationFinished {
                operation,
                target,
                began,
                duration,
            } => self.record_operation(*operation, target, *began, *duration),
            Event::Inspected {
                after: Operation::Init,
                inspection,
                ..
            } => {
                self.first_control_plane = Some(Arc::new(inspection.clone()));
            }
            Event::ClientCallFinished { call } => self.record_client_call(entry.seq, call),
            Event::Listed { list } => self.record_list(entry.seq, list),
            Event::MarkerWritten { write } => {
                self.client_history.reads.record_marker(entry.seq, write);
            }
            Event::FaultChanged {
                task_index,
                id,
                description,
                status,
                ..
            } => {
                let fault = FaultKey {
                    task_index: *task_index,
                    id: id.clone(),
                };
                self.apply_fault_change(&fault, description, status);
            }
            _ => {}
        }
    }

    /// Applies an event about one node: its container, its logs, its resource usage, or the timing of its join. Other
    /// events are ignored.
    fn apply_node_event(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::NodeUp {
                node,
                address,
                role,
            } => {
                let node_state = self.node_mut(node);
                node_state.replace_container(*address, entry.time);
                node_state.role = *role;
                node_state.has_member = role.is_some_and(Role::has_member);
            }
            Event::NodeChanged { node, change } => self.apply_node_change(node, change),
            Event::Noticed {
                node,
                observed_at,
                notice,
            } => self.apply_notice(entry.seq, node, *observed_at, notice),
            Event::UsageSampled {
                node,
                component,
                observed_at,
                usage,
            } => {
                // a reading from the node shows that joinder can reach it
                self.node_mut(node).lost_reason = None;
                self.measurements
                    .record_usage(node, component, *observed_at, usage);
            }
            Event::MachineStarved { .. } => self.measurements.starvation.apply(entry),
            Event::JoinSpan {
                node,
                kind,
                began,
                duration,
            } => {
                let span = JoinSpan {
                    kind: *kind,
                    began: *began,
                    duration: *duration,
                };
                self.node_mut(node).spans.push(RecordedSpan {
                    span,
                    seq: entry.seq,
                });
            }
            _ => {}
        }
    }

    /// Applies an event of a kubeadm command; other events are ignored.
    fn apply_kubeadm_event(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::KubeadmStarted { node, pid, argv } => {
                let args = KubeadmArgs::parse(argv);
                let run = KubeadmRun {
                    pid: *pid,
                    wipes_member: args.is_reset() || args.deletes_etcd_data(),
                    ..KubeadmRun::new(&name_command(argv, *pid), self.now)
                };
                self.record_kubeadm_start(entry.seq, node, run);
            }
            Event::KubeadmPhase {
                node,
                pid,
                observed_at,
                phase,
            } => {
                if let Some(run) = self.node_mut(node).kubeadm_run_mut(*pid) {
                    run.phases.push(AnnouncedPhase {
                        name: phase.clone(),
                        began: *observed_at,
                    });
                }
            }
            Event::KubeadmLine {
                node,
                pid,
                observed_at,
                line,
            } => self
                .node_mut(node)
                .record_kubeadm_line(*pid, *observed_at, line),
            Event::KubeadmFinished {
                node,
                pid,
                exit_code,
                error,
                duration,
                ..
            } => {
                let node_state = self.node_mut(node);
                if let Some(run) = node_state.kubeadm_run_mut(*pid) {
                    run.finish(entry, *exit_code, error.clone(), *duration);
                }
                node_state.record_kubeadm_end(*pid, entry);
            }
            Event::KubeadmUnseen { node, reason } => {
                self.has_kubeadm = true;
                self.last_unseen_kubeadm = Some(UnseenKubeadm {
                    noticed: self.now,
                    description: format!("joinder could not see a kubeadm on {node}: {reason}"),
                });
            }
            Event::Watched {
                notice: WatchNotice::UnrecordedKubeadm { node, argv, .. },
            } => self.record_unrecorded_kubeadm(node, &KubeadmArgs::parse(argv)),
            Event::EtcdCallProxied { node, call } | Event::ApiCallProxied { node, call } => {
                self.record_proxied_call(entry.seq, node, call);
            }
            _ => {}
        }
    }

    /// Records a call from a node's kubeadm. A `MemberAdd` that etcd refused is also noted on the running kubeadm command.
    fn record_proxied_call(&mut self, seq: u64, node: &str, call: &KubeadmCall) {
        let was_refused = call.status_code.is_some_and(|code| code != GRPC_OK);
        let is_refused_add = call.method == "MemberAdd" && was_refused;
        if is_refused_add && let Some(run) = self.node_mut(node).running_kubeadm_mut() {
            run.add_was_refused = true;
        }
        self.faults.record_call(seq, node, call);
    }

    /// Applies an event that shows the state of an etcd member; other events are ignored. Returns an event for each milestone of a
    /// member (added, started, promoted, …) that this one is the first to show.
    fn apply_etcd_event(&mut self, entry: &EventRecord) -> Vec<Event> {
        match &entry.event {
            Event::EtcdSampled { node, sample } => {
                self.record_sample_on_node(entry.seq, node, sample);
                if let Some(members) = &sample.members {
                    self.track_max_voters(members);
                    self.track_unstarted_voters(members, sample.observed_at);
                }
                self.apply_sample(entry.seq, node, sample)
            }
            Event::MetricsSampled {
                node,
                observed_at,
                metrics,
            } => {
                self.measurements
                    .record_metrics(node, *observed_at, metrics);
                self.apply_metrics(entry.seq, node, *observed_at, metrics)
            }
            Event::MemberMilestone {
                id,
                name,
                milestone,
                observed_at,
            } => {
                let observation = Observation {
                    time: *observed_at,
                    uncertainty: SAMPLE_INTERVAL,
                    seq: entry.seq,
                };
                // This event is itself the report of a milestone, so no further event follows from it.
                self.apply_milestone(*id, name, *milestone, observation);
                self.count_as_join_if_etcd_only(*milestone);
                Vec::new()
            }
            _ => Vec::new(),
        }
    }

    /// The events that say how a finished join spent its time: one for each span (a named part of that time), then a note for each
    /// wait until etcd accepted another learner.
    fn report_join(&self, join: &FinishedJoin) -> Vec<Event> {
        let mut events = Vec::new();
        for span in &join.spans {
            events.push(Event::JoinSpan {
                node: join.node.clone(),
                kind: span.kind,
                began: span.began,
                duration: span.duration,
            });
        }
        for text in learner_slot::describe_waits(&self.members, &join.node, &join.spans) {
            events.push(Event::Note { text });
        }
        events
    }

    /// Forgets the leader when a new etcd cluster begins. That cluster counts its Raft terms from the start, so its
    /// leaders would otherwise be ignored as outdated.
    fn forget_leader(&mut self) {
        self.leader_reports.clear();
        // the history of leaders is kept, and goes on with a period without a leader
        if !self.terms.is_empty() {
            self.terms.push(LeaderTerm {
                start: self.now,
                leader: None,
                term: 0,
            });
        }
    }

    /// Adds a finished operation to the cluster, or to the node `target` if it concerns only that node. Also records
    /// its effect: that a node now exists, that `kubeadm init` has ended, or that all nodes are gone.
    fn record_operation(
        &mut self,
        operation: Operation,
        target: &str,
        began: Stamp,
        duration: Duration,
    ) {
        let record = OperationRecord {
            operation,
            began,
            duration,
        };
        if operation.is_cluster_wide() {
            self.operations.push(record);
        } else {
            self.node_mut(target).operations.push(record);
        }

        match operation {
            Operation::CreateNode => self.node_mut(target).created = Some(self.now),
            Operation::Init => self.init_ended = Some(self.now),
            Operation::Delete => {
                for node in self.nodes.values_mut() {
                    node.is_removed = true;
                }
            }
            _ => {}
        }
    }

    /// Adds a finished call of one of joinder's own clients to the history of all calls and to the client's statistics.
    fn record_client_call(&mut self, seq: u64, call: &ClientCall) {
        self.client_history.record_call(seq, call);
        self.clients
            .entry(call.client.clone())
            .or_default()
            .record_call(call);
    }

    fn apply_fault_change(&mut self, fault: &FaultKey, description: &str, status: &FaultStatus) {
        self.faults
            .record_status(fault, description, status, self.now);
        self.track_active_faults(&fault.id, status);
    }

    fn track_active_faults(&mut self, id: &str, status: &FaultStatus) {
        match status {
            FaultStatus::Triggered {
                in_management_cluster: false,
                ..
            } => self.active_faults.insert(id.to_owned()),
            FaultStatus::Healed => self.active_faults.remove(id),
            _ => return,
        };
    }

    /// Records that a node was lost or removed.
    fn apply_node_change(&mut self, node: &str, change: &NodeChange) {
        match change {
            NodeChange::AgentLost { reason } => self.mark_lost(node, reason),
            NodeChange::Removed => {
                self.measurements.forget_latest_usage(node);
                self.node_mut(node).mark_removed();
            }
            NodeChange::EtcdStopped { .. } | NodeChange::EtcdStarted => {}
        }
    }

    /// Applies what a node has reported at `time`, in event `seq`: a line of etcd's log, a start of etcd, or progress of its kubelet.
    fn apply_notice(&mut self, seq: u64, node: &str, time: Stamp, notice: &Notice) {
        match notice {
            Notice::EtcdLog { message, .. } => {
                self.node_mut(node).record_etcd_log(*message, time);
            }
            Notice::EtcdConfigured { config } => self.node_mut(node).etcd_config = Some(*config),
            Notice::MirrorPodTimeout => self.node_mut(node).mirror_pod_timeouts.push(time),
            Notice::ProcessStarted { component, .. } if component == "etcd" => {
                self.node_mut(node).etcd_started = Some(time);
            }
            _ => {}
        }

        if let Some(milestone) = NodeMilestone::from_notice(notice) {
            self.node_mut(node).record_milestone(milestone, time, seq);
        }
    }

    /// Records that kubeadm has started on a node. `seq` is the number of the event.
    fn record_kubeadm_start(&mut self, seq: u64, node: &str, run: KubeadmRun) {
        self.has_kubeadm = true;
        match run.command.as_str() {
            "join" => self.join_count += 1,
            // a reset disturbs etcd, because it removes the node's member
            "reset" => self.last_change_of_members = Some(self.now),
            _ => {}
        }
        self.node_mut(node).record_kubeadm_start(run, seq);
    }

    fn record_unrecorded_kubeadm(&mut self, node: &str, args: &KubeadmArgs<'_>) {
        self.has_kubeadm = true;
        if args.may_be_join() {
            self.join_count += 1;
            self.node_mut(node).has_unrecorded_join = true;
        } else if args.is_reset() {
            self.last_change_of_members = Some(self.now);
            self.node_mut(node).has_unrecorded_join = false;
        }
    }

    /// Records that an etcd member has reached a milestone, such as being started or promoted. If the milestone is
    /// known already, its first observation is kept.
    fn apply_milestone(
        &mut self,
        id: MemberId,
        name: &str,
        milestone: MemberMilestone,
        observation: Observation,
    ) {
        let member = self.members.entry(id).or_default();
        // A member has no name until it has started.
        if !name.is_empty() {
            member.set_name(name);
        }
        member.milestones.entry(milestone).or_insert(observation);
    }

    /// A cluster without kubeadm has no `kubeadm join` to count. There, adding a learner (`Announced`) and promoting it
    /// count as one join each.
    fn count_as_join_if_etcd_only(&mut self, milestone: MemberMilestone) {
        let changes_membership = matches!(
            milestone,
            MemberMilestone::Announced | MemberMilestone::Promoted
        );
        if !self.has_kubeadm && changes_membership {
            self.join_count += 1;
        }
    }

    /// Adds a sample to its node. If the node's member has just stopped answering, or answers again, etcd counts as disturbed, since
    /// an election may follow in both cases.
    fn record_sample_on_node(&mut self, seq: u64, node: &str, sample: &EtcdSample) {
        let node_state = self.node_mut(node);
        let stopped_or_resumed = node_state.stops_or_resumes_answering(sample);
        node_state.record_sample(sample, seq);

        if stopped_or_resumed {
            self.last_change_of_members = Some(sample.observed_at);
        }
    }

    fn track_max_voters(&mut self, members: &[Member]) {
        let voter_count = members.iter().filter(|member| !member.is_learner).count();
        self.max_voters = self.max_voters.max(voter_count);
    }

    /// Records whether a voter has not started yet. Such a voter counts for the quorum, but cannot vote.
    fn track_unstarted_voters(&mut self, members: &[Member], observed_at: Stamp) {
        let had_unstarted_voter = self.has_unstarted_voter;
        self.has_unstarted_voter = members
            .iter()
            .any(|member| !member.is_learner && !member.has_started());

        // the voter has disturbed etcd up to this moment
        if had_unstarted_voter && !self.has_unstarted_voter {
            self.last_change_of_members = Some(observed_at);
        }
    }
}
