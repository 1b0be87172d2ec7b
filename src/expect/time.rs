//! `time`: how long a step, its joins and their parts take.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::join_output::{MissingLine, find_missing_line};
use super::join_results::{ends, explained, total};
use super::{Ask, Check, Expectation, READY, Seen, StepKind, noise};
use crate::event::{Judgement, SpanKind, Verdict};
use crate::state::{ClusterState, Noise};
use crate::workflow::{Compare, Span, When};

/// How long the task, its joins and their parts take.
///
/// ```yaml
/// - name: join
///   join: {nodes: secondaries}
///   expect:
///     time:
///       step: {max: 2m}
///       node: {max: 90s}
///       span: {slot-wait: {max: 15s}, kubelet-certificate: {max: 30s}, rest: {max: 2s}}
/// ```
///
/// The parts of a join do not overlap, and their sum is `node`:
///
/// - `preflight`: kubeadm's preflight checks.
/// - `discovery`: finding and verifying the cluster.
/// - `prepare`: certificates, kubeconfigs, manifests, etcd's health check, the start of the kubelet.
/// - `slot-wait`: etcd refuses to add the member, because there is another learner.
/// - `etcd-start`: until the new member has a name.
/// - `promotion`: until it is a voter.
/// - `etcd-publish`: until it serves clients.
/// - `api-server-restarts`: restarts of the API server that should sign the kubelet's certificate.
/// - `kubelet-certificate`: until the kubelet has its certificate and the Node object exists.
/// - `readiness-floor`: until the Node object is Ready.
/// - `rest`: everything else.
///
/// `node` and `span` are for tasks with `join`, `scale` or `group`; joinder waits up to 2 minutes until the nodes are Ready. Inconclusive
/// if a node does not become Ready, or if something took too long while the machine was busy: a quarter of the samples were late, or
/// etcd's disk was slow. The parts are found by kubeadm's lines, so `span` is also inconclusive if a line is missing that the join must
/// have printed: a new kubeadm may word it differently.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Time {
    /// The step, without the time that its expectations wait.
    pub step: Option<Compare<Span>>,
    /// Each node that joins, from the start of kubeadm until its Node object is Ready.
    pub node: Option<Compare<Span>>,
    /// Parts of a join by name, for each node.
    #[serde(default)]
    pub span: BTreeMap<SpanKind, Compare<Span>>,
    /// Judge it only with these versions. Default: any.
    pub when: Option<When>,
}

