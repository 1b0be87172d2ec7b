//! `joins`: how the joins of a step end: by kubeadm's own errors, or as the oracle predicts ([`super::oracle`]).

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use async_trait::async_trait;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde::de::{self, Deserializer, MapAccess, Visitor};

use super::join_results::{
    NO_JOIN_ENDED, Residues, end_event_numbers, ended_joins, first_failed, has_failed_join,
    judge_residue,
};
use super::{
    CheckContext, Conclusion, Expectation, FailedPart, Failure, GatherContext, JudgeContext,
    SETTLE_TIMEOUT, StepKind, oracle,
};
use joinder_model::event::{Evidence, ExpectationKey, Judgement, Verdict};
use joinder_model::state::KubeadmRun;
use joinder_model::workflow::{Residue, SelectorTerm};
use joinder_steps::step::CaseContext;

const SCHEMA_DESCRIPTION: &str = r"How the joins of the task end.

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
- `oracle`: as joinder [predicts](../../workflows/oracle/README.md) from the versions and from the state before the task. Only for joins in parallel or `serial`, without
  `inFlight`, `jitter` and faults of the task.

If exactly the expected joins fail, the task passes. For tasks with `join`, `scale`, `install` or `watchKubeadm`. A join that was retried counts as failed. Inconclusive if joinder
did not see the expected joins end, if no voter responds when `residue` is checked, or if `oracle` has no prediction.";

/// How the joins of the task end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Joins {
    /// All succeed.
    Ok,
    /// As joinder predicts from the state before the task. A workflow writes this as `joins: oracle`.
    Oracle,
    /// These fail, and all others succeed.
    Failing(Vec<(SelectorTerm, ExpectedFailure)>),
}

/// How one join ends.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "JoinEnd")]
pub struct ExpectedFailure {
    /// kubeadm fails with an error that contains this text; `it was killed` if a fault did that.
    #[serde(rename = "fails")]
    pub error_text: String,
    /// What the join left behind in etcd.
    pub residue: Option<Residue>,
}

impl ExpectedFailure {
    fn describe(&self, node: &SelectorTerm) -> String {
        let failure = format!("{node} fails with {:?}", self.error_text);
        match self.residue {
            Some(residue) => format!("{failure} and leaves {}", residue.as_str()),
            None => failure,
        }
    }
}

/// Whether one node's join ended as expected.
struct NodeConclusion {
    node: String,
    conclusion: Conclusion,
}

impl Joins {
    /// Whether this expectation can still be met if exactly this many joins have failed, and
    /// nothing else has.
    pub(crate) fn allows_failed_joins(&self, failed_joins: usize) -> bool {
        match self {
            Self::Ok => false,
            Self::Oracle => true,
            Self::Failing(failures) => failures.len() == failed_joins,
        }
    }

    /// Returns the nodes whose joins have failed in the way that the workflow expects. Those
    /// failures do not count against the step.
    pub(super) fn nodes_failed_as_expected(&self, context: &JudgeContext<'_>) -> BTreeSet<String> {
        match self {
            Self::Ok => BTreeSet::new(),
            Self::Oracle => oracle::nodes_failed_as_predicted(context),
            Self::Failing(_) => self.nodes_failed_with_expected_error(context),
        }
    }

    /// Returns the nodes whose join has failed with the error that the workflow expects of them.
    fn nodes_failed_with_expected_error(&self, context: &JudgeContext<'_>) -> BTreeSet<String> {
        let joins = ended_joins(context);

        let mut nodes = BTreeSet::new();
        for (node, expected) in self.expected_failures(context) {
            let Some(runs) = joins.get(node.as_str()) else {
                continue;
            };
            if judge_expected_error(runs, &expected.error_text).verdict == Verdict::Pass {
                nodes.insert(node);
            }
        }
        nodes
    }

    /// Returns the failures that the workflow lists, by the full name of the node. Empty for
    /// `joins: ok` and `joins: oracle`.
    fn expected_failures(&self, context: &JudgeContext<'_>) -> BTreeMap<String, &ExpectedFailure> {
        let Self::Failing(failures) = self else {
            return BTreeMap::new();
        };
        failures
            .iter()
            .map(|(node_term, failure)| (context.node_name(node_term), failure))
            .collect()
    }

    /// Whether the verdict may depend on what a failed join has left in etcd's member list.
    fn expects_residue(&self) -> bool {
        match self {
            Self::Ok => false,
            Self::Oracle => true,
            Self::Failing(failures) => failures
                .iter()
                .any(|(_, failure)| failure.residue.is_some()),
        }
    }

