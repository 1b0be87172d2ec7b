//! `joins`: how the joins of a step end: by kubeadm's own errors, or as the oracle predicts ([`super::oracle`]).

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use async_trait::async_trait;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde::de::{self, Deserializer, MapAccess, Visitor};

use super::join_results::{ends, failed, left};
use super::{Ask, Check, Expectation, FailedPart, Failure, SETTLE, Seen, StepKind, oracle};
use crate::event::{Evidence, Judgement, Verdict};
use crate::state::KubeadmRun;
use crate::step::World;
use crate::workflow::{Pick, Residue};

const DOC: &str = r"How the joins of the task end.

```yaml
- name: fill the slot
  join: {nodes: secondaries}
  expect:
    joins: {cp3: {fails: too many learner members, residue: none}}
```

`joins` is one of:

- `ok`: all succeed.
- a map from nodes to how they fail. All others succeed. `fails` is a part of kubeadm's error, or `it was killed` if a fault did that; `residue`
  (optional) is what the join leaves in etcd: `none`, `unnamed-learner`, `named-learner` or `voter`.
- `oracle`: as joinder [predicts](predictions.md) from the versions and from the state before the task. Only for joins in parallel or `serial`, without
  `inFlight`, `jitter` and faults of the task.

If exactly the expected joins fail, the task passes. For tasks with `join` or `scale`. Inconclusive if no join, or not the expected one, was seen to
end; if no voter can say what is left; or if the oracle predicts nothing.";

/// How the joins of the task end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Joins {
    /// All succeed.
    Ok,
    /// As the oracle predicts.
    Oracle,
    /// These fail, and all others succeed.
    These(Vec<(Pick, JoinEnd)>),
}

/// How one join ends.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct JoinEnd {
    /// kubeadm fails with an error that contains this text; `it was killed` if a fault did that.
    pub fails: String,
    /// What the join left behind in etcd.
    pub residue: Option<Residue>,
}

impl Joins {
    /// Can the result be as expected if this many joins failed and nothing else did?
    pub(crate) fn allow(&self, failed: usize) -> bool {
        match self {
            Self::Ok => false,
            Self::Oracle => true,
            Self::These(these) => these.len() == failed,
        }
    }

    /// The nodes whose joins have failed with the expected error. Those failures do not count against the step.
    pub(super) fn failed_as_expected(&self, seen: &Seen<'_>) -> BTreeSet<String> {
        if *self == Self::Oracle {
            let as_predicted = oracle::verdict(seen).verdict == Verdict::Pass;
            return failed(seen).filter(|_| as_predicted).cloned().collect();
        }

        let ends = ends(seen.state, seen.window);
        let mut expected = self.expected_ends(seen);
        expected.retain(|node, end| {
            ends.get(node.as_str())
                .is_some_and(|runs| one(Some(&end.fails), runs).0 == Verdict::Pass)
        });
        expected.into_keys().collect()
    }

    /// How joins are to fail, by the name of the node.
    fn expected_ends(&self, seen: &Seen<'_>) -> BTreeMap<String, &JoinEnd> {
        let Self::These(these) = self else {
            return BTreeMap::new();
        };
        these
            .iter()
            .map(|(pick, end)| (seen.node(pick), end))
            .collect()
    }

