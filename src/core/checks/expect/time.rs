//! `time`: how long a step, its joins and their parts take.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::duration_verdict::{Machine, judge_duration};
use super::join_results::{are_all_join_spans_known, ended_joins, sum_spans};
use super::missing_join_lines::find_missing_line;
use super::{
    CheckContext, Conclusion, Expectation, GatherContext, JudgeContext, READY_TIMEOUT, StepKind,
};
use joinder_model::event::{CheckId, ExpectationKey, Judgement, SpanKind};
use joinder_model::state::{KubeadmRun, Noise};
use joinder_model::workflow::{Bounds, DurationSpec, When};
use joinder_system::clock::human_duration;
use joinder_system::time_range::DurationRange;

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
/// - `csinode-backoff`: the Node object exists, but the kubelet pauses before it creates the `CSINode` object.
/// - `readiness-floor`: until the Node object is Ready. A limit on it includes `csinode-backoff`.
/// - `rest`: everything else.
///
/// `node` and `span` are for tasks with `join`, `scale` or `group`; joinder waits up to 2 minutes until the nodes are Ready. Inconclusive if a
/// node does not become Ready, or if something took too long while the machine was busy: a quarter of the samples were late, or etcd's disk was
/// slow. `span` relies on kubeadm's output, so it is also inconclusive if a new kubeadm words a line differently.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Time {
    /// The step, without the time that its expectations wait.
    #[serde(rename = "step")]
    pub step_bounds: Option<Bounds<DurationSpec>>,
    /// Each node that joins, from the start of kubeadm until its Node object is Ready.
    #[serde(rename = "node")]
    pub join_bounds: Option<Bounds<DurationSpec>>,
    /// Parts of a join by name, for each node.
    #[serde(default, rename = "span")]
    pub span_bounds: BTreeMap<SpanKind, Bounds<DurationSpec>>,
    /// Check it only with these versions. Default: any.
    pub when: Option<When>,
}

#[async_trait(?Send)]
impl Expectation for Time {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    /// Reports mistakes in a workflow's `time` before the run: no bounds, impossible ones, or
    /// bounds for a step or for joins that the task does not have.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        if context.refuse_watched_cluster(
            "it is about joinder's own steps and joins; the task's `timeout` limits a command",
        ) {
            return;
        }
        if self.step_bounds.is_none() && !self.is_about_joins() {
            context.report_with_help("`time` expects nothing", "add step, node or span");
        }
        let task_has_step = !matches!(context.step, StepKind::None);
        if self.step_bounds.is_some() && !task_has_step {
            context
                .at_key("step")
                .report("a task without a step takes no time");
        }
        if self.join_bounds.is_some() {
            require_joins(context, "node");
        }
        if !self.span_bounds.is_empty() {
            require_joins(context, "span");
        }

        context.check_bounds("step", self.step_bounds);
        context.check_bounds("node", self.join_bounds);
        for bounds in self.span_bounds.values() {
            context.check_bounds("span", Some(*bounds));
        }
    }

    /// Lists the bounds on the step, on each node's join, and on the spans (timed sections) of a
    /// join.
    fn describe(&self) -> String {
        let mut parts = Vec::new();
        if let Some(bounds) = self.step_bounds {
            parts.push(format!("step {bounds}"));
        }
        if let Some(bounds) = self.join_bounds {
            parts.push(format!("node {bounds}"));
        }
        for (kind, bounds) in &self.span_bounds {
            parts.push(format!("{} {bounds}", kind.as_str()));
        }
        parts.join(", ")
    }

    async fn gather(&self, context: &GatherContext<'_>) {
        // The parts of a join are known once the Node object is Ready.
        if self.is_about_joins() {
            context
                .wait_until(READY_TIMEOUT, are_all_join_spans_known)
                .await;
        }
    }

    /// Returns one verdict for each bound: on the duration of the step, on that of each node's
    /// join, and on each kind of span (timed section) within the joins.
    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        let time_judge = TimeJudge {
            context: *context,
            busy_signs: context.find_signs_of_busy_machine(),
        };
        let mut judgements = Vec::new();

        if let Some(bounds) = self.step_bounds {
            let conclusion = time_judge.judge_step(bounds);
            judgements.push(conclusion.into_judgement(check_id("step"), bounds.to_string()));
        }
        if let Some(bounds) = self.join_bounds {
            let conclusion = time_judge.judge_joins(SpanKind::Join, bounds);
            judgements.push(conclusion.into_judgement(check_id("node"), bounds.to_string()));
        }
        for (&kind, &bounds) in &self.span_bounds {
            let name = check_id(&format!("span {}", kind.as_str()));
            let conclusion = time_judge.judge_joins(kind, bounds);
            judgements.push(conclusion.into_judgement(name, bounds.to_string()));
        }
        judgements
    }
}

