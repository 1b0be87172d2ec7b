//! Events that trigger a fault. Calls are counted by the proxies.

use std::collections::BTreeMap;

use super::workflow_keys::{TriggerCause, TriggerEvent};
use joinder_model::event::upstream::kubeadm_phases::{is_first_line_of, is_label_of};
use joinder_model::event::{Event, MemberId, MemberMilestone};
use joinder_model::state::ClusterState;

/// Something that triggered a fault, or a call that a fault disturbed.
#[derive(Clone, Debug)]
pub(super) struct Occurrence {
    /// The node whose kubeadm made the call; `None` if it is not a call.
    pub(super) calling_node: Option<String>,
    pub(super) description: String,
}

/// Counts the events that a fault waits for.
#[derive(Debug)]
pub(super) struct EventCounter {
    cause: TriggerCause,
    /// The nodes that count; `None` means any.
    nodes: Option<Vec<String>>,
    /// The count on one node that triggers the fault.
    nth: u32,
    count_by_node: BTreeMap<String, u32>,
    last_leader: Option<MemberId>,
    /// kubeadm's phases on any node, in order.
    entered_phases: Vec<String>,
    /// Whether the current task's kubeadm is recorded, so that its command's output would only repeat the lines.
    is_kubeadm_watched: bool,
}

/// An event of the kind that a fault waits for.
struct MatchingEvent {
    node: String,
    description: String,
}

impl EventCounter {
    pub(super) fn new(cause: TriggerCause, nodes: Option<Vec<String>>, nth: u32) -> Self {
        Self {
            cause,
            nodes,
            nth,
            count_by_node: BTreeMap::new(),
            last_leader: None,
            entered_phases: Vec::new(),
            is_kubeadm_watched: false,
        }
    }

    /// For a fault that was never injected: explains what happened instead of what it waited for. Returns `None` if
    /// there is nothing to add.
    pub(super) fn explain_missing_trigger(&self) -> Option<String> {
        let has_occurred = !self.count_by_node.is_empty();
        if has_occurred {
            return Some(self.explain_too_few_occurrences());
        }
        match &self.cause {
            TriggerCause::Line(_) => Some("no line of kubeadm contained the text".into()),
            TriggerCause::Phase(phase) => Some(self.explain_missing_phase(phase)),
            TriggerCause::Call(_) | TriggerCause::Event(_) | TriggerCause::After(_) => None,
        }
    }

    fn explain_too_few_occurrences(&self) -> String {
        let counts: Vec<String> = self
            .count_by_node
            .iter()
            .map(|(node, count)| format!("{count} on {node}"))
            .collect();
        format!(
            "it waited for occurrence {}, but there were only {}",
            self.nth,
            counts.join(", ")
        )
    }

    fn explain_missing_phase(&self, phase: &str) -> String {
        if self.entered_phases.is_empty() {
            return "no phase of kubeadm was seen".into();
        }
        format!(
            "there was no phase {phase}, but {}",
            self.entered_phases.join(", ")
        )
    }

    /// Counts an event if it is of the kind that the fault waits for, and on one of its nodes. Returns the occurrence if it is the `nth` on
    /// its node, and so triggers the fault.
    pub(super) fn record_event(
        &mut self,
        event: &Event,
        cluster: &ClusterState,
    ) -> Option<Occurrence> {
        self.remember_phase_for_explanation(event);
        match event {
            Event::TaskStarted { .. } => self.is_kubeadm_watched = false,
            Event::KubeadmStarted { pid: Some(_), .. } => self.is_kubeadm_watched = true,
            Event::Output { .. } if self.is_kubeadm_watched => return None,
            _ => {}
        }

        let MatchingEvent { node, description } = self.match_event(event, cluster)?;
        if !self.counts_on(&node) {
            return None;
        }

        let count = self.count_by_node.entry(node).or_default();
        *count += 1;
        if *count != self.nth {
            return None;
        }
        Some(Occurrence {
            calling_node: None,
            description,
        })
    }

    /// The phases are listed in the explanation if the awaited phase never comes.
    fn remember_phase_for_explanation(&mut self, event: &Event) {
        if let Event::KubeadmPhase { phase, .. } = event
            && !self.entered_phases.contains(phase)
        {
            self.entered_phases.push(phase.clone());
        }
    }

    fn counts_on(&self, node: &String) -> bool {
        self.nodes.as_ref().is_none_or(|nodes| nodes.contains(node))
    }

    /// If the event is of the kind that the fault waits for, returns its node and a description.
    fn match_event(&mut self, event: &Event, cluster: &ClusterState) -> Option<MatchingEvent> {
        match &self.cause {
            TriggerCause::Event(TriggerEvent::LeaderChanged) => {
                self.match_leader_change(event, cluster)
            }
            // The other kinds are steps in the life of an etcd member, such as its promotion.
            TriggerCause::Event(awaited) => match_milestone(*awaited, event, cluster),
            TriggerCause::Line(text) => match_line(text, event),
            TriggerCause::Phase(awaited) => match_phase(awaited, event),
            // Calls are counted by the proxies in the nodes, and a delay is only a timer.
            TriggerCause::Call(_) | TriggerCause::After(_) => None,
        }
    }

    /// A change of the leader has no event of its own, so after each sample of etcd this compares the leader with the
    /// previous one. The first leader that is seen is not a change.
    fn match_leader_change(
        &mut self,
        event: &Event,
        cluster: &ClusterState,
    ) -> Option<MatchingEvent> {
        if !matches!(event, Event::EtcdSampled { .. }) {
            return None;
        }
        let leader = latest_leader(cluster)?;
        let previous_leader = self.last_leader.replace(leader)?;
        if previous_leader == leader {
            return None;
        }

        let node = node_of_member(cluster, leader);
        Some(MatchingEvent {
            description: format!("{node} leads"),
            node,
        })
    }
}

