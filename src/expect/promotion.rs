//! `promotion`: how long a learner takes to become a voter.

use schemars::JsonSchema;
use serde::Deserialize;

use super::join_results::ends;
use super::{Check, Expectation, Seen, StepKind, noise};
use crate::event::{Judgement, Moment, Verdict};
use crate::state::{ClusterState, Life, Noise};
use crate::sys::clock::{Stamp, human};
use crate::workflow::{Compare, Span, When};

/// How long each learner takes to become a voter.
///
/// ```yaml
/// - name: join
///   join: {nodes: secondaries}
///   expect:
///     promotion: {from: started, min: 100ms, max: 10s}
/// ```
///
/// For tasks with `join`, `scale`, `member` or `group`. Covers each member that is added or promoted during the task, and fails if one
/// never starts or is not promoted. Members are sampled every 50 ms while there is a learner, so each time is a range. Inconclusive if
/// `min` or `max` is within the range, if no learner was seen, if that of a node that joined was missed, or if it took too long while the disk was slow.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Promotion {
    /// The moment from which the time is measured.
    #[serde(default)]
    pub from: PromotionStart,
    /// At least this long.
    pub min: Option<Span>,
    /// At most this long.
    pub max: Option<Span>,
    /// Judge it only with these versions. Default: any.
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

impl Promotion {
    fn bounds(&self) -> Compare<Span> {
        Compare {
            equals: None,
            min: self.min,
            max: self.max,
        }
    }
}

impl Expectation for Promotion {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, at: &mut Check<'_, '_>) {
        if !matches!(
            at.step,
            StepKind::Join(_) | StepKind::Scale | StepKind::Member | StepKind::Group
        ) {
            at.wrong_with(
                "`promotion` is about learners that this task adds",
                "move it to a task with join, scale, member or group",
            );
        }
        if self.min.is_none() && self.max.is_none() {
            at.wrong_with("`promotion` expects nothing", "add min or max");
        } else {
            at.bounds("min", Some(self.bounds()));
        }
    }

    fn describe(&self) -> String {
        let start = match self.from {
            PromotionStart::Announced => "announced",
            PromotionStart::Started => "started",
        };
        let min = self.min.map(|min| format!(", at least {min}"));
        let max = self.max.map(|max| format!(", at most {max}"));
        format!(
            "from {start} to voter{}{}",
            min.unwrap_or_default(),
            max.unwrap_or_default()
        )
    }

    /// Judges each member that was added or promoted in the step.
    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        let (record, window) = (seen.state, seen.window);
        let within = |life: &&Life, moment| {
            life.sight(moment)
                .is_some_and(|sight| window.holds(sight.at))
        };
        let noise = record.measures.noise(window.from, window.to);
        let learners = record
            .lives
            .values()
            .filter(|life| within(life, Moment::Announced) || within(life, Moment::Promoted));
        let mut all: Vec<Judgement> = learners
            .map(|life| one(self, record, life, window.to, noise.as_ref()))
            .collect();
        if all.is_empty() {
            let saw = "no learner was seen in this step".to_owned();
            let name = "promotion".into();
            return vec![Judgement {
                name,
                verdict: Verdict::Inconclusive,
                wanted: self.describe(),
                saw,
                evidence: Vec::new(),
            }];
        }

        for node in joined_unobserved(seen) {
            let (name, saw) = (
                format!("promotion {node}"),
                "it joined, but its member was never seen as a learner".to_owned(),
            );
            all.push(Judgement {
                name,
                verdict: Verdict::Inconclusive,
                wanted: self.describe(),
                saw,
                evidence: Vec::new(),
            });
        }
        all
    }
}

/// The control planes that joined in the step, although no sample has shown a learner of theirs.
fn joined_unobserved<'a>(seen: &Seen<'a>) -> Vec<&'a str> {
    let mut nodes = Vec::new();
    for (node, runs) in ends(seen.state, seen.window) {
        let has_joined = runs.last().is_some_and(|run| run.passed());
        let is_control_plane = seen
            .state
            .nodes
            .get(node)
            .is_some_and(|node| node.has_member);
        let was_learner = seen
            .state
            .moments(node)
            .is_some_and(|moments| moments.contains_key(&Moment::Announced));

        if has_joined && is_control_plane && !was_learner {
            nodes.push(node);
        }
    }
    nodes
}