    /// Returns one conclusion for each node whose join has ended in the task. A node that was
    /// expected to fail, but whose join was not seen to end, gets an inconclusive one.
    fn judge_nodes(&self, context: &JudgeContext<'_>) -> Vec<NodeConclusion> {
        let expected_failures = self.expected_failures(context);
        let joins = ended_joins(context);
        let left_in_etcd = context.residues();
        let mut nodes = Vec::new();

        for node in expected_failures.keys() {
            if !joins.contains_key(node.as_str()) {
                let conclusion = Conclusion::inconclusive(NO_JOIN_ENDED).about_node(node);
                nodes.push(NodeConclusion {
                    node: node.clone(),
                    conclusion,
                });
            }
        }

        for (node, join_commands) in joins {
            let conclusion = match expected_failures.get(node) {
                Some(expected) => {
                    judge_expected_failure(node, &join_commands, expected, &left_in_etcd)
                }
                None => judge_expected_success(&join_commands).about_node(node),
            };
            nodes.push(NodeConclusion {
                node: node.to_owned(),
                conclusion,
            });
        }
        nodes
    }

    /// Judges all joins of the task together: the node with the worst verdict decides. With `joins: oracle`, they are
    /// compared with joinder's prediction instead.
    fn judge_all_joins(&self, context: &JudgeContext<'_>) -> Judgement {
        if *self == Self::Oracle {
            return oracle::judge(context);
        }

        let node_conclusions: Vec<Conclusion> = self
            .judge_nodes(context)
            .into_iter()
            .map(|node| node.conclusion)
            .collect();
        let conclusion = if node_conclusions.is_empty() {
            Conclusion::inconclusive(NO_JOIN_ENDED)
        } else {
            Conclusion::merge_with_worst_verdict(&node_conclusions, "; ")
        };

        conclusion
            .with_evidence(end_event_numbers(&ended_joins(context)))
            .into_judgement(ExpectationKey::Joins, self.describe())
    }

    /// Queries and publishes etcd's member list, and returns the verdict that the joins get with it.
    async fn judge_with_new_member_list(&self, context: &GatherContext<'_>) -> Verdict {
        context.publish_members().await;
        context.read_current(|current| self.judge_all_joins(current).verdict)
    }
}

/// Judges the join commands of a node that should have joined.
fn judge_expected_success(runs: &[&KubeadmRun]) -> Conclusion {
    let Some(failed_run) = first_failed(runs) else {
        return Conclusion::pass("joined");
    };

    let error = failed_run.failure().unwrap_or_default();
    if failed_run.lacks_result() {
        Conclusion::inconclusive(error)
    } else {
        Conclusion::fail(error)
    }
}

/// Judges the join commands of a node that should have failed: their error and, if the workflow names it, what they
/// have left in etcd (the residue).
fn judge_expected_failure(
    node: &str,
    runs: &[&KubeadmRun],
    expected: &ExpectedFailure,
    residues: &Residues,
) -> Conclusion {
    let mut parts = vec![judge_expected_error(runs, &expected.error_text).about_node(node)];

    if let Some(expected_residue) = expected.residue {
        let conclusion = match first_failed(runs) {
            Some(_) => judge_residue(residues, node, expected_residue),
            None => Conclusion::fail("none, because it joined"),
        };
        parts.push(
            conclusion
                .with_subject(&format!("residue of {node}"))
                .on_nodes([node]),
        );
    }
    Conclusion::merge_with_worst_verdict(&parts, "; ")
}

/// Passes if the first of a node's failed join commands has an error that contains `expected_text`.
fn judge_expected_error(runs: &[&KubeadmRun], expected_text: &str) -> Conclusion {
    let Some(failed_run) = first_failed(runs) else {
        return Conclusion::fail("joined")
            .with_sentence("kubeadm join succeeded, although it was expected to fail");
    };

    let error = failed_run.failure().unwrap_or_default();
    // If the node's agent was lost, the command counts as failed, but its real result is unknown.
    if failed_run.lacks_result() {
        return Conclusion::inconclusive(error);
    }
    Conclusion::pass_if(error.contains(expected_text), error)
}

/// Reports mistakes in the expected failures that a workflow lists under `joins`: each must name
/// one node that joins, and a part of kubeadm's error.
fn check_failures(
    failures: &[(SelectorTerm, ExpectedFailure)],
    context: &mut CheckContext<'_, '_>,
) {
    if failures.is_empty() {
        context.report_with_help(
            "`joins` names no node",
            "write `joins: ok` if all succeed, or `cp3: {fails: TEXT}`",
        );
    }

    for (node_term, failure) in failures {
        // This reports its own mistake if the term does not select exactly one node.
        let is_one_node = context.require_one_node(node_term);
        let is_first_control_plane = matches!(
            node_term,
            SelectorTerm::First | SelectorTerm::ControlPlane(1)
        );
        if is_one_node && is_first_control_plane {
            context.report("the first control-plane node is created by `init` and does not join");
        }
        if failure.error_text.is_empty() {
            context.report_with_help(
                format!("{node_term}: every error contains the empty text"),
                "write a part of kubeadm's error",
            );
        }
    }
}

