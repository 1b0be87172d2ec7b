//! Applies events to the state of a cluster.

use std::sync::Arc;
use std::time::Duration;

use super::faults::FaultKey;
use super::join_tracker::FinishedJoin;
use super::members::SAMPLE_INTERVAL;
use super::{
    ClusterState, Downtime, JoinSpan, LeaderTerm, NodeMilestone, Observation, learner_slot,
};
use crate::event::{
    CallKind, ClientCall, EtcdSample, Event, EventRecord, FaultStatus, MemberId, MemberMilestone,
    NodeChange, Notice, Operation, Role,
};
use crate::sys::clock::Stamp;

impl ClusterState {
    /// Applies an event; returns the events that follow from it.
    pub fn apply(&mut self, entry: &EventRecord) -> Vec<Event> {
        self.now = entry.time;
        if entry.event.begins_cluster() {
            self.forget_leader();
        }

        self.apply_cluster_event(entry);
        self.apply_node_event(entry);
        self.apply_kubeadm_event(entry);
        let mut derived_events = self.apply_etcd_event(entry);

        if let Some(join) = self.join_tracker.apply(entry, &self.members) {
            derived_events.extend(self.report_join(&join));
        }
        derived_events
    }

    /// The spans of joins whose nodes were never seen Ready; called when the nodes are no longer watched.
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

