//! The lanes of one cluster in the timeline: faults, leader, learner slot, for each node its kubeadm phases, member and spans, and the
//! clients.

use std::collections::BTreeMap;

use super::badge::StatusClass;
use super::css_class;
use super::join_spans::{describe_span_kind, is_publish_timeout};
use super::lanes::{LabelStyle, Lanes};
use super::time_axis::Scale;
use crate::mirror_pod_wait::MIRROR_POD_REASON;
use crate::periods::{
    MilestonePeriod, join_spans, kubeadm_phases, leader_node, leader_terms, learner_period,
    milestone_periods, milestone_time, span_range,
};
use crate::terminal::event_text::fault_change_line;
use joinder_model::event::{
    FINAL_READER_NAME, FaultStatus, KubeadmCall, MemberId, MemberMilestone, Operation, SpanKind,
};
use joinder_model::state::{
    Case, ClientStats, ClusterState, JoinSpan, KubeadmRun, ListOutcome, MemberHistory, NodeState,
    RepeatedFailure,
};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

const LEADER_COLOURS: usize = 4;

/// Draws the lanes of one cluster.
pub(super) struct ClusterPainter<'a> {
    lanes: &'a mut Lanes,
    cluster: &'a ClusterState,
    case: &'a Case,
    scale: Scale,
    /// The end of observation: of the case, or of the cluster if a step deleted it.
    cluster_end: Stamp,
}

/// A node waits for the learner slot.
struct SlotWait {
    range: TimeRange,
    text: String,
}

impl<'a> ClusterPainter<'a> {
    /// Prepares to draw a cluster. Bars that have no end of their own will end where the cluster
    /// was deleted, or else at the end of the case.
    pub(super) fn new(
        lanes: &'a mut Lanes,
        cluster: &'a ClusterState,
        case: &'a Case,
        scale: Scale,
    ) -> Self {
        let deletion = cluster
            .operations
            .iter()
            .filter(|record| record.operation == Operation::Delete)
            .map(|record| record.began)
            .max();
        Self {
            lanes,
            cluster,
            case,
            scale,
            cluster_end: deletion.unwrap_or(scale.end()),
        }
    }

    pub(super) fn draw(mut self) {
        self.draw_faults();
        self.draw_leaders();
        self.draw_new_clusters();
        self.draw_learner_slot();
        for (name, node) in self.cluster.sorted_nodes() {
            self.draw_node(name, node);
        }
        self.draw_clients();
    }

    /// Draws a lane for each fault, with one bar while it waits for its trigger, and another while
    /// it is active.
    fn draw_faults(&mut self) {
        for fault in &self.cluster.faults.histories {
            let label = format!("fault {}", fault.id);
            let description =
                self.describe_fault_changes(&fault.description, &fault.status_changes);
            self.lanes.start_lane(&label, LabelStyle::Heading);

            let end = fault.ended.unwrap_or(self.cluster_end);
            let waiting_end = fault.began.unwrap_or(end);
            let waiting = TimeRange::new(fault.armed, waiting_end);
            self.lanes.add_unlabelled_bar(
                waiting,
                css_class::FAULT_WAITING,
                &format!("waits for its trigger: {}", fault.description),
            );
            match fault.began {
                Some(start) if fault.is_momentary => {
                    self.lanes
                        .add_diamond(None, start, css_class::FAULT_ACTIVE, &description);
                }
                Some(start) => {
                    let active = TimeRange::new(start, end);
                    self.lanes
                        .add_bar(active, css_class::FAULT_ACTIVE, &fault.id, &description);
                }
                None => {}
            }
        }
    }

    fn describe_fault_changes(&self, fault: &str, changes: &[(Stamp, FaultStatus)]) -> String {
        let mut lines = Vec::new();
        for (time, change) in changes {
            let text = fault_change_line(fault, change).text;
            lines.push(format!("{}: {text}", self.scale.format_time(*time)));
        }
        lines.join("\n")
    }