#[async_trait(?Send)]
impl Expectation for Time {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, at: &mut Check<'_, '_>) {
        if self.describe().is_empty() {
            at.wrong_with("`time` expects nothing", "add step, node or span");
        }
        if matches!(at.step, StepKind::None) && self.step.is_some() {
            at.key("step").wrong("a task without a step takes no time");
        }
        // a group may contain tasks that join nodes
        let joins = matches!(
            at.step,
            StepKind::Join(_) | StepKind::Scale | StepKind::Group
        );
        for (key, there) in [
            ("node", self.node.is_some()),
            ("span", !self.span.is_empty()),
        ] {
            if there && !joins {
                at.key(key).wrong_with(
                    format!("`{key}` needs nodes that join, but this task joins none"),
                    "move it to a task with join, scale or group",
                );
            }
        }
        at.bounds("step", self.step);
        at.bounds("node", self.node);
        for bounds in self.span.values() {
            at.bounds("span", Some(*bounds));
        }
    }

    fn describe(&self) -> String {
        let part = |name: &str, bounds: Option<Compare<Span>>| {
            bounds.map(|bounds| format!("{name} {bounds}"))
        };
        let spans = self
            .span
            .iter()
            .map(|(kind, bounds)| format!("{} {bounds}", kind.as_str()));
        [part("step", self.step), part("node", self.node)]
            .into_iter()
            .flatten()
            .chain(spans)
            .collect::<Vec<_>>()
            .join(", ")
    }

    async fn gather(&self, ask: &Ask<'_>) {
        // the parts of a join are known once the Node object is Ready
        if self.node.is_some() || !self.span.is_empty() {
            ask.until_seen(READY, |seen| explained(seen.state, seen.window))
                .await;
        }
    }

    /// Judges each bound.
    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        let (record, window) = (seen.state, seen.window);
        let noise = record.measures.noise(window.from, window.to);
        let joined = ends(record, window);
        let over = |name: &str, kind, bounds| {
            let mut evidence = Vec::new();
            let mut times = Vec::new();
            for (node, runs) in &joined {
                let missing =
                    find_missing_line(record, node, runs).filter(|_| kind != SpanKind::Join);
                let time = match (total(record, window, node, kind), missing) {
                    (None, _) => Measured::Unfinished,
                    (Some(_), Some(line)) => Measured::Unreliable(line),
                    (Some((took, seqs)), None) => {
                        evidence.extend(seqs);
                        Measured::Took(took)
                    }
                };
                times.push(((*node).to_owned(), time));
            }
            judgement(record, name, bounds, &times, evidence, noise.as_ref())
        };
        let took = (
            "it".to_owned(),
            Measured::Took(seen.ended.since(window.from)),
        );
        let step = self
            .step
            .map(|bounds| judgement(record, "step", bounds, &[took], Vec::new(), noise.as_ref()));
        let node = self.node.map(|bounds| over("node", SpanKind::Join, bounds));
        let span = self
            .span
            .iter()
            .map(|(kind, bounds)| over(&format!("span {}", kind.as_str()), *kind, *bounds));
        step.into_iter().chain(node).chain(span).collect()
    }
}

/// What is known of a time.
enum Measured {
    Took(Duration),
    Unfinished,
    Unreliable(MissingLine),
}

