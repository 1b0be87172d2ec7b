//! Follows each node's join through the events, and says how its time was spent once the node is Ready.

use std::collections::BTreeMap;

use super::{Life, Passage, Stretch};
use crate::event::upstream::kubeadm;
use crate::event::{Entry, EtcdWord, Event, MemberId, Moment, Notice, Work};

/// A node's join, and whether it has succeeded.
#[derive(Clone, Debug, Default)]
struct Way {
    passage: Passage,
    /// Whether its last kubeadm has succeeded and its API server serves.
    joined: bool,
}

/// The joins of all nodes whose spans are not published yet.
#[derive(Clone, Debug, Default)]
pub(super) struct Timeline {
    ways: BTreeMap<String, Way>,
}

/// A node, and how the time of its join was spent: its parts, then the whole.
pub(super) type Explained = (String, Vec<Stretch>);

impl Timeline {
    /// Applies an event; returns how a node's time was spent if the event completes its join.
    pub(super) fn apply(
        &mut self,
        entry: &Entry,
        members: &BTreeMap<MemberId, Life>,
    ) -> Option<Explained> {
        self.note(entry, members);
        let (node, failed) = match &entry.event {
            Event::KubeadmFinished { node, code, .. } => (node, *code != Some(0)),
            Event::Noticed {
                node,
                notice: Notice::NodeReady,
                ..
            }
            | Event::Worked {
                on: node,
                work: Work::Join,
                ..
            } => (node, false),
            _ => return None,
        };
        let ready = self
            .ways
            .get(node)
            .is_some_and(|way| way.joined && way.passage.ready.is_some());
        if failed || ready {
            self.explain(node)
        } else {
            None
        }
    }

    /// The joins that succeeded although the nodes were never seen Ready.
    pub(super) fn rest(&mut self) -> Vec<Explained> {
        let joined: Vec<String> = self
            .ways
            .iter()
            .filter(|(_, way)| way.joined)
            .map(|(node, _)| node.clone())
            .collect();
        joined
            .iter()
            .filter_map(|node| self.explain(node))
            .collect()
    }

    fn explain(&mut self, node: &str) -> Option<Explained> {
        let passage = self.ways.remove(node)?.passage;
        let whole = passage.whole()?;
        Some((
            node.to_owned(),
            passage.stretches().into_iter().chain([whole]).collect(),
        ))
    }

    fn note(&mut self, entry: &Entry, members: &BTreeMap<MemberId, Life>) {
        if let Event::KubeadmStarted { node, argv } = &entry.event
            && argv.get(1).is_some_and(|command| command == "join")
        {
            self.ways
                .entry(node.clone())
                .or_default()
                .passage
                .began
                .push(entry.at);
        }
        let Some(way) = node_of(&entry.event, members).and_then(|node| self.ways.get_mut(node))
        else {
            return;
        };
        let passage = &mut way.passage;
        match &entry.event {
            Event::KubeadmLine { seen, line, .. } => {
                if let Some(part) = kubeadm::part(line) {
                    passage.mark(*seen, part);
                }
            }
            Event::KubeadmFinished { .. } => passage.ended.push(entry.at),
            Event::Worked { .. } => way.joined = true,
            Event::Member {
                moment: Moment::Started,
                seen,
                ..
            } => passage.started = Some(*seen),
            Event::Member {
                moment: Moment::Promoted,
                seen,
                ..
            } => passage.promoted = Some(*seen),
            Event::Noticed { seen, notice, .. } => match notice {
                Notice::ProcessStarted { component, .. } if component == "kube-apiserver" => {
                    passage.api_servers.push(*seen)
                }
                Notice::NodeReady => passage.ready = Some(*seen),
                Notice::EtcdLog {
                    word: EtcdWord::Serving,
                    ..
                } => passage.serving = passage.serving.or(Some(*seen)),
                _ => {}
            },
            _ => {}
        }
    }
}

