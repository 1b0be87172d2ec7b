//! I5: a member and the other members' list agree on whether it is a learner.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{About, End, Rule, Shown, View};
use crate::event::{Entry, Event};
use crate::sys::clock::{Stamp, human};

pub(super) const ABOUT: About = About {
    title: "I5 learner-flag",
    wanted: "the member list and the member itself agree within 5s on whether it is a learner",
    evidence: "each member's status, and the list that changed last",
    tolerance: "5 s: a new voter answers as a learner until it has applied its promotion",
    inconclusive: "no member answered while a list held it",
    origin: "etcd-io/etcd#19557",
    needs_all_samples: true,
    ..About::USUAL
};

/// A new voter answers as a learner until it has applied its promotion.
const SPREAD: Duration = Duration::from_secs(5);

/// Since when each node's member disagrees with the list.
#[derive(Default)]
pub(super) struct LearnerFlag {
    apart: BTreeMap<String, (Stamp, u64, u32)>,
    longest: Duration,
    agreed: u64,
    last: u64,
}

impl Rule for LearnerFlag {
    fn apply(&mut self, told: &Entry, view: &View) -> Option<Shown> {
        let Event::Etcd { node, sample } = &told.event else {
            return None;
        };
        let entry = sample.status.as_ref().and_then(|status| {
            let list = view.latest()?;
            Some((
                status,
                list.value.iter().find(|member| member.id == status.id)?,
                list.seq,
            ))
        });
        let Some((status, member, list)) = entry else {
            self.apart.remove(node);
            return None;
        };
        if status.learner == member.learner {
            self.agreed += 1;
            self.last = told.seq;
            self.apart.remove(node);
            return None;
        }
        let (since, _, samples) =
            self.apart
                .entry(node.clone())
                .or_insert((sample.seen, told.seq, 0));
        *samples += 1;
        let age = sample.seen.since(*since);
        self.longest = self.longest.max(age);
        let word = |learner| if learner { "a learner" } else { "a voter" };
        (age >= view.extended(SPREAD) && *samples > 1 && view.is_quiet(view.extended(SPREAD))).then(
            || {
                let saw = format!(
                    "for {} {node} reports that it is {}, but the list says {}",
                    human(age),
                    word(status.learner),
                    word(member.learner)
                );
                Shown::new(saw, [told.seq, list])
            },
        )
    }

    fn end(&self, view: &View) -> End {
        if self.agreed == 0 {
            return view.without_answers("no member answered while a list held it");
        }
        let apart = if self.longest.is_zero() {
            String::new()
        } else {
            format!(", apart for {} at the longest", human(self.longest))
        };
        End::Held(Shown::new(
            format!("agreed {} times{apart}", self.agreed),
            [self.last],
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::EventFixture;
    use crate::event::Verdict;
    use crate::invariant::Invariant;

    const ONE: Invariant = Invariant::LearnerFlag;

    #[test]
    fn a_voter_that_stays_a_learner_to_itself_breaks_it_and_one_that_is_late_does_not() {
        let mut tale = EventFixture::of_three();
        for _ in 0..5 {
            tale = tale.looks(1, &[1, 2, 3]).learns(3).wait(980);
        }
        let late = tale.clone().looks(3, &[1, 2, 3]).looks(1, &[1, 2, 3]);
        let (verdict, saw) = late.judged(ONE);
        assert_eq!(
            (verdict, saw.ends_with("apart for 3.9s at the longest")),
            (Verdict::Pass, true),
            "{saw}"
        );
        let (verdict, saw) = tale.looks(1, &[1, 2, 3]).wait(200).learns(3).judged(ONE);
        assert_eq!(
            (verdict, saw.as_str()),
            (
                Verdict::Fail,
                "for 5.1s cp-3 reports that it is a learner, but the list says a voter"
            )
        );
    }
}