    /// Draws the lane with one bar for each Raft term. A member keeps its colour in all terms that
    /// it leads.
    fn draw_leaders(&mut self) {
        self.lanes.start_lane("leader, term", LabelStyle::Heading);

        let mut colours = LeaderColours::default();
        for (term, period) in leader_terms(self.cluster) {
            let mut range = period.ending_by(self.cluster_end);
            let Some(leader_id) = term.leader else {
                let description = "no responding member knows a leader";
                self.lanes
                    .add_bar(range, css_class::NO_LEADER, "no leader", description);
                continue;
            };

            let node = leader_node(self.cluster, term);
            // The terms of a new cluster begin again, so no later term ends this one.
            if let Some(wipe) = node.and_then(|node| self.find_wipe(node, range)) {
                range.end = wipe;
            }
            let leader = match node {
                Some(node) => self.abbreviate(node),
                None => leader_id.to_string(),
            };
            let class = colours.class_for(leader_id);
            let text = format!("{leader}, term {}", term.term);
            let description = format!("leader {text}");
            self.lanes.add_bar(range, &class, &text, &description);
        }
    }

    /// When a reset has deleted the data of the node's member, if that was during `range`.
    fn find_wipe(&self, node: &str, range: TimeRange) -> Option<Stamp> {
        let commands = self.case.history.commands.iter();
        commands
            .filter(|command| command.node == node && command.args().deletes_etcd_data())
            .map(|command| command.began)
            .find(|time| range.contains(*time))
    }

    /// The founder of each cluster that has replaced an earlier one, and the time of that cluster.
    fn list_new_clusters(&self) -> Vec<(&'a str, TimeRange)> {
        let history = &self.case.history;
        let mut clusters: Vec<(&str, TimeRange)> = Vec::new();
        for command in &history.commands {
            let mut runs = self
                .cluster
                .nodes
                .values()
                .flat_map(|node| &node.kubeadm_runs);
            if let Some(start) = history.find_replacement_by(command)
                && runs.any(|run| run.began < command.began)
                && start < self.cluster_end
            {
                if let Some((_, previous)) = clusters.last_mut() {
                    previous.end = start;
                }
                clusters.push((&command.node, TimeRange::new(start, self.cluster_end)));
            }
        }
        clusters
    }

    fn draw_new_clusters(&mut self) {
        self.lanes.start_lane("new cluster", LabelStyle::Heading);
        for (founder, range) in self.list_new_clusters() {
            let text = format!("founded by {}", self.abbreviate(founder));
            self.lanes
                .add_bar(range, css_class::NEW_CLUSTER, &text, &text);
        }
    }

    /// Draws the lane that shows which member was etcd's learner at which time. By default etcd
    /// admits one learner at a time (the learner slot), so the nodes that waited for it are drawn
    /// below.
    fn draw_learner_slot(&mut self) {
        self.lanes.start_lane("learner slot", LabelStyle::Heading);
        for member in self.cluster.members.values() {
            self.draw_time_as_learner(member);
        }
        self.draw_waiting_nodes();
    }

    /// Draws a bar for the time during which a member was a learner, if it ever was one.
    fn draw_time_as_learner(&mut self, member: &MemberHistory) {
        let Some(period) = learner_period(member) else {
            return;
        };

        let range = period.ending_by(self.cluster_end);
        let name = match &member.node {
            Some(node) => self.abbreviate(node),
            None => "?".to_owned(),
        };
        // etcd admits one learner (non-voting member) at a time, so other joins have to wait meanwhile.
        let description = format!("{name} holds the learner slot");
        self.lanes
            .add_bar(range, css_class::MEMBER_LEARNER, &name, &description);
    }

    /// Draws a lane with a bar for each time that a node waited until etcd admitted it as a
    /// learner.
    fn draw_waiting_nodes(&mut self) {
        self.lanes.start_lane("waiting", LabelStyle::Indented);
        for (name, node) in &self.cluster.nodes {
            for wait in self.slot_waits(name, node) {
                let (class, node) = (css_class::WAITING_FOR_LEARNER_SLOT, self.abbreviate(name));
                let description = format!("{node} {}", wait.text);
                self.lanes.add_bar(wait.range, class, &node, &description);
            }
        }
    }

