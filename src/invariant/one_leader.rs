//! No term has two leaders.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{About, End, ONE_VOTER, Rule, Shown, View, leader};
use crate::event::{Entry, Event, MemberId};
use crate::sys::clock::human;

pub(super) const ABOUT: About = About {
    title: "one-leader",
    wanted: "no term has two leaders",
    evidence: "leader and term in each member's status, for the last 64 terms",
    tolerance: "3 s: etcd reads leader and term from two places, so a pair counts once a member has reported it for that long",
    inconclusive: "no member named a leader",
    origin: "Raft's election safety",
    needs_all_samples: true,
    ..About::USUAL
};

/// etcd reads its leader and its term from two places, and the term changes a moment later. So a pair only counts once a member has
/// reported it for this long.
const SURE: Duration = Duration::from_secs(3);
/// Number of terms to keep.
const TERMS: usize = 64;

/// The leader of each term, and the event that shows it.
#[derive(Default)]
pub(super) struct OneLeader {
    terms: BTreeMap<u64, (MemberId, String, u64)>,
}

impl Rule for OneLeader {
    fn apply(&mut self, entry: &Entry, view: &View) -> Option<Shown> {
        if entry.event.begins_cluster() {
            self.terms.clear();
        }
        let Event::Etcd { node, sample } = &entry.event else {
            return None;
        };
        let (term, leader) = leader(sample)?;
        let status = view.nodes.get(node)?.status.as_ref()?;
        if status.last.since(status.since) < view.extended(SURE) || status.samples < 2 {
            return None;
        }
        let (first, who, seq) = self
            .terms
            .entry(term)
            .or_insert_with(|| (leader, node.clone(), entry.seq));
        if *first != leader {
            let saw = format!("in term {term} {who} follows {first}, and {node} {leader}");
            return Some(Shown::new(saw, [*seq, entry.seq]));
        }
        while self.terms.len() > TERMS {
            self.terms.pop_first();
        }
        None
    }

    fn end(&self, view: &View) -> End {
        if self.terms.is_empty() {
            return match view.most_voters {
                // a single voter is always the leader
                1 => End::NotApplicable(ONE_VOTER.into()),
                _ if view.terms.is_empty() => view.without_answers("no member named a leader"),
                _ => {
                    End::NotApplicable(format!("no term lasted for {}", human(view.extended(SURE))))
                }
            };
        }
        let terms: Vec<String> = self
            .terms
            .iter()
            .map(|(term, (leader, ..))| format!("{leader} in term {term}"))
            .collect();
        End::Held(Shown::new(
            terms.join(", "),
            self.terms
                .values()
                .map(|(.., seq)| *seq)
                .collect::<Vec<_>>(),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{EventFixture, time};
    use crate::event::Verdict;
    use crate::invariant::Invariant;

    #[test]
    fn two_leaders_of_one_term_break_it_and_a_torn_answer_does_not() {
        let tale = time(EventFixture::of_three(), 5);
        // the leader is already the new one, the term still the old one
        let torn = time(
            tale.clone()
                .leads(2, 7, 3)
                .looks(2, &[1, 2, 3])
                .wait(900)
                .leads(2, 8, 3)
                .leads(1, 8, 3)
                .leads(3, 8, 3),
            5,
        );
        assert_eq!(
            torn.judged(Invariant::OneLeader),
            (Verdict::Pass, "1 in term 7, 3 in term 8".to_owned())
        );
        let (verdict, saw) = time(tale.leads(2, 7, 3), 5).judged(Invariant::OneLeader);
        assert_eq!(
            (verdict, saw.as_str()),
            (Verdict::Fail, "in term 7 cp-1 follows 1, and cp-2 3")
        );
        assert_eq!(
            EventFixture::new(1)
                .initialized()
                .judged(Invariant::OneLeader)
                .0,
            Verdict::Inconclusive
        );
        assert_eq!(
            EventFixture::of_three().judged(Invariant::OneLeader).0,
            Verdict::NotApplicable,
            "the term is too young"
        );
        let only = EventFixture::new(1)
            .leads(1, 2, 1)
            .looks(1, &[1])
            .judged(Invariant::OneLeader);
        assert_eq!(
            only,
            (
                Verdict::NotApplicable,
                "there was one voter all the time".into()
            )
        );
    }
}
