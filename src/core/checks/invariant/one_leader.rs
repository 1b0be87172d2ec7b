//! No term has two leaders.
//!
//! Reason: Raft's election safety.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{
    IfWatched, InvariantInfo, Need, ONE_VOTER, OnViolation, Policy, Rule, RuleContext, RuleResult,
    Violation,
};
use joinder_model::event::{Event, EventRecord, FindingKind, Harm, MemberId, MemberStatus};
use joinder_model::state::ClusterState;
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "no term has two leaders",
    evidence: "leader and term in each member's status, for the last 64 terms",
    tolerance: "3 s, because etcd reports the term of its last applied entry. After a change of leader, they begin with the member's next commit. A member is not judged while another reports the same leader with a later term",
    inconclusive_if: "no member named a leader",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::StopTasks,
    needs: &[Need::AllSamples, Need::OneCluster],
    if_watched: IfWatched::ByDefault,
    follows_failed_join: false,
};

/// etcd reads its leader and its term from two places, and the term changes a moment later. So a pair only counts once a member has
/// reported it for this long.
const MIN_REPORT_TIME: Duration = Duration::from_secs(3);
/// The leaders of this many terms are remembered.
const MAX_TERMS: usize = 64;

#[derive(Default)]
pub(super) struct OneLeader {
    first_report_by_term: BTreeMap<u64, LeaderReport>,
    followed_by_node: BTreeMap<String, FollowedLeader>,
}

struct FollowedLeader {
    leader: MemberId,
    term: u64,
    /// Set if the member has named another leader in this term before.
    change: Option<LeaderChange>,
}

struct LeaderChange {
    raft_index: u64,
    last_seen_without_commit: Stamp,
}

/// The leader that the member on one node follows.
struct LeaderReport {
    leader: MemberId,
    node: String,
    seq: u64,
}

impl Rule for OneLeader {
    /// Compares the leader that each sampled member reports with the first one reported for the same Raft term.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        // A new cluster counts its terms from the start, so the leaders of the previous cluster must be forgotten.
        if record.event.begins_cluster() {
            *self = Self::default();
        }

        let Event::EtcdSampled { node, sample } = &record.event else {
            return Ok(());
        };
        let Some(status) = &sample.status else {
            return Ok(());
        };
        let Some(leader) = status.leader else {
            return Ok(());
        };
        // Right after an election, a member may report the new leader with the old term.
        let since_commit = self.track_leader_change(node, leader, status, sample.observed_at);
        let min_time = context.state.extend_for_slow_machine(MIN_REPORT_TIME);
        if since_commit.is_some_and(|time| time < min_time)
            || !has_stable_status(node, context.state)
            || has_leader_of_later_term(status, context.state)
        {
            return Ok(());
        }

        let report = LeaderReport {
            leader,
            node: node.clone(),
            seq: record.seq,
        };
        self.check_report(status.term, report, context.recent_past())
    }

    /// The invariant has held if a leader was recorded for at least one term. The text lists the
    /// leader of each term.
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        if self.first_report_by_term.is_empty() {
            return result_without_terms(context);
        }

        let mut leaders = Vec::new();
        let mut evidence = Vec::new();
        for (term, report) in &self.first_report_by_term {
            leaders.push(format!("{} in term {term}", report.leader));
            evidence.push(report.seq);
        }
        RuleResult::held(leaders.join(", "), evidence)
    }
}

impl OneLeader {
    /// If the member has changed its leader but not its term, returns the time since its first commit after that, or zero
    /// before it. A new term only shows once an entry of it is applied.
    fn track_leader_change(
        &mut self,
        node: &str,
        leader: MemberId,
        status: &MemberStatus,
        now: Stamp,
    ) -> Option<Duration> {
        let previous = self.followed_by_node.remove(node);
        let mut change = match previous.filter(|previous| previous.term == status.term) {
            Some(previous) if previous.leader == leader => previous.change,
            Some(_) => Some(LeaderChange {
                raft_index: status.raft_index,
                last_seen_without_commit: now,
            }),
            None => None,
        };
        if let Some(change) = &mut change
            && change.raft_index == status.raft_index
        {
            change.last_seen_without_commit = now;
        }

        let since_commit = change
            .as_ref()
            .map(|change| now.since(change.last_seen_without_commit));
        let followed = FollowedLeader {
            leader,
            term: status.term,
            change,
        };
        self.followed_by_node.insert(node.to_owned(), followed);
        since_commit
    }

