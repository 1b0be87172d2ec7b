//! The leader only changes for a reason.

use std::time::Duration;

use super::{About, End, Rule, Shown, View, leader};
use crate::event::{Entry, Event};
use crate::sys::clock::Stamp;

pub(super) const ABOUT: About = About {
    title: "stable-leader",
    wanted: "the leader changes only if a member or a fault gave cause, and at most once more for each join",
    evidence: "the highest term in which a voter names a leader",
    tolerance: "a cause counts from 15 s before to 3 s after the change: a member that stopped or started answering, a voter that never started, a reset, a fault",
    inconclusive: "no voter named a leader",
    origin: "joins were measured to change no leader; kubeadm's own tests allow one change",
    ..About::USUAL
};

/// How long after a change its cause may be observed.
const AFTER: Duration = Duration::from_secs(3);
/// How long before a change its cause may be: the election timeout is 1 s, and several elections may fail with split votes.
const BEFORE: Duration = Duration::from_secs(15);

/// When the leader changed, the change in words, and the event that shows it.
type Change = (Stamp, String, u64);

/// The highest term, and unexplained changes.
#[derive(Default)]
pub(super) struct StableLeader {
    term: Option<u64>,
    changes: usize,
    /// Changes whose cause may still be observed.
    open: Vec<Change>,
    unexplained: Vec<Change>,
    last: Vec<u64>,
}

impl Rule for StableLeader {
    fn apply(&mut self, entry: &Entry, view: &View) -> Option<Shown> {
        if entry.event.begins_cluster() {
            *self = Self::default();
        }
        let Event::Etcd { node, sample } = &entry.event else {
            return None;
        };
        self.settle(view, sample.seen);
        if self.unexplained.len() > view.joins {
            let each: Vec<&str> = self
                .unexplained
                .iter()
                .map(|(_, what, _)| what.as_str())
                .collect();
            let joins = if view.has_kubeadm {
                "joins"
            } else {
                "members added or promoted"
            };
            let saw = format!(
                "{}; no cause was observed, with {} {joins} so far",
                each.join(", "),
                view.joins
            );
            return Some(Shown::new(
                saw,
                self.unexplained
                    .iter()
                    .map(|(.., seq)| *seq)
                    .collect::<Vec<_>>(),
            ));
        }
        let (term, leader) = leader(sample)
            .filter(|_| sample.status.as_ref().is_some_and(|status| !status.learner))?;
        if self.term.is_none_or(|highest| term > highest) {
            if let Some(before) = self.term.replace(term) {
                self.changes += 1;
                self.open.push((
                    sample.seen,
                    format!("{leader} became leader in term {term}, after term {before}, according to {node}"),
                    entry.seq,
                ));
            }
            self.last = vec![entry.seq];
        }
        None
    }

    fn end(&self, view: &View) -> End {
        if self.term.is_none() {
            return view.without_answers("no voter named a leader");
        }
        let open = self.open.iter().filter(|(at, ..)| !explained(*at, view));
        let without: Vec<&str> = self
            .unexplained
            .iter()
            .chain(open)
            .map(|(_, what, _)| what.as_str())
            .collect();
        if without.len() > view.joins {
            return End::Broken(Shown::new(without.join(", "), self.last.clone()));
        }
        let words = match self.changes {
            0 => "one leader all the time".to_owned(),
            n => format!(
                "{n} changes, {} without a cause that was seen",
                without.len()
            ),
        };
        End::Held(Shown::new(words, self.last.clone()))
    }
}

impl StableLeader {
    /// Decides about changes whose causes would have been observed by now.
    fn settle(&mut self, view: &View, now: Stamp) {
        let due = self
            .open
            .extract_if(.., |(at, ..)| now.since(*at) >= view.extended(AFTER));
        self.unexplained
            .extend(due.filter(|(at, ..)| !explained(*at, view)));
    }
}

fn explained(at: Stamp, view: &View) -> bool {
    view.last_unsettled().is_some_and(|disturbed| {
        disturbed.mono >= at.mono || at.since(disturbed) <= view.extended(BEFORE)
    })
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{EventFixture, time};
    use crate::event::{Moment, Verdict};
    use crate::invariant::Invariant;

    #[test]
    fn a_change_is_explained_by_a_member_that_went_and_once_by_each_join() {
        const ONE: Invariant = Invariant::StableLeader;
        let all = |tale: EventFixture, term, leader| {
            tale.leads(1, term, leader)
                .leads(2, term, leader)
                .leads(3, term, leader)
        };
        let (verdict, saw) = time(all(EventFixture::of_three(), 8, 2), 5).judged(ONE);
        assert_eq!(
            (verdict, saw.as_str()),
            (
                Verdict::Fail,
                "2 became leader in term 8, after term 7, according to cp-1; no cause was observed, with 0 members added or promoted so far"
            )
        );
        let gone = time(all(EventFixture::of_three().down(1), 9, 2), 5);
        assert_eq!(
            gone.judged(ONE),
            (
                Verdict::Pass,
                "1 changes, 0 without a cause that was seen".into()
            )
        );
        let half = time(all(EventFixture::of_three().nameless_voter(1, 4), 8, 2), 5);
        assert_eq!(
            half.judged(ONE).0,
            Verdict::Pass,
            "quorum counted on a voter that had not started"
        );
        // the loss of the leader was observed later
        let later = all(EventFixture::of_three(), 8, 2)
            .looks(2, &[1, 2, 3])
            .wait(800)
            .down(1);
        assert_eq!(time(later, 5).judged(ONE).0, Verdict::Pass);
        let join = time(all(EventFixture::of_three().kubeadm(3, "join"), 8, 2), 5);
        assert_eq!(
            join.clone().judged(ONE),
            (
                Verdict::Pass,
                "1 changes, 1 without a cause that was seen".into()
            )
        );
        assert_eq!(
            time(all(join, 9, 1), 5).judged(ONE).0,
            Verdict::Fail,
            "once"
        );
        // a member that returns after a long time, such as a rebooted node
        let back = all(
            EventFixture::of_three()
                .down(1)
                .wait(60_000)
                .looks(1, &[1, 2, 3]),
            9,
            2,
        );
        assert_eq!(time(back, 5).judged(ONE).0, Verdict::Pass);
        // only etcd: a voter that is not running costs the other one its quorum, and adding a learner counts as a join
        let unstarted = EventFixture::new(2)
            .leads(1, 2, 1)
            .looks(1, &[1])
            .nameless_voter(1, 2)
            .wait(60_000);
        assert_eq!(
            time(unstarted.leads(1, 3, 1).looks(1, &[1, 2]), 5)
                .judged(ONE)
                .0,
            Verdict::Pass
        );
        let grown = all(EventFixture::of_three().moment(3, Moment::Announced), 8, 2);
        assert_eq!(time(grown.clone(), 5).judged(ONE).0, Verdict::Pass);
        assert_eq!(
            time(all(time(grown.clone(), 5), 9, 1), 5).judged(ONE).0,
            Verdict::Fail,
            "once"
        );
        let promoted = all(time(grown, 5).moment(3, Moment::Promoted), 9, 1);
        assert_eq!(
            time(promoted, 5).judged(ONE).0,
            Verdict::Pass,
            "and once for its promotion"
        );
        assert_eq!(
            time(EventFixture::of_three(), 1).judged(ONE),
            (Verdict::Pass, "one leader all the time".into())
        );
    }
}
