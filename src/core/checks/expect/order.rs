//! `order`: moments of nodes in a required order.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;
use thiserror::Error;

use super::{CheckContext, Conclusion, Expectation, GatherContext, JudgeContext, SETTLE_TIMEOUT};
use joinder_model::event::{ExpectationKey, Judgement, MemberMilestone, Verdict};
use joinder_model::state::{NodeMilestone, Observation};
use joinder_model::workflow::{SelectorError, SelectorTerm, as_text};
use joinder_system::clock::{Stamp, human_duration};

/// Something that happens to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Milestone {
    /// A moment of its member.
    Member(MemberMilestone),
    /// A moment of the node itself.
    Node(NodeMilestone),
}

/// The milestones by their names in workflows.
const MILESTONES: [(&str, Milestone); 12] = [
    (
        "kubeadm-started",
        Milestone::Node(NodeMilestone::KubeadmStarted),
    ),
    ("announced", Milestone::Member(MemberMilestone::Announced)),
    ("started", Milestone::Member(MemberMilestone::Started)),
    (
        "peer-active",
        Milestone::Member(MemberMilestone::ConnectedToVoters),
    ),
    ("caught-up", Milestone::Member(MemberMilestone::CaughtUp)),
    ("promoted", Milestone::Member(MemberMilestone::Promoted)),
    (
        "gate-passed",
        Milestone::Member(MemberMilestone::ConnectionsOldEnough),
    ),
    ("removed", Milestone::Member(MemberMilestone::Removed)),
    (
        "kubelet-certificate",
        Milestone::Node(NodeMilestone::KubeletCertificate),
    ),
    ("registered", Milestone::Node(NodeMilestone::Registered)),
    (
        "kubeadm-finished",
        Milestone::Node(NodeMilestone::KubeadmFinished),
    ),
    ("ready", Milestone::Node(NodeMilestone::Ready)),
];

/// `cp2 promoted`: a milestone of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Moment {
    node: SelectorTerm,
    milestone: Milestone,
}

#[derive(Debug, Error)]
pub(super) enum ParseMomentError {
    #[error("{0:?} is not a moment: write it as in `cp2 promoted`")]
    NotTwoWords(String),
    #[error("{0:?} is not a moment of a node; these are: {names}", names = milestone_names())]
    UnknownMilestone(String),
    #[error("{0}")]
    Node(SelectorError),
}

fn milestone_names() -> String {
    MILESTONES.map(|(name, _)| name).join(", ")
}

impl Milestone {
    fn from_name(name: &str) -> Option<Self> {
        let entry = MILESTONES.into_iter().find(|(known, _)| *known == name);
        entry.map(|(_, milestone)| milestone)
    }

    fn name(self) -> &'static str {
        let entry = MILESTONES
            .into_iter()
            .find(|(_, milestone)| *milestone == self);
        entry.map_or("", |(name, _)| name)
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.node, self.milestone.name())
    }
}

impl FromStr for Moment {
    type Err = ParseMomentError;

    /// Parses a node and a milestone, separated by a space: `cp2 promoted`.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let Some((node, name)) = text.trim().split_once(' ') else {
            return Err(ParseMomentError::NotTwoWords(text.to_owned()));
        };
        let Some(milestone) = Milestone::from_name(name.trim()) else {
            return Err(ParseMomentError::UnknownMilestone(name.to_owned()));
        };

        let node = node
            .parse::<SelectorTerm>()
            .map_err(ParseMomentError::Node)?;
        Ok(Self { node, milestone })
    }
}

as_text!(
    Moment as "Point",
    r"^\S+ (kubeadm-started|announced|started|peer-active|caught-up|promoted|gate-passed|removed|kubelet-certificate|registered|kubeadm-finished|ready)$",
    "A moment of one node: `cp2 promoted`"
);

/// The order in which things happen to nodes.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   expect:
///     order: [cp2 announced, cp2 promoted, cp2 registered, cp2 ready]
/// ```
///
/// Each item is a node and one of these moments:
///
/// - `kubeadm-started`, `kubeadm-finished`: a kubeadm command started or ended on the node.
/// - `announced`, `started`, `promoted`, `removed`: its member is in a member list, has a name, is a voter, is no longer in the list.
/// - `peer-active`: every other voter is connected to its member.
/// - `caught-up`: its member is a learner with 90 % of the leader's log, so that etcd would promote it.
/// - `gate-passed`: every voter's connection to its member is 5 s old. With four or more voters, etcd may accept the next member earlier.
/// - `kubelet-certificate`: its kubelet has received its client certificate.
/// - `registered`, `ready`: its Node object exists, is Ready.
///
/// The first occurrence of each moment during the task counts. Inconclusive if one was not seen, or if two are closer than the sampling
/// interval.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(transparent)]
#[schemars(rename = "Moments")]
pub struct ExpectedOrder(Vec<Moment>);

