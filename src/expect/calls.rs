//! `calls`: how often kubeadm called etcd, according to a proxy between them.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{CheckContext, Conclusion, Expectation, JudgeContext, StepKind};
use crate::event::{CheckId, EtcdCall, ExpectationKey, Judgement};
use crate::fault::TriggerCause;
use crate::workflow::Bounds;

/// The methods of etcd that kubeadm calls.
const METHODS: [&str; 7] = [
    "MemberAdd",
    "MemberList",
    "MemberPromote",
    "MemberRemove",
    "MemberUpdate",
    "Status",
    "Range",
];
/// A verdict names at most this many events.
const MAX_EVIDENCE: usize = 20;
/// How a workflow writes the answer to a call that has succeeded.
const OK_ANSWER: &str = "ok";
/// The gRPC status code of a call that has succeeded.
const GRPC_OK: u32 = 0;

/// How often kubeadm calls etcd.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2, watchCalls: true}
///   expect:
///     calls:
///     - {method: MemberAdd, answer: ok, count: 1}
///     - {method: MemberPromote, count: {max: 20}}
/// ```
///
/// For tasks with `join: {watchCalls: true}`, or with a fault that a call triggers: a proxy between kubeadm and etcd records the calls. In a `group`, the
/// calls of all its tasks count. Inconclusive if no call was recorded.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct CallCounts(Vec<CallCount>);

/// Calls of one kind, and their number.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct CallCount {
    /// etcd's name for the call: `MemberAdd`, `MemberList`, `MemberPromote`, `MemberRemove`, `MemberUpdate`, `Status` or `Range`.
    pub method: String,
    /// `ok`, or a part of etcd's error. Default: any answer, or none.
    pub answer: Option<String>,
    /// The number of these calls.
    pub count: Bounds<usize>,
}

impl Expectation for CallCounts {
    /// Reports mistakes in a workflow's `calls` before the run: the task must record kubeadm's
    /// calls to etcd, and the list must have valid entries.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        if !are_calls_recorded(context) {
            context.report_with_help(
                "no calls are recorded in this task",
                "use a task with `join`, and set its `watchCalls: true`",
            );
        }
        if self.0.is_empty() {
            context.report_with_help(
                "`calls` expects nothing",
                "write it as in `[{method: MemberAdd, count: 1}]`",
            );
        }

        for (index, expected) in self.0.iter().enumerate() {
            expected.check(&mut context.at_index(index));
        }
    }

    fn describe(&self) -> String {
        let descriptions: Vec<String> = self.0.iter().map(CallCount::describe).collect();
        descriptions.join(", ")
    }

    /// Returns one verdict for each expected count of calls from kubeadm to etcd.
    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        let mut judgements = Vec::new();
        for expected in &self.0 {
            let name = CheckId::expectation_of(ExpectationKey::Calls, &expected.method);
            judgements.push(
                expected
                    .conclude(context)
                    .into_judgement(name, expected.describe()),
            );
        }
        judgements
    }
}

/// Whether a proxy between kubeadm and etcd records the calls in this task. There is one if the
/// join has `watchCalls`, or if a call triggers one of the task's faults.
fn are_calls_recorded(context: &CheckContext<'_, '_>) -> bool {
    let has_call_trigger = context
        .faults
        .iter()
        .any(|fault| matches!(fault.on.cause, Some(TriggerCause::Call(_))));
    let watches_calls = matches!(context.step, StepKind::Join(join) if join.watch_calls);
    has_call_trigger || watches_calls
}

impl CallCount {
    /// Reports impossible bounds and an unknown method in this entry of a workflow's `calls`.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        context.check_bounds("count", Some(self.count));

