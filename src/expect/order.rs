//! `order`: moments of nodes in a required order.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;
use thiserror::Error;

use super::{Ask, Check, Conclusion, Expectation, SETTLE_TIMEOUT, Seen};
use crate::event::{Judgement, Moment, Verdict};
use crate::state::{Sight, Step};
use crate::sys::clock::{Stamp, human};
use crate::workflow::{Pick, as_text};

/// Something that happens to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Milestone {
    /// A moment of its member.
    Member(Moment),
    /// A moment of the node itself.
    Node(Step),
}

/// The milestones by their names in workflows.
const MILESTONES: [(&str, Milestone); 12] = [
    ("kubeadm-started", Milestone::Node(Step::KubeadmStarted)),
    ("announced", Milestone::Member(Moment::Announced)),
    ("started", Milestone::Member(Moment::Started)),
    ("peer-active", Milestone::Member(Moment::PeerActive)),
    ("caught-up", Milestone::Member(Moment::CaughtUp)),
    ("promoted", Milestone::Member(Moment::Promoted)),
    ("gate-passed", Milestone::Member(Moment::GatePassed)),
    ("removed", Milestone::Member(Moment::Removed)),
    (
        "kubelet-certificate",
        Milestone::Node(Step::KubeletCertificate),
    ),
    ("registered", Milestone::Node(Step::Registered)),
    ("kubeadm-finished", Milestone::Node(Step::KubeadmFinished)),
    ("ready", Milestone::Node(Step::Ready)),
];

/// `cp2 promoted`: a milestone of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Point {
    node: Pick,
    milestone: Milestone,
}

#[derive(Debug, Error)]
pub(super) enum ParsePointError {
    #[error("{0:?} is not a moment: write it as in `cp2 promoted`")]
    NotTwoWords(String),
    #[error("{0:?} is not a moment of a node; these are: {names}", names = milestone_names())]
    UnknownMilestone(String),
    #[error("{0}")]
    Node(<Pick as FromStr>::Err),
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

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.node, self.milestone.name())
    }
}

impl FromStr for Point {
    type Err = ParsePointError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let Some((node, name)) = text.trim().split_once(' ') else {
            return Err(ParsePointError::NotTwoWords(text.to_owned()));
        };
        let Some(milestone) = Milestone::from_name(name.trim()) else {
            return Err(ParsePointError::UnknownMilestone(name.to_owned()));
        };

        let node = node.parse::<Pick>().map_err(ParsePointError::Node)?;
        Ok(Self { node, milestone })
    }
}