    /// The verdict on each node that was to fail, or whose join has ended.
    fn judge_nodes(&self, seen: &Seen<'_>) -> Vec<NodeVerdict> {
        let expected = self.expected_ends(seen);
        let ends = ends(seen.state, seen.window);
        let residues = seen.residues();

        let mut all = Vec::new();
        for node in expected
            .keys()
            .filter(|node| !ends.contains_key(node.as_str()))
        {
            let saw = format!("{node}: no end of a kubeadm join was recorded");
            all.push(NodeVerdict {
                node: node.clone(),
                verdict: Verdict::Inconclusive,
                saw,
            });
        }
        for (node, runs) in ends {
            let end = expected.get(node);
            let (mut verdict, result) = one(end.map(|end| end.fails.as_str()), &runs);
            let mut saw = format!("{node}: {result}");
            if let Some(expected) = end.and_then(|end| end.residue) {
                let joined = runs.iter().all(|run| run.passed());
                let (of_residue, residue) = if joined {
                    (Verdict::Fail, "none, because it joined".to_owned())
                } else {
                    left(expected, residues.get(node))
                };
                verdict = verdict.max(of_residue);
                saw = format!("{saw}; residue of {node}: {residue}");
            }
            all.push(NodeVerdict {
                node: node.to_owned(),
                verdict,
                saw,
            });
        }
        all
    }

    fn verdict(&self, seen: &Seen<'_>) -> Judgement {
        if *self == Self::Oracle {
            return oracle::verdict(seen);
        }

        let nodes = self.judge_nodes(seen);
        let verdict = nodes
            .iter()
            .map(|node| node.verdict)
            .max()
            .unwrap_or(Verdict::Inconclusive);
        let each: Vec<&str> = nodes.iter().map(|node| node.saw.as_str()).collect();
        let saw = if each.is_empty() {
            "no end of a kubeadm join was recorded".to_owned()
        } else {
            each.join("; ")
        };
        let evidence = ends(seen.state, seen.window)
            .values()
            .flatten()
            .map(|end| end.seq)
            .collect();
        Judgement {
            name: "joins".into(),
            verdict,
            wanted: self.describe(),
            saw,
            evidence,
        }
    }
}

/// Whether one node's join ended as expected.
struct NodeVerdict {
    node: String,
    verdict: Verdict,
    saw: String,
}

#[async_trait(?Send)]
impl Expectation for Joins {
    fn check(&self, at: &mut Check<'_, '_>) {
        if !matches!(at.step, StepKind::Join(_) | StepKind::Scale) {
            at.wrong_with(
                "`joins` is about the joins of its own task",
                "move it to a task with join or scale",
            );
        }
        let these = match self {
            Self::Ok => return,
            Self::Oracle => return oracle::check(at),
            Self::These(these) => these,
        };
        if these.is_empty() {
            at.wrong_with(
                "`joins` names no node",
                "write `joins: ok` if all succeed, or `cp3: {fails: TEXT}`",
            );
        }
        for (pick, end) in these {
            if at.one_node(pick) && matches!(pick, Pick::First | Pick::ControlPlane(1)) {
                at.wrong("the first control plane is created by `init` and does not join");
            }
            if end.fails.is_empty() {
                at.wrong_with(
                    format!("{pick}: every error contains the empty text"),
                    "write a part of kubeadm's error",
                );
            }
        }
    }

    fn describe(&self) -> String {
        match self {
            Self::Ok => "all succeed".into(),
            Self::Oracle => "as the oracle predicts".into(),
            Self::These(these) => {
                let left = |end: &JoinEnd| {
                    end.residue
                        .map(|r| format!(" and leaves {}", r.as_str()))
                        .unwrap_or_default()
                };
                let each = these
                    .iter()
                    .map(|(node, end)| format!("{node} fails with {:?}{}", end.fails, left(end)));
                format!(
                    "{}, all others succeed",
                    each.collect::<Vec<_>>().join(", ")
                )
            }
        }
    }

    async fn prepare(&self, step: StepKind<'_>, world: &World) -> Option<Evidence> {
        if *self == Self::Oracle {
            oracle::prepare(step, world).await
        } else {
            None
        }
    }

