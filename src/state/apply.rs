//! Applies events to the state of a cluster.

use std::sync::Arc;

use super::joins::Explained;
use super::members::FIRST_LIST;
use super::{ClusterState, Down, KubeadmRun, LeaderTerm, Sight, Step, Stretch, learner_slot};
use crate::event::{
    Entry, EtcdSample, Event, FaultMoment, MemberId, Moment, NodeChange, Notice, Op, Role, Work,
};
use crate::sys::clock::Stamp;

/// Lines of kubeadm that are kept of each node; a join writes about 500.
const LINES: usize = 4_000;

impl ClusterState {
    /// Applies an event; returns the events that follow from it.
    pub fn apply(&mut self, entry: &Entry) -> Vec<Event> {
        let mut follow = Vec::new();
        self.node_event(entry);
        self.track_init(entry);
        self.track_interruptions(entry);
        match &entry.event {
            Event::CaseStarted { plan, .. } => self.patience = plan.patience,
            Event::Etcd { node, sample } => follow.extend(self.sample(entry.seq, node, sample)),
            Event::Metrics {
                node,
                seen,
                metrics,
            } => {
                self.measures.metrics(node, *seen, metrics);
                follow.extend(self.metrics(entry.seq, node, *seen, metrics));
            }
            Event::Used {
                node,
                component,
                seen,
                usage,
            } => {
                self.node(node).lost = None;
                self.measures.used(node, component, *seen, usage);
            }
            Event::Called { call } => {
                self.history.called(entry.seq, call);
                if call.op == Op::Write {
                    if call.node.is_empty() {
                        &mut self.api_silence
                    } else {
                        &mut self.silence
                    }
                    .called(call);
                }
                self.clients
                    .entry(call.client.clone())
                    .or_default()
                    .called(call);
            }
            Event::Span {
                node,
                span,
                began,
                took,
            } => {
                let span = Stretch {
                    kind: *span,
                    began: *began,
                    took: *took,
                };
                self.node(node).spans.push((span, entry.seq));
            }
            // in a recording, samples that led to this event may be missing
            Event::Member {
                id,
                name,
                moment,
                seen,
            } => {
                let life = self.lives.entry(*id).or_default();
                if !name.is_empty() {
                    life.name.clone_from(name);
                    life.node.get_or_insert_with(|| name.clone());
                }
                life.moments.entry(*moment).or_insert(Sight {
                    at: *seen,
                    unsure: FIRST_LIST,
                    seq: entry.seq,
                });
            }
            Event::Worked {
                work, began, took, ..
            } if work.is_of_cluster() => {
                self.works.push((*work, *began, *took));
                if *work == Work::Delete {
                    self.nodes.values_mut().for_each(|node| node.gone = true);
                }
            }
            Event::Restored {} => {
                let backup = self
                    .works
                    .iter()
                    .rfind(|(work, ..)| *work == Work::Backup)
                    .map_or(entry.at, |(_, began, _)| *began);
                self.history.restored(backup, entry.at);
            }
            Event::Proxied { node, call } => self.faults.proxied(entry.seq, node, call),
            Event::NodeChanged { node, change } => match change {
                NodeChange::AgentLost { why } => self.lose(node, why),
                NodeChange::Removed => self.gone(node),
                NodeChange::EtcdStopped { began } => {
                    self.downs.push(Down {
                        node: node.clone(),
                        from: *began,
                        told_back: None,
                        back: None,
                        fault: None,
                    });
                }
                NodeChange::EtcdStarted => {
                    for down in self
                        .downs
                        .iter_mut()
                        .filter(|down| down.node == *node && down.fault.is_none())
                    {
                        down.told_back.get_or_insert(entry.at);
                    }
                }
            },
            Event::Fault {
                index,
                id,
                what,
                moment,
                ..
            } => {
                self.faults.fault((*index, id, what), moment, entry.at);
                self.fault(&(*index, id.clone()), moment, entry.at);
            }
            _ => {}
        }
        if let Some(explained) = self.under_way.apply(entry, &self.lives) {
            follow.extend(self.explain(&explained));
        }
        follow
    }

