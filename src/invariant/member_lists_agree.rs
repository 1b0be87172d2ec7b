//! I2: all voters have the same member list, once a change has had time to reach them.

use std::time::Duration;

use super::{About, End, ONE_VOTER, Rule, Shown, View, names};
use crate::event::{Entry, Event, Member, MemberStatus};
use crate::state::Held;
use crate::sys::clock::human;

pub(super) const ABOUT: About = About {
    title: "I2 same-list",
    wanted: "all voters hold the same member list within 3s of a change",
    evidence: "each voter's own list: IDs, names, peer URLs, learner flags",
    tolerance: "two lists differ for 3 s, in two samples each: a change spreads with the log, and on two busy cores that has taken more than 1 s",
    inconclusive: "a control plane joined, but no two voters returned their lists",
    origin: "etcd-io/etcd#19557, #20995",
    needs_all_samples: true,
    ..About::USUAL
};

/// A change reaches a member with its next log entries, which took more than a second on a busy machine. After this time, at least two
/// samples of each list confirm the difference.
const SPREAD: Duration = Duration::from_secs(3);
/// Additional time after a fault or an outage of a member.
const SETTLE: Duration = Duration::from_secs(5);

/// How long lists differed.
#[derive(Default)]
pub(super) struct SameList {
    compared: u64,
    most: usize,
    longest: Duration,
    last: Vec<u64>,
    /// Whether a join has succeeded, so that there were two voters to ask.
    has_second_voter: bool,
}

type Voter<'a> = (&'a str, &'a Held<Vec<Member>>, &'a Held<MemberStatus>);

impl Rule for SameList {
    fn apply(&mut self, entry: &Entry, view: &View) -> Option<Shown> {
        self.has_second_voter |= view.joined_with_member(&entry.event).is_some();
        let Event::Etcd { node, .. } = &entry.event else {
            return None;
        };
        let voters: Vec<Voter<'_>> = view.voters().collect();
        let one = voters.iter().find(|(name, ..)| name == node)?;
        self.most = self.most.max(voters.len());
        for other in voters
            .iter()
            .filter(|other| other.0 != one.0 && know_each_other(one, other))
        {
            let (a, b) = (one.1, other.1);
            if a.value == b.value {
                self.compared += 1;
                self.last = vec![a.seq, b.seq];
                continue;
            }
            // only the time in which both lists were observed
            let apart = a.last.min(b.last).since(a.since.max(b.since));
            self.longest = self.longest.max(apart);
            if apart >= view.extended(SPREAD)
                && a.samples > 1
                && b.samples > 1
                && view.is_quiet(view.extended(SETTLE))
            {
                let saw = format!(
                    "for {}, the list of {} was {}, and that of {} was {}",
                    human(apart),
                    one.0,
                    names(&a.value),
                    other.0,
                    names(&b.value)
                );
                return Some(Shown::new(saw, [a.seq, b.seq]));
            }
        }
        None
    }

    fn end(&self, view: &View) -> End {
        if self.compared == 0 {
            return match view.most_voters {
                _ if self.has_second_voter => {
                    End::Inconclusive("no two voters returned their lists".into())
                }
                0 => view.without_answers("no voter returned a list"),
                1 => End::NotApplicable(ONE_VOTER.into()),
                _ => End::NotApplicable("there were never two working voters".into()),
            };
        }
        let apart = if self.longest.is_zero() {
            String::new()
        } else {
            format!(", apart for {} at the longest", human(self.longest))
        };
        End::Held(Shown::new(
            format!(
                "the same list {} times, on up to {} voters{apart}",
                self.compared, self.most
            ),
            self.last.clone(),
        ))
    }
}

/// A removed member may not know that it was removed, and the others' lists no longer concern it.
fn know_each_other(a: &Voter<'_>, b: &Voter<'_>) -> bool {
    let holds = |a: &Voter<'_>, b: &Voter<'_>| {
        a.1.value
            .iter()
            .any(|member| member.id == b.2.value.id && !member.learner)
    };
    holds(a, b) && holds(b, a)
}

#[cfg(test)]
mod tests {
    use super::super::fixture::EventFixture;
    use crate::event::{FaultMoment, Verdict};
    use crate::invariant::Invariant;

    const ONE: Invariant = Invariant::SameList;

    #[test]
    fn a_list_that_stays_another_breaks_it() {
        let mut tale = EventFixture::of_three();
        for _ in 0..5 {
            tale = tale
                .wait(1_000)
                .looks(1, &[1, 2, 3])
                .looks(2, &[1, 2])
                .looks(3, &[1, 2, 3]);
        }
        let (verdict, saw) = tale.judged(ONE);
        assert_eq!(verdict, Verdict::Fail);
        assert_eq!(
            saw,
            "for 3.0s, the list of cp-2 was cp-1, cp-2, and that of cp-1 was cp-1, cp-2, cp-3"
        );
    }

    #[test]
    fn a_list_that_is_late_and_a_removed_member_that_still_speaks_do_not() {
        let mut late = EventFixture::of_three();
        for _ in 0..3 {
            late = late.wait(900).looks(1, &[1, 2]).looks(2, &[1, 2, 3]);
        }
        let late = late.wait(100).looks(2, &[1, 2]);
        let (verdict, saw) = late.judged(ONE);
        assert_eq!(
            (verdict, saw.contains("apart for 1.8s")),
            (Verdict::Pass, true),
            "{saw}"
        );
        let mut removed = EventFixture::of_three();
        for _ in 0..6 {
            removed = removed
                .wait(1_000)
                .looks(1, &[1, 2])
                .looks(2, &[1, 2])
                .looks(3, &[1, 2, 3]);
        }
        assert_eq!(removed.judged(ONE).0, Verdict::Pass);
        let apart = |mut tale: EventFixture, rounds| {
            for _ in 0..rounds {
                tale = tale
                    .wait(1_000)
                    .looks(1, &[1, 2, 3])
                    .looks(2, &[1, 2])
                    .looks(3, &[1, 2, 3]);
            }
            tale
        };
        let cut = apart(
            EventFixture::of_three().fault(FaultMoment::Injected {
                proof: "12 packets".into(),
            }),
            20,
        )
        .fault(FaultMoment::Healed);
        assert_eq!(
            apart(cut.clone(), 4).looks(2, &[1, 2, 3]).judged(ONE).0,
            Verdict::Pass,
            "who is cut off hears of no change"
        );
        assert_eq!(
            apart(cut, 6).judged(ONE).0,
            Verdict::Fail,
            "it had its time"
        );
        assert_eq!(
            EventFixture::new(1).looks(1, &[1]).judged(ONE).0,
            Verdict::NotApplicable,
            "one voter alone"
        );
    }
}