/// The node that an event names, if the event can belong to a join.
fn node_of<'a>(event: &'a Event, members: &'a BTreeMap<MemberId, Life>) -> Option<&'a str> {
    match event {
        Event::KubeadmLine { node, .. }
        | Event::KubeadmFinished { node, .. }
        | Event::Noticed { node, .. }
        | Event::Worked {
            on: node,
            work: Work::Join,
            ..
        } => Some(node),
        Event::Member { id, .. } => members.get(id)?.node.as_deref(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::event::SpanKind;
    use crate::sys::clock::Stamp;

    fn at(ms: u64) -> Stamp {
        Stamp {
            mono: ms * 1_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    fn entry(ms: u64, event: Event) -> Entry {
        Entry {
            seq: ms,
            at: at(ms),
            event,
        }
    }

    fn started(node: &str) -> Event {
        Event::KubeadmStarted {
            node: node.into(),
            argv: ["kubeadm", "join"].map(str::to_owned).into(),
        }
    }

    fn finished(node: &str, code: i32) -> Event {
        Event::KubeadmFinished {
            node: node.into(),
            code: Some(code),
            phase: None,
            error: None,
            took: Duration::ZERO,
        }
    }

    fn line(node: &str, ms: u64, line: &str) -> Event {
        Event::KubeadmLine {
            node: node.into(),
            seen: at(ms),
            line: line.into(),
        }
    }

    fn joined(node: &str) -> Event {
        Event::Worked {
            work: Work::Join,
            on: node.into(),
            began: at(0),
            took: Duration::ZERO,
        }
    }

    fn ready(node: &str, ms: u64) -> Event {
        Event::Noticed {
            node: node.into(),
            seen: at(ms),
            notice: Notice::NodeReady,
        }
    }

    #[test]
    fn a_way_is_told_once_both_its_ends_were_seen_in_any_order() {
        for ends in [
            [joined("cp-2"), ready("cp-2", 5_000)],
            [ready("cp-2", 5_000), joined("cp-2")],
        ] {
            let mut timeline = Timeline::default();
            for event in [
                started("cp-2"),
                line("cp-2", 100, "[certs] Generating"),
                finished("cp-2", 0),
            ] {
                assert!(
                    timeline
                        .apply(&entry(4_000, event), &BTreeMap::new())
                        .is_none()
                );
            }
            assert!(
                timeline
                    .apply(&entry(5_000, ready("cp-9", 5_000)), &BTreeMap::new())
                    .is_none(),
                "somebody else's"
            );
            let [first, second] = ends;
            assert!(
                timeline
                    .apply(&entry(5_000, first), &BTreeMap::new())
                    .is_none()
            );
            let (node, stretches) = timeline
                .apply(&entry(5_001, second), &BTreeMap::new())
                .expect("told");
            assert_eq!(
                (node.as_str(), stretches.last().map(|whole| whole.took)),
                ("cp-2", Some(Duration::from_secs(1)))
            );
            assert!(timeline.rest().is_empty());
        }
    }

    #[test]
    fn a_failed_join_is_told_at_once_and_one_that_nobody_saw_ready_at_the_end() {
        let mut timeline = Timeline::default();
        timeline.apply(&entry(0, started("cp-2")), &BTreeMap::new());
        timeline.apply(&entry(0, started("cp-3")), &BTreeMap::new());
        let (_, stretches) = timeline
            .apply(&entry(2_000, finished("cp-3", 1)), &BTreeMap::new())
            .expect("told");
        assert_eq!(
            stretches.iter().map(|s| s.kind).collect::<Vec<_>>(),
            [SpanKind::Preflight, SpanKind::Join]
        );
        timeline.apply(&entry(3_000, finished("cp-2", 0)), &BTreeMap::new());
        assert!(
            timeline.rest().is_empty(),
            "its API server does not serve yet"
        );
        timeline.apply(&entry(3_100, joined("cp-2")), &BTreeMap::new());
        assert_eq!(timeline.rest().len(), 1);
    }

    #[test]
    fn init_is_no_join() {
        let mut timeline = Timeline::default();
        let init = Event::KubeadmStarted {
            node: "cp-1".into(),
            argv: ["kubeadm", "init"].map(str::to_owned).into(),
        };
        timeline.apply(&entry(0, init), &BTreeMap::new());
        assert!(
            timeline
                .apply(&entry(1, finished("cp-1", 1)), &BTreeMap::new())
                .is_none()
        );
    }
}
