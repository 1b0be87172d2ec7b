//! `writeGap`: the longest time without an acknowledged write on any voter, while there should be a quorum.

mod client_failures;
mod gap_judge;
mod quorum;

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use self::gap_judge::{GapJudge, GapKind};
use super::{CheckContext, Expectation, GatherContext, JudgeContext, TimeScope};
use joinder_model::event::{CheckId, ExpectationKey, Judgement, Server};
use joinder_model::state::MAX_TIME_WITHOUT_WRITE;
use joinder_model::workflow::{Bounds, DurationSpec, When};

/// The longest time in which no write to etcd is acknowledged, while there should be a quorum.
///
/// ```yaml
/// - name: join
///   join: {}
///   expect:
///     writeGap: {max: 3s, oneToTwo: {max: 8s}}
/// - name: restart
///   restart: {nodes: all, parallel: true}
///   expect:
///     writeGap: {max: 5s, whileDown: {max: 3m}}
/// ```
///
/// joinder's own clients write to every voter, see [load](../reference/file.md). A gap ends when any voter acknowledges a write. joinder only
/// knows its length to within the time between two writes. Inconclusive if a bound is that close to it, if no client wrote, or if the gap was
/// long and the machine was busy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct WriteGap {
    /// The gap is at least this long.
    pub min: Option<DurationSpec>,
    /// The gap is at most this long.
    pub max: Option<DurationSpec>,
    /// The period that is checked. Default: `step`.
    #[serde(default, rename = "over")]
    pub time_scope: TimeScope,
    /// Bounds while the second voter is promoted, from 1 s before to 5 s after. Default: `min` and `max`.
    #[serde(rename = "oneToTwo")]
    pub at_second_voter_promotion: Option<Bounds<DurationSpec>>,
    /// Bounds while there is no quorum because the workflow has stopped voters or disconnected them. If there always was one, the gap is zero.
    /// Default: none.
    #[serde(rename = "whileDown")]
    pub without_quorum: Option<Bounds<DurationSpec>>,
    /// Bounds for writes through the cluster's endpoint and an API server, as users make them. Default: none.
    pub through_api: Option<Bounds<DurationSpec>>,
    /// Check it only with these versions. Default: any.
    pub when: Option<When>,
}

impl WriteGap {
    /// Whether it expects an outage, and sets no time by which that has to end.
    pub fn requires_gap(&self) -> bool {
        self.bounds_by_kind().iter().any(|(_kind, bounds)| {
            bounds.max.is_none() && bounds.min.is_some_and(|min| !min.duration().is_zero())
        })
    }

    /// Returns the workflow's bounds on the time without an acknowledged write, each with the kind of gap that it is
    /// for.
    fn bounds_by_kind(&self) -> Vec<(GapKind, Bounds<DurationSpec>)> {
        let kinds = [
            (GapKind::Ordinary, self.ordinary_bounds()),
            (
                GapKind::AtSecondVoterPromotion,
                self.at_second_voter_promotion,
            ),
            (GapKind::WithoutQuorum, self.without_quorum),
            (GapKind::ThroughApiServer, self.through_api),
        ];
        kinds
            .into_iter()
            .filter_map(|(kind, bounds)| Some((kind, bounds?)))
            .collect()
    }

    /// Returns `min` and `max` as the bounds for gaps that have no special cause; `None` if neither
    /// is given.
    fn ordinary_bounds(&self) -> Option<Bounds<DurationSpec>> {
        if self.min.is_none() && self.max.is_none() {
            return None;
        }
        Some(Bounds {
            equals: None,
            min: self.min,
            max: self.max,
        })
    }

    /// The time after which an open gap has exceeded every upper bound; `None` if there is no such bound.
    fn time_to_exceed_bounds(&self) -> Option<Duration> {
        let largest_bound = self
            .bounds_by_kind()
            .into_iter()
            .filter_map(|(_kind, bounds)| bounds.max.or(bounds.equals))
            .map(DurationSpec::duration)
            .max()?;
        Some(largest_bound.saturating_add(MAX_TIME_WITHOUT_WRITE))
    }

    /// Whether no write has succeeded since the step, although nothing keeps the cluster down on purpose.
    fn awaits_end_of_gap(&self, context: &JudgeContext<'_>) -> bool {
        let state = context.state;
        if state.is_quorum_kept_down() || state.is_api_kept_down(context.topology.endpoint_node()) {
            return false;
        }

        let has_written =
            |server| state.client_history.last_answered_write(server) > Some(context.step_ended);
        !has_written(Server::Etcd)
            || (self.through_api.is_some() && !has_written(Server::ApiServer))
    }
}