    async fn gather(&self, ask: &Ask<'_>) {
        let expects_residue = match self {
            Self::Ok => false,
            Self::Oracle => true,
            Self::These(these) => these.iter().any(|(_, end)| end.residue.is_some()),
        };
        if !expects_residue || !ask.seen(|seen| failed(seen).next().is_some()) {
            return;
        }
        // an added member may still start and get its name after kubeadm has ended
        let sample = async || {
            ask.publish(Evidence::Members {
                members: ask.members().await,
            });
            ask.seen(|seen| self.verdict(seen).verdict)
        };
        ask.until(SETTLE, sample, |verdict| *verdict == Verdict::Pass)
            .await;
    }

    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        vec![self.verdict(seen)]
    }

    fn failures(
        &self,
        part: FailedPart,
        seen: &Seen<'_>,
        judgements: &[Judgement],
    ) -> Vec<Failure> {
        if *self == Self::Oracle {
            return Failure::of_verdicts(part, judgements);
        }
        let failed = self
            .judge_nodes(seen)
            .into_iter()
            .filter(|node| node.verdict == Verdict::Fail);
        failed
            .map(|NodeVerdict { node, saw, .. }| Failure {
                part,
                node: Some(node),
                text: format!("joins: {saw}"),
            })
            .collect()
    }
}

fn one(fails: Option<&str>, ends: &[&KubeadmRun]) -> (Verdict, String) {
    let failed = ends.iter().find(|end| !end.passed());
    let said = failed
        .and_then(|end| end.failure())
        .map_or_else(|| "joined".to_owned(), Cow::into_owned);
    let verdict = match (failed, fails) {
        (None, None) => Verdict::Pass,
        (
            Some(KubeadmRun {
                code: None,
                error: None,
                ..
            }),
            _,
        ) => Verdict::Inconclusive,
        (Some(_), Some(text)) if said.contains(text) => Verdict::Pass,
        (Some(_), None | Some(_)) | (None, Some(_)) => Verdict::Fail,
    };
    (verdict, said)
}

impl<'de> Deserialize<'de> for Joins {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct Either;
        impl<'de> Visitor<'de> for Either {
            type Value = Joins;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("ok, oracle, or a map from nodes to how they fail")
            }
            fn visit_str<E: de::Error>(self, text: &str) -> Result<Joins, E> {
                match text {
                    "ok" => Ok(Joins::Ok),
                    "oracle" => Ok(Joins::Oracle),
                    _ => Err(E::unknown_variant(text, &["ok", "oracle"])),
                }
            }
            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Joins, A::Error> {
                let mut these = Vec::new();
                while let Some(entry) = map.next_entry()? {
                    these.push(entry);
                }
                Ok(Joins::These(these))
            }
        }
        from.deserialize_any(Either)
    }
}