#[async_trait(?Send)]
impl Expectation for ExpectedOrder {
    /// Reports a mistake before the run unless a workflow's `order` has at least two moments, each
    /// about exactly one node.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        if self.moments().len() < 2 {
            context.report_with_help(
                "`order` needs at least two moments",
                "write it as in `[cp2 promoted, cp3 announced]`",
            );
        }

        for (index, moment) in self.moments().iter().enumerate() {
            let mut context = context.at_index(index);
            context.require_one_node(&moment.node);
            if let Milestone::Node(NodeMilestone::KubeadmStarted | NodeMilestone::KubeadmFinished) =
                moment.milestone
            {
                context.require_enforcement("wrap kubeadm in");
            }
        }
    }

    fn describe(&self) -> String {
        let moments: Vec<String> = self.moments().iter().map(ToString::to_string).collect();
        moments.join(", then ")
    }

    /// Waits until each of the moments has been observed, or the time is up.
    async fn gather(&self, context: &GatherContext<'_>) {
        // A Node object is only read a few times per second, so its moments may come late.
        context
            .wait_until(SETTLE_TIMEOUT, |current| self.are_all_observed(current))
            .await;
    }

    /// Checks that the listed moments, such as `cp2 promoted` and `cp2 ready`, were observed in that order.
    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        let mut observations = Vec::new();
        let mut descriptions = Vec::new();
        let mut evidence = Vec::new();
        for moment in self.moments() {
            let observation = moment.first_observation(context);
            observations.push(observation);
            descriptions.push(moment.describe_observation(observation, context.window.start));
            if let Some(observation) = observation {
                evidence.push(observation.seq);
            }
        }

        let verdict = judge_sequence(&observations);
        let silence = context.state.find_silent_sampler(context.window);
        let mut conclusion = Conclusion::new(verdict, descriptions.join(", "))
            .doubt_pass_after(silence, context.state)
            .with_evidence(evidence);
        let mut pairs = observations.windows(2);
        if let Some(index) = pairs.position(|pair| judge_sequence(pair) == Verdict::Fail) {
            let (first, second) = (&self.moments()[index], &self.moments()[index + 1]);
            conclusion = conclusion.with_sentence(format!("`{first}` happened after `{second}`"));
        }
        vec![conclusion.into_judgement(ExpectationKey::Order, self.describe())]
    }
}

impl ExpectedOrder {
    fn moments(&self) -> &[Moment] {
        &self.0
    }

    fn are_all_observed(&self, context: &JudgeContext<'_>) -> bool {
        self.moments()
            .iter()
            .all(|moment| moment.first_observation(context).is_some())
    }
}

impl Moment {
    /// Returns when this node, or its etcd member, was first observed to reach the milestone during
    /// the task; `None` if it was not.
    fn first_observation(&self, context: &JudgeContext<'_>) -> Option<Observation> {
        let node = context.node_name(&self.node);
        let observations = match self.milestone {
            Milestone::Member(milestone) => observations_of_members(context, &node, milestone),
            Milestone::Node(milestone) => observations_of_node(context, &node, milestone),
        };

        observations
            .into_iter()
            .filter(|observation| context.window.contains(observation.time))
            .min_by_key(|observation| observation.time)
    }

    /// Says how long after the start of the task this moment was observed, or that it was not.
    fn describe_observation(&self, observation: Option<Observation>, task_start: Stamp) -> String {
        match observation {
            Some(observation) => format!(
                "{self} at {}",
                human_duration(observation.time.since(task_start))
            ),
            None => format!("{self} was not seen"),
        }
    }
}

/// Returns when each etcd member of this node reached the milestone. A node has had several members
/// if it has joined more than once.
fn observations_of_members(
    context: &JudgeContext<'_>,
    node: &str,
    milestone: MemberMilestone,
) -> Vec<Observation> {
    context
        .state
        .members
        .values()
        .filter(|member| member.is_on_node(node))
        .filter_map(|member| member.observation_of(milestone))
        .collect()
}

/// Returns each time at which this node was observed to reach the milestone, such as becoming
/// Ready. Each comes with how much earlier that may really have happened (`uncertainty`), and with
/// the number of the event that shows it (`seq`).
fn observations_of_node(
    context: &JudgeContext<'_>,
    node: &str,
    milestone: NodeMilestone,
) -> Vec<Observation> {
    let Some(node_state) = context.state.nodes.get(node) else {
        return Vec::new();
    };

    node_state
        .milestones
        .iter()
        .filter(|reached| reached.milestone == milestone)
        .map(|reached| Observation {
            time: reached.time,
            uncertainty: observation_delay(milestone),
            seq: reached.seq,
        })
        .collect()
}

/// Returns how much earlier than its event a node may have reached this milestone. Those of the
/// Node object are found by polling the API server; the others have exact timestamps.
fn observation_delay(milestone: NodeMilestone) -> Duration {
    match milestone {
        NodeMilestone::Registered | NodeMilestone::Ready => Duration::from_millis(500),
        NodeMilestone::KubeadmStarted
        | NodeMilestone::KubeadmFinished
        | NodeMilestone::KubeletCertificate => Duration::from_millis(10),
    }
}

/// Compares each observation with the next one, and returns the worst verdict. `None` stands for a moment that was
/// not observed, whose order is unknown.
fn judge_sequence(observations: &[Option<Observation>]) -> Verdict {
    let verdicts = observations.windows(2).map(|pair| match *pair {
        [Some(first), Some(second)] => judge_order(first, second),
        _ => Verdict::Inconclusive,
    });
    verdicts.max().unwrap_or(Verdict::Inconclusive)
}