    /// The times during which etcd, which admits one learner at a time, refused to add this node: one for each kubeadm
    /// command that was refused. A wait lasts from the first refusal until the member is added, or else until kubeadm
    /// ends.
    fn slot_waits(&self, name: &str, node: &NodeState) -> Vec<SlotWait> {
        let mut waits = Vec::new();
        for run in &node.kubeadm_runs {
            let Some(refusals) = run.slot_refusals else {
                continue;
            };

            let kubeadm_end = run.ended.unwrap_or(self.scale.end());
            let end = self
                .first_addition_since(name, refusals.first)
                .unwrap_or(kubeadm_end);
            waits.push(SlotWait {
                range: TimeRange::new(refusals.first, end),
                text: format!("waiting, refused {}×", refusals.count),
            });
        }
        waits
    }

    /// The first time from `start` on at which an etcd member of this node was added as a learner.
    fn first_addition_since(&self, node: &str, start: Stamp) -> Option<Stamp> {
        self.members_on(node)
            .into_iter()
            .filter_map(|member| milestone_time(member, MemberMilestone::Announced))
            .filter(|time| *time >= start)
            .min()
    }

    /// A client that only makes the final read has nothing to show.
    fn draw_clients(&mut self) {
        let mut clients = Vec::from_iter(&self.cluster.clients);
        clients.retain(|(name, _)| *name != FINAL_READER_NAME);
        if clients.is_empty() {
            return;
        }

        self.lanes.start_lane("clients", LabelStyle::Node);
        for (name, client) in clients {
            self.draw_client(name, client);
        }
    }

    /// Draws the lane of one of joinder's test clients, which reads or writes all the time: when its calls succeeded and when
    /// none did, and below that the failed calls.
    fn draw_client(&mut self, name: &str, client: &ClientStats) {
        let Some(first_call) = client.first_calls.first() else {
            return;
        };
        let label = self.abbreviate(name);
        self.lanes.start_lane(&label, LabelStyle::Indented);

        let calls = describe_call_kind(client);
        let mut success_start = first_call.began;
        for gap in &client.gaps {
            self.draw_successes(client, TimeRange::new(success_start, gap.range.start));
            if gap.has_tried {
                self.draw_gap(gap.range, &format!("no successful {calls}"));
            } else {
                self.lanes
                    .add_unlabelled_bar(gap.range, css_class::NO_CALL_ENDS, "no call ends");
            }
            success_start = gap.range.end;
        }
        let last_success = client.open_gap.last_acknowledgement();
        if let Some(last_success) = last_success {
            self.draw_successes(client, TimeRange::new(success_start, last_success));
        }
        if let Some(attempts) = client.open_gap.unanswered_attempts() {
            let gap = TimeRange::new(last_success.unwrap_or(attempts.start), attempts.end);
            self.draw_gap(gap, &format!("no more successful {calls}"));
        }
        self.draw_failed_calls(client);
    }

    fn draw_successes(&mut self, client: &ClientStats, range: TimeRange) {
        if !range.duration().is_zero() {
            self.lanes.add_unlabelled_bar(
                range,
                css_class::CALLS_SUCCEED,
                &describe_client(client),
            );
        }
    }

    fn draw_gap(&mut self, gap: TimeRange, description: &str) {
        let length = human_duration(gap.duration());
        self.lanes
            .add_bar(gap, css_class::NO_CALL_SUCCEEDS, &length, description);
    }

    /// Draws a bar for each failed call of a client. A series of repeated failures has one bar, at
    /// its first call.
    fn draw_failed_calls(&mut self, client: &ClientStats) {
        for RepeatedFailure { call, count } in &client.failures {
            let (class, result) = if call.is_result_unknown {
                (css_class::CALL_RESULT_UNKNOWN, "result unknown")
            } else {
                (css_class::CALL_FAILED, "failed")
            };
            let error = call.failure_reason.as_deref().unwrap_or_default();
            let description = if *count > 1 {
                format!("{result}, {count} calls; the first: {error}")
            } else {
                format!("{result}: {error}")
            };
            self.lanes.add_unlabelled_bar(
                TimeRange::new(call.began, call.ended),
                class,
                &description,
            );
        }
    }

    /// Draws a node's lanes: one for its start and kubeadm's phases, then those for its calls, its etcd member, and
    /// the timed parts (spans) of its joins.
    fn draw_node(&mut self, name: &str, node: &NodeState) {
        self.lanes
            .start_lane(self.case.short_node_name(name), LabelStyle::Node);
        self.draw_node_start(node);
        for run in &node.kubeadm_runs {
            self.draw_kubeadm_run(run);
        }

        self.draw_kubeadm_failures(node);
        self.draw_calls_lane(name);
        self.draw_member_lane(name, node);
        self.lanes.start_lane("etcd notes", LabelStyle::Indented);
        self.draw_publish_timeouts(node);
        self.draw_outages(node);
        self.draw_api_server_lane(name);
        self.draw_spans_lane(node);
    }