    /// The time spans of joins whose nodes were never seen Ready; called when the nodes are no longer watched.
    pub(crate) fn open_joins(&mut self) -> Vec<Event> {
        let open = self.under_way.rest();
        open.iter()
            .flat_map(|explained| self.explain(explained))
            .collect()
    }

    /// The span of the whole join comes last, so that a reader that sees it has all spans of the node.
    fn explain(&self, (node, stretches): &Explained) -> Vec<Event> {
        let span = |stretch: &Stretch| Event::Span {
            node: node.clone(),
            span: stretch.kind,
            began: stretch.began,
            took: stretch.took,
        };
        let notes = learner_slot::holders(&self.lives, node, stretches)
            .into_iter()
            .map(|text| Event::Note { text });
        stretches.iter().map(span).chain(notes).collect()
    }

    fn track_init(&mut self, entry: &Entry) {
        match &entry.event {
            Event::Worked {
                work: Work::Init, ..
            } => self.initialized = Some(entry.at),
            Event::Inspected {
                after: Work::Init,
                inspection,
                ..
            } => self.first_control_plane = Some(Arc::new(inspection.clone())),
            _ => {}
        }
    }

    fn track_interruptions(&mut self, entry: &Entry) {
        let Event::Fault { id, moment, .. } = &entry.event else {
            return;
        };
        match moment {
            FaultMoment::Done {
                interrupts: true, ..
            } => drop(self.interruptions.insert(id.clone())),
            FaultMoment::Healed if self.interruptions.remove(id) => {
                self.interrupted_until = Some(entry.at)
            }
            _ => {}
        }
    }

    /// Records which members a fault takes down, and when it lets them recover.
    fn fault(&mut self, fault: &(usize, String), moment: &FaultMoment, at: Stamp) {
        match moment {
            FaultMoment::Done {
                began, down, lasts, ..
            } => {
                let told_back = (!lasts).then_some(at);
                self.downs.extend(down.iter().map(|node| Down {
                    node: node.clone(),
                    from: *began,
                    told_back,
                    back: None,
                    fault: Some(fault.clone()),
                }));
            }
            FaultMoment::Healed => {
                for down in self
                    .downs
                    .iter_mut()
                    .filter(|down| down.fault.as_ref() == Some(fault))
                {
                    down.told_back.get_or_insert(at);
                }
            }
            _ => {}
        }
    }

    /// joinder cannot look into this node any more.
    pub fn lose(&mut self, node: &str, why: &str) {
        let node = self.node(node);
        (node.last_list, node.lost) = (None, Some(why.to_owned()));
    }

    /// This node is removed; what its member did is kept.
    fn gone(&mut self, node: &str) {
        self.measures.gone(node);
        let node = self.node(node);
        (node.last_list, node.last, node.lost, node.gone) = (None, None, None, true);
    }