impl JsonSchema for Joins {
    fn schema_name() -> Cow<'static, str> {
        "Joins".into()
    }
    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let end = generator.subschema_for::<JoinEnd>();
        json_schema!({
            "description": DOC,
            "anyOf": [
                {"type": "string", "enum": ["ok", "oracle"]},
                {"type": "object", "minProperties": 1, "additionalProperties": end},
            ],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{Entry, Event, Member, MemberId};
    use crate::expect::registry::test;
    use crate::state::ClusterState;
    use crate::sys::clock::Stamp;

    fn at(s: u64) -> Stamp {
        Stamp {
            mono: s * 1_000_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    fn end(command: &str, s: u64, code: Option<i32>, error: Option<&str>) -> KubeadmRun {
        KubeadmRun {
            ended: Some(at(s)),
            code,
            error: error.map(str::to_owned),
            ..KubeadmRun::new(command, at(s))
        }
    }

    /// Control planes, their exit codes and errors.
    fn judged(wanted: &Joins, ends: &[(u8, Option<i32>, Option<&str>)]) -> Judgement {
        let mut record = ClusterState::default();
        let name = |n| format!("joinder-control-plane-{n}");
        // an `init` and an earlier join: neither counts
        record.nodes.entry(name(1)).or_default().kubeadm = vec![
            end("join", 1, Some(1), None),
            end("init", 12, Some(1), None),
        ];
        for (n, code, error) in ends {
            record
                .nodes
                .entry(name(*n))
                .or_default()
                .kubeadm
                .push(end("join", 15, *code, *error));
        }
        test::judge(wanted, &record, (at(10), at(20))).remove(0)
    }

    const FULL: &str =
        "error execution phase etcd-join: etcdserver: too many learner members in cluster";

    #[test]
    fn all_succeed_or_one_does_not() {
        let ok = Joins::Ok;
        assert_eq!(
            judged(&ok, &[(2, Some(0), None), (3, Some(0), None)]).verdict,
            Verdict::Pass
        );
        let failed = judged(&ok, &[(2, Some(0), None), (3, Some(1), Some(FULL))]);
        assert_eq!(failed.verdict, Verdict::Fail);
        assert_eq!(
            failed.saw,
            format!("joinder-control-plane-2: joined; joinder-control-plane-3: {FULL}")
        );
    }

    #[test]
    fn the_one_that_is_named_must_fail_in_just_that_way() {
        let third = |text: &str| {
            Joins::These(vec![(
                Pick::ControlPlane(3),
                JoinEnd {
                    fails: text.into(),
                    residue: None,
                },
            )])
        };
        let ends: &[_] = &[(2, Some(0), None), (3, Some(1), Some(FULL))];
        assert_eq!(
            judged(&third("too many learner"), ends).verdict,
            Verdict::Pass
        );
        assert_eq!(
            judged(&third("unhealthy cluster"), ends).verdict,
            Verdict::Fail
        );
        assert_eq!(
            judged(&third("too many learner"), &[(3, Some(0), None)]).verdict,
            Verdict::Fail,
            "it joined"
        );
        assert_eq!(
            judged(&third("x"), &[(2, Some(0), None)]).verdict,
            Verdict::Inconclusive,
            "nobody saw it"
        );
        let both: &[_] = &[(2, Some(1), Some("x")), (3, Some(1), Some(FULL))];
        assert_eq!(
            judged(&third("too many learner"), both).verdict,
            Verdict::Fail,
            "another one failed too"
        );
    }

    #[test]
    fn what_is_left_must_be_just_that_and_must_be_seen() {
        let mut record = ClusterState::default();
        let up = Event::NodeUp {
            node: "joinder-control-plane-3".into(),
            address: [10, 0, 0, 3].into(),
            role: None,
        };
        record.apply(&Entry {
            seq: 1,
            at: at(1),
            event: up,
        });
        record
            .nodes
            .entry("joinder-control-plane-3".into())
            .or_default()
            .kubeadm
            .push(end("join", 15, Some(1), Some(FULL)));
        let wanted = JoinEnd {
            fails: "too many".into(),
            residue: Some(Residue::UnnamedLearner),
        };
        let wanted = Joins::These(vec![(Pick::ControlPlane(3), wanted)]);
        let learner = Member {
            id: MemberId(3),
            peer_urls: vec!["https://10.0.0.3:2380".into()],
            learner: true,
            ..Member::default()
        };
        for (seen, verdict) in [
            (Some(Ok(vec![learner])), Verdict::Pass),
            (Some(Ok(vec![])), Verdict::Fail),
            (
                Some(Err("no voter answers".to_owned())),
                Verdict::Inconclusive,
            ),
            (None, Verdict::Inconclusive),
        ] {
            let evidence: Vec<Evidence> = seen
                .clone()
                .map(|members| Evidence::Members { members })
                .into_iter()
                .collect();
            let judgement =
                test::judge_with(&wanted, &record, (at(10), at(20)), &evidence).remove(0);
            assert_eq!(judgement.verdict, verdict, "{seen:?}");
        }
    }

    #[test]
    fn a_lost_agent_and_no_join_at_all_decide_nothing() {
        assert_eq!(
            judged(&Joins::Ok, &[(2, None, None)]).verdict,
            Verdict::Inconclusive
        );
        assert_eq!(judged(&Joins::Ok, &[]).verdict, Verdict::Inconclusive);
    }
}