    /// Draws how the node's API server has answered joinder's lists.
    fn draw_api_server_lane(&mut self, node: &str) {
        let Some(periods) = self.cluster.list_periods.get(node) else {
            return;
        };
        self.lanes.start_lane("API server", LabelStyle::Indented);

        for period in periods {
            let (class, text, result) = match period.outcome {
                ListOutcome::Fresh => (css_class::CALLS_SUCCEED, "", "are fresh"),
                ListOutcome::Stale => (css_class::STALE_ANSWERS, "stale lists", "are stale"),
                ListOutcome::Failed => (css_class::NO_CALL_SUCCEEDS, "", "fail"),
            };
            let description = format!("{} lists {result}\n{}", period.list_count, period.detail);
            self.lanes
                .add_bar(period.range, class, text, description.trim_end());
        }
    }

    /// Draws bars for creating and booting the node's container.
    fn draw_node_start(&mut self, node: &NodeState) {
        for record in &node.operations {
            let (label, description) = match record.operation {
                Operation::CreateNode => ("create", "creating the container"),
                Operation::Boot => ("boot", "boots, up to containerd's socket"),
                // The other operations run kubeadm, whose phases are drawn instead.
                _ => continue,
            };
            let range = TimeRange::new(record.began, record.began.after(record.duration));
            self.lanes
                .add_bar(range, css_class::NODE_START, label, description);
        }
    }

    /// Draws one kubeadm command: a bar until its first phase, and a bar for each phase.
    fn draw_kubeadm_run(&mut self, run: &KubeadmRun) {
        let command = format!("kubeadm {}", run.command);
        let end = run.ended.unwrap_or(self.cluster_end);
        let phases = kubeadm_phases(run);

        let startup_end = match phases.first() {
            Some(first_phase) => first_phase.period.start,
            None => end,
        };
        self.lanes.add_unlabelled_bar(
            TimeRange::new(run.began, startup_end),
            css_class::PHASE_OTHER,
            &format!("{command} starts"),
        );

        for phase in phases {
            let range = phase.period.ending_by(end);
            let description = format!("{command}: {}", phase.name);
            self.lanes
                .add_bar(range, phase_class(phase.name), phase.name, &description);
        }
    }

    /// Marks the end of each kubeadm command that has not succeeded.
    fn draw_kubeadm_failures(&mut self, node: &NodeState) {
        let runs = node.kubeadm_runs.iter();
        let (stopped, failed): (Vec<_>, Vec<_>) = runs.partition(|run| run.lacks_result());

        self.lanes
            .start_lane("kubeadm failed", LabelStyle::Indented);
        for run in failed {
            if let (Some(error), Some(end)) = (run.failure(), run.ended) {
                let description = format!("kubeadm {}: {error}", run.command);
                self.lanes
                    .add_diamond(None, end, StatusClass::Fail.into(), &description);
            }
        }

        self.lanes
            .start_lane("kubeadm stopped", LabelStyle::Indented);
        for run in stopped {
            if let Some(end) = run.ended {
                let description = format!("kubeadm {} has ended without an exit code", run.command);
                self.lanes
                    .add_diamond(None, end, StatusClass::Inconclusive.into(), &description);
            }
        }
    }

    /// Draws the lane of the calls that a node's kubeadm has made, if a proxy has recorded any.
    fn draw_calls_lane(&mut self, node: &str) {
        self.lanes.start_lane("calls", LabelStyle::Indented);
        for recorded in &self.cluster.faults.recent_calls {
            if recorded.node == node {
                self.draw_kubeadm_call(&recorded.call);
            }
        }
    }

    /// Draws a bar for one of kubeadm's calls. Its colour shows whether a fault has disturbed the
    /// call, and otherwise whether it has succeeded.
    fn draw_kubeadm_call(&mut self, call: &KubeadmCall) {
        let (class, result) = if let Some(disturbance) = &call.disturbance {
            (css_class::FAULT_ACTIVE, disturbance.as_str())
        } else if call.has_succeeded() {
            (css_class::CALLS_SUCCEED, "ok")
        } else {
            (css_class::CALL_FAILED, call.message.as_str())
        };

        let range = TimeRange::new(call.began, call.ended);
        let description = format!("{} to {}: {result}", call.method, call.endpoint);
        self.lanes.add_bar(range, class, &call.method, &description);
    }