    /// Applies what an event says about a node.
    fn node_event(&mut self, entry: &Entry) {
        self.now = entry.at;
        if entry.event.begins_cluster() {
            self.leaders.clear();
            self.terms.extend(self.terms.last().map(|_| LeaderTerm {
                from: entry.at,
                leader: MemberId(0),
                term: 0,
            }));
        }
        match &entry.event {
            Event::NodeUp {
                node,
                address,
                role,
            } => {
                let node = self.node(node);
                node.replace(*address, entry.at);
                node.has_member |= role.is_some_and(Role::has_member);
            }
            Event::Etcd { node, sample } => self.said(node, sample, entry.seq),
            Event::KubeadmStarted { node, argv } => {
                let command = argv.get(1).map_or("", String::as_str);
                self.has_kubeadm = true;
                let node = self.node(node);
                node.joining = command == "join";
                node.kubeadm.push(KubeadmRun::new(
                    if command.is_empty() {
                        "kubeadm"
                    } else {
                        command
                    },
                    entry.at,
                ));
                node.moments
                    .push((Step::KubeadmStarted, entry.at, entry.seq));
                self.joins += usize::from(command == "join");
                if command == "reset" {
                    self.disturbed = Some(entry.at);
                }
            }
            Event::KubeadmPhase { node, seen, phase } => {
                if let Some(run) = self.node(node).kubeadm.last_mut() {
                    run.phases.push((phase.clone(), *seen));
                }
            }
            Event::KubeadmLine { node, seen, line } => {
                let node = self.node(node);
                if let Some(run) = node.kubeadm.last_mut() {
                    run.line(*seen, line);
                }
                if node.lines.len() == LINES {
                    node.lines_dropped = node.lines.pop_front().map(|(seen, _)| seen);
                }
                node.lines.push_back((*seen, line.clone()));
            }
            Event::Proxied { node, call }
                if call.method == "MemberAdd" && call.answered.is_some_and(|code| code != 0) =>
            {
                if let Some(run) = self
                    .node(node)
                    .kubeadm
                    .last_mut()
                    .filter(|run| run.ended.is_none())
                {
                    run.add_was_refused = true;
                }
            }
            Event::KubeadmFinished {
                node,
                code,
                error,
                took,
                ..
            } => {
                let node = self.node(node);
                node.moments
                    .push((Step::KubeadmFinished, entry.at, entry.seq));
                if let Some(run) = node.kubeadm.last_mut() {
                    (run.ended, run.code, run.took, run.seq) =
                        (Some(entry.at), *code, *took, entry.seq);
                    run.error.clone_from(error);
                    if run.passed() {
                        run.tail.clear();
                    }
                }
                if std::mem::take(&mut node.joining) {
                    node.joined = Some(entry.at);
                }
            }
            Event::Member {
                moment: Moment::Announced | Moment::Promoted,
                ..
            } if !self.has_kubeadm => self.joins += 1,
            Event::Fault { id, moment, .. } => {
                match moment {
                    FaultMoment::Done { .. } | FaultMoment::Injected { .. } => {
                        drop(self.at_work.insert(id.clone()))
                    }
                    FaultMoment::Healed => drop(self.at_work.remove(id)),
                    _ => return,
                }
                self.disturbed = Some(entry.at);
            }
            Event::Worked {
                work,
                on,
                began,
                took,
            } if !work.is_of_cluster() => {
                let node = self.node(on);
                node.works.push((*work, *began, *took));
                if *work == Work::CreateNode {
                    node.made = Some(entry.at);
                }
            }
            Event::Noticed {
                node,
                seen,
                notice: Notice::EtcdLog { word, .. },
            } => self.node(node).etcd_says(*word, *seen),
            Event::Noticed {
                node,
                seen,
                notice: Notice::ProcessStarted { component, times },
            } if component == "etcd" => {
                self.node(node).etcd_runs = Some(*seen);
                if *times > 1 {
                    self.disturbed = Some(*seen);
                }
            }
            Event::Noticed { node, seen, notice } => {
                let step = match notice {
                    Notice::KubeletCertificate => Step::KubeletCertificate,
                    Notice::NodeRegistered => Step::Registered,
                    Notice::NodeReady => Step::Ready,
                    _ => return,
                };
                self.node(node).moments.push((step, *seen, entry.seq));
            }
            _ => {}
        }
    }

    fn said(&mut self, node: &str, sample: &EtcdSample, seq: u64) {
        // an election follows either way
        if self.node(node).said(sample, seq) {
            self.disturbed = Some(sample.seen);
        }
        if let Some(list) = &sample.members {
            self.most_voters = self
                .most_voters
                .max(list.iter().filter(|member| !member.learner).count());
            let unstarted = list
                .iter()
                .any(|member| !member.learner && !member.started());
            if std::mem::replace(&mut self.unstarted, unstarted) && !unstarted {
                self.disturbed = Some(sample.seen);
            }
        }
    }
}