#[async_trait(?Send)]
impl Expectation for Joins {
    /// Reports mistakes in a workflow's `joins` before the run.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        if context.refuse_watched_cluster(
            "the command decides which joins it starts and repeats; `members` checks their result",
        ) {
            return;
        }
        if !matches!(
            context.step,
            StepKind::Join(_) | StepKind::Scale | StepKind::Watched
        ) {
            context.report_with_help(
                "`joins` is about the joins of its own task",
                "move it to a task with join, scale, install or `watchKubeadm: true`",
            );
        }

        match self {
            Self::Ok => {}
            Self::Oracle => oracle::check(context),
            Self::Failing(failures) => check_failures(failures, context),
        }
    }

    /// Describes how the workflow expects the joins to end.
    fn describe(&self) -> String {
        match self {
            Self::Ok => "all succeed".into(),
            Self::Oracle => oracle::DESCRIPTION.into(),
            Self::Failing(failures) => {
                let descriptions: Vec<String> = failures
                    .iter()
                    .map(|(node, failure)| failure.describe(node))
                    .collect();
                format!("{}, all others succeed", descriptions.join(", "))
            }
        }
    }

    /// For `joins: oracle`, predicts before the step how its joins will end, and returns the
    /// prediction as evidence. The other forms need no preparation.
    async fn prepare(&self, step: StepKind<'_>, case: &CaseContext) -> Option<Evidence> {
        match (self, step) {
            (Self::Oracle, StepKind::Join(join)) => {
                Some(oracle::predict_and_announce(join, case).await)
            }
            _ => None,
        }
    }

    /// If the verdict depends on what a failed join has left in etcd, queries the member list
    /// repeatedly, until the expectation is met or the time is up.
    async fn gather(&self, context: &GatherContext<'_>) {
        if !self.expects_residue() || !context.read_current(has_failed_join) {
            return;
        }

        // An added member may still start after kubeadm has ended, which turns an unnamed learner into a named one.
        context
            .sample_until(
                SETTLE_TIMEOUT,
                async || self.judge_with_new_member_list(context).await,
                |verdict| *verdict == Verdict::Pass,
            )
            .await;
    }

    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        vec![self.judge_all_joins(context)]
    }

    /// Returns one failure for each node whose join did not end as expected, so that a known bug on one node does not
    /// excuse another. `part` says which expectation has failed.
    fn failures(
        &self,
        part: FailedPart,
        context: &JudgeContext<'_>,
        judgements: &[Judgement],
    ) -> Vec<Failure> {
        // `Oracle` compares all joins together with joinder's prediction, so its verdict cannot be split by node.
        if *self == Self::Oracle {
            return Failure::from_judgements(part, judgements);
        }

        let mut failures = Vec::new();
        for NodeConclusion { node, conclusion } in self.judge_nodes(context) {
            if conclusion.verdict == Verdict::Fail {
                failures.push(Failure {
                    part,
                    node: Some(node),
                    text: format!("joins: {}", conclusion.actual),
                });
            }
        }
        failures
    }
}

struct JoinsVisitor;

impl<'de> Visitor<'de> for JoinsVisitor {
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
        let mut failures = Vec::new();
        while let Some(entry) = map.next_entry()? {
            failures.push(entry);
        }
        Ok(Joins::Failing(failures))
    }
}

impl<'de> Deserialize<'de> for Joins {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(JoinsVisitor)
    }
}

