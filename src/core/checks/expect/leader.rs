//! `leader`: how often etcd's leader changed.

use std::collections::BTreeMap;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{
    CheckContext, Conclusion, Expectation, GatherContext, JudgeContext, SETTLE_TIMEOUT, TimeScope,
};
use joinder_model::event::{ExpectationKey, Judgement, MemberId, Verdict};
use joinder_model::state::{ClusterState, MemberHistory};
use joinder_model::text::style::count_of;
use joinder_model::workflow::{Bounds, When};
use joinder_system::clock::Stamp;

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
    #[serde(rename = "changes")]
    pub allowed_changes: Bounds<usize>,
    /// The period that is checked. Default: `step`.
    #[serde(default, rename = "over")]
    pub time_scope: TimeScope,
    /// Check it only with these versions. Default: any.
    pub when: Option<When>,
}

/// A leader in one term.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Leadership {
    term: u64,
    leader: MemberId,
}

/// What one voter has said about the leader.
struct LeadershipReport {
    voter: MemberId,
    time: Stamp,
    leadership: Leadership,
    event_number: u64,
}

#[async_trait(?Send)]
impl Expectation for Leader {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, context: &mut CheckContext<'_, '_>) {
        context.check_bounds("changes", Some(self.allowed_changes));
    }

    fn describe(&self) -> String {
        format!(
            "changes {}{}",
            self.allowed_changes,
            self.time_scope.description_suffix()
        )
    }

    async fn gather(&self, context: &GatherContext<'_>) {
        // A restarted member takes a moment to report a leader.
        context
            .wait_until(SETTLE_TIMEOUT, |current| self.is_conclusive(current))
            .await;
    }

    /// Late heartbeats cause an election. That only explains further changes during the task, and none if the workflow has taken a member down.
    fn has_timed_out(&self, context: &JudgeContext<'_>) -> bool {
        let count_changes = |time_scope| {
            let in_scope = Self {
                time_scope,
                ..self.clone()
            };
            in_scope
                .reported_leaderships(context)
                .len()
                .saturating_sub(1)
        };
        let changes = count_changes(self.time_scope);
        let before_task = changes.saturating_sub(count_changes(TimeScope::Step));

        let allowed = self.allowed_changes;
        let is_excess_in_task = allowed.is_too_high(changes) && !allowed.is_too_high(before_task);
        let since = context.covered_range(self.time_scope).start;
        is_excess_in_task && !context.state.is_silence_intended_since(since)
    }

    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        vec![
            self.conclude(context)
                .into_judgement(ExpectationKey::Leader, self.describe()),
        ]
    }
}

impl Leader {
    /// Counts the changes of leader in the covered time, and compares their number with the bounds.
    /// Each new pair of leader and term that voters report is a change. etcd's own counter is not
    /// used, because a restart resets it.
    fn conclude(&self, context: &JudgeContext<'_>) -> Conclusion {
        let event_by_leadership = self.reported_leaderships(context);
        if event_by_leadership.is_empty() {
            return Conclusion::inconclusive("no voter reported a leader");
        }

        let change_count = event_by_leadership.len() - 1;
        // If no member knows a leader at the end, a further change may be under way.
        let is_leader_known = context.state.has_leader_report_at(context.window.end);
        let verdict = if !self.allowed_changes.contains(change_count) {
            Verdict::Fail
        } else if is_leader_known {
            Verdict::Pass
        } else {
            Verdict::Inconclusive
        };

        let leaders = describe_leaderships(event_by_leadership.keys(), context.state);
        let mut actual = format!("{change_count}: {leaders}");
        if !is_leader_known {
            actual.push_str("; currently no answering member knows a leader");
        }

        let range = context.covered_range(self.time_scope);
        Conclusion::new(verdict, actual)
            .doubt_pass_after(context.state.find_silent_sampler(range), context.state)
            .with_sentence(format!(
                "etcd had {}\nits leaders: {leaders}",
                count_of(change_count, "election")
            ))
            .with_evidence(event_by_leadership.into_values().collect())
    }