fn judgement(
    record: &ClusterState,
    name: &str,
    bounds: Compare<Span>,
    seen: &[(String, Measured)],
    evidence: Vec<u64>,
    noise: Option<&Noise>,
) -> Judgement {
    let each = seen.iter().map(|(_, took)| match took {
        Measured::Took(took) => noise::bound(record, &bounds, (*took, *took), noise.is_some()),
        Measured::Unfinished | Measured::Unreliable(_) => Verdict::Inconclusive,
    });
    let verdict = each.max().unwrap_or(Verdict::Inconclusive);
    let words = seen.iter().map(|(who, took)| match took {
        Measured::Took(took) => format!("{who} took {}", Span(*took)),
        Measured::Unfinished => format!("{who} was not observed until its end"),
        Measured::Unreliable(line) => format!("{who}: {line}"),
    });
    let saw = if seen.is_empty() {
        "no node joined in this step".to_owned()
    } else {
        words.collect::<Vec<_>>().join(", ")
    };
    let saw = noise::mention(saw, verdict, noise);
    Judgement {
        name: format!("time {name}"),
        verdict,
        wanted: bounds.to_string(),
        saw,
        evidence,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{Entry, EtcdMetrics, Event};
    use crate::expect::Window;
    use crate::expect::registry::test;
    use crate::state::Stretch;
    use crate::sys::clock::Stamp;

    fn at(s: u64) -> Stamp {
        Stamp {
            mono: s * 1_000_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    /// A join of 20 s with two preflight checks of 3 s in total; its parts may be incomplete.
    fn record(entry: bool) -> ClusterState {
        let mut record = ClusterState::default();
        let mut hear = |s, event| {
            record.apply(&Entry {
                seq: s,
                at: at(s),
                event,
            })
        };
        hear(
            10,
            Event::KubeadmStarted {
                node: "cp-2".into(),
                argv: ["kubeadm", "join"].map(str::to_owned).into(),
            },
        );
        for line in [
            "[preflight] Discovering cluster-info",
            "[preflight] Fetching init configuration",
            "[kubelet-start] Starting the kubelet",
            "[kubelet-check] Waiting for a healthy kubelet",
        ] {
            hear(
                11,
                Event::KubeadmLine {
                    node: "cp-2".into(),
                    seen: at(11),
                    line: line.into(),
                },
            );
        }
        hear(
            25,
            Event::KubeadmFinished {
                node: "cp-2".into(),
                code: Some(0),
                phase: None,
                error: None,
                took: Duration::ZERO,
            },
        );
        let mut span = |kind, began, took| {
            let stretch = Stretch {
                kind,
                began: at(began),
                took: Duration::from_secs(took),
            };
            record
                .nodes
                .entry("cp-2".into())
                .or_default()
                .spans
                .push((stretch, began));
        };
        span(SpanKind::Preflight, 10, 1);
        span(SpanKind::Preflight, 12, 2);
        if entry {
            span(SpanKind::Join, 10, 20);
        }
        record
    }

    fn most(s: u64) -> Compare<Span> {
        Compare {
            equals: None,
            min: None,
            max: Some(Span(Duration::from_secs(s))),
        }
    }

    fn verdicts(wanted: &Time, record: &ClusterState) -> Vec<(Verdict, String)> {
        let judged = test::judge(wanted, record, (at(5), at(26)));
        judged
            .into_iter()
            .map(|judgement| (judgement.verdict, judgement.saw))
            .collect()
    }

    #[test]
    fn step_node_and_span_have_bounds_of_their_own() {
        let wanted = |s: [u64; 3]| Time {
            step: Some(most(s[0])),
            node: Some(most(s[1])),
            span: [(SpanKind::Preflight, most(s[2]))].into(),
            when: None,
        };
        let pass = ["it took 21.0s", "cp-2 took 20.0s", "cp-2 took 3.0s"]
            .map(|saw| (Verdict::Pass, saw.to_owned()));
        assert_eq!(verdicts(&wanted([21, 20, 3]), &record(true)), pass);
        let fails: Vec<Verdict> = verdicts(&wanted([20, 19, 2]), &record(true))
            .into_iter()
            .map(|(verdict, _)| verdict)
            .collect();
        assert_eq!(fails, [Verdict::Fail; 3]);
        let none = Time {
            span: [(SpanKind::SlotWait, most(1))].into(),
            ..Time::default()
        };
        assert_eq!(
            verdicts(&none, &record(true)),
            [(Verdict::Pass, "cp-2 took 0ms".into())],
            "it never had to wait"
        );
    }

    #[test]
    fn what_was_not_told_to_its_end_is_inconclusive() {
        let wanted = Time {
            node: Some(most(20)),
            ..Time::default()
        };
        assert_eq!(
            verdicts(&wanted, &record(false)),
            [(
                Verdict::Inconclusive,
                "cp-2 was not observed until its end".into()
            )]
        );
        assert_eq!(
            verdicts(&wanted, &ClusterState::default()),
            [(Verdict::Inconclusive, "no node joined in this step".into())]
        );
        let window = Window {
            from: at(5),
            to: at(40),
        };
        assert_eq!(
            (
                explained(&record(false), window),
                explained(&record(true), window)
            ),
            (false, true)
        );
    }

    #[test]
    fn on_a_machine_that_is_too_busy_only_what_was_short_is_decided() {
        let mut noisy = record(true);
        noisy.measures.metrics(
            "cp-1",
            at(1),
            &EtcdMetrics {
                fsync_p99: Some(2.0),
                ..EtcdMetrics::default()
            },
        );
        let judged = |max| {
            verdicts(
                &Time {
                    node: Some(most(max)),
                    ..Time::default()
                },
                &noisy,
            )
            .remove(0)
        };
        let (verdict, saw) = judged(1);
        assert_eq!(verdict, Verdict::Inconclusive);
        assert!(
            saw.contains("cp-2 took 20.0s; but the disk was slow"),
            "{saw}"
        );
        let (verdict, saw) = judged(60);
        assert_eq!(verdict, Verdict::Pass);
        assert!(
            saw.contains("cp-2 took 20.0s; the verdict holds although the disk was slow"),
            "{saw}"
        );
    }
}
