//! I4: no more learners than etcd allows. etcd enforces this itself; the useful part is how long each learner held the slot.

use std::collections::BTreeMap;

use super::{About, End, Examples, Rule, Shown, View, names};
use crate::event::{Entry, Event, MemberId, Moment};
use crate::sys::clock::{Stamp, human};

pub(super) const ABOUT: About = About {
    title: "I4 learner-limit",
    wanted: "never more learners than etcd's `max-learners` (default: 1)",
    evidence: "each voter's list",
    inconclusive: "no voter returned a list",
    origin: "etcd enforces it; the evidence shows how long each learner held the slot",
    ..About::USUAL
};

/// Who held the learner slot, and for how long.
#[derive(Default)]
pub(super) struct LearnerLimit {
    looked: bool,
    open: BTreeMap<MemberId, Stamp>,
    held: Examples,
}

impl Rule for LearnerLimit {
    fn apply(&mut self, entry: &Entry, view: &View) -> Option<Shown> {
        match &entry.event {
            Event::Member {
                id,
                moment: Moment::Announced,
                seen,
                ..
            } => {
                self.open.insert(*id, *seen);
            }
            Event::Member {
                id,
                name,
                moment: Moment::Promoted | Moment::Removed,
                seen,
            } => {
                let since = self.open.remove(id)?;
                let who = if name.is_empty() {
                    format!("member {id}")
                } else {
                    name.clone()
                };
                self.held
                    .push(format!("{who} {}", human(seen.since(since))), [entry.seq]);
            }
            Event::Etcd { node, sample } => {
                let list = sample.members.as_ref()?;
                self.looked = true;
                let learners = list.iter().filter(|member| member.learner).count();
                if learners > view.setup.max_learners {
                    return Some(Shown::new(
                        format!("{learners} learners in the list of {node}: {}", names(list)),
                        [entry.seq],
                    ));
                }
            }
            _ => {}
        }
        None
    }

    fn end(&self, view: &View) -> End {
        if !self.looked {
            return view.without_answers("no voter returned a list");
        }
        End::Held(if self.held.is_empty() {
            Shown::new("nobody learned", [])
        } else {
            self.held.shown("the slot was held by ", ", ")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::EventFixture;
    use crate::event::{Moment, Verdict};
    use crate::invariant::Invariant;

    const ONE: Invariant = Invariant::LearnerLimit;

    #[test]
    fn two_learners_break_it_and_one_after_the_other_does_not() {
        let one = EventFixture::new(3)
            .adds(1, 2)
            .moment(2, Moment::Announced)
            .wait(3_000)
            .looks(1, &[1, 2])
            .moment(2, Moment::Promoted);
        let (verdict, saw) = one
            .clone()
            .adds(1, 3)
            .moment(3, Moment::Announced)
            .judged(ONE);
        assert_eq!(
            (verdict, saw.as_str()),
            (Verdict::Pass, "the slot was held by cp-2 3.0s")
        );
        let (verdict, saw) = one.learners(1, &[2, 3]).judged(ONE);
        assert_eq!(
            (verdict, saw.as_str()),
            (
                Verdict::Fail,
                "2 learners in the list of cp-1: cp-1, 2 (learner), 3 (learner)"
            )
        );
        assert_eq!(
            EventFixture::new(1).initialized().judged(ONE).0,
            Verdict::Inconclusive
        );
        let two = || EventFixture::new(4).learners(1, &[2, 3]);
        assert_eq!(
            two().judged_with(ONE, 2).0,
            Verdict::Pass,
            "etcd's own limit is another"
        );
        assert_eq!(
            two().learners(1, &[2, 3, 4]).judged_with(ONE, 2).0,
            Verdict::Fail
        );
    }
}