/// Each moment may be earlier than its sample by up to the sampling interval; if that could change the verdict, it is inconclusive.
fn one(
    wanted: &Promotion,
    record: &ClusterState,
    life: &Life,
    to: Stamp,
    noise: Option<&Noise>,
) -> Judgement {
    let moment = match wanted.from {
        PromotionStart::Announced => Moment::Announced,
        PromotionStart::Started => Moment::Started,
    };
    let who = if life.name.is_empty() {
        "a member without a name"
    } else {
        life.name.as_str()
    };
    let judgement = |verdict, saw: String, evidence| {
        let name = format!("promotion {who}");
        Judgement {
            name,
            verdict,
            wanted: wanted.describe(),
            saw,
            evidence,
        }
    };
    let Some(start) = life.sight(moment) else {
        return judgement(Verdict::Fail, "it never started".into(), Vec::new());
    };
    let Some(end) = life.sight(Moment::Promoted) else {
        let event = if wanted.from == PromotionStart::Started {
            "started"
        } else {
            "was added"
        };
        let saw = format!(
            "still a learner {} after it {event}",
            human(to.since(start.at))
        );
        return judgement(Verdict::Fail, saw, vec![start.seq]);
    };
    let took = end.at.since(start.at);
    let evidence = vec![start.seq, end.seq];
    // An earlier start makes the time longer, an earlier end makes it shorter.
    let (least, most) = (took.saturating_sub(end.unsure), took + start.unsure);
    let verdict = noise::bound(
        record,
        &wanted.bounds(),
        (least, most),
        noise.is_some_and(|noise| noise.slow_disk),
    );
    let saw = format!("{} ({} to {})", human(took), human(least), human(most));
    judgement(verdict, noise::mention(saw, verdict, noise), evidence)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::event::{EtcdSample, Member, MemberId};
    use crate::expect::registry::test;

    fn at(ms: u64) -> Stamp {
        Stamp {
            mono: ms * 1_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    /// A record of one learner that was added at 1 s and promoted at `promoted`, with samples at this interval.
    fn record(promoted: Option<u64>, gap: u64) -> ClusterState {
        let mut record = ClusterState::default();
        let mut see = |seq, ms, name: &str, learner| {
            let members = Some(vec![Member {
                id: MemberId(2),
                name: name.into(),
                peer_urls: vec![],
                learner,
            }]);
            let sample = EtcdSample {
                seen: at(ms),
                members,
                status: None,
                error: None,
                gap_ms: Some(gap),
                looks: 1,
                missed: 0,
            };
            record.sample(seq, "cp-1", &sample);
        };
        see(1, 1_000, "", true);
        see(2, 2_000, "cp-2", true);
        if let Some(ms) = promoted {
            see(3, ms, "cp-2", false);
        }
        record
    }

    fn verdict(record: &ClusterState, min: u64, max: u64) -> (Verdict, String) {
        let bound = |s| Some(Span(Duration::from_secs(s)));
        let wanted = Promotion {
            from: PromotionStart::Announced,
            min: bound(min),
            max: bound(max),
            when: None,
        };
        let judged = test::judge(&wanted, record, (at(0), at(60_000))).remove(0);
        (judged.verdict, judged.saw)
    }

    #[test]
    fn passes_and_fails_by_the_clock_from_announced() {
        assert_eq!(
            verdict(&record(Some(4_000), 100), 0, 5),
            (Verdict::Pass, "3.0s (2.9s to 3.1s)".into())
        );
        assert_eq!(verdict(&record(Some(9_000), 100), 0, 5).0, Verdict::Fail);
        assert_eq!(
            verdict(&record(Some(4_000), 100), 4, 5).0,
            Verdict::Fail,
            "too fast"
        );
        assert_eq!(
            verdict(&record(None, 100), 0, 5),
            (
                Verdict::Fail,
                "still a learner 59.0s after it was added".into()
            )
        );
    }

    #[test]
    fn missed_samples_make_it_inconclusive_only_where_they_could_change_it() {
        // samples were 2 s apart, so it took 1 to 5 s
        let noisy = |gap| {
            let mut noisy = record(Some(4_000), gap);
            let looks = EtcdSample {
                seen: at(3_000),
                members: None,
                status: None,
                error: None,
                gap_ms: None,
                looks: 1,
                missed: 9,
            };
            noisy.measures.looked("cp-1", &looks);
            noisy
        };
        let words = "9 of 13 samples of etcd on cp-1 could not be taken in time";
        assert_eq!(
            verdict(&noisy(2_000), 0, 4),
            (
                Verdict::Inconclusive,
                format!("3.0s (1.0s to 5.0s); but {words}")
            )
        );
        assert_eq!(
            verdict(&noisy(2_000), 0, 5),
            (
                Verdict::Pass,
                format!("3.0s (1.0s to 5.0s); the verdict holds although {words}")
            )
        );
        assert_eq!(
            verdict(&noisy(100), 0, 2).0,
            Verdict::Fail,
            "at the best it was too long"
        );
    }

    #[test]
    fn a_slow_disk_explains_a_long_time_and_no_short_one() {
        let mut slow = record(Some(4_000), 100);
        let metrics = crate::event::EtcdMetrics {
            fsync_p99: Some(0.512),
            ..Default::default()
        };
        slow.measures.metrics("cp-1", at(0), &metrics);
        let wanted = |max| {
            let max = Some(Span(Duration::from_secs(max)));
            let wanted = Promotion {
                from: PromotionStart::Announced,
                min: None,
                max,
                when: None,
            };
            test::judge(&wanted, &slow, (at(500), at(60_000))).remove(0)
        };
        assert_eq!(wanted(30).verdict, Verdict::Pass, "far below");
        assert_eq!(wanted(2).verdict, Verdict::Inconclusive);
        assert!(
            wanted(2).saw.contains("; but the disk was slow"),
            "{}",
            wanted(2).saw
        );
    }

    #[test]
    fn is_inconclusive_where_the_sampling_interval_could_change_it() {
        assert_eq!(
            verdict(&record(Some(5_900), 200), 0, 5).0,
            Verdict::Inconclusive
        );
        assert_eq!(
            verdict(&record(Some(6_100), 200), 0, 5).0,
            Verdict::Inconclusive
        );
        assert_eq!(
            verdict(&record(Some(4_000), 200), 0, 5).0,
            Verdict::Pass,
            "far from the bound"
        );
        assert_eq!(
            verdict(&record(Some(4_000), 3_000), 2, 5).0,
            Verdict::Inconclusive,
            "could be anything"
        );
        assert_eq!(
            verdict(&ClusterState::default(), 0, 5).0,
            Verdict::Inconclusive,
            "nothing was seen"
        );
    }
}
