//! I10: all voters have the same data: at the same revision and compacted revision, their hashes are equal.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{About, End, ONE_VOTER, Rule, Shown, View};
use crate::event::{Entry, Event, Notice};

pub(super) const ABOUT: About = About {
    title: "I10 data-equal",
    wanted: "at the same revision, all voters have the same data",
    evidence: "each voter's `HashKV` at the end of each task, and every 10 s while there is no learner; compared where revision and compacted revision are equal",
    tolerance: "it differs twice in a row: a running compaction shows in one round only",
    inconclusive: "the voters were asked in a quiet cluster, and no two answered for the same revision; or their last hashes differed",
    origin: "etcd-io/etcd#13766, #14139",
    ..About::USUAL
};

/// Number of revisions to keep.
const REVISIONS: usize = 16;
/// After a fault or an outage of a member, voters may not answer for this long.
const SETTLE: Duration = Duration::from_secs(10);

/// A node, its hash, and the event that shows it.
type Answer = (String, u32, u64);

/// What the nodes reported for each revision and compacted revision.
#[derive(Default)]
pub(super) struct DataEqual {
    said: BTreeMap<(u64, u64), Vec<Answer>>,
    /// Pairs whose hashes differed last time. One difference may be caused by a running compaction.
    doubt: BTreeSet<(String, String)>,
    equal: u64,
    revision: u64,
    last: Vec<u64>,
    /// Why a voter gave no hash although nothing disturbed etcd.
    unanswered: Option<String>,
}

impl Rule for DataEqual {
    fn apply(&mut self, entry: &Entry, view: &View) -> Option<Shown> {
        if entry.event.begins_cluster() {
            self.said.clear();
        }
        if let Event::Noticed {
            node,
            notice: Notice::NoDataHash { why },
            ..
        } = &entry.event
            && view.is_quiet(view.extended(SETTLE))
            && !view.join_failed(node)
        {
            self.unanswered.get_or_insert_with(|| why.clone());
        }
        let Event::Noticed {
            node,
            notice:
                Notice::DataHash {
                    revision,
                    compacted,
                    hash,
                    ..
                },
            ..
        } = &entry.event
        else {
            return None;
        };
        let said = self.said.entry((*revision, *compacted)).or_default();
        // without writes, the next round is for the same revision
        if said.iter().any(|(other, ..)| other == node) {
            said.clear();
        }
        for (other, theirs, seq) in said.iter().filter(|(other, ..)| other != node) {
            let pair = if other < node {
                (other.clone(), node.clone())
            } else {
                (node.clone(), other.clone())
            };
            if theirs == hash {
                self.doubt.remove(&pair);
                self.equal += 1;
                (self.revision, self.last) = (*revision, vec![*seq, entry.seq]);
            } else if !self.doubt.insert(pair) {
                let saw = format!(
                    "at revision {revision}, for the second time, {other} has hash {theirs:08x} and {node} {hash:08x}"
                );
                return Some(Shown::new(saw, [*seq, entry.seq]));
            }
        }
        said.push((node.clone(), *hash, entry.seq));
        while self.said.len() > REVISIONS {
            self.said.pop_first();
        }
        None
    }

    fn end(&self, view: &View) -> End {
        match (self.equal, self.doubt.iter().next()) {
            (_, Some((a, b))) => End::Inconclusive(format!(
                "{a} and {b} differed in the last round and were not checked again"
            )),
            (0, None) => match &self.unanswered {
                Some(why) => End::Inconclusive(format!(
                    "no two voters gave the hash of one revision: {why}"
                )),
                None if view.most_voters == 1 => End::NotApplicable(ONE_VOTER.into()),
                None => End::NotApplicable("there were never two working voters to ask".into()),
            },
            (equal, None) => End::Held(Shown::new(
                format!("equal {equal} times, at last at revision {}", self.revision),
                self.last.clone(),
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::EventFixture;
    use crate::event::Verdict;
    use crate::invariant::Invariant;

    const ONE: Invariant = Invariant::DataEqual;

    #[test]
    fn two_hashes_of_one_revision_break_it_the_second_time() {
        let equal = EventFixture::of_three()
            .hash(1, 100, 10, 7)
            .hash(2, 100, 10, 7)
            .hash(3, 100, 10, 7);
        assert_eq!(
            equal.clone().judged(ONE),
            (
                Verdict::Pass,
                "equal 3 times, at last at revision 100".into()
            )
        );
        let once = equal.hash(1, 200, 10, 8).hash(2, 200, 10, 9);
        assert_eq!(
            once.clone().judged(ONE).0,
            Verdict::Inconclusive,
            "a compaction may have been under way"
        );
        assert_eq!(
            once.clone()
                .hash(1, 300, 10, 5)
                .hash(2, 300, 10, 5)
                .judged(ONE)
                .0,
            Verdict::Pass
        );
        let (verdict, saw) = once.hash(1, 300, 10, 5).hash(2, 300, 10, 6).judged(ONE);
        assert_eq!(verdict, Verdict::Fail);
        assert_eq!(
            saw,
            "at revision 300, for the second time, cp-1 has hash 00000005 and cp-2 00000006"
        );
    }

    #[test]
    fn where_nobody_writes_each_round_is_compared_in_itself() {
        let round = |tale: EventFixture, hash| tale.hash(1, 100, 10, hash).hash(2, 100, 10, hash);
        let settled = round(
            EventFixture::of_three()
                .hash(1, 100, 10, 7)
                .hash(2, 100, 10, 8),
            9,
        );
        assert_eq!(
            settled.judged(ONE).0,
            Verdict::Pass,
            "the first answer of a round is not held against the last one of another"
        );
        let twice = EventFixture::of_three()
            .hash(1, 100, 10, 7)
            .hash(2, 100, 10, 8)
            .hash(1, 100, 10, 7)
            .hash(2, 100, 10, 8);
        assert_eq!(twice.judged(ONE).0, Verdict::Fail);
    }

    #[test]
    fn other_revisions_and_other_compactions_are_not_compared() {
        let tale = EventFixture::of_three()
            .hash(1, 100, 10, 7)
            .hash(2, 101, 10, 8)
            .hash(3, 100, 50, 9);
        assert_eq!(tale.judged(ONE).0, Verdict::NotApplicable);
    }
}