/// Matches an event that says that an etcd member has reached the `awaited` step of its life, such as its promotion.
fn match_milestone(
    awaited: TriggerEvent,
    event: &Event,
    cluster: &ClusterState,
) -> Option<MatchingEvent> {
    let Event::MemberMilestone { id, milestone, .. } = event else {
        return None;
    };
    let subject = match (awaited, milestone) {
        (TriggerEvent::LearnerAnnounced, MemberMilestone::Announced) => "the learner",
        (TriggerEvent::MemberStarted, MemberMilestone::Started) => "the start of the member",
        (TriggerEvent::LearnerPromoted, MemberMilestone::Promoted) => "the promotion",
        (TriggerEvent::MemberRemoved, MemberMilestone::Removed) => "the removal of the member",
        _ => return None,
    };

    let node = node_of_member(cluster, *id);
    Some(MatchingEvent {
        description: format!("{subject} of {node}"),
        node,
    })
}

fn match_line(text: &str, event: &Event) -> Option<MatchingEvent> {
    // `Output` has the lines of a kubeadm that the step `exec` runs.
    let (Event::KubeadmLine { node, line, .. } | Event::Output { node, line, .. }) = event else {
        return None;
    };
    if !line.contains(text) {
        return None;
    }
    Some(MatchingEvent {
        node: node.clone(),
        description: format!("the line {line:?} on {node}"),
    })
}

fn match_phase(awaited: &str, event: &Event) -> Option<MatchingEvent> {
    let node = match event {
        Event::KubeadmPhase { node, phase, .. } if is_label_of(awaited, phase) => node,
        Event::KubeadmLine { node, line, .. } if is_first_line_of(awaited, line) => node,
        _ => return None,
    };
    Some(MatchingEvent {
        node: node.clone(),
        description: format!("phase {awaited} on {node}"),
    })
}

/// The leader of the latest raft term that has one.
fn latest_leader(cluster: &ClusterState) -> Option<MemberId> {
    cluster.terms.iter().rev().find_map(|term| term.leader)
}

/// The name of the node that a member runs on; empty if that is not known.
fn node_of_member(cluster: &ClusterState, id: MemberId) -> String {
    let history = cluster.members.get(&id);
    history
        .and_then(|history| history.node.clone())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::{EtcdSample, Member, MemberStatus};
    use joinder_model::state::Bus;
    use joinder_system::clock::Stamp;

    #[test]
    fn occurrences_are_counted_on_each_node() {
        let mut counter = EventCounter::new(TriggerCause::Phase("etcd".into()), None, 2);
        let phases = [
            ("cp-1", "etcd"),
            ("cp-2", "etcd"),
            ("cp-2", "certs"),
            ("cp-2", "etcd"),
            ("cp-2", "etcd"),
        ];

        let triggered = phases.map(|(node, phase)| {
            let event = Event::KubeadmPhase {
                node: node.into(),
                observed_at: Stamp::now(),
                phase: phase.into(),
                pid: None,
            };
            counter
                .record_event(&event, &ClusterState::default())
                .is_some()
        });
        assert_eq!(triggered, [false, false, false, true, false]);
    }

    #[test]
    fn a_real_join_enters_the_phases_of_kubeadms_help_once_and_in_order() {
        let phases = [
            "preflight",
            "control-plane-prepare",
            "control-plane-prepare/certs",
            "check-etcd",
            "etcd-join",
            "kubelet-wait-bootstrap",
            "control-plane-join",
            "wait-control-plane",
        ];
        let dir = tempfile::tempdir().expect("a directory");
        let record = "../../../tests/data/runs/fault-etcd-killed.jsonl.gz";
        std::fs::copy(record, dir.path().join("events.jsonl.gz")).expect("copied");

        let mut entered = Vec::new();
        joinder_model::record::read_events(dir.path(), |entry| {
            entered.extend(phases.into_iter().filter(|phase| {
                match_phase(phase, &entry.event).is_some_and(|event| event.node.ends_with("-2"))
            }));
        })
        .expect("read");

        assert_eq!(entered, phases);
    }

    /// A sample of cp-1 in a cluster of cp-1 and cp-2.
    fn sample_event(leader: u64, term: u64) -> Event {
        let members = [1, 2].map(|id| Member {
            id: MemberId(id),
            name: format!("cp-{id}"),
            ..Member::default()
        });
        let status = MemberStatus {
            id: MemberId(1),
            leader: MemberId::from_raw(leader),
            term,
            ..Default::default()
        };

        Event::EtcdSampled {
            node: "cp-1".into(),
            sample: EtcdSample {
                observed_at: Stamp::now(),
                members: Some(members.to_vec()),
                status: Some(status),
                error: None,
                ms_since_last_list: None,
                samples_taken: 1,
                samples_missed: 0,
            },
        }
    }

    fn publish_and_count(bus: &Bus, counter: &mut EventCounter, event: &Event) -> Option<String> {
        bus.publish(event.clone());
        let trigger = bus.read_state(|state| counter.record_event(event, &state.cluster))?;
        Some(trigger.description)
    }

    #[test]
    fn a_leader_changes_when_another_member_leads_than_before() {
        let bus = Bus::new();
        let mut counter =
            EventCounter::new(TriggerCause::Event(TriggerEvent::LeaderChanged), None, 1);

        for (leader, term) in [(1, 2), (0, 3), (1, 4)] {
            let trigger = publish_and_count(&bus, &mut counter, &sample_event(leader, term));
            assert_eq!(trigger, None);
        }

        let trigger = publish_and_count(&bus, &mut counter, &sample_event(2, 5));
        assert_eq!(trigger.as_deref(), Some("cp-2 leads"));
    }
}
