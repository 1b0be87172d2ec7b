//! kubeadm promotes its learner before it goes on. If it does not, the node's API server cannot start, and kubeadm waits for minutes.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{About, End, Examples, Rule, Shown, View};
use crate::event::upstream::{etcd, kubeadm};
use crate::event::{Entry, Event, Moment, SpanKind};
use crate::sys::clock::{Stamp, human};

pub(super) const ABOUT: About = About {
    title: "promoted",
    wanted: "`kubeadm join` does not go on while its learner is in sync and not promoted",
    evidence: "kubeadm's output after it has added the member, the member list, and the Raft index of the learner and of the voters",
    tolerance: "5 s in which the learner is in sync",
    inconclusive: "never: `truthful` reports a join whose member was not seen as a voter",
    origin: "the join would hang until kubeadm's own timeouts end it",
    known_with_join: true,
    ..About::USUAL
};

/// The samples show a promotion within this time, even on a busy machine.
const TOLERANCE: Duration = Duration::from_secs(5);

/// The joins that have added a learner.
#[derive(Default)]
pub(super) struct Promoted {
    joins: BTreeMap<String, Progress>,
    promoted: Examples,
}

/// How far a node's kubeadm is.
enum Progress {
    /// It has added its member.
    Added,
    /// It has gone on to what follows the promotion, as the event `seq` shows.
    WentOn {
        seq: u64,
        in_sync_since: Option<Stamp>,
    },
}

impl Rule for Promoted {
    fn apply(&mut self, entry: &Entry, view: &View) -> Option<Shown> {
        match &entry.event {
            Event::KubeadmLine { node, line, .. } => match kubeadm::part(line)? {
                SpanKind::EtcdStart => drop(self.joins.insert(node.clone(), Progress::Added)),
                SpanKind::EtcdPublish | SpanKind::KubeletCertificate | SpanKind::ReadinessFloor => {
                    self.go_on(node, entry.seq)
                }
                _ => {}
            },
            Event::KubeadmFinished {
                node,
                code: Some(0),
                ..
            } => self.go_on(node, entry.seq),
            Event::KubeadmFinished { node, .. } => drop(self.joins.remove(node)),
            Event::Member { id, moment, .. } => {
                self.follow_member(view.lives.get(id)?.node.as_ref()?, *moment, entry.seq, view)
            }
            Event::Etcd { .. } => return self.find_forgotten_learner(view),
            _ => {}
        }
        None
    }

    fn end(&self, view: &View) -> End {
        if self.promoted.is_empty() {
            view.without_joins()
        } else {
            End::Held(self.promoted.shown("true of ", ", "))
        }
    }
}

impl Promoted {
    fn go_on(&mut self, node: &str, seq: u64) {
        if let Some(progress @ Progress::Added) = self.joins.get_mut(node) {
            *progress = Progress::WentOn {
                seq,
                in_sync_since: None,
            };
        }
    }

    fn follow_member(&mut self, node: &String, moment: Moment, seq: u64, view: &View) {
        match moment {
            // in case kubeadm has other words for it
            Moment::Announced if view.nodes.get(node).is_some_and(|node| node.joining) => {
                self.joins.entry(node.clone()).or_insert(Progress::Added);
            }
            Moment::Promoted if self.joins.remove(node).is_some() => {
                self.promoted.push(node.clone(), [seq])
            }
            Moment::Removed => drop(self.joins.remove(node)),
            _ => {}
        }
    }

    fn find_forgotten_learner(&mut self, view: &View) -> Option<Shown> {
        for (node, progress) in &mut self.joins {
            let Progress::WentOn { seq, in_sync_since } = progress else {
                continue;
            };
            let Some(sample) = learner_in_sync(node, view) else {
                *in_sync_since = None;
                continue;
            };

            let waited = view.now.since(*in_sync_since.get_or_insert(view.now));
            if waited >= view.extended(TOLERANCE) {
                let saw = format!(
                    "kubeadm on {node} has gone on, but its member has been a learner that is in sync for {}",
                    human(waited)
                );
                return Some(Shown::new(saw, [*seq, sample]).on(node));
            }
        }
        None
    }
}

/// The sample that shows that the node's member is a learner that etcd would promote, if it is one.
fn learner_in_sync(node: &str, view: &View) -> Option<u64> {
    let status = view
        .fresh(view.nodes.get(node)?.status.as_ref())
        .filter(|status| status.value.learner)?;
    let is_listed_as_learner = view
        .latest()?
        .value
        .iter()
        .any(|member| member.id == status.value.id && member.learner);
    let leader_index = view.voters().map(|(.., voter)| voter.value.index).max()?;
    (is_listed_as_learner && etcd::is_in_sync(status.value.index, leader_index))
        .then_some(status.seq)
}

#[cfg(test)]
mod tests {
    use super::super::fixture::EventFixture;
    use crate::event::Verdict;
    use crate::invariant::Invariant;

    const ANNOUNCED: &str = "[etcd] Announced new etcd member joining to the existing etcd cluster";
    const NEXT_PHASE: &str =
        "[kubelet-check] Waiting for a healthy kubelet at http://127.0.0.1:10248/healthz";

    fn joining() -> EventFixture {
        EventFixture::new(2)
            .at_index(1, 100)
            .looks(1, &[1])
            .kubeadm(2, "join")
    }

    /// The second member is a learner with this Raft index for ten seconds.
    fn verdict(mut events: EventFixture, index: u64) -> Verdict {
        for _ in 0..10 {
            events = events
                .wait(1_000)
                .at_index(2, index)
                .learns(2)
                .learners_of(1, &[1], &[2]);
        }
        events.judged(Invariant::Promoted).0
    }

    #[test]
    fn a_learner_in_sync_is_a_violation_once_kubeadm_has_gone_on() {
        let added = joining().kubeadm_line(2, ANNOUNCED);
        assert_eq!(
            verdict(added.clone().kubeadm_line(2, NEXT_PHASE), 95),
            Verdict::Fail
        );
        assert_eq!(
            verdict(added.clone().ends(2, Some(0), None), 95),
            Verdict::Fail
        );
        assert_eq!(
            verdict(added.clone().kubeadm_line(2, NEXT_PHASE), 50),
            Verdict::NotApplicable,
            "it is not in sync"
        );
        assert_eq!(
            verdict(added.clone(), 95),
            Verdict::NotApplicable,
            "kubeadm is still trying"
        );
        assert_eq!(
            verdict(added.ends(2, Some(1), None), 95),
            Verdict::NotApplicable,
            "kubeadm has reported its failure"
        );
    }

    #[test]
    fn before_kubeadm_1_33_the_kubelet_comes_before_the_member() {
        assert_eq!(
            verdict(
                joining()
                    .kubeadm_line(2, NEXT_PHASE)
                    .kubeadm_line(2, ANNOUNCED),
                95
            ),
            Verdict::NotApplicable
        );
    }
}
