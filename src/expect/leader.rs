//! `leader`: how often etcd's leader changed.

use std::collections::BTreeMap;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Ask, Check, Expectation, Over, SETTLE, Seen};
use crate::event::{Judgement, MemberId, Verdict};
use crate::state::Life;
use crate::sys::clock::Stamp;
use crate::workflow::{Compare, When};

/// How often etcd's leader changes.
///
/// ```yaml
/// - name: join
///   join: {}
///   expect:
///     leader: {changes: {max: 1}, over: run}
/// ```
///
/// A change is another leader, or the same leader in another term, as voters report it. Inconclusive if no voter reports a leader.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Leader {
    /// The number of changes.
    pub changes: Compare<usize>,
    /// The time that is covered.
    #[serde(default)]
    pub over: Over,
    /// Judge it only with these versions. Default: any.
    pub when: Option<When>,
}

#[async_trait(?Send)]
impl Expectation for Leader {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, at: &mut Check<'_, '_>) {
        at.bounds("changes", Some(self.changes));
    }

    fn describe(&self) -> String {
        format!("changes {}{}", self.changes, self.over.words())
    }

    async fn gather(&self, ask: &Ask<'_>) {
        // a restarted member takes a moment to report a leader
        ask.until_seen(SETTLE, |seen| {
            self.judge(seen)
                .iter()
                .all(|judgement| judgement.verdict != Verdict::Inconclusive)
        })
        .await;
    }

    /// Counts the pairs of term and leader that voters reported. With `over: step`, only members count that were voters before the step.
    /// etcd's own counter is not used, because a restart resets it.
    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        let (record, window) = (seen.state, seen.window);
        let (from, to) = window.over(self.over);
        let vote = |id: &MemberId| {
            record
                .lives
                .get(id)
                .and_then(Life::vote)
                .map(|sight| sight.at)
        };
        // right after `init`, the first sample may come when the step has begun
        let start = record
            .lives
            .keys()
            .filter_map(vote)
            .min()
            .map_or(window.from, |first| first.max(window.from));
        let counts = |id: &MemberId, at: Stamp| match (vote(id), self.over) {
            (None, _) => false,
            (Some(vote), Over::Step) => vote <= start,
            (Some(vote), Over::Run) => at >= vote,
        };
        // a voter's last report before the step is still valid at its start
        let mut pairs: BTreeMap<(u64, MemberId), u64> = BTreeMap::new();
        let mut before: BTreeMap<MemberId, ((u64, MemberId), u64)> = BTreeMap::new();
        for led in record
            .leaders
            .iter()
            .filter(|led| led.leader != MemberId(0) && led.at <= to && counts(&led.member, led.at))
        {
            let (pair, seq) = ((led.term, led.leader), led.seq);
            if led.at < from {
                before.insert(led.member, (pair, seq));
            } else {
                pairs.entry(pair).or_insert(seq);
            }
        }
        for (pair, seq) in before.into_values() {
            pairs.entry(pair).or_insert(seq);
        }
        let changes = pairs.len().saturating_sub(1);
        // without a report the leader is unknown: after a restart, a new term may begin before the member answers
        let silent = !record.says_who_leads(to);
        let reported = !pairs.is_empty();
        let verdict = Verdict::of(
            reported && !self.changes.holds(changes),
            reported && !silent,
        );
        let name = |id: &MemberId| {
            record
                .lives
                .get(id)
                .map(|life| life.name.clone())
                .filter(|n| !n.is_empty())
                .unwrap_or(id.to_string())
        };
        let each: Vec<String> = pairs
            .keys()
            .map(|(term, id)| format!("{} in term {term}", name(id)))
            .collect();
        let now = if silent {
            "; currently no answering member knows a leader"
        } else {
            ""
        };
        let saw = if each.is_empty() {
            "no voter reported a leader".to_owned()
        } else {
            format!("{changes}: {}{now}", each.join(", "))
        };
        vec![Judgement {
            name: "leader".into(),
            verdict,
            wanted: self.describe(),
            saw,
            evidence: pairs.into_values().collect(),
        }]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{EtcdSample, Member, MemberStatus};
    use crate::expect::registry::test;
    use crate::state::ClusterState;

    fn at(s: u64) -> Stamp {
        Stamp {
            mono: s * 1_000_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    /// A record of what members report: second, member, term, leader.
    fn record(said: &[(u64, u64, u64, u64)], second_votes_at: u64) -> ClusterState {
        let mut record = ClusterState::default();
        for (seq, (s, id, term, leader)) in said.iter().enumerate() {
            let member = |id, name: &str, learner| Member {
                id: MemberId(id),
                name: name.into(),
                learner,
                ..Member::default()
            };
            let members = Some(vec![
                member(1, "cp-1", false),
                member(2, "cp-2", *s < second_votes_at),
            ]);
            let status = Some(MemberStatus {
                id: MemberId(*id),
                leader: MemberId(*leader),
                term: *term,
                ..MemberStatus::default()
            });
            let sample = EtcdSample {
                seen: at(*s),
                members,
                status,
                error: None,
                gap_ms: None,
                looks: 1,
                missed: 0,
            };
            record.sample(seq as u64 + 1, &format!("cp-{id}"), &sample);
        }
        record
    }

    fn judged(record: &ClusterState, changes: usize, over: Over) -> (Verdict, String) {
        let wanted = Leader {
            changes: Compare::just(changes),
            over,
            when: None,
        };
        let judgement = test::judge(&wanted, record, (at(10), at(15))).remove(0);
        (judgement.verdict, judgement.saw)
    }

    #[test]
    fn silence_in_the_end_leaves_it_open_and_a_change_that_was_seen_stands() {
        let wanted = Leader {
            changes: Compare::just(0),
            over: Over::Step,
            when: None,
        };
        let silent = EtcdSample {
            seen: at(8),
            members: None,
            status: None,
            error: Some("refused".into()),
            gap_ms: None,
            looks: 1,
            missed: 0,
        };
        for (said, want) in [
            (&[(1, 1, 2, 1)][..], Verdict::Inconclusive),
            (&[(1, 1, 2, 1), (6, 1, 3, 1)], Verdict::Fail),
        ] {
            let mut record = record(said, 1);
            record.sample(9, "cp-1", &silent);
            let judged = test::judge(&wanted, &record, (at(5), at(9))).remove(0);
            assert_eq!(judged.verdict, want, "{}", judged.saw);
        }
    }

    #[test]
    fn a_leader_that_stays_is_no_change_and_another_one_is() {
        let stays = record(&[(1, 1, 2, 1), (5, 2, 2, 1), (12, 1, 2, 1)], 5);
        assert_eq!(
            judged(&stays, 0, Over::Step),
            (Verdict::Pass, "0: cp-1 in term 2".into())
        );
        let moves = record(
            &[(1, 1, 2, 1), (5, 2, 2, 1), (12, 1, 3, 2), (13, 2, 3, 2)],
            5,
        );
        assert_eq!(
            judged(&moves, 0, Over::Step),
            (Verdict::Fail, "1: cp-1 in term 2, cp-2 in term 3".into())
        );
        let again = record(&[(1, 1, 2, 1), (12, 1, 3, 1)], 5);
        assert_eq!(
            judged(&again, 1, Over::Step).0,
            Verdict::Pass,
            "the same one in another term"
        );
    }

    #[test]
    fn who_joins_in_the_step_and_a_moment_without_a_leader_do_not_count() {
        let joins = record(
            &[(1, 1, 2, 1), (12, 2, 1, 9), (13, 1, 2, 0), (14, 1, 2, 1)],
            12,
        );
        assert_eq!(judged(&joins, 0, Over::Step).0, Verdict::Pass);
        let earlier = record(&[(1, 1, 2, 1), (3, 1, 3, 1)], 30);
        assert_eq!(
            judged(&earlier, 0, Over::Step).0,
            Verdict::Inconclusive,
            "no member has answered since"
        );
        let earlier = record(&[(1, 1, 2, 1), (3, 1, 3, 1), (14, 1, 3, 1)], 30);
        assert_eq!(
            judged(&earlier, 0, Over::Step).0,
            Verdict::Pass,
            "it was before the step"
        );
        assert_eq!(
            judged(&earlier, 0, Over::Run).0,
            Verdict::Fail,
            "but in the run"
        );
    }

    #[test]
    fn the_first_voter_counts_although_its_first_sample_is_later_than_the_start_of_the_step() {
        assert_eq!(
            judged(&record(&[(11, 1, 2, 1), (14, 1, 2, 1)], 30), 0, Over::Step).0,
            Verdict::Pass
        );
    }

    #[test]
    fn without_a_word_of_any_leader_nothing_is_known() {
        assert_eq!(
            judged(&record(&[(1, 1, 2, 0)], 30), 0, Over::Step),
            (Verdict::Inconclusive, "no voter reported a leader".into())
        );
    }
}