    /// Returns each pair of leader and term that etcd's voters have reported in the time that this
    /// expectation covers, with the number of an event that shows it.
    fn reported_leaderships(&self, context: &JudgeContext<'_>) -> BTreeMap<Leadership, u64> {
        let range = context.covered_range(self.time_scope);
        let mut reports = self.reports_of_voters(context);
        reports.retain(|report| report.time <= range.end);

        let during_range = reports.iter().filter(|report| report.time >= range.start);
        // Only changes are recorded, so a voter's last report before the range is still valid at its start.
        let valid_at_start = last_reports_before(&reports, range.start);

        let mut event_by_leadership = BTreeMap::new();
        for report in during_range.chain(valid_at_start) {
            event_by_leadership
                .entry(report.leadership)
                .or_insert(report.event_number);
        }
        event_by_leadership
    }

    /// Returns the reports in which a voter of etcd has named a leader.
    fn reports_of_voters(&self, context: &JudgeContext<'_>) -> Vec<LeadershipReport> {
        let state = context.state;
        let step_start = observed_start_of_step(context);

        let mut reports = Vec::new();
        for report in &state.leader_reports {
            let must_be_voter_by = match self.time_scope {
                // A member that joins during the step may report terms from before the step, so it does not count.
                TimeScope::Step => step_start,
                TimeScope::Run => report.time,
            };
            let is_from_voter = became_voter_by(state, report.reporter, must_be_voter_by);

            if is_from_voter && let Some(leader) = report.leader {
                reports.push(LeadershipReport {
                    voter: report.reporter,
                    time: report.time,
                    leadership: Leadership {
                        term: report.term,
                        leader,
                    },
                    event_number: report.seq,
                });
            }
        }
        reports
    }
}

impl Leadership {
    fn describe(self, state: &ClusterState) -> String {
        let Self { term, leader } = self;
        match state.members.get(&leader) {
            Some(member) if !member.name.is_empty() => format!("{} in term {term}", member.name),
            _ => format!("{leader} in term {term}"),
        }
    }
}

/// Lists leaders with their terms: `cp-1 in term 2, cp-3 in term 3`.
fn describe_leaderships<'a>(
    leaderships: impl Iterator<Item = &'a Leadership>,
    state: &ClusterState,
) -> String {
    let descriptions: Vec<String> = leaderships
        .map(|leadership| leadership.describe(state))
        .collect();
    descriptions.join(", ")
}

/// Returns the start of the task's step, or the time at which the first voter was observed if that
/// is later. Right after `init`, etcd's first sample may only come once the step has begun.
fn observed_start_of_step(context: &JudgeContext<'_>) -> Stamp {
    let members = context.state.members.values();
    let first_voter_observed = members
        .filter_map(MemberHistory::voter_since)
        .map(|observation| observation.time)
        .min();

    match first_voter_observed {
        Some(time) => time.max(context.window.start),
        None => context.window.start,
    }
}

/// Returns each voter's last report from before this time.
fn last_reports_before(reports: &[LeadershipReport], time: Stamp) -> Vec<&LeadershipReport> {
    let mut last_by_voter = BTreeMap::new();
    for report in reports {
        if report.time < time {
            last_by_voter.insert(report.voter, report);
        }
    }
    last_by_voter.into_values().collect()
}