    fn apply_cluster_event(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::CaseStarted { plan, .. } => self.patience = plan.patience,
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
            Event::Restored {} => self.record_restore(),
            Event::ClientCallFinished { call } => self.record_client_call(entry.seq, call),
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
                self.faults
                    .record_status(&fault, description, status, entry.time);
                self.track_active_faults(id, status);
                self.track_fault_downtimes(&fault, status);
            }
            _ => {}
        }
    }

    fn apply_node_event(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::NodeUp {
                node,
                address,
                role,
            } => {
                let node = self.node_mut(node);
                node.replace_container(*address, entry.time);
                node.has_member |= role.is_some_and(Role::has_member);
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
                self.node_mut(node).lost_reason = None;
                self.measurements
                    .record_usage(node, component, *observed_at, usage);
            }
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
                self.node_mut(node).spans.push((span, entry.seq));
            }
            _ => {}
        }
    }

    fn apply_kubeadm_event(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::KubeadmStarted { node, argv } => self.start_kubeadm(entry.seq, node, argv),
            Event::KubeadmPhase {
                node,
                observed_at,
                phase,
            } => {
                if let Some(run) = self.node_mut(node).kubeadm_runs.last_mut() {
                    run.phases.push((phase.clone(), *observed_at));
                }
            }
            Event::KubeadmLine {
                node,
                observed_at,
                line,
            } => self.node_mut(node).record_kubeadm_line(*observed_at, line),
            Event::KubeadmFinished {
                node,
                exit_code,
                error,
                duration,
                ..
            } => {
                let node = self.node_mut(node);
                if let Some(run) = node.kubeadm_runs.last_mut() {
                    run.finish(entry, *exit_code, error.clone(), *duration);
                }
                node.record_kubeadm_end(entry);
            }
            Event::EtcdCallProxied { node, call } => {
                let is_refused_add =
                    call.method == "MemberAdd" && call.status_code.is_some_and(|code| code != 0);
                if is_refused_add
                    && let Some(run) = self.node_mut(node).kubeadm_runs.last_mut()
                    && run.ended.is_none()
                {
                    run.add_was_refused = true;
                }
                self.faults.record_call(entry.seq, node, call);
            }
            _ => {}
        }
    }

    /// Returns the milestones of members that the event is the first to show.
    fn apply_etcd_event(&mut self, entry: &EventRecord) -> Vec<Event> {
        match &entry.event {
            Event::EtcdSampled { node, sample } => {
                self.detect_disturbance(entry.seq, node, sample);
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
                self.apply_milestone(*id, name, *milestone, observation);
                Vec::new()
            }
            _ => Vec::new(),
        }
    }

    /// The span of the whole join is the last of the spans, so that a reader that sees it has all spans of the node.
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

    /// A new etcd cluster counts its terms from the start, so earlier terms must not outrank them.
    fn forget_leader(&mut self) {
        self.leader_reports.clear();
        if !self.terms.is_empty() {
            self.terms.push(LeaderTerm {
                start: self.now,
                leader: MemberId::NONE,
                term: 0,
            });
        }
    }

    fn record_operation(
        &mut self,
        operation: Operation,
        target: &str,
        began: Stamp,
        duration: Duration,
    ) {
        let record = (operation, began, duration);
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

    fn record_restore(&mut self) {
        let last_backup = self
            .operations
            .iter()
            .rfind(|(operation, ..)| *operation == Operation::Backup);
        let backup_began = last_backup.map_or(self.now, |(_, began, _)| *began);
        self.client_history.record_restore(backup_began, self.now);
    }

    fn record_client_call(&mut self, seq: u64, call: &ClientCall) {
        self.client_history.record_call(seq, call);
        self.clients
            .entry(call.client.clone())
            .or_default()
            .record_call(call);

        if call.kind == CallKind::Write {
            if call.is_through_api_server() {
                self.api_write_gap.record_write(call);
            } else {
                self.etcd_write_gap.record_write(call);
            }
        }
    }

    fn track_active_faults(&mut self, id: &str, status: &FaultStatus) {
        match status {
            FaultStatus::Triggered { interrupts, .. } => {
                self.active_faults.insert(id.to_owned());
                self.disturbed_at = Some(self.now);
                if *interrupts {
                    self.interrupting_faults.insert(id.to_owned());
                }
            }
            FaultStatus::Confirmed { .. } => {
                self.active_faults.insert(id.to_owned());
                self.disturbed_at = Some(self.now);
            }
            FaultStatus::Healed => {
                self.active_faults.remove(id);
                self.disturbed_at = Some(self.now);
                if self.interrupting_faults.remove(id) {
                    self.interrupted_until = Some(self.now);
                }
            }
            _ => {}
        }
    }

    /// Records which members a fault takes down, and when it lets them recover.
    fn track_fault_downtimes(&mut self, fault: &FaultKey, status: &FaultStatus) {
        match status {
            FaultStatus::Triggered {
                began,
                down_nodes,
                lasts_until_healed,
                ..
            } => {
                let released = if *lasts_until_healed {
                    None
                } else {
                    Some(self.now)
                };
                for node in down_nodes {
                    self.downtimes.push(Downtime {
                        node: node.clone(),
                        start: *began,
                        released,
                        recovered: None,
                        fault: Some(fault.clone()),
                    });
                }
            }
            FaultStatus::Healed => {
                for downtime in &mut self.downtimes {
                    if downtime.fault.as_ref() == Some(fault) {
                        downtime.released.get_or_insert(self.now);
                    }
                }
            }
            _ => {}
        }
    }

    fn apply_node_change(&mut self, node: &str, change: &NodeChange) {
        match change {
            NodeChange::AgentLost { reason } => self.mark_lost(node, reason),
            NodeChange::Removed => {
                self.measurements.forget_latest_usage(node);
                self.node_mut(node).mark_removed();
            }
            NodeChange::EtcdStopped { began } => self.downtimes.push(Downtime {
                node: node.to_owned(),
                start: *began,
                released: None,
                recovered: None,
                fault: None,
            }),
            NodeChange::EtcdStarted => {
                for downtime in &mut self.downtimes {
                    if downtime.node == node && downtime.fault.is_none() {
                        downtime.released.get_or_insert(self.now);
                    }
                }
            }
        }
    }

    fn apply_notice(&mut self, seq: u64, node: &str, time: Stamp, notice: &Notice) {
        match notice {
            Notice::EtcdLog { message, .. } => {
                self.node_mut(node).record_etcd_log(*message, time);
            }
            Notice::ProcessStarted {
                component,
                start_count,
            } if component == "etcd" => {
                self.node_mut(node).etcd_started = Some(time);
                if *start_count > 1 {
                    self.disturbed_at = Some(time);
                }
            }
            _ => {
                if let Some(milestone) = NodeMilestone::from_notice(notice) {
                    self.node_mut(node).milestones.push((milestone, time, seq));
                }
            }
        }
    }

    fn start_kubeadm(&mut self, seq: u64, node: &str, argv: &[String]) {
        let command = match argv.get(1) {
            Some(command) if !command.is_empty() => command.as_str(),
            _ => "kubeadm",
        };
        let now = self.now;
        self.node_mut(node).record_kubeadm_start(command, now, seq);

        self.has_kubeadm = true;
        match command {
            "join" => self.join_count += 1,
            "reset" => self.disturbed_at = Some(now),
            _ => {}
        }
    }

    /// Samples show the same milestones, but a recording may lack the sample that led to the event.
    fn apply_milestone(
        &mut self,
        id: MemberId,
        name: &str,
        milestone: MemberMilestone,
        observation: Observation,
    ) {
        if !self.has_kubeadm
            && matches!(
                milestone,
                MemberMilestone::Announced | MemberMilestone::Promoted
            )
        {
            self.join_count += 1;
        }

        let member = self.members.entry(id).or_default();
        if !name.is_empty() {
            member.set_name(name);
        }
        member.milestones.entry(milestone).or_insert(observation);
    }

    /// Applies a sample to its node, and records whether it shows something that may disturb etcd.
    fn detect_disturbance(&mut self, seq: u64, node: &str, sample: &EtcdSample) {
        let node = self.node_mut(node);
        // an election may follow, whether the member goes or comes back
        let stopped_or_resumed = node.stops_or_resumes_answering(sample);
        node.record_sample(sample, seq);
        if stopped_or_resumed {
            self.disturbed_at = Some(sample.observed_at);
        }

        let Some(members) = &sample.members else {
            return;
        };
        let voter_count = members.iter().filter(|member| !member.is_learner).count();
        self.max_voters = self.max_voters.max(voter_count);

        let has_unstarted_voter = members
            .iter()
            .any(|member| !member.is_learner && !member.has_started());
        if self.has_unstarted_voter && !has_unstarted_voter {
            self.disturbed_at = Some(sample.observed_at);
        }
        self.has_unstarted_voter = has_unstarted_voter;
    }
}
