//! Events that trigger a fault. Calls are counted by the proxies.

use std::collections::BTreeMap;

use super::spec::{Cause, Observed};
use crate::event::{Event, MemberId, Moment};
use crate::state::ClusterState;

/// Counts the events that a fault waits for.
#[derive(Debug)]
pub(super) struct Watch {
    what: Cause,
    /// The nodes that count; `None` means any.
    nodes: Option<Vec<String>>,
    nth: u32,
    seen: BTreeMap<String, u32>,
    leader: Option<MemberId>,
    /// kubeadm's phases on any node, in order.
    phases: Vec<String>,
}

impl Watch {
    /// For the `nth` occurrence on one node.
    pub(super) fn new(what: Cause, nodes: Option<Vec<String>>, nth: u32) -> Self {
        Self {
            what,
            nodes,
            nth,
            seen: BTreeMap::new(),
            leader: None,
            phases: Vec::new(),
        }
    }

    /// What was seen instead, if the fault was never triggered.
    pub(super) fn instead(&self) -> String {
        let counts: Vec<String> = self
            .seen
            .iter()
            .map(|(node, n)| format!("{n} on {node}"))
            .collect();
        match &self.what {
            _ if !counts.is_empty() => format!(
                ": it waited for occurrence {}, but there were only {}",
                self.nth,
                counts.join(", ")
            ),
            Cause::Phase(_) if self.phases.is_empty() => ": no phase of kubeadm was seen".into(),
            Cause::Phase(wanted) => format!(
                ": there was no phase {wanted}, but {}",
                self.phases.join(", ")
            ),
            _ => String::new(),
        }
    }

    /// Counts an event. Returns a description if it triggers the fault.
    pub(super) fn apply(&mut self, event: &Event, cluster: &ClusterState) -> Option<String> {
        if let Event::KubeadmPhase { phase, .. } = event
            && !self.phases.contains(phase)
        {
            self.phases.push(phase.clone());
        }
        let (node, words) = self.occurrence(event, cluster)?;
        if self
            .nodes
            .as_ref()
            .is_some_and(|nodes| !nodes.contains(&node))
        {
            return None;
        }
        let seen = self.seen.entry(node).or_default();
        *seen += 1;
        (*seen == self.nth).then_some(words)
    }

    /// The event's node and description, if the fault waits for such an event.
    fn occurrence(&mut self, event: &Event, cluster: &ClusterState) -> Option<(String, String)> {
        let node_of = |id| {
            cluster
                .lives
                .get(id)
                .and_then(|life| life.node.clone())
                .unwrap_or_default()
        };
        match (&self.what, event) {
            (Cause::Event(Observed::LeaderChanged), Event::Etcd { .. }) => {
                let leader = cluster
                    .terms
                    .iter()
                    .rev()
                    .map(|term| term.leader)
                    .find(|leader| *leader != MemberId(0))?;
                let before = self.leader.replace(leader)?;
                let node = node_of(&leader);
                (before != leader).then(|| (node.clone(), format!("{node} leads")))
            }
            (Cause::Event(wanted), Event::Member { id, moment, .. }) => {
                let words = match (wanted, moment) {
                    (Observed::LearnerAnnounced, Moment::Announced) => "the learner",
                    (Observed::MemberStarted, Moment::Started) => "the start of the member",
                    (Observed::LearnerPromoted, Moment::Promoted) => "the promotion",
                    (Observed::MemberRemoved, Moment::Removed) => "the removal of the member",
                    _ => return None,
                };
                let node = node_of(id);
                Some((node.clone(), format!("{words} of {node}")))
            }
            (Cause::Phase(wanted), Event::KubeadmPhase { node, phase, .. }) if phase == wanted => {
                Some((node.clone(), format!("phase {phase} on {node}")))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{EtcdSample, Member, MemberStatus};
    use crate::state::Bus;
    use crate::sys::clock::Stamp;

    #[test]
    fn occurrences_are_counted_on_each_node() {
        let mut watch = Watch::new(Cause::Phase("etcd".into()), None, 2);
        let seen = [
            ("cp-1", "etcd"),
            ("cp-2", "etcd"),
            ("cp-2", "certs"),
            ("cp-2", "etcd"),
            ("cp-2", "etcd"),
        ];
        let triggered = seen.map(|(node, phase)| {
            let event = Event::KubeadmPhase {
                node: node.into(),
                seen: Stamp::now(),
                phase: phase.into(),
            };
            watch.apply(&event, &ClusterState::default()).is_some()
        });
        assert_eq!(triggered, [false, false, false, true, false]);
    }

    #[test]
    fn a_leader_changes_when_another_member_leads_than_before() {
        let (bus, mut watch) = (
            Bus::new(),
            Watch::new(Cause::Event(Observed::LeaderChanged), None, 1),
        );
        let members = [1, 2].map(|id| Member {
            id: MemberId(id),
            name: format!("cp-{id}"),
            ..Member::default()
        });
        let mut hear = |leader, term| {
            let status = MemberStatus {
                id: MemberId(1),
                leader: MemberId(leader),
                term,
                ..Default::default()
            };
            let (seen, members) = (Stamp::now(), Some(members.to_vec()));
            let event = Event::Etcd {
                node: "cp-1".into(),
                sample: EtcdSample {
                    seen,
                    members,
                    status: Some(status),
                    error: None,
                    gap_ms: None,
                    looks: 1,
                    missed: 0,
                },
            };
            bus.publish(event.clone());
            bus.state(|state| watch.apply(&event, &state.cluster))
        };
        assert_eq!([hear(1, 2), hear(0, 3), hear(1, 4)], [None, None, None]);
        assert_eq!(hear(2, 5).as_deref(), Some("cp-2 leads"));
    }
}