    /// Draws the lane of a node's etcd member: its waits to be added as a learner, and its roles.
    fn draw_member_lane(&mut self, name: &str, node: &NodeState) {
        self.lanes.start_lane("member", LabelStyle::Indented);
        for SlotWait { range, text } in self.slot_waits(name, node) {
            self.lanes
                .add_bar(range, css_class::WAITING_FOR_LEARNER_SLOT, &text, &text);
        }

        let members = self.members_on(name);
        let mut own_clusters = self.list_new_clusters();
        own_clusters.retain(|(founder, _)| *founder == name);
        // A founder can have the ID of an earlier member, and then has no history of its own.
        own_clusters.retain(|(_, range)| {
            let mut votes = members
                .iter()
                .filter_map(|member| milestone_time(member, MemberMilestone::Founded));
            !votes.any(|time| range.contains(time))
        });

        for member in members {
            let starts = own_clusters.iter().map(|(_, range)| range.start);
            let replacement = starts.filter(|start| member.was_voter_at(*start)).min();
            self.draw_member_states(member, replacement);
        }
        for (_, range) in own_clusters {
            let end = self.find_wipe(name, range).unwrap_or(range.end);
            let text = "voter of the new cluster";
            self.lanes.add_bar(
                TimeRange::new(range.start, end),
                css_class::NEW_CLUSTER,
                text,
                text,
            );
        }
    }

    /// Draws one bar for each state of a member. A state lasts until the next one, and the last
    /// state until the member's `replacement`, its removal or the end of the cluster.
    fn draw_member_states(&mut self, member: &MemberHistory, replacement: Option<Stamp>) {
        let member_end = replacement
            .or(milestone_time(member, MemberMilestone::Removed))
            .unwrap_or(self.cluster_end);
        let changes = state_changes(member);

        for (index, change) in changes.iter().enumerate() {
            let state_end = match changes.get(index + 1) {
                Some(next) => next.time,
                None => member_end.max(change.time),
            };
            let range = TimeRange::new(change.time, state_end);
            let name = change.state.name();
            self.lanes
                .add_bar(range, change.state.css_class(), name, name);
        }
    }

    /// Draws the times during which a new member on this node served no clients, because it had missed
    /// that its name was published to the cluster, and waited for a timeout before it tried again.
    fn draw_publish_timeouts(&mut self, node: &NodeState) {
        let description =
            "publish timeout: etcd serves no clients until it publishes its name again after 7s";
        for delay in node.publish_delays(self.cluster_end) {
            self.lanes.add_bar(
                delay,
                css_class::PUBLISH_TIMEOUT,
                "publish timeout",
                description,
            );
        }
    }

    /// Draws the times during which the node's etcd did not answer.
    fn draw_outages(&mut self, node: &NodeState) {
        for outage in &node.outages {
            // Once the cluster has been deleted, no answer is expected.
            if outage.start >= self.cluster_end {
                continue;
            }

            let end = outage.end.unwrap_or(self.cluster_end).max(outage.start);
            let range = TimeRange::new(outage.start, end);
            let (label, description) = if node.has_waited_for_mirror_pod(range) {
                ("waits for its mirror pod", MIRROR_POD_REASON)
            } else {
                ("no response", "etcd does not respond")
            };
            self.lanes
                .add_bar(range, css_class::MEMBER_NOT_ANSWERING, label, description);
        }
    }

    /// Draws the lane with the timed parts (spans) of the node's joins, such as preflight and
    /// promotion.
    fn draw_spans_lane(&mut self, node: &NodeState) {
        self.lanes.start_lane("spans", LabelStyle::Indented);

        // The span of the whole join is left out, because it is the sum of the others.
        for span in join_spans(node).filter(|span| span.kind != SpanKind::Join) {
            self.draw_span(span);
        }
    }

