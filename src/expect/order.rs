//! `order`: moments of nodes in a required order.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Ask, Check, Expectation, SETTLE, Seen};
use crate::event::{Judgement, Moment, Verdict};
use crate::state::{Sight, Step};
use crate::sys::clock::human;
use crate::workflow::{Pick, as_text};

/// Something that happens to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum What {
    /// A moment of its member.
    Member(Moment),
    /// A moment of the node itself.
    Node(Step),
}

/// The moments by their names in files.
const MOMENTS: [(&str, What); 12] = [
    ("kubeadm-started", What::Node(Step::KubeadmStarted)),
    ("announced", What::Member(Moment::Announced)),
    ("started", What::Member(Moment::Started)),
    ("peer-active", What::Member(Moment::PeerActive)),
    ("caught-up", What::Member(Moment::CaughtUp)),
    ("promoted", What::Member(Moment::Promoted)),
    ("gate-passed", What::Member(Moment::GatePassed)),
    ("removed", What::Member(Moment::Removed)),
    ("kubelet-certificate", What::Node(Step::KubeletCertificate)),
    ("registered", What::Node(Step::Registered)),
    ("kubeadm-finished", What::Node(Step::KubeadmFinished)),
    ("ready", What::Node(Step::Ready)),
];

/// `cp2 promoted`: a moment of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Point {
    node: Pick,
    what: What,
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = MOMENTS
            .iter()
            .find(|(_, what)| *what == self.what)
            .map_or("", |(word, _)| word);
        write!(f, "{} {word}", self.node)
    }
}

impl FromStr for Point {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let (node, word) = text
            .trim()
            .split_once(' ')
            .ok_or_else(|| format!("{text:?} is not a moment: write it as in `cp2 promoted`"))?;
        let words = || MOMENTS.map(|(word, _)| word).join(", ");
        let moment = MOMENTS.iter().find(|(known, _)| *known == word.trim());
        let (_, what) = moment
            .ok_or_else(|| format!("{word:?} is not a moment of a node; these are: {}", words()))?;
        Ok(Self {
            node: node.parse()?,
            what: *what,
        })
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
pub struct Moments(Vec<Point>);

#[async_trait(?Send)]
impl Expectation for Moments {
    fn check(&self, at: &mut Check<'_, '_>) {
        if self.0.len() < 2 {
            at.wrong_with(
                "`order` needs at least two moments",
                "write it as in `[cp2 promoted, cp3 announced]`",
            );
        }
        for (index, point) in self.0.iter().enumerate() {
            at.index(index).one_node(&point.node);
        }
    }

    fn describe(&self) -> String {
        self.0
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(", then ")
    }

    async fn gather(&self, ask: &Ask<'_>) {
        // a node's state is read from the API server a few times per second
        ask.until_seen(SETTLE, |seen| {
            self.0.iter().all(|point| point.sight(seen).is_some())
        })
        .await;
    }

    /// Compares the first occurrences in the step. If two are closer than the sampling interval, their order is unknown.
    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        let sights: Vec<(&Point, Option<Sight>)> = self
            .0
            .iter()
            .map(|point| (point, point.sight(seen)))
            .collect();
        let saw = sights.iter().map(|(point, sight)| match sight {
            Some(sight) => format!("{point} at {}", human(sight.at.since(seen.window.from))),
            None => format!("{point} was not seen"),
        });
        let saw = saw.collect::<Vec<_>>().join(", ");
        let pairs = sights.windows(2).map(|pair| match (pair[0].1, pair[1].1) {
            (Some(first), Some(second)) => between(first, second),
            _ => Verdict::Inconclusive,
        });
        let verdict = pairs.max().unwrap_or(Verdict::Inconclusive);
        let evidence = sights
            .iter()
            .filter_map(|(_, sight)| sight.map(|sight| sight.seq))
            .collect();
        vec![Judgement {
            name: "order".into(),
            verdict,
            wanted: self.describe(),
            saw,
            evidence,
        }]
    }
}