#[async_trait(?Send)]
impl Expectation for WriteGap {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    /// Reports mistakes in a workflow's `writeGap` before the run: test clients that are turned
    /// off, no bounds, impossible ones, or bounds for an API server that does not exist.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        context.require_test_clients();
        if self.bounds_by_kind().is_empty() {
            context.report_with_help(
                "`writeGap` expects nothing",
                "add max, oneToTwo, whileDown or throughApi",
            );
        }
        if self.through_api.is_some() && context.topology.is_etcd_only() {
            context.report("there is no API server, because this cluster has only etcd");
        }

        // If the keys `min` and `max` contradict each other, the mistake is shown at `min`.
        context.check_bounds("min", self.ordinary_bounds());
        context.check_bounds("oneToTwo", self.at_second_voter_promotion);
        context.check_bounds("whileDown", self.without_quorum);
        context.check_bounds("throughApi", self.through_api);
    }

    /// Lists the bounds on gaps between acknowledged writes, each after the situation that it applies to, such as
    /// "from one voter to two" or "without quorum".
    fn describe(&self) -> String {
        let mut parts = Vec::new();
        for (kind, bounds) in self.bounds_by_kind() {
            parts.push(match kind {
                GapKind::Ordinary => bounds.to_string(),
                GapKind::AtSecondVoterPromotion => format!("from one voter to two {bounds}"),
                GapKind::WithoutQuorum => format!("without quorum {bounds}"),
                GapKind::ThroughApiServer => format!("through the API server {bounds}"),
            });
        }
        format!(
            "{}{}",
            parts.join(", "),
            self.time_scope.description_suffix()
        )
    }

    /// Waits for the end of an open gap. Cut off at the end of the step, a gap that never ends could look short.
    async fn gather(&self, context: &GatherContext<'_>) {
        if let Some(timeout) = self.time_to_exceed_bounds() {
            context
                .wait_until(timeout, |observed| !self.awaits_end_of_gap(observed))
                .await;
        }
    }

    /// Returns one verdict for each kind of gap between acknowledged writes that has bounds.
    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        let range = context.covered_range(self.time_scope);
        let judges_promotion_separately = self.at_second_voter_promotion.is_some();
        let gap_judge = GapJudge::new(context.state, range, judges_promotion_separately);

        let key = ExpectationKey::WriteGap;
        let mut judgements = Vec::new();
        for (kind, bounds) in self.bounds_by_kind() {
            let name = match kind {
                GapKind::Ordinary => CheckId::from(key),
                GapKind::AtSecondVoterPromotion => CheckId::expectation_of(key, "oneToTwo"),
                GapKind::WithoutQuorum => CheckId::expectation_of(key, "whileDown"),
                GapKind::ThroughApiServer => CheckId::expectation_of(key, "throughApi"),
            };
            let conclusion = gap_judge.judge(kind, bounds);
            judgements.push(conclusion.into_judgement(name, bounds.to_string()));
        }
        judgements
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::expect::fixture::{
        apply_event, assert_judgement, assert_mentions, at_least, at_most, at_ms, between_ms,
        empty_sample, judge_all, judge_first, strings, verdicts_of, voter,
    };
    use joinder_model::event::{
        CallKind, CallOutcome, ClientCall, EtcdSample, Harm, IntentSource, Member, MemberId,
        MemberStatus, Verdict,
    };
    use joinder_model::state::ClusterState;

    /// A write of `writer cp-NODE` that is acknowledged after 5 ms.
    fn acknowledged_write(node: u64, began_ms: u64) -> ClientCall {
        ClientCall {
            client: format!("writer cp-{node}"),
            node: format!("cp-{node}"),
            kind: CallKind::Write,
            key: format!("own/cp-{node}/{began_ms}"),
            value: Some(began_ms),
            began: at_ms(began_ms),
            ended: at_ms(began_ms + 5),
            outcome: CallOutcome::Ok,
            revision: 1,
        }
    }

    fn no_answer() -> CallOutcome {
        CallOutcome::Unknown {
            reason: "no answer in time".into(),
        }
    }

    /// Two writers, each with ten calls per second for 30 s. From 10 s on, nothing is acknowledged for `outage_ms`.
    fn writes_with_outage(outage_ms: u64) -> Vec<ClientCall> {
        let mut writes = Vec::new();
        for ms in (0..30_000).step_by(100) {
            for node in [1, 2] {
                let began_ms = ms + node * 30;
                let mut write = acknowledged_write(node, began_ms);
                if (10_000..10_000 + outage_ms).contains(&began_ms) {
                    write.ended = at_ms(began_ms + 2_000);
                    write.outcome = no_answer();
                }
                writes.push(write);
            }
        }
        writes
    }

    /// A state with these calls and with two members, the second of which is promoted at `promoted_ms`.
    fn state_with_promotion(calls: &[ClientCall], promoted_ms: u64) -> ClusterState {
        let mut state = ClusterState::default();
        for (seq, call) in (0..).zip(calls) {
            state.client_history.record_call(seq, call);
        }

        for (seq, ms, learner) in [(10_000, 0, true), (10_001, promoted_ms, false)] {
            let members = vec![
                voter(1),
                Member {
                    is_learner: learner,
                    ..voter(2)
                },
            ];
            let sample = EtcdSample {
                members: Some(members),
                ms_since_last_list: Some(50),
                ..empty_sample(at_ms(ms))
            };
            state.apply_sample(seq, "cp-1", &sample);
        }
        state
    }

    fn state_with(calls: &[ClientCall]) -> ClusterState {
        state_with_promotion(calls, 100)
    }

    /// No write is acknowledged from 10 s to 13 s.
    fn state_with_outage() -> ClusterState {
        state_with(&writes_with_outage(3_000))
    }

    fn keep_down(state: &mut ClusterState, ms: u64, nodes: &[&str]) {
        let event = IntentSource::Step.begin(strings(nodes), &[Harm::Outage], at_ms(ms));
        apply_event(state, ms, at_ms(ms), event);
    }

    fn release(state: &mut ClusterState, ms: u64) {
        apply_event(state, ms, at_ms(ms), IntentSource::Step.end(None));
    }

    fn stop_second_member(state: &mut ClusterState, ms: u64) {
        keep_down(state, ms, &["cp-2"]);
    }

    fn answer_of_second_member(ms: u64) -> EtcdSample {
        let status = MemberStatus {
            id: MemberId(2),
            ..MemberStatus::default()
        };
        EtcdSample {
            status: Some(status),
            ..empty_sample(at_ms(ms))
        }
    }

    fn millis(ms: u64) -> DurationSpec {
        DurationSpec(Duration::from_millis(ms))
    }

    fn max_gap(ms: u64) -> WriteGap {
        WriteGap {
            max: Some(millis(ms)),
            ..WriteGap::default()
        }
    }

    fn min_gap(ms: u64, time_scope: TimeScope) -> WriteGap {
        WriteGap {
            min: Some(millis(ms)),
            time_scope,
            ..WriteGap::default()
        }
    }

    fn max_gap_while_down(ms: u64) -> WriteGap {
        WriteGap {
            without_quorum: Some(at_most(millis(ms))),
            ..max_gap(500)
        }
    }

    fn judgements(expected: &WriteGap, state: &ClusterState) -> Vec<Judgement> {
        judge_all(expected, state, between_ms(1_000, 29_950))
    }

    fn verdicts(expected: &WriteGap, state: &ClusterState) -> Vec<Verdict> {
        verdicts_of(&judgements(expected, state))
    }

    fn judge(expected: &WriteGap, state: &ClusterState) -> Judgement {
        judgements(expected, state).remove(0)
    }

    #[test]
    fn a_gap_lasts_until_a_write_is_acknowledged() {
        let state = state_with_outage();

        let too_long = judge(&max_gap(2_000), &state);
        assert_eq!(too_long.verdict, Verdict::Fail);
        assert!(
            too_long
                .actual
                .starts_with("3.1s (3.0s to 3.1s) until 13.0s; "),
            "{}",
            too_long.actual
        );
        assert_mentions(
            &too_long,
            "writer cp-1: 30 of unknown end (no answer in time), writer cp-2: 30 of unknown end",
        );

        assert_eq!(judge(&max_gap(3_200), &state).verdict, Verdict::Pass);
        assert_eq!(
            judge(&max_gap(3_065), &state).verdict,
            Verdict::Inconclusive,
            "between its minimum and its maximum"
        );
    }

    #[test]
    fn there_is_no_gap_while_one_voter_acknowledges() {
        let mut writes = writes_with_outage(3_000);
        for write in writes.iter_mut().filter(|write| write.node == "cp-2") {
            write.outcome = CallOutcome::Ok;
            write.ended = write.began.after(Duration::from_millis(5));
        }

        assert_eq!(
            judge(&max_gap(500), &state_with(&writes)).verdict,
            Verdict::Pass
        );
    }

    #[test]
    fn a_gap_while_the_machine_was_busy_is_inconclusive() {
        let mut state = state_with_outage();
        assert_eq!(judge(&max_gap(2_000), &state).verdict, Verdict::Fail);

        // Few samples were missed in the whole time, but most of those in the gap.
        for (ms, taken, missed) in [
            (9_000, 100, 0),
            (10_000, 10, 0),
            (11_000, 1, 9),
            (12_000, 1, 9),
            (13_000, 1, 9),
            (14_000, 100, 0),
        ] {
            let sample = EtcdSample {
                samples_taken: taken,
                samples_missed: missed,
                ..empty_sample(at_ms(ms))
            };
            state.measurements.count_samples("cp-1", &sample);
        }

        let judgement = judge(&max_gap(2_000), &state);
        assert_eq!(judgement.verdict, Verdict::Inconclusive);
        assert!(
            judgement
                .actual
                .ends_with("samples of etcd on cp-1 could not be taken in time"),
            "{}",
            judgement.actual
        );
    }

    #[test]
    fn one_acknowledgement_taken_out_of_a_history_is_noticed() {
        let mut writes = writes_with_outage(0);
        assert_eq!(
            judge(&max_gap(150), &state_with(&writes)).verdict,
            Verdict::Pass
        );

        // The other writer's call in between leaves only a short gap.
        let index = writes
            .iter()
            .position(|write| write.began == at_ms(20_030))
            .expect("a call");
        writes.remove(index);
        assert_eq!(
            judge(&max_gap(150), &state_with(&writes)).verdict,
            Verdict::Pass
        );

        writes.remove(index);
        let judgement = judge(&max_gap(110), &state_with(&writes));
        assert_eq!(
            judgement.verdict,
            Verdict::Inconclusive,
            "no write was tried in between: {}",
            judgement.actual
        );

        for write in &mut writes {
            if between_ms(20_000, 20_299).contains(write.began) {
                write.outcome = CallOutcome::Failed {
                    reason: "refused".into(),
                };
                write.ended = write.began;
            }
        }
        assert_eq!(
            judge(&max_gap(150), &state_with(&writes)).verdict,
            Verdict::Fail
        );
    }

    #[test]
    fn writes_through_the_api_server_have_separate_bounds() {
        let mut writes = writes_with_outage(0);
        for began_ms in (0..30_000).step_by(200) {
            let mut write = ClientCall {
                client: "api-writer".into(),
                node: String::new(),
                ..acknowledged_write(1, began_ms)
            };
            if (10_000..14_000).contains(&began_ms) {
                write.outcome = no_answer();
            }
            writes.push(write);
        }
        let state = state_with(&writes);

        for (max_ms, through_api) in [(5_000, Verdict::Pass), (3_000, Verdict::Fail)] {
            let expected = WriteGap {
                through_api: Some(at_most(millis(max_ms))),
                ..max_gap(500)
            };
            assert_eq!(verdicts(&expected, &state), [Verdict::Pass, through_api]);
        }
    }

    #[test]
    fn the_promotion_of_the_second_voter_has_separate_bounds() {
        let writes = writes_with_outage(3_000);
        let with_separate_bounds = WriteGap {
            at_second_voter_promotion: Some(at_most(millis(5_000))),
            ..max_gap(1_000)
        };

        for (promoted_ms, expected_verdicts, reason) in [
            (10_500, [Verdict::Pass, Verdict::Pass], "it is in the gap"),
            (
                6_000,
                [Verdict::Pass, Verdict::Pass],
                "the gap begins less than 5 s after it",
            ),
            (4_000, [Verdict::Fail, Verdict::Pass], "it is unrelated"),
            (
                60_000,
                [Verdict::Fail, Verdict::Inconclusive],
                "it was not observed",
            ),
        ] {
            let state = state_with_promotion(&writes, promoted_ms);
            assert_eq!(
                verdicts(&with_separate_bounds, &state),
                expected_verdicts,
                "{reason}"
            );
        }

        let state = state_with_promotion(&writes, 10_500);
        assert_eq!(
            judge(&max_gap(1_000), &state).verdict,
            Verdict::Fail,
            "without separate bounds, it is an ordinary gap"
        );
    }

    #[test]
    fn a_stopped_voter_counts_separately_if_it_costs_the_quorum() {
        let mut state = state_with_outage();
        stop_second_member(&mut state, 9_900);
        release(&mut state, 11_000);
        state.apply_sample(20_000, "cp-2", &answer_of_second_member(10_950));
        state.apply_sample(20_001, "cp-2", &answer_of_second_member(12_900));
        assert_eq!(
            verdicts(&max_gap_while_down(3_000), &state),
            [Verdict::Pass, Verdict::Pass]
        );
        assert_eq!(
            verdicts(&max_gap_while_down(2_000), &state),
            [Verdict::Pass, Verdict::Fail]
        );

        // One of three voters does not affect the quorum.
        let three_voters = EtcdSample {
            members: Some([1, 2, 3].map(voter).into()),
            ..answer_of_second_member(500)
        };
        state.apply_sample(20_002, "cp-1", &three_voters);
        assert_eq!(
            judge(&max_gap_while_down(3_000), &state).verdict,
            Verdict::Fail
        );
    }

    #[test]
    fn a_stopped_voter_is_down_until_it_is_started_and_answers() {
        let expected = max_gap_while_down(20_100);
        let mut state = state_with_outage();

        stop_second_member(&mut state, 9_900);
        state.apply_sample(20_000, "cp-2", &answer_of_second_member(9_950));
        assert_eq!(verdicts(&expected, &state), [Verdict::Pass, Verdict::Pass]);

        release(&mut state, 11_000);
        state.apply_sample(20_001, "cp-2", &answer_of_second_member(11_100));
        assert_eq!(
            judge(&expected, &state).verdict,
            Verdict::Fail,
            "it was back long before writes were acknowledged again"
        );
    }

    #[test]
    fn a_fault_takes_quorum_away_until_it_is_healed_and_the_member_answers() {
        let mut disconnected = state_with_outage();
        keep_down(&mut disconnected, 9_900, &["cp-2"]);
        // A disconnected member still answers within its node.
        disconnected.apply_sample(20_000, "cp-2", &answer_of_second_member(11_000));
        release(&mut disconnected, 12_500);
        disconnected.apply_sample(20_001, "cp-2", &answer_of_second_member(13_000));
        assert_eq!(judge(&max_gap(500), &disconnected).verdict, Verdict::Pass);

        let mut unrelated = state_with_outage();
        keep_down(&mut unrelated, 9_900, &[]);
        assert_eq!(
            judge(&max_gap(500), &unrelated).verdict,
            Verdict::Fail,
            "the fault takes no member down"
        );
    }

    #[test]
    fn a_blocked_machine_missed_samples_and_no_writes_are_inconclusive() {
        let mut writes = writes_with_outage(0);
        writes.retain(|write| !between_ms(10_000, 12_999).contains(write.began));
        let blocked = judge(&max_gap(1_000), &state_with(&writes));
        assert_eq!(
            blocked.verdict,
            Verdict::Inconclusive,
            "no call began: {}",
            blocked.actual
        );

        let mut state = state_with_outage();
        let sample = EtcdSample {
            samples_missed: 9,
            ..empty_sample(at_ms(3_000))
        };
        state.measurements.count_samples("cp-1", &sample);
        let noisy = judge(&max_gap(1_000), &state);
        assert_eq!(noisy.verdict, Verdict::Inconclusive);
        assert_mentions(&noisy, "; but 9 of");

        let without_writes = judge(&max_gap(1_000), &ClusterState::default());
        assert_judgement(
            &without_writes,
            Verdict::Inconclusive,
            "there were no writes",
        );
    }

    #[test]
    fn a_minimum_is_judged_over_the_step_or_the_run() {
        let state = state_with_outage();
        assert_eq!(
            judge(&min_gap(2_900, TimeScope::Step), &state).verdict,
            Verdict::Pass
        );
        assert_eq!(
            judge(&min_gap(4_000, TimeScope::Step), &state).verdict,
            Verdict::Fail
        );

        let after_outage = between_ms(20_000, 29_950);
        for (time_scope, verdict) in [
            (TimeScope::Step, Verdict::Fail),
            (TimeScope::Run, Verdict::Pass),
        ] {
            let judgement = judge_first(&min_gap(2_900, time_scope), &state, after_outage, &[]);
            assert_eq!(judgement.verdict, verdict);
        }
    }

    #[test]
    fn no_outage_meets_any_maximum_and_no_minimum() {
        let state = state_with(&writes_with_outage(0));

        let with_maximum = judgements(&max_gap_while_down(1), &state);
        assert_judgement(&with_maximum[1], Verdict::Pass, "there always was a quorum");

        let minimum = WriteGap {
            without_quorum: Some(at_least(millis(5_000))),
            ..WriteGap::default()
        };
        let with_minimum = judgements(&minimum, &state);
        assert_eq!(with_minimum.len(), 1);
        assert_judgement(&with_minimum[0], Verdict::Fail, "there always was a quorum");
    }

    #[test]
    fn clients_that_stopped_before_the_task_prove_no_bound() {
        let state = state_with(&writes_with_outage(0)[..4]);
        assert_eq!(
            judge(&max_gap(60_000), &state).verdict,
            Verdict::Inconclusive
        );
    }
}