    /// Remembers the first report of a leader for each term. A later report of another leader is a violation.
    fn check_report(
        &mut self,
        term: u64,
        report: LeaderReport,
        began: TimeRange,
    ) -> Result<(), Violation> {
        match self.first_report_by_term.get(&term) {
            None => {
                self.first_report_by_term.insert(term, report);
            }
            Some(first) if first.leader == report.leader => {}
            Some(first) => {
                // For example: `in term 2 cp-1 follows LEADER, and cp-2 OTHER_LEADER`.
                let actual = format!(
                    "in term {term} {} follows {}, and {} {}",
                    first.node, first.leader, report.node, report.leader
                );
                return Err(Violation::new(actual, [first.seq, report.seq], began)
                    .involving([&first.node, &report.node])
                    .showing(Harm::SecondCluster));
            }
        }

        // Forget the oldest terms.
        while self.first_report_by_term.len() > MAX_TERMS {
            self.first_report_by_term.pop_first();
        }
        Ok(())
    }
}

/// Such a member is still applying the entries of an earlier term.
fn has_leader_of_later_term(status: &MemberStatus, state: &ClusterState) -> bool {
    let mut others = state.nodes.values().filter_map(|node| node.status.as_ref());
    others.any(|other| other.value.leader == status.leader && other.value.term > status.term)
}

/// Whether the node's member has reported the same status in at least two samples, and for long
/// enough. etcd reads its leader and its term from two places, so a single answer may pair the new
/// leader with the old term.
fn has_stable_status(node: &str, state: &ClusterState) -> bool {
    let Some(status) = state.nodes.get(node).and_then(|node| node.status.as_ref()) else {
        return false;
    };
    let reported_for = status.last_reported.since(status.since);
    status.sample_count >= 2 && reported_for >= state.extend_for_slow_machine(MIN_REPORT_TIME)
}

/// Returns the result of the invariant "one leader per term" if no term was reported for long
/// enough to be checked.
fn result_without_terms(context: &RuleContext) -> RuleResult {
    let state = context.state;
    if state.max_voters == 1 {
        // A single voter is always the leader.
        RuleResult::NotApplicable(ONE_VOTER.into())
    } else if state.terms.is_empty() {
        context.result_if_etcd_gave_no_evidence("no member named a leader")
    } else {
        let min_time = human_duration(state.extend_for_slow_machine(MIN_REPORT_TIME));
        RuleResult::NotApplicable(format!("no term lasted for {min_time}"))
    }
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::Verdict;

    #[test]
    fn two_leaders_of_one_term_break_it_and_a_torn_answer_does_not() {
        let events = EventFixture::three_voters().sample_for(5);

        // The leader is already the new one, the term still the old one.
        let torn = events
            .clone()
            .follows(2, 7, 3)
            .lists_voters(2, &[1, 2, 3])
            .wait_ms(900)
            .all_follow(8, 3)
            .sample_for(5);
        assert_eq!(
            torn.judge(Invariant::OneLeader),
            (Verdict::Pass, "1 in term 7, 3 in term 8".to_owned())
        );
        let (verdict, actual) = events
            .follows(2, 7, 3)
            .sample_for(1)
            .at_index(2, 9_000)
            .sample_for(5)
            .judge(Invariant::OneLeader);
        assert_eq!(
            (verdict, actual.as_str()),
            (Verdict::Fail, "in term 7 cp-1 follows 1, and cp-2 3")
        );
    }

    #[test]
    fn the_old_term_may_last_until_the_member_has_applied_an_entry_of_the_new_one() {
        let events = EventFixture::three_voters().sample_for(5);
        let without_commit = events
            .clone()
            .all_follow(7, 3)
            .sample_for(10)
            .at_index(2, 9_000)
            .sample_for(1);
        let catching_up = events
            .all_follow(8, 3)
            .follows(2, 7, 3)
            .sample_for(1)
            .at_index(2, 9_000)
            .sample_for(10);

        assert_eq!(without_commit.verdict(Invariant::OneLeader), Verdict::Pass);
        assert_eq!(catching_up.verdict(Invariant::OneLeader), Verdict::Pass);
    }

    #[test]
    fn two_idle_leaders_of_one_term_break_it() {
        let events = EventFixture::three_voters()
            .all_follow(8, 1)
            .follows(2, 8, 2)
            .sample_for(5);

        assert_eq!(events.verdict(Invariant::OneLeader), Verdict::Fail);
    }

    #[test]
    fn is_not_passed_without_a_lasting_term_of_several_voters() {
        assert_eq!(
            EventFixture::new(1)
                .initialized()
                .verdict(Invariant::OneLeader),
            Verdict::Inconclusive
        );
        assert_eq!(
            EventFixture::three_voters().verdict(Invariant::OneLeader),
            Verdict::NotApplicable,
            "the term is too young"
        );
        let single_voter = EventFixture::new(1)
            .follows(1, 2, 1)
            .lists_voters(1, &[1])
            .judge(Invariant::OneLeader);
        assert_eq!(
            single_voter,
            (
                Verdict::NotApplicable,
                "there was one voter all the time".into()
            )
        );
    }
}