        if !METHODS.contains(&self.method.as_str()) {
            context.at_key("method").report_with_help(
                format!("{:?} is not a call to etcd", self.method),
                format!("use {}", METHODS.join(", ")),
            );
        }
    }

    /// Describes the expected calls: `1 MemberAdd answered with "ok"`.
    fn describe(&self) -> String {
        let Self {
            method,
            answer,
            count,
        } = self;
        match answer {
            Some(answer) => format!("{count} {method} answered with {answer:?}"),
            None => format!("{count} {method}"),
        }
    }

    /// Counts kubeadm's calls to etcd during the task that have this method and the expected
    /// answer, and compares their number with the bounds. A proxy between the two records the
    /// calls. The result is inconclusive if it has recorded no calls, or could not keep all of them.
    fn conclude(&self, context: &JudgeContext<'_>) -> Conclusion {
        let calls = calls_in_task(context);
        if calls.is_empty() {
            return Conclusion::inconclusive("no calls from kubeadm to etcd were recorded");
        }

        let mut count_by_answer: BTreeMap<&str, usize> = BTreeMap::new();
        let mut matching_events = Vec::new();
        for (event_number, call) in calls {
            if call.method != self.method {
                continue;
            }
            let answer = answer_of(call);
            *count_by_answer.entry(answer).or_default() += 1;
            if self.matches_answer(answer) {
                matching_events.push(*event_number);
            }
        }

        let conclusion = if were_calls_dropped(context) {
            Conclusion::inconclusive("there were too many calls to record")
        } else {
            let matching_count = matching_events.len();
            let answers = describe_answers(&count_by_answer);
            let actual = format!("{matching_count}; {} {answers}", self.method);
            Conclusion::pass_if(self.count.contains(matching_count), actual)
        };

        matching_events.truncate(MAX_EVIDENCE);
        conclusion.with_evidence(matching_events)
    }

    /// Whether a call with this answer counts. The workflow can ask for `ok`, for a part of etcd's
    /// error, or for nothing, which matches any answer.
    fn matches_answer(&self, answer: &str) -> bool {
        match self.answer.as_deref() {
            None => true,
            Some(OK_ANSWER) => answer == OK_ANSWER,
            Some(part_of_error) => answer.contains(part_of_error),
        }
    }
}

/// Returns kubeadm's calls to etcd that ended during the task, each with the number of its event.
fn calls_in_task<'a>(context: &JudgeContext<'a>) -> Vec<&'a (u64, EtcdCall)> {
    let recorded_calls = context.state.faults.recent_calls.iter();
    recorded_calls
        .filter(|(_, call)| context.window.contains(call.ended))
        .collect()
}

/// Whether some of the task's calls to etcd were dropped, because only the most recent are kept.
fn were_calls_dropped(context: &JudgeContext<'_>) -> bool {
    let dropped_until = context.state.faults.calls_dropped_until;
    dropped_until.is_some_and(|last_dropped| last_dropped >= context.window.start)
}

/// Returns `ok` if the call has succeeded, and otherwise etcd's error message.
fn answer_of(call: &EtcdCall) -> &str {
    if call.status_code == Some(GRPC_OK) {
        OK_ANSWER
    } else {
        &call.message
    }
}

/// Describes how etcd has answered the calls of one method: `answered 2 with "ok", 1 with "…"`.
fn describe_answers(count_by_answer: &BTreeMap<&str, usize>) -> String {
    if count_by_answer.is_empty() {
        return "never called".to_owned();
    }

    let counts: Vec<String> = count_by_answer
        .iter()
        .map(|(answer, count)| format!("{count} with {answer:?}"))
        .collect();
    format!("answered {}", counts.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{Event, Verdict};
    use crate::expect::fixture::{
        apply_event, assert_judgement, at_second, between_seconds, judge_first,
    };
    use crate::state::ClusterState;

    fn judge_member_adds(state: &ClusterState, answer: Option<&str>, count: usize) -> Judgement {
        let expected = CallCount {
            method: "MemberAdd".into(),
            answer: answer.map(str::to_owned),
            count: Bounds::exactly(count),
        };
        judge_first(
            &CallCounts(vec![expected]),
            state,
            between_seconds(10, 20),
            &[],
        )
    }

    #[test]
    fn calls_count_by_method_and_answer_within_the_step() {
        let mut state = ClusterState::default();
        for (second, method, status, error) in [
            (5, "MemberAdd", 0, ""),
            (11, "MemberList", 0, ""),
            (12, "MemberAdd", 14, "too many learner members"),
            (13, "MemberAdd", 0, ""),
        ] {
            let time = at_second(second);
            let call = EtcdCall {
                method: method.into(),
                endpoint: String::new(),
                began: time,
                ended: time,
                status_code: Some(status),
                message: error.into(),
                disturbance: None,
            };
            apply_event(
                &mut state,
                second,
                time,
                Event::EtcdCallProxied {
                    node: "cp-2".into(),
                    call,
                },
            );
        }

        let actual = r#"2; MemberAdd answered 1 with "ok", 1 with "too many learner members""#;
        assert_judgement(&judge_member_adds(&state, None, 2), Verdict::Pass, actual);
        assert_eq!(
            judge_member_adds(&state, None, 3).verdict,
            Verdict::Fail,
            "one was before the step"
        );
        assert_eq!(
            judge_member_adds(&state, Some("ok"), 1).verdict,
            Verdict::Pass
        );
        assert_eq!(
            judge_member_adds(&state, Some("too many learner"), 0).verdict,
            Verdict::Fail
        );
        assert_eq!(
            judge_member_adds(&ClusterState::default(), None, 0).verdict,
            Verdict::Inconclusive,
            "there was no proxy"
        );
    }
}