as_text!(
    Point,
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
pub struct ExpectedOrder(Vec<Point>);

#[async_trait(?Send)]
impl Expectation for ExpectedOrder {
    fn check(&self, context: &mut Check<'_, '_>) {
        if self.0.len() < 2 {
            context.report_with_help(
                "`order` needs at least two moments",
                "write it as in `[cp2 promoted, cp3 announced]`",
            );
        }

        for (index, point) in self.0.iter().enumerate() {
            context.at_index(index).require_one_node(&point.node);
        }
    }

    fn describe(&self) -> String {
        let points: Vec<String> = self.0.iter().map(ToString::to_string).collect();
        points.join(", then ")
    }

    async fn gather(&self, context: &Ask<'_>) {
        // A node's state is only read from the API server a few times per second.
        context
            .wait_until(SETTLE_TIMEOUT, |current| {
                self.0
                    .iter()
                    .all(|point| point.first_observation(current).is_some())
            })
            .await;
    }

    fn judge(&self, context: &Seen<'_>) -> Vec<Judgement> {
        let mut observations = Vec::new();
        let mut descriptions = Vec::new();
        for point in &self.0 {
            let observation = point.first_observation(context);
            observations.push(observation);
            descriptions.push(point.describe_observation(observation, context.window.from));
        }

        let verdicts = observations
            .windows(2)
            .map(|pair| match (pair[0], pair[1]) {
                (Some(first), Some(second)) => judge_order(first, second),
                _ => Verdict::Inconclusive,
            });
        let verdict = verdicts.max().unwrap_or(Verdict::Inconclusive);
        let evidence = observations
            .iter()
            .flatten()
            .map(|observation| observation.seq)
            .collect();

        let conclusion = Conclusion::new(verdict, descriptions.join(", ")).with_evidence(evidence);
        vec![conclusion.into_judgement("order", self.describe())]
    }
}

impl Point {
    /// When it was first observed during the task.
    fn first_observation(&self, context: &Seen<'_>) -> Option<Sight> {
        let node = context.node_name(&self.node);
        let observations = match self.milestone {
            Milestone::Member(moment) => observations_of_members(context, &node, moment),
            Milestone::Node(step) => observations_of_node(context, &node, step),
        };

        observations
            .into_iter()
            .filter(|observation| context.window.contains(observation.at))
            .min_by_key(|observation| observation.at)
    }

    fn describe_observation(&self, observation: Option<Sight>, task_start: Stamp) -> String {
        match observation {
            Some(observation) => format!("{self} at {}", human(observation.at.since(task_start))),
            None => format!("{self} was not seen"),
        }
    }
}

fn observations_of_members(context: &Seen<'_>, node: &str, moment: Moment) -> Vec<Sight> {
    context
        .state
        .lives
        .values()
        .filter(|member| member.is_on(node))
        .filter_map(|member| member.sight(moment))
        .collect()
}

fn observations_of_node(context: &Seen<'_>, node: &str, step: Step) -> Vec<Sight> {
    let Some(node) = context.state.nodes.get(node) else {
        return Vec::new();
    };

    node.moments
        .iter()
        .filter(|(reached, ..)| *reached == step)
        .map(|&(_, time, seq)| Sight {
            at: time,
            unsure: observation_delay(step),
            seq,
        })
        .collect()
}

/// How much earlier a step may be than its event: the API server is asked every 250 ms; the other steps have exact timestamps.
fn observation_delay(step: Step) -> Duration {
    match step {
        Step::Registered | Step::Ready => Duration::from_millis(500),
        Step::KubeadmStarted | Step::KubeadmFinished | Step::KubeletCertificate => {
            Duration::from_millis(10)
        }
    }
}

/// Whether `first` happened before `second`. Each may be earlier than its observation, so the order of close ones is unknown.
fn judge_order(first: Sight, second: Sight) -> Verdict {
    let is_certainly_later = earliest_mono(first) > second.at.mono;
    let is_certainly_earlier = first.at.mono <= earliest_mono(second);
    Verdict::of(is_certainly_later, is_certainly_earlier)
}

/// The earliest time at which it may have happened, on the monotonic clock.
fn earliest_mono(observation: Sight) -> u64 {
    let delay = u64::try_from(observation.unsure.as_nanos()).unwrap_or(u64::MAX);
    observation.at.mono.saturating_sub(delay)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::MemberId;
    use crate::expect::fixture::{assert_judgement, at_ms, between_ms, judge_first};
    use crate::state::{ClusterState, Life};

    /// An observation of something that may have happened up to 100 ms earlier.
    fn observed_at(ms: u64) -> Sight {
        Sight {
            at: at_ms(ms),
            unsure: Duration::from_millis(100),
            seq: ms,
        }
    }

    /// Judges `[cp2 promoted, cp3 announced, cp3 ready]` in a task from 1 s to 20 s. `cp3` is Ready at 19 s.
    fn judge(promoted_ms: u64, announced_ms: Option<u64>) -> Judgement {
        let second = Life {
            name: "master-2".into(),
            node: Some("joinder-control-plane-2".into()),
            moments: [(Moment::Promoted, observed_at(promoted_ms))].into(),
        };
        let mut third = Life {
            node: Some("joinder-control-plane-3".into()),
            ..Life::default()
        };
        if let Some(ms) = announced_ms {
            third.moments.insert(Moment::Announced, observed_at(ms));
        }

        let mut state = ClusterState::default();
        state.lives = [(MemberId(2), second), (MemberId(3), third)].into();
        let node = state
            .nodes
            .entry("joinder-control-plane-3".into())
            .or_default();
        node.moments = vec![(Step::Ready, at_ms(1), 1), (Step::Ready, at_ms(19_000), 9)];

        let points = ["cp2 promoted", "cp3 announced", "cp3 ready"]
            .map(|text| text.parse().expect("a moment"));
        judge_first(
            &ExpectedOrder(points.into()),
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
        let point: Point = "cp2 promoted".parse().expect("a moment");
        assert_eq!(
            point,
            Point {
                node: Pick::ControlPlane(2),
                milestone: Milestone::Member(Moment::Promoted)
            }
        );
        assert_eq!(point.to_string(), "cp2 promoted");
        for (text, expected) in [
            ("cp2", "as in `cp2 promoted`"),
            ("cp2 elected", "these are: kubeadm-started"),
            ("x promoted", "is not a selector"),
        ] {
            let error = text.parse::<Point>().expect_err(text).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