/// Whether the member was first observed as a voter at this time or earlier.
fn became_voter_by(state: &ClusterState, member: MemberId, time: Stamp) -> bool {
    let promotion = state
        .members
        .get(&member)
        .and_then(MemberHistory::voter_since);
    promotion.is_some_and(|promotion| promotion.time <= time)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expect::fixture::{
        assert_judgement, at_second, between_seconds, empty_sample, judge_first, voter,
    };
    use joinder_model::event::{EtcdSample, Member, MemberStatus};

    /// A state in which members have reported leaders, as (second, member, term, leader). `cp-2` is a learner until `promoted_at`.
    fn state_with(reports: &[(u64, u64, u64, u64)], promoted_at: u64) -> ClusterState {
        let mut state = ClusterState::default();
        for (seq, &(second, id, term, leader)) in (1..).zip(reports) {
            let second_member = Member {
                is_learner: second < promoted_at,
                ..voter(2)
            };
            let status = MemberStatus {
                id: MemberId(id),
                leader: MemberId::from_raw(leader),
                term,
                ..MemberStatus::default()
            };
            let sample = EtcdSample {
                members: Some(vec![voter(1), second_member]),
                status: Some(status),
                ..empty_sample(at_second(second))
            };
            state.apply_sample(seq, &format!("cp-{id}"), &sample);
        }
        state
    }

    fn expect_changes(changes: usize, time_scope: TimeScope) -> Leader {
        Leader {
            allowed_changes: Bounds::exactly(changes),
            time_scope,
            when: None,
        }
    }

    fn judge(state: &ClusterState, changes: usize, time_scope: TimeScope) -> Judgement {
        judge_first(
            &expect_changes(changes, time_scope),
            state,
            between_seconds(10, 15),
            &[],
        )
    }

    #[test]
    fn no_answer_at_the_end_is_inconclusive_unless_a_change_was_observed() {
        let expected = expect_changes(0, TimeScope::Step);
        let no_answer = EtcdSample {
            error: Some("refused".into()),
            ..empty_sample(at_second(8))
        };

        for (reports, verdict) in [
            (&[(1, 1, 2, 1)][..], Verdict::Inconclusive),
            (&[(1, 1, 2, 1), (6, 1, 3, 1)], Verdict::Fail),
        ] {
            let mut state = state_with(reports, 1);
            state.apply_sample(9, "cp-1", &no_answer);

            let judgement = judge_first(&expected, &state, between_seconds(5, 9), &[]);
            assert_eq!(judgement.verdict, verdict, "{}", judgement.actual);
        }
    }

    #[test]
    fn a_leader_that_stays_is_no_change_and_another_one_is() {
        let stays = state_with(&[(1, 1, 2, 1), (5, 2, 2, 1), (12, 1, 2, 1)], 5);
        assert_judgement(
            &judge(&stays, 0, TimeScope::Step),
            Verdict::Pass,
            "0: cp-1 in term 2",
        );
        let moves = state_with(
            &[(1, 1, 2, 1), (5, 2, 2, 1), (12, 1, 3, 2), (13, 2, 3, 2)],
            5,
        );
        assert_judgement(
            &judge(&moves, 0, TimeScope::Step),
            Verdict::Fail,
            "1: cp-1 in term 2, cp-2 in term 3",
        );
        let again = state_with(&[(1, 1, 2, 1), (12, 1, 3, 1)], 5);
        assert_eq!(
            judge(&again, 1, TimeScope::Step).verdict,
            Verdict::Pass,
            "the same one in another term"
        );
    }

    #[test]
    fn reports_of_new_members_and_without_a_leader_do_not_count() {
        let joins = state_with(
            &[(1, 1, 2, 1), (12, 2, 1, 9), (13, 1, 2, 0), (14, 1, 2, 1)],
            12,
        );
        assert_eq!(judge(&joins, 0, TimeScope::Step).verdict, Verdict::Pass);
        let earlier = state_with(&[(1, 1, 2, 1), (3, 1, 3, 1)], 30);
        assert_eq!(
            judge(&earlier, 0, TimeScope::Step).verdict,
            Verdict::Inconclusive,
            "no member has answered since"
        );
        let earlier = state_with(&[(1, 1, 2, 1), (3, 1, 3, 1), (14, 1, 3, 1)], 30);
        assert_eq!(
            judge(&earlier, 0, TimeScope::Step).verdict,
            Verdict::Pass,
            "it was before the step"
        );
        assert_eq!(
            judge(&earlier, 0, TimeScope::Run).verdict,
            Verdict::Fail,
            "but in the run"
        );
    }

    #[test]
    fn the_first_voter_counts_although_its_first_sample_is_later_than_the_start_of_the_step() {
        assert_eq!(
            judge(
                &state_with(&[(11, 1, 2, 1), (14, 1, 2, 1)], 30),
                0,
                TimeScope::Step
            )
            .verdict,
            Verdict::Pass
        );
    }

    #[test]
    fn is_inconclusive_if_no_leader_was_reported() {
        assert_judgement(
            &judge(&state_with(&[(1, 1, 2, 0)], 30), 0, TimeScope::Step),
            Verdict::Inconclusive,
            "no voter reported a leader",
        );
    }
}
