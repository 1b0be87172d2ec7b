//! kubeadm adds a member as a learner. A new voter counts for the quorum before it runs, and a cluster of one stops until it does.

use std::collections::BTreeMap;

use super::{About, End, Examples, Rule, Shown, View};
use crate::event::{Entry, Event, MemberId, Moment};
use crate::state::Life;

pub(super) const ABOUT: About = About {
    title: "learner-first",
    wanted: "a member that `kubeadm join` adds is a learner before it votes",
    evidence: "the first list that holds the member",
    tolerance: "the feature gate `EtcdLearnerMode: false` of kubeadm 1.30 and 1.31; a member that was there before the join",
    inconclusive: "a join succeeded, and its member was not seen before it had started and voted",
    origin: "kubernetes/enhancements#3614",
    ..About::USUAL
};

/// What is known of the members that joins have added.
#[derive(Default)]
pub(super) struct LearnerFirst {
    /// Whether the member that a node's running join has added was first seen as a learner, with the event that shows it.
    added: BTreeMap<String, Option<u64>>,
    learners: Examples,
    unobserved: Option<String>,
}

impl Rule for LearnerFirst {
    fn apply(&mut self, entry: &Entry, view: &View) -> Option<Shown> {
        if !view.setup.adds_learners {
            return None;
        }
        if let Some(node) = view.joined_with_member(&entry.event) {
            self.conclude(node, view);
        }

        let Event::Member {
            id,
            moment: moment @ (Moment::Announced | Moment::Founded),
            ..
        } = &entry.event
        else {
            return None;
        };
        let life = view.lives.get(id)?;
        let node = life
            .node
            .as_deref()
            .filter(|node| view.nodes.get(*node).is_some_and(|node| node.joining))?;
        self.added.insert(
            node.to_owned(),
            (*moment == Moment::Announced).then_some(entry.seq),
        );
        (*moment == Moment::Founded && life.sight(Moment::Started).is_none())
            .then(|| added_as_voter(*id, life, node, entry.seq))
    }

    fn end(&self, view: &View) -> End {
        match &self.unobserved {
            _ if !view.setup.adds_learners => {
                End::NotApplicable("the feature gate EtcdLearnerMode is off".into())
            }
            Some(node) => End::Inconclusive(format!(
                "the member of {node} was not seen before it had started and voted"
            )),
            None if self.learners.is_empty() => view.without_joins(),
            None => End::Held(self.learners.shown("true of ", ", ")),
        }
    }
}

impl LearnerFirst {
    /// A node's join has succeeded.
    fn conclude(&mut self, node: &str, view: &View) {
        match self.added.remove(node) {
            Some(Some(seq)) => self.learners.push(node.to_owned(), [seq]),
            // an earlier join, or the workflow itself, has added the member
            None if view
                .moments(node)
                .is_some_and(|moments| !moments.contains_key(&Moment::Removed)) => {}
            _ => self.unobserved = Some(node.to_owned()),
        }
    }
}

fn added_as_voter(id: MemberId, life: &Life, node: &str, seq: u64) -> Shown {
    let first_list = life.sight(Moment::Founded).map_or(seq, |first| first.seq);
    Shown::new(
        format!("member {id} of {node} is a voter before it has started"),
        [first_list],
    )
    .on(node)
}

#[cfg(test)]
mod tests {
    use super::super::fixture::EventFixture;
    use crate::event::{Moment, Verdict};
    use crate::invariant::Invariant;

    fn joining() -> EventFixture {
        EventFixture::new(2)
            .looks(1, &[1])
            .down(2)
            .kubeadm(2, "join")
    }

    fn verdict(events: EventFixture) -> Verdict {
        events.judged(Invariant::LearnerFirst).0
    }

    #[test]
    fn a_voter_that_has_not_started_was_never_a_learner() {
        assert_eq!(
            verdict(
                joining()
                    .nameless_voter(1, 2)
                    .nameless_moment(2, Moment::Founded)
            ),
            Verdict::Fail
        );
        assert_eq!(
            verdict(
                joining()
                    .adds(1, 2)
                    .nameless_moment(2, Moment::Announced)
                    .looks(1, &[1, 2])
                    .joined(2)
            ),
            Verdict::Pass
        );
    }

    #[test]
    fn a_member_that_was_seen_too_late_or_never_is_inconclusive() {
        assert_eq!(
            verdict(
                joining()
                    .looks(1, &[1, 2])
                    .moment(2, Moment::Founded)
                    .joined(2)
            ),
            Verdict::Inconclusive
        );
        assert_eq!(verdict(joining().joined(2)), Verdict::Inconclusive);
    }

    #[test]
    fn a_voter_that_was_there_before_the_join_is_not_kubeadms() {
        let before = EventFixture::new(2)
            .looks(1, &[1])
            .down(2)
            .nameless_voter(1, 2)
            .nameless_moment(2, Moment::Founded);
        assert_eq!(
            verdict(before.kubeadm(2, "join").looks(1, &[1, 2]).joined(2)),
            Verdict::NotApplicable
        );
    }
}
