//! `calls`: how often kubeadm called etcd or the API server, according to a proxy between them.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{CheckContext, Conclusion, Expectation, JudgeContext};
use joinder_model::event::{CallName, CheckId, ExpectationKey, Judgement, KubeadmCall, Server};
use joinder_model::state::RecordedCall;
use joinder_model::text::style::count_of;
use joinder_model::workflow::Bounds;
use joinder_steps::fault::CallSelector;

/// A verdict names at most this many events.
const MAX_EVIDENCE: usize = 20;
/// How a workflow writes the answer to a call that has succeeded.
const OK_ANSWER: &str = "ok";

/// How often kubeadm calls etcd or the API server.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2, watchCalls: true}
///   expect:
///     calls:
///     - {method: MemberAdd, answer: ok, count: 1}
///     - {method: MemberPromote, count: {max: 20}}
///     - {method: get secrets/kubeadm-certs, count: 1}
/// ```
///
/// For tasks with `watchCalls: true`, or with a fault that a call to the same server triggers: a proxy records the calls. In a `group`, the
/// calls of all its tasks count. Inconclusive if no call was recorded.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct CallCounts(Vec<CallCount>);

/// Calls of one kind, and their number.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct CallCount {
    /// A method of etcd such as `MemberAdd`, or a request to the API server, as in a fault's `call`.
    pub method: String,
    /// `ok`, a part of etcd's error, or the API server's status such as `404`. Default: any response, or none.
    pub answer: Option<String>,
    /// The number of these calls.
    pub count: Bounds<usize>,
}

impl Expectation for CallCounts {
    /// Reports mistakes in a workflow's `calls` before the run: the task must record kubeadm's
    /// calls to etcd, and the list must have valid entries.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        if context.refuse_watched_cluster(
            "kubeadm's calls only go through joinder's proxy in its own nodes",
        ) {
            return;
        }
        if !are_any_calls_recorded(context) {
            context.report_with_help(
                "no calls are recorded in this task",
                "add `watchCalls: true` to the task",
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
            let conclusion = expected.conclude(context);
            judgements.push(conclusion.into_judgement(name, expected.describe()));
        }
        judgements
    }
}

/// Whether a proxy records the calls in this task. There is one with `watchCalls`, or if a call triggers one of the task's faults.
fn are_any_calls_recorded(context: &CheckContext<'_, '_>) -> bool {
    [Server::Etcd, Server::ApiServer]
        .into_iter()
        .any(|server| are_calls_recorded_to(server, context))
}

fn are_calls_recorded_to(server: Server, context: &CheckContext<'_, '_>) -> bool {
    let mut faults = context.faults.iter().chain(context.earlier_faults);
    context.watches_calls || faults.any(|fault| fault.on.called_server() == Some(server))
}

impl CallCount {
    /// Reports mistakes in one entry of a workflow's `calls`: impossible bounds, a server whose calls are not
    /// recorded, and an unknown method.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        context.check_bounds("count", Some(self.count));

        let server = self.call_name().server();
        // If no calls are recorded at all, that has already been reported for the whole list.
        if are_any_calls_recorded(context) && !are_calls_recorded_to(server, context) {
            context.at_key("method").report_with_help(
                format!("no calls to {server} are recorded in this task"),
                "add `watchCalls: true` to the task",
            );
        }

        self.check_method(&mut context.at_key("method"));
    }

    /// Reports a `method` that is neither a method of etcd nor a valid request to the API server.
    fn check_method(&self, context: &mut CheckContext<'_, '_>) {
        let Err(error) = self.method.parse::<CallSelector>() else {
            return;
        };

        // Even an invalid name shows by its form which server was meant.
        match self.call_name().server() {
            Server::ApiServer => context.report_with_help(
                error.to_string(),
                "write it as in `get configmaps/kubeadm-config`",
            ),
            Server::Etcd => context.report_with_help(
                format!("{:?} is not a call to etcd", self.method),
                "use a method such as MemberAdd, MemberList, MemberPromote, MemberRemove or Status",
            ),
        }
    }

    fn call_name(&self) -> CallName {
        self.method.trim().into()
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

    /// Counts kubeadm's calls during the task that have this method and the expected answer, and compares their
    /// number with the bounds. Inconclusive if no calls were recorded, or not all of them.
    fn conclude(&self, context: &JudgeContext<'_>) -> Conclusion {
        let call_name = self.call_name();
        let server = call_name.server();
        let calls_to_server = calls_in_task(context, server);
        if calls_to_server.is_empty() {
            return Conclusion::inconclusive(format!(
                "no calls from kubeadm to {server} were recorded"
            ));
        }

        let calls_of_method: Vec<&RecordedCall> = calls_to_server
            .into_iter()
            .filter(|recorded| call_name.selects(&recorded.call.name()))
            .collect();
        let matching_events = self.events_with_expected_answer(&calls_of_method);
        let actual_count = matching_events.len();

        let conclusion = if were_calls_dropped(context) {
            Conclusion::inconclusive("there were too many calls to record")
        } else {
            // For example: `1; MemberAdd answered 1 with "ok"`.
            let actual = format!(
                "{actual_count}; {} {}",
                self.method,
                describe_answers(&calls_of_method)
            );
            let answer = self
                .answer
                .as_ref()
                .map(|answer| format!(" with the response {answer:?}"));
            let sentence = format!(
                "kubeadm made {} of {}{}",
                count_of(actual_count, "call"),
                self.method,
                answer.unwrap_or_default()
            );
            Conclusion::pass_if(self.count.contains(actual_count), actual).with_sentence(sentence)
        };
        conclusion.with_evidence(matching_events.into_iter().take(MAX_EVIDENCE).collect())
    }

    fn events_with_expected_answer(&self, calls: &[&RecordedCall]) -> Vec<u64> {
        calls
            .iter()
            .filter(|recorded| self.matches_answer(answer_of(&recorded.call)))
            .map(|recorded| recorded.seq)
            .collect()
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

/// Returns kubeadm's calls to this server that ended during the task.
fn calls_in_task<'a>(context: &JudgeContext<'a>, server: Server) -> Vec<&'a RecordedCall> {
    let recorded_calls = context.state.faults.recent_calls.iter();
    recorded_calls
        .filter(|recorded| recorded.call.name().server() == server)
        .filter(|recorded| context.window.contains(recorded.call.ended))
        .collect()
}

/// Whether some of the task's calls to etcd were dropped, because only the most recent are kept.
fn were_calls_dropped(context: &JudgeContext<'_>) -> bool {
    let dropped_until = context.state.faults.calls_dropped_until;
    dropped_until.is_some_and(|last_dropped| last_dropped >= context.window.start)
}

/// Returns `ok` if the call has succeeded, and otherwise the server's error.
fn answer_of(call: &KubeadmCall) -> &str {
    if call.has_succeeded() {
        OK_ANSWER
    } else {
        &call.message
    }
}

/// Describes how the server has answered the calls of one method: `answered 2 with "ok", 1 with "…"`.
fn describe_answers(calls: &[&RecordedCall]) -> String {
    if calls.is_empty() {
        return "never called".to_owned();
    }

    let mut count_by_answer: BTreeMap<&str, usize> = BTreeMap::new();
    for recorded in calls {
        *count_by_answer
            .entry(answer_of(&recorded.call))
            .or_default() += 1;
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
    use crate::expect::fixture::{
        apply_event, assert_judgement, at_second, between_seconds, judge_first,
    };
    use joinder_model::event::{Event, Verdict};
    use joinder_model::state::ClusterState;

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
            let call = KubeadmCall {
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