/// Passes if `first` certainly happened before `second`, and fails if it certainly happened after
/// it. Each may have happened somewhat before it was observed, so the order of two close
/// observations is inconclusive.
fn judge_order(first: Observation, second: Observation) -> Verdict {
    let is_certainly_later = earliest_mono(first) > second.time.mono;
    let is_certainly_earlier = first.time.mono <= earliest_mono(second);
    Verdict::from_certainty(is_certainly_later, is_certainly_earlier)
}

/// Returns the earliest time at which the observed thing may have happened, in nanoseconds of the
/// monotonic clock.
fn earliest_mono(observation: Observation) -> u64 {
    let delay = u64::try_from(observation.uncertainty.as_nanos()).unwrap_or(u64::MAX);
    observation.time.mono.saturating_sub(delay)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expect::fixture::{
        apply_event, assert_judgement, at_ms, between_ms, empty_sample, judge_first,
    };
    use joinder_model::event::{Event, MemberId, Notice};
    use joinder_model::state::{ClusterState, MemberHistory};

    fn record_cp3_ready(state: &mut ClusterState, ms: u64, seq: u64) {
        let event = Event::Noticed {
            node: "joinder-control-plane-3".into(),
            observed_at: at_ms(ms),
            notice: Notice::NodeReady,
        };
        apply_event(state, seq, at_ms(ms), event);
    }

    /// An observation of something that may have happened up to 100 ms earlier.
    fn observed_at(ms: u64) -> Observation {
        Observation {
            time: at_ms(ms),
            uncertainty: Duration::from_millis(100),
            seq: ms,
        }
    }

    /// Judges `[cp2 promoted, cp3 announced, cp3 ready]` in a task from 1 s to 20 s. `cp3` is Ready at 19 s.
    fn judge(promoted_ms: u64, announced_ms: Option<u64>) -> Judgement {
        let second = MemberHistory {
            name: "master-2".into(),
            node: Some("joinder-control-plane-2".into()),
            milestones: [(MemberMilestone::Promoted, observed_at(promoted_ms))].into(),
        };
        let mut third = MemberHistory {
            node: Some("joinder-control-plane-3".into()),
            ..MemberHistory::default()
        };
        if let Some(ms) = announced_ms {
            third
                .milestones
                .insert(MemberMilestone::Announced, observed_at(ms));
        }

        let mut state = ClusterState::default();
        record_cp3_ready(&mut state, 1, 1);
        for time in (1..19).map(|second| at_ms(second * 1_000)) {
            for node in ["joinder-control-plane-2", "joinder-control-plane-3"] {
                let (node, sample) = (node.to_owned(), empty_sample(time));
                apply_event(&mut state, 2, time, Event::EtcdSampled { node, sample });
            }
        }
        record_cp3_ready(&mut state, 19_000, 9);
        state.members = [(MemberId(2), second), (MemberId(3), third)].into();

        let moments = ["cp2 promoted", "cp3 announced", "cp3 ready"]
            .map(|text| text.parse().expect("a moment"));
        judge_first(
            &ExpectedOrder(moments.into()),
            &state,
            between_ms(1_000, 20_000),
            &[],
        )
    }

    #[test]
    fn moments_in_order_pass_and_others_fail() {
        assert_judgement(
            &judge(5_000, Some(6_000)),
            Verdict::Pass,
            "cp2 promoted at 4.0s, cp3 announced at 5.0s, cp3 ready at 18.0s",
        );
        assert_eq!(judge(6_200, Some(6_000)).verdict, Verdict::Fail);
        assert_eq!(
            judge(6_000, Some(19_900)).verdict,
            Verdict::Fail,
            "the last two"
        );
    }

    #[test]
    fn moments_that_are_too_close_or_missing_are_inconclusive() {
        assert_eq!(
            judge(6_050, Some(6_000)).verdict,
            Verdict::Inconclusive,
            "it may have been before"
        );
        assert_eq!(
            judge(5_950, Some(6_000)).verdict,
            Verdict::Inconclusive,
            "it may have been after"
        );
        assert_eq!(judge(5_000, None).verdict, Verdict::Inconclusive);
        assert_eq!(
            judge(500, Some(6_000)).verdict,
            Verdict::Inconclusive,
            "it was before the step"
        );
    }

    #[test]
    fn a_moment_is_a_node_and_a_word() {
        let moment: Moment = "cp2 promoted".parse().expect("a moment");
        assert_eq!(
            moment,
            Moment {
                node: SelectorTerm::ControlPlane(2),
                milestone: Milestone::Member(MemberMilestone::Promoted)
            }
        );
        assert_eq!(moment.to_string(), "cp2 promoted");
        for (text, expected) in [
            ("cp2", "as in `cp2 promoted`"),
            ("cp2 elected", "these are: kubeadm-started"),
            ("x promoted", "is not a selector"),
        ] {
            let error = text.parse::<Moment>().expect_err(text).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
