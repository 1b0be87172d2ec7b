//! `promotion`: how long a learner takes to become a voter.

use schemars::JsonSchema;
use serde::Deserialize;

use super::duration_verdict::{Machine, judge_duration};
use super::join_results::{ended_joins, is_control_plane};
use super::{CheckContext, Conclusion, Expectation, JudgeContext, StepKind};
use joinder_model::event::{CheckId, ExpectationKey, Judgement, MemberMilestone};
use joinder_model::state::{ClusterState, MemberHistory, Noise, Observation};
use joinder_model::workflow::{Bounds, DurationSpec, When};
use joinder_system::clock::human_duration;
use joinder_system::time_range::DurationRange;

/// How long each learner takes to become a voter.
///
/// ```yaml
/// - name: join
///   join: {nodes: secondaries}
///   expect:
///     promotion: {from: started, min: 100ms, max: 10s}
/// ```
///
/// For tasks with `join`, `scale`, `member` or `group`. Covers each member that is added or promoted during the task, and fails if one never
/// starts or is not promoted. Members are sampled every 50 ms while there is a learner, so each time is a range. Inconclusive if `min` or `max`
/// is within the range, if the samples show no learner or miss a joining node's, or if the promotion was late on a slow disk.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Promotion {
    /// The moment from which the time is measured.
    #[serde(default, rename = "from")]
    pub measured_from: PromotionStart,
    /// At least this long.
    pub min: Option<DurationSpec>,
    /// At most this long.
    pub max: Option<DurationSpec>,
    /// Check it only with these versions. Default: any.
    pub when: Option<When>,
}

/// The moment from which a promotion is measured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PromotionStart {
    /// When it first appears in a member list.
    #[default]
    Announced,
    /// When it first has a name.
    Started,
}

impl PromotionStart {
    fn milestone(self) -> MemberMilestone {
        match self {
            Self::Announced => MemberMilestone::Announced,
            Self::Started => MemberMilestone::Started,
        }
    }

    /// Completes the words "after it".
    fn past_tense(self) -> &'static str {
        match self {
            Self::Announced => "was added",
            Self::Started => "started",
        }
    }
}

impl Promotion {
    /// Completes the conclusion about one member or node to its verdict.
    fn judgement_on(&self, subject: &str, conclusion: Conclusion) -> Judgement {
        let check_id = CheckId::expectation_of(ExpectationKey::Promotion, subject);
        conclusion.into_judgement(check_id, self.describe())
    }

    fn bounds(&self) -> Bounds<DurationSpec> {
        Bounds {
            equals: None,
            min: self.min,
            max: self.max,
        }
    }

    /// Measures how long one learner took to become a voter, and compares that with the bounds. Fails if it never
    /// started or was not promoted.
    fn judge_learner(
        &self,
        learner: &MemberHistory,
        context: &JudgeContext<'_>,
        busy_signs: Option<&Noise>,
    ) -> Conclusion {
        let subject = match &learner.node {
            Some(node) => format!("the etcd member of {node}"),
            None => "an etcd member".to_owned(),
        };
        let Some(start) = learner.observation_of(self.measured_from.milestone()) else {
            return Conclusion::fail("it never started")
                .with_sentence(format!("{subject} never started"))
                .on_nodes(&learner.node);
        };
        let Some(promoted) = learner.observation_of(MemberMilestone::Promoted) else {
            let waited = human_duration(context.window.end.since(start.time));
            let actual = format!(
                "still a learner {waited} after it {}",
                self.measured_from.past_tense()
            );
            let sentence = format!("{subject} is {actual}");
            return Conclusion::fail(actual)
                .with_sentence(sentence)
                .on_nodes(&learner.node)
                .with_evidence(vec![start.seq]);
        };

        let sentence = format!(
            "{subject} became a voter {} after it {}",
            human_duration(promoted.time.since(start.time)),
            self.measured_from.past_tense()
        );
        self.judge_time_between(start, promoted, context, busy_signs)
            .with_sentence(sentence)
            .on_nodes(&learner.node)
    }

    /// Compares the time from a learner's `start` until it was `promoted` with the bounds. The member list is
    /// sampled, so that time is only known as a range.
    fn judge_time_between(
        &self,
        start: Observation,
        promoted: Observation,
        context: &JudgeContext<'_>,
        busy_signs: Option<&Noise>,
    ) -> Conclusion {
        let possible_range = possible_duration(start, promoted);

        // A busy CPU shows as late samples, which `possible_range` already allows for. A slow disk does not, so only
        // that counts here.
        let machine = if busy_signs.is_some_and(|signs| signs.slow_disk) {
            Machine::Busy
        } else {
            Machine::Quiet
        };
        let verdict = judge_duration(context.state, &self.bounds(), possible_range, machine);

        let actual = format!(
            "{} ({} to {})",
            human_duration(promoted.time.since(start.time)),
            human_duration(possible_range.min),
            human_duration(possible_range.max)
        );
        Conclusion::new(verdict, actual)
            .mention_busy_machine(busy_signs)
            .with_evidence(vec![start.seq, promoted.seq])
    }
}

