//! I6: while there is a quorum, writes are acknowledged. Judged by joinder's own clients, so it cannot be observed without `load`.

use std::time::Duration;

use super::{About, End, Rule, Shown, View};
use crate::event::upstream::etcd::quorum;
use crate::event::{CallEnd, ClientCall, Entry, Event, Op};
use crate::sys::clock::{Stamp, human};

pub(super) const ABOUT: About = About {
    title: "I6 write-gap",
    wanted: "with a quorum, a write is acknowledged at least every 5s; every 10s while the second voter joins",
    evidence: "calls of joinder's own clients, and the members' statuses",
    tolerance: "counted from the latest of: the first write that waits, the last acknowledgement, 5 s after a member was away, a reset or a fault",
    inconclusive: "the clients ran, and no write was acknowledged",
    origin: "with two voters instead of one, every write needs both",
    ..About::USUAL
};

/// Maximum time without an acknowledgement from any voter: an unexpected election takes one to two seconds.
const BOUND: Duration = Duration::from_secs(5);
/// The same while the second voter joins: after its promotion, every write needs it.
const SECOND: Duration = Duration::from_secs(10);
/// Additional time for an election after an outage of a member or a fault.
const SETTLE: Duration = Duration::from_secs(5);

/// The time since the last acknowledgement.
#[derive(Default)]
pub(super) struct WriteGap {
    /// When the last acknowledgement came.
    last: Option<(Stamp, u64)>,
    /// When the first write after it was sent; without load nothing waits.
    waits: Option<Stamp>,
    /// When the quorum was last lost.
    no_quorum: Option<Stamp>,
    voters: usize,
    /// When the second voter was promoted.
    second: Option<Stamp>,
    acknowledged: u64,
    longest: (Duration, Vec<u64>),
}

impl Rule for WriteGap {
    fn apply(&mut self, entry: &Entry, view: &View) -> Option<Shown> {
        if let Event::Etcd { .. } = &entry.event {
            self.quorum(view);
        }
        let Event::Called { call } = &entry.event else {
            return None;
        };
        if call.op == Op::Write {
            self.call(call, entry.seq, view)
        } else {
            None
        }
    }

    fn end(&self, view: &View) -> End {
        if self.acknowledged == 0 {
            return if view.setup.has_load {
                view.without_answers("no client's write was acknowledged")
            } else {
                End::NotApplicable("`load` is off".into())
            };
        }
        let (longest, evidence) = &self.longest;
        End::Held(Shown::new(
            format!(
                "{} writes, at most {} between two",
                self.acknowledged,
                human(*longest)
            ),
            evidence.clone(),
        ))
    }
}

impl WriteGap {
    fn quorum(&mut self, view: &View) {
        let Some(list) = view.latest() else {
            self.no_quorum = Some(view.now);
            return;
        };
        let voters = list.value.iter().filter(|member| !member.learner).count();
        if self.voters == 1 && voters == 2 {
            self.second = Some(view.now);
        }
        self.voters = voters;
        let answers = view
            .voters()
            .filter(|(.., status)| {
                list.value
                    .iter()
                    .any(|m| m.id == status.value.id && !m.learner)
            })
            .count();
        if answers < quorum(voters) {
            self.no_quorum = Some(view.now);
        }
    }

    fn call(&mut self, call: &ClientCall, seq: u64, view: &View) -> Option<Shown> {
        let waits = self.waits.map_or(call.began, |waits| waits.min(call.began));
        self.waits = Some(waits);
        let calm = view.disturbed().map(|at| at.after(view.extended(SETTLE)));
        let from = [
            Some(waits),
            self.last.map(|(at, _)| at),
            calm,
            self.no_quorum,
        ]
        .into_iter()
        .flatten()
        .max()?;
        let gap = call.ended.since(from);
        let evidence: Vec<u64> = self
            .last
            .map(|(_, seq)| seq)
            .into_iter()
            .chain([seq])
            .collect();
        if gap > self.longest.0 {
            self.longest = (gap, evidence.clone());
        }
        let second = self.second.is_some_and(|at| {
            from.mono <= at.after(view.extended(SETTLE)).mono && at <= call.ended
        });
        let bound = view.extended(if second { SECOND } else { BOUND });
        if gap > bound {
            let saw = format!(
                "no write was acknowledged for {}, with {} voters",
                human(gap),
                self.voters
            );
            return Some(Shown::new(saw, evidence));
        }
        if call.end == CallEnd::Ok {
            self.acknowledged += 1;
            (self.last, self.waits) = (Some((call.ended, seq)), None);
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::EventFixture;
    use crate::event::Verdict;
    use crate::invariant::Invariant;

    const ONE: Invariant = Invariant::WriteGap;

    /// Writes that are not acknowledged for this long, with samples in between.
    fn silent(mut tale: EventFixture, seconds: u64) -> EventFixture {
        for _ in 0..seconds {
            tale = tale
                .wait(1_000)
                .looks(1, &[1, 2, 3])
                .looks(2, &[1, 2, 3])
                .looks(3, &[1, 2, 3])
                .writes(1, 1_000, false);
        }
        tale
    }

    #[test]
    fn writes_that_nobody_acknowledges_break_it() {
        let tale = EventFixture::of_three().writes(1, 10, true);
        let (verdict, saw) = silent(tale.clone(), 4).writes(1, 900, true).judged(ONE);
        assert_eq!(
            (verdict, saw.as_str()),
            (Verdict::Pass, "2 writes, at most 4.0s between two")
        );
        let (verdict, saw) = silent(tale, 6).judged(ONE);
        assert_eq!(
            (verdict, saw.as_str()),
            (
                Verdict::Fail,
                "no write was acknowledged for 6.0s, with 3 voters"
            )
        );
    }

    #[test]
    fn a_load_that_pauses_a_lost_quorum_and_no_load_at_all_do_not() {
        let paused = EventFixture::of_three()
            .writes(1, 10, true)
            .wait(60_000)
            .looks(1, &[1, 2, 3])
            .writes(1, 10, true);
        assert_eq!(paused.judged(ONE).0, Verdict::Pass);
        let mut lost = EventFixture::of_three().writes(1, 10, true).down(2).down(3);
        for _ in 0..20 {
            lost = lost
                .wait(1_000)
                .looks(1, &[1, 2, 3])
                .writes(1, 1_000, false);
        }
        assert_eq!(lost.judged(ONE).0, Verdict::Pass);
        assert_eq!(
            EventFixture::of_three().initialized().judged(ONE).0,
            Verdict::Inconclusive
        );
    }

    #[test]
    fn the_second_voter_has_a_bound_of_its_own() {
        let tale = || EventFixture::new(2).looks(1, &[1]).writes(1, 10, true);
        let silent = |mut tale: EventFixture, seconds| {
            for _ in 0..seconds {
                tale = tale
                    .wait(1_000)
                    .looks(1, &[1, 2])
                    .looks(2, &[1, 2])
                    .writes(1, 1_000, false);
            }
            tale.judged(ONE).0
        };
        let second = || tale().looks(2, &[1, 2]).looks(1, &[1, 2]);
        assert_eq!(silent(second(), 9), Verdict::Pass);
        assert_eq!(silent(second(), 12), Verdict::Fail);
    }
}