impl JsonSchema for Joins {
    fn schema_name() -> Cow<'static, str> {
        "Joins".into()
    }

    /// Returns the schema of `joins` in a workflow: `ok`, `oracle`, or a map from nodes to their
    /// failures.
    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let failure = generator.subschema_for::<ExpectedFailure>();
        json_schema!({
            "description": SCHEMA_DESCRIPTION,
            "anyOf": [
                {"type": "string", "enum": ["ok", "oracle"]},
                {"type": "object", "minProperties": 1, "additionalProperties": failure},
            ],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expect::fixture::{
        apply_event, assert_judgement, at_second, between_seconds, judge_first,
    };
    use joinder_model::event::{Event, Member, MemberId, NotCollected};
    use joinder_model::state::ClusterState;

    const SLOT_TAKEN: &str =
        "error execution phase etcd-join: etcdserver: too many learner members in cluster";

    fn finished_run(
        command: &str,
        second: u64,
        code: Option<i32>,
        error: Option<&str>,
    ) -> KubeadmRun {
        KubeadmRun {
            ended: Some(at_second(second)),
            exit_code: code,
            error: error.map(str::to_owned),
            ..KubeadmRun::new(command, at_second(second))
        }
    }

    fn joined() -> KubeadmRun {
        finished_run("join", 15, Some(0), None)
    }

    fn failed_with(error: &str) -> KubeadmRun {
        finished_run("join", 15, Some(1), Some(error))
    }

    fn add_run(state: &mut ClusterState, control_plane: u8, run: KubeadmRun) {
        let name = format!("joinder-control-plane-{control_plane}");
        state.nodes.entry(name).or_default().kubeadm_runs.push(run);
    }

    /// Judges joins, each with the number of its control plane.
    fn judge(expected: &Joins, joins: &[(u8, KubeadmRun)]) -> Judgement {
        let mut state = ClusterState::default();
        // Neither an earlier join nor an `init` counts.
        add_run(&mut state, 1, finished_run("join", 1, Some(1), None));
        add_run(&mut state, 1, finished_run("init", 12, Some(1), None));

        for (control_plane, run) in joins {
            add_run(&mut state, *control_plane, run.clone());
        }
        judge_first(expected, &state, between_seconds(10, 20), &[])
    }

    fn third_fails(error: &str, residue: Option<Residue>) -> Joins {
        Joins::Failing(vec![(
            SelectorTerm::ControlPlane(3),
            ExpectedFailure {
                error_text: error.into(),
                residue,
            },
        )])
    }

    #[test]
    fn ok_fails_if_any_join_fails() {
        assert_eq!(
            judge(&Joins::Ok, &[(2, joined()), (3, joined())]).verdict,
            Verdict::Pass
        );
        assert_judgement(
            &judge(&Joins::Ok, &[(2, joined()), (3, failed_with(SLOT_TAKEN))]),
            Verdict::Fail,
            &format!("joinder-control-plane-2: joined; joinder-control-plane-3: {SLOT_TAKEN}"),
        );
    }

    #[test]
    fn only_the_named_node_may_fail_and_only_with_the_expected_error() {
        let expected = third_fails("too many learner", None);

        let joins = [(2, joined()), (3, failed_with(SLOT_TAKEN))];
        assert_eq!(judge(&expected, &joins).verdict, Verdict::Pass);
        assert_eq!(
            judge(&third_fails("unhealthy cluster", None), &joins).verdict,
            Verdict::Fail
        );

        assert_eq!(
            judge(&expected, &[(3, joined())]).verdict,
            Verdict::Fail,
            "it joined"
        );
        assert_eq!(
            judge(&third_fails("x", None), &[(2, joined())]).verdict,
            Verdict::Inconclusive,
            "its join was not observed"
        );

        let both_failed = [(2, failed_with("x")), (3, failed_with(SLOT_TAKEN))];
        assert_eq!(
            judge(&expected, &both_failed).verdict,
            Verdict::Fail,
            "another one failed too"
        );
    }

    #[test]
    fn the_member_list_must_show_the_expected_residue() {
        let mut state = ClusterState::default();
        let node_up = Event::NodeUp {
            node: "joinder-control-plane-3".into(),
            address: [10, 0, 0, 3].into(),
            role: None,
        };
        apply_event(&mut state, 1, at_second(1), node_up);
        add_run(&mut state, 3, failed_with(SLOT_TAKEN));

        let expected = third_fails("too many", Some(Residue::UnnamedLearner));
        let learner = Member {
            id: MemberId(3),
            peer_urls: vec!["https://10.0.0.3:2380".into()],
            is_learner: true,
            ..Member::default()
        };

        for (evidence, verdict) in [
            (
                vec![Evidence::Members {
                    members: Ok(vec![learner]),
                }],
                Verdict::Pass,
            ),
            (
                vec![Evidence::Members {
                    members: Ok(vec![]),
                }],
                Verdict::Fail,
            ),
            (
                vec![Evidence::Members {
                    members: Err(NotCollected::from_error("no voter answers")),
                }],
                Verdict::Inconclusive,
            ),
            (vec![], Verdict::Inconclusive),
        ] {
            let judgement = judge_first(&expected, &state, between_seconds(10, 20), &evidence);
            assert_eq!(judgement.verdict, verdict, "{evidence:?}");
        }
    }

    #[test]
    fn a_lost_agent_and_no_join_at_all_are_inconclusive() {
        let without_result = finished_run("join", 15, None, None);
        assert_eq!(
            judge(&Joins::Ok, &[(2, without_result)]).verdict,
            Verdict::Inconclusive
        );
        assert_eq!(judge(&Joins::Ok, &[]).verdict, Verdict::Inconclusive);
    }
}