impl Expectation for Promotion {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    /// Reports a mistake before the run if the task cannot add learners, or if `promotion` has no
    /// bounds or impossible ones.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        let may_add_learners = matches!(
            context.step,
            StepKind::Join(_)
                | StepKind::Scale
                | StepKind::Watched
                | StepKind::Member
                | StepKind::Group
        );
        if !may_add_learners && context.watch.is_none() {
            context.report_with_help(
                "`promotion` is about learners that this task adds",
                "move it to a task with join, scale, member or group",
            );
        }

        if self.min.is_none() && self.max.is_none() {
            context.report_with_help("`promotion` expects nothing", "add min or max");
        } else {
            // If `min` and `max` contradict each other, the mistake is shown at the key `min`.
            context.check_bounds("min", Some(self.bounds()));
        }
    }

    /// Describes the expected time: `from started to voter, at most 10s`.
    fn describe(&self) -> String {
        let start = match self.measured_from {
            PromotionStart::Announced => "announced",
            PromotionStart::Started => "started",
        };

        let mut parts = vec![format!("from {start} to voter")];
        if let Some(min) = self.min {
            parts.push(format!("at least {min}"));
        }
        if let Some(max) = self.max {
            parts.push(format!("at most {max}"));
        }
        parts.join(", ")
    }

    /// Returns one verdict for each learner that was added or promoted during the task. A control
    /// plane that joined without its learner being sampled gets an inconclusive one.
    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        let learners = learners_of_task(context);
        if learners.is_empty() {
            let conclusion = Conclusion::inconclusive("no learner was seen in this step");
            return vec![conclusion.into_judgement(ExpectationKey::Promotion, self.describe())];
        }

        let busy_signs = context.find_signs_of_busy_machine();
        let mut judgements = Vec::new();
        for learner in learners {
            let silence = context.state.find_silent_sampler(context.window);
            let conclusion = self
                .judge_learner(learner, context, busy_signs.as_ref())
                .doubt_pass_after(silence, context.state);
            judgements.push(self.judgement_on(display_name(learner), conclusion));
        }
        for node in nodes_with_unobserved_learner(context) {
            let conclusion =
                Conclusion::inconclusive("it joined, but its member was never seen as a learner");
            judgements.push(self.judgement_on(node, conclusion));
        }
        judgements
    }
}

fn display_name(member: &MemberHistory) -> &str {
    if member.name.is_empty() {
        "a member without a name"
    } else {
        &member.name
    }
}

fn learners_of_task<'a>(context: &JudgeContext<'a>) -> Vec<&'a MemberHistory> {
    let members = context.state.members.values();
    members
        .filter(|member| was_added_or_promoted_in_task(member, context))
        .collect()
}

fn was_added_or_promoted_in_task(member: &MemberHistory, context: &JudgeContext<'_>) -> bool {
    [MemberMilestone::Announced, MemberMilestone::Promoted]
        .into_iter()
        .filter_map(|milestone| member.observation_of(milestone))
        .any(|observation| context.window.contains(observation.time))
}

/// Returns the shortest and the longest time that can lie between two sampled moments. Each may
/// have happened up to its `uncertainty` before its sample: an earlier end shortens the time, and
/// an earlier start lengthens it.
fn possible_duration(start: Observation, end: Observation) -> DurationRange {
    let between_samples = end.time.since(start.time);
    DurationRange::new(
        between_samples.saturating_sub(end.uncertainty),
        between_samples + start.uncertainty,
    )
}

/// Returns the control planes that have joined during the task, although no sample of the member
/// list has shown their member as a learner.
fn nodes_with_unobserved_learner<'a>(context: &JudgeContext<'a>) -> Vec<&'a str> {
    let state = context.state;

    let mut nodes = Vec::new();
    for (node, runs) in ended_joins(context) {
        let has_joined = runs.last().is_some_and(|run| run.passed());
        if has_joined && is_control_plane(state, node) && !was_seen_as_learner(state, node) {
            nodes.push(node);
        }
    }
    nodes.extend(
        nodes_with_unrecorded_join(context).filter(|node| !was_seen_as_learner(state, node)),
    );
    nodes
}

/// The nodes that a join without a record has made voters during the task.
fn nodes_with_unrecorded_join<'a>(context: &JudgeContext<'a>) -> impl Iterator<Item = &'a str> {
    let (state, window) = (context.state, context.window);
    let new_voters = state.members.values().filter(move |member| {
        member
            .voter_since()
            .is_some_and(|since| window.contains(since.time))
    });
    new_voters
        .filter_map(|member| member.node.as_deref())
        .filter(|node| {
            state
                .nodes
                .get(*node)
                .is_some_and(|it| it.has_unrecorded_join)
        })
}