impl Point {
    /// When it was first seen in the step.
    fn sight(&self, seen: &Seen<'_>) -> Option<Sight> {
        let (node, window) = (seen.node(&self.node), seen.window);
        match self.what {
            What::Member(moment) => {
                let lives = seen
                    .state
                    .lives
                    .values()
                    .filter(|life| life.is_on(&node))
                    .filter_map(|life| life.sight(moment));
                lives
                    .filter(|sight| window.holds(sight.at))
                    .min_by_key(|sight| sight.at)
            }
            What::Node(step) => {
                let all = seen.state.nodes.get(&node)?.moments.iter();
                let own = all.filter(|(what, at, _)| *what == step && window.holds(*at));
                own.min_by_key(|(_, at, _)| *at).map(|(_, at, seq)| Sight {
                    at: *at,
                    unsure: unsure(step),
                    seq: *seq,
                })
            }
        }
    }
}

/// Each moment may be earlier than its sample.
fn between(first: Sight, second: Sight) -> Verdict {
    let earliest = |sight: Sight| {
        sight
            .at
            .mono
            .saturating_sub(u64::try_from(sight.unsure.as_nanos()).unwrap_or(u64::MAX))
    };
    Verdict::of(
        earliest(first) > second.at.mono,
        first.at.mono <= earliest(second),
    )
}

/// How much earlier it may be than its sample: the API server is asked every 250 ms; other moments have their own timestamps.
fn unsure(step: Step) -> Duration {
    match step {
        Step::Registered | Step::Ready => Duration::from_millis(500),
        Step::KubeadmStarted | Step::KubeadmFinished | Step::KubeletCertificate => {
            Duration::from_millis(10)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::MemberId;
    use crate::expect::registry::test;
    use crate::state::{ClusterState, Life};
    use crate::sys::clock::Stamp;

    fn at(ms: u64) -> Stamp {
        Stamp {
            mono: ms * 1_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    fn judged(promoted: u64, announced: Option<u64>, unsure: u64) -> (Verdict, String) {
        let mut record = ClusterState::default();
        let sight = |ms| Sight {
            at: at(ms),
            unsure: Duration::from_millis(unsure),
            seq: ms,
        };
        let second = Life {
            name: "master-2".into(),
            node: Some("joinder-control-plane-2".into()),
            moments: [(Moment::Promoted, sight(promoted))].into(),
        };
        let third = Life {
            name: String::new(),
            node: Some("joinder-control-plane-3".into()),
            moments: announced
                .map(|ms| (Moment::Announced, sight(ms)))
                .into_iter()
                .collect(),
        };
        record.lives = [(MemberId(2), second), (MemberId(3), third)].into();
        let node = record
            .nodes
            .entry("joinder-control-plane-3".into())
            .or_default();
        node.moments = vec![(Step::Ready, at(1), 1), (Step::Ready, at(19_000), 9)];
        let wanted = Moments(
            ["cp2 promoted", "cp3 announced", "cp3 ready"]
                .map(|text| text.parse().expect("a moment"))
                .into(),
        );
        let judgement = test::judge(&wanted, &record, (at(1_000), at(20_000))).remove(0);
        (judgement.verdict, judgement.saw)
    }

    #[test]
    fn moments_in_order_pass_and_others_fail() {
        let (verdict, saw) = judged(5_000, Some(6_000), 100);
        assert_eq!(
            (verdict, saw.as_str()),
            (
                Verdict::Pass,
                "cp2 promoted at 4.0s, cp3 announced at 5.0s, cp3 ready at 18.0s"
            )
        );
        assert_eq!(judged(6_200, Some(6_000), 100).0, Verdict::Fail);
        assert_eq!(
            judged(6_000, Some(19_900), 100).0,
            Verdict::Fail,
            "the last two"
        );
    }

    #[test]
    fn moments_that_are_too_close_or_were_not_seen_decide_nothing() {
        assert_eq!(
            judged(6_050, Some(6_000), 100).0,
            Verdict::Inconclusive,
            "it may have been before"
        );
        assert_eq!(
            judged(5_950, Some(6_000), 100).0,
            Verdict::Inconclusive,
            "it may have been after"
        );
        assert_eq!(judged(5_000, None, 100).0, Verdict::Inconclusive);
        assert_eq!(
            judged(500, Some(6_000), 100).0,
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
                what: What::Member(Moment::Promoted)
            }
        );
        assert_eq!(point.to_string(), "cp2 promoted");
        for (text, why) in [
            ("cp2", "as in `cp2 promoted`"),
            ("cp2 elected", "these are: kubeadm-started"),
            ("x promoted", "is not a selector"),
        ] {
            let said = text.parse::<Point>().expect_err(text);
            assert!(said.contains(why), "{said}");
        }
    }
}