    /// Draws a bar for one timed part of a join.
    fn draw_span(&mut self, span: &JoinSpan) {
        let name = span.kind.as_str();
        let description = format!("{name}: {}", describe_span_kind(span.kind));
        let range = span_range(span);

        // A new etcd member must publish its name to the cluster before it serves clients. If the first attempt times
        // out, the join takes seconds longer, so this bar stands out.
        let class = if is_publish_timeout(span) {
            css_class::PUBLISH_TIMEOUT.to_owned()
        } else {
            css_class::for_join_span(span.kind)
        };
        self.lanes.add_bar(range, &class, name, &description);
    }

    /// The etcd members that have run on a node. There are several if the node has joined again.
    fn members_on(&self, node: &str) -> Vec<&'a MemberHistory> {
        self.cluster
            .members
            .values()
            .filter(|member| member.is_on_node(node))
            .collect()
    }

    /// `cp2` for `control-plane-2`, as in selectors.
    fn abbreviate(&self, name: &str) -> String {
        self.case
            .strip_cluster_name(name)
            .replace("control-plane-", "cp")
    }
}

/// The number of the colour that each leader has got.
#[derive(Default)]
struct LeaderColours {
    by_member: BTreeMap<MemberId, usize>,
}

impl LeaderColours {
    /// The CSS classes for a term of this leader. A member that leads for the first time gets the next colour.
    fn class_for(&mut self, leader: MemberId) -> String {
        let next_colour = self.by_member.len() % LEADER_COLOURS;
        let colour = self.by_member.entry(leader).or_insert(next_colour);
        css_class::for_leader(*colour)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum MemberState {
    Announced,
    Learner,
    Voter,
}

impl MemberState {
    fn css_class(self) -> &'static str {
        match self {
            Self::Announced => css_class::MEMBER_ADDED,
            Self::Learner => css_class::MEMBER_LEARNER,
            Self::Voter => css_class::MEMBER_VOTER,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Announced => "learner, not started",
            Self::Learner => "learner",
            Self::Voter => "voter",
        }
    }
}

struct StateChange {
    time: Stamp,
    state: MemberState,
}

/// The states that a member went through, the earliest first. Usually it is announced (listed, but not yet running),
/// becomes a learner when it starts, and becomes a voter when it is promoted.
fn state_changes(member: &MemberHistory) -> Vec<StateChange> {
    let mut changes: Vec<StateChange> = Vec::new();
    for MilestonePeriod { milestone, period } in milestone_periods(member) {
        let is_voter = changes
            .last()
            .is_some_and(|last| last.state == MemberState::Voter);
        let state = match milestone {
            MemberMilestone::Announced => MemberState::Announced,
            // A member that was added as a voter does not become a learner by starting.
            MemberMilestone::Started if is_voter => continue,
            MemberMilestone::Started => MemberState::Learner,
            // `Founded` means that it was a voter from the start.
            MemberMilestone::Founded | MemberMilestone::Promoted => MemberState::Voter,
            _ => continue,
        };
        changes.push(StateChange {
            time: period.start,
            state,
        });
    }
    changes
}

fn describe_call_kind(client: &ClientStats) -> &'static str {
    if client.is_writer { "writes" } else { "reads" }
}

fn describe_client(client: &ClientStats) -> String {
    format!(
        "{} succeed. In all: {} calls, {} failed, {} with unknown result",
        describe_call_kind(client),
        client.call_count,
        client.failed_count,
        client.unknown_count,
    )
}

/// The CSS class that colours a phase of kubeadm's.
fn phase_class(phase: &str) -> &'static str {
    match phase {
        "init" | "preflight" | "discovery" => css_class::PHASE_PREFLIGHT,
        "certs" | "download-certs" | "kubeconfig" | "control-plane" | "upload-config"
        | "upload-certs" | "patches" => css_class::PHASE_PREPARATION,
        "etcd" | "check-etcd" | "etcd-join" => css_class::PHASE_ETCD,
        "kubelet"
        | "kubelet-start"
        | "kubelet-check"
        | "kubelet-finalize"
        | "kubelet-wait-bootstrap"
        | "tls-bootstrap" => css_class::PHASE_KUBELET,
        "wait-control-plane" | "control-plane-check" => css_class::PHASE_WAIT,
        "mark-control-plane" | "bootstrap-token" | "addons" => css_class::PHASE_FINISH,
        _ => css_class::PHASE_OTHER,
    }
}