fn was_seen_as_learner(state: &ClusterState, node: &str) -> bool {
    let milestones = state.milestones_on_node(node);
    milestones.is_some_and(|milestones| milestones.contains_key(&MemberMilestone::Announced))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expect::fixture::{
        assert_judgement, assert_mentions, at_ms, between_ms, empty_sample, judge_first,
        record_fsync_time, seconds, voter,
    };
    use joinder_model::event::{EtcdSample, Member, Verdict};
    use joinder_model::state::ClusterState;

    /// A state with one learner that was added at 1 s and started at 2 s.
    fn state_with_learner(promoted_ms: Option<u64>, sample_interval_ms: u64) -> ClusterState {
        let started = Member {
            is_learner: true,
            ..voter(2)
        };
        let added = Member {
            name: String::new(),
            ..started.clone()
        };
        let mut changes = vec![(1_000, added), (2_000, started)];
        if let Some(ms) = promoted_ms {
            changes.push((ms, voter(2)));
        }

        let mut state = ClusterState::default();
        for (seq, (ms, member)) in (1..).zip(changes) {
            let sample = EtcdSample {
                members: Some(vec![member]),
                ms_since_last_list: Some(sample_interval_ms),
                ..empty_sample(at_ms(ms))
            };
            state.apply_sample(seq, "cp-1", &sample);
        }
        state
    }

    fn state_with_missed_samples(sample_interval_ms: u64) -> ClusterState {
        let mut state = state_with_learner(Some(4_000), sample_interval_ms);
        let sample = EtcdSample {
            samples_missed: 9,
            ..empty_sample(at_ms(3_000))
        };
        state.measurements.count_samples("cp-1", &sample);
        state
    }

    fn judge(state: &ClusterState, min_seconds: u64, max_seconds: u64) -> Judgement {
        let expected = Promotion {
            measured_from: PromotionStart::Announced,
            min: Some(seconds(min_seconds)),
            max: Some(seconds(max_seconds)),
            when: None,
        };
        judge_first(&expected, state, between_ms(0, 60_000), &[])
    }

    fn judge_upper_bound(state: &ClusterState, max_seconds: u64) -> Judgement {
        let expected = Promotion {
            measured_from: PromotionStart::Announced,
            min: None,
            max: Some(seconds(max_seconds)),
            when: None,
        };
        judge_first(&expected, state, between_ms(500, 60_000), &[])
    }

    #[test]
    fn the_time_counts_from_the_announcement() {
        let fast = state_with_learner(Some(4_000), 100);
        assert_judgement(&judge(&fast, 0, 5), Verdict::Pass, "3.0s (2.9s to 3.1s)");
        assert_eq!(judge(&fast, 4, 5).verdict, Verdict::Fail, "too fast");

        let slow = state_with_learner(Some(9_000), 100);
        assert_eq!(judge(&slow, 0, 5).verdict, Verdict::Fail);

        let never = state_with_learner(None, 100);
        assert_judgement(
            &judge(&never, 0, 5),
            Verdict::Fail,
            "still a learner 59.0s after it was added",
        );
    }

    #[test]
    fn missed_samples_make_it_inconclusive_only_where_they_could_change_it() {
        // The samples were 2 s apart, so it took 1 to 5 s.
        let coarse = state_with_missed_samples(2_000);
        let noise = "9 of 13 samples of etcd on cp-1 could not be taken in time";
        assert_judgement(
            &judge(&coarse, 0, 4),
            Verdict::Inconclusive,
            &format!("3.0s (1.0s to 5.0s); but {noise}"),
        );
        assert_judgement(
            &judge(&coarse, 0, 5),
            Verdict::Pass,
            &format!("3.0s (1.0s to 5.0s); the verdict holds although {noise}"),
        );

        let fine = state_with_missed_samples(100);
        assert_eq!(
            judge(&fine, 0, 2).verdict,
            Verdict::Fail,
            "even its minimum is too long"
        );
    }

    #[test]
    fn a_slow_disk_explains_a_long_time_and_no_short_one() {
        let mut state = state_with_learner(Some(4_000), 100);
        record_fsync_time(&mut state, at_ms(0), 0.512);

        assert_eq!(
            judge_upper_bound(&state, 30).verdict,
            Verdict::Pass,
            "far below"
        );

        let too_long = judge_upper_bound(&state, 2);
        assert_eq!(too_long.verdict, Verdict::Inconclusive);
        assert_mentions(&too_long, "; but the disk was slow");
    }

    #[test]
    fn is_inconclusive_where_the_sampling_interval_could_change_it() {
        assert_eq!(
            judge(&state_with_learner(Some(5_900), 200), 0, 5).verdict,
            Verdict::Inconclusive
        );
        assert_eq!(
            judge(&state_with_learner(Some(6_100), 200), 0, 5).verdict,
            Verdict::Inconclusive
        );
        assert_eq!(
            judge(&state_with_learner(Some(4_000), 200), 0, 5).verdict,
            Verdict::Pass,
            "far from the bound"
        );
        assert_eq!(
            judge(&state_with_learner(Some(4_000), 3_000), 2, 5).verdict,
            Verdict::Inconclusive,
            "could be anything"
        );
        assert_eq!(
            judge(&ClusterState::default(), 0, 5).verdict,
            Verdict::Inconclusive,
            "nothing was seen"
        );
    }
}