impl Time {
    fn is_about_joins(&self) -> bool {
        self.join_bounds.is_some() || !self.span_bounds.is_empty()
    }
}

/// Returns the name of the verdict on one of the bounds in `time`.
fn check_id(subject: &str) -> CheckId {
    CheckId::expectation_of(ExpectationKey::Time, subject)
}

/// Reports a mistake at `key` if no node joins in the task.
fn require_joins(context: &mut CheckContext<'_, '_>, key: &'static str) {
    let may_join_nodes = matches!(
        context.step,
        StepKind::Join(_) | StepKind::Scale | StepKind::Watched | StepKind::Group
    );
    if !may_join_nodes {
        context.at_key(key).report_with_help(
            format!("`{key}` needs nodes that join, but this task joins none"),
            "move it to a task with join, scale or group",
        );
    }
}

/// Judges the times of one task.
struct TimeJudge<'a> {
    context: JudgeContext<'a>,
    busy_signs: Option<Noise>,
}

impl TimeJudge<'_> {
    fn judge_step(&self, bounds: Bounds<DurationSpec>) -> Conclusion {
        let took = self.context.step_ended.since(self.context.window.start);
        self.compare_with_bounds("it", took, bounds)
            .with_sentence(format!("the step took {}", human_duration(took)))
            .mention_busy_machine(self.busy_signs.as_ref())
    }

    /// Judges the time that each join of the task has spent in spans (timed sections) of one kind.
    /// `SpanKind::Join` stands for the whole join.
    fn judge_joins(&self, kind: SpanKind, bounds: Bounds<DurationSpec>) -> Conclusion {
        let mut conclusions = Vec::new();
        for (node, join_commands) in ended_joins(&self.context) {
            conclusions.push(self.judge_join(node, &join_commands, kind, bounds));
        }
        if conclusions.is_empty() {
            conclusions.push(Conclusion::inconclusive("no node joined in this step"));
        }

        Conclusion::merge_with_worst_verdict(&conclusions, ", ")
            .mention_busy_machine(self.busy_signs.as_ref())
    }

    /// Judges how long one node's join has spent in the spans (timed sections) of one kind, such as the preflight
    /// checks. `SpanKind::Join` stands for the whole join.
    fn judge_join(
        &self,
        node: &str,
        join_commands: &[&KubeadmRun],
        kind: SpanKind,
        bounds: Bounds<DurationSpec>,
    ) -> Conclusion {
        let Some(sum) = sum_spans(&self.context, node, kind) else {
            return Conclusion::inconclusive(format!("{node} was not observed until its end"));
        };

        // Spans are found by lines of kubeadm's output, so their times are wrong if a line is missing.
        let is_whole_join = kind == SpanKind::Join;
        if !is_whole_join
            && let Some(missing_line) = find_missing_line(self.context.state, node, join_commands)
        {
            return Conclusion::inconclusive(format!("{node}: {missing_line}"));
        }

        let sentence = format!(
            "the {} of {node} took {}",
            kind.as_str(),
            human_duration(sum.took)
        );
        self.compare_with_bounds(node, sum.took, bounds)
            .with_sentence(sentence)
            .with_evidence(sum.event_numbers)
    }

    /// Compares a duration with its bounds, and says that `subject` took that long. On a busy
    /// machine, a long duration is inconclusive.
    fn compare_with_bounds(
        &self,
        subject: &str,
        took: Duration,
        bounds: Bounds<DurationSpec>,
    ) -> Conclusion {
        let machine = Machine::busy_if_any(self.busy_signs.as_ref());
        let verdict = judge_duration(
            self.context.state,
            &bounds,
            DurationRange::exactly(took),
            machine,
        );
        Conclusion::new(verdict, format!("{subject} took {}", DurationSpec(took)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expect::fixture::{
        apply_event, assert_judgement, assert_mentions, at_most, at_second, between_seconds,
        judge_all, record_fsync_time, seconds, strings, verdicts_of, with_context,
    };
    use joinder_model::event::{Event, Verdict};
    use joinder_model::state::{ClusterState, JoinSpan, RecordedSpan};

    fn add_span(state: &mut ClusterState, kind: SpanKind, began_second: u64, took_seconds: u64) {
        let span = JoinSpan {
            kind,
            began: at_second(began_second),
            duration: Duration::from_secs(took_seconds),
        };
        let node = state.nodes.entry("cp-2".into()).or_default();
        node.spans.push(RecordedSpan {
            span,
            seq: began_second,
        });
    }

    /// kubeadm has ended, with two preflight checks of 3 s in total, but its node is not Ready.
    fn unfinished_join() -> ClusterState {
        let mut state = ClusterState::default();
        let started = Event::KubeadmStarted {
            node: "cp-2".into(),
            argv: strings(&["kubeadm", "join"]),
            pid: None,
        };
        apply_event(&mut state, 10, at_second(10), started);

        for line in [
            "[preflight] Discovering cluster-info",
            "[preflight] Fetching init configuration",
            "[kubelet-start] Starting the kubelet",
            "[kubelet-check] Waiting for a healthy kubelet",
        ] {
            let printed = Event::KubeadmLine {
                node: "cp-2".into(),
                observed_at: at_second(11),
                line: line.into(),
                pid: None,
            };
            apply_event(&mut state, 11, at_second(11), printed);
        }

        let finished = Event::KubeadmFinished {
            node: "cp-2".into(),
            exit_code: Some(0),
            phase: None,
            error: None,
            duration: Duration::ZERO,
            pid: None,
        };
        apply_event(&mut state, 25, at_second(25), finished);

        add_span(&mut state, SpanKind::Preflight, 10, 1);
        add_span(&mut state, SpanKind::Preflight, 12, 2);
        state
    }

    /// The same join, whose node was Ready after 20 s.
    fn finished_join() -> ClusterState {
        let mut state = unfinished_join();
        add_span(&mut state, SpanKind::Join, 10, 20);
        state
    }

    fn max_times(step: u64, node: u64, preflight: u64) -> Time {
        Time {
            step_bounds: Some(at_most(seconds(step))),
            span_bounds: [(SpanKind::Preflight, at_most(seconds(preflight)))].into(),
            ..max_node_time(node)
        }
    }

    fn max_node_time(max_seconds: u64) -> Time {
        Time {
            join_bounds: Some(at_most(seconds(max_seconds))),
            ..Time::default()
        }
    }

    fn judge<const N: usize>(expected: &Time, state: &ClusterState) -> [Judgement; N] {
        let judgements = judge_all(expected, state, between_seconds(5, 26));
        judgements.try_into().expect("one judgement for each bound")
    }

    #[test]
    fn step_node_and_span_have_separate_bounds() {
        let [step, node, span] = judge(&max_times(21, 20, 3), &finished_join());
        assert_judgement(&step, Verdict::Pass, "it took 21.0s");
        assert_judgement(&node, Verdict::Pass, "cp-2 took 20.0s");
        assert_judgement(&span, Verdict::Pass, "cp-2 took 3.0s");

        let too_slow = judge::<3>(&max_times(20, 19, 2), &finished_join());
        assert_eq!(verdicts_of(&too_slow), [Verdict::Fail; 3]);
    }

    #[test]
    fn a_part_that_did_not_happen_takes_no_time() {
        let expected = Time {
            span_bounds: [(SpanKind::SlotWait, at_most(seconds(1)))].into(),
            ..Time::default()
        };
        let [slot_wait] = judge(&expected, &finished_join());
        assert_judgement(&slot_wait, Verdict::Pass, "cp-2 took 0ms");
    }

    #[test]
    fn a_join_that_was_not_observed_to_its_end_is_inconclusive() {
        let [unfinished] = judge(&max_node_time(20), &unfinished_join());
        assert_judgement(
            &unfinished,
            Verdict::Inconclusive,
            "cp-2 was not observed until its end",
        );

        let [no_join] = judge(&max_node_time(20), &ClusterState::default());
        assert_judgement(
            &no_join,
            Verdict::Inconclusive,
            "no node joined in this step",
        );

        let task = between_seconds(5, 40);
        assert!(!with_context(
            &unfinished_join(),
            task,
            &[],
            are_all_join_spans_known
        ));
        assert!(with_context(
            &finished_join(),
            task,
            &[],
            are_all_join_spans_known
        ));
    }

    #[test]
    fn on_a_busy_machine_only_a_short_time_is_conclusive() {
        let mut state = finished_join();
        record_fsync_time(&mut state, at_second(1), 2.0);

        let [too_long] = judge(&max_node_time(1), &state);
        assert_eq!(too_long.verdict, Verdict::Inconclusive);
        assert_mentions(&too_long, "cp-2 took 20.0s; but the disk was slow");

        let [in_time] = judge(&max_node_time(60), &state);
        assert_eq!(in_time.verdict, Verdict::Pass);
        assert_mentions(
            &in_time,
            "cp-2 took 20.0s; the verdict holds although the disk was slow",
        );
    }
}
