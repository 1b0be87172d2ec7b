//! `failedCalls`: how many calls of joinder's own clients have failed.

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{CheckContext, Conclusion, Expectation, GatherContext, JudgeContext, TimeScope};
use joinder_model::event::upstream::denial::is_denial;
use joinder_model::event::{CallKind, CheckId, Evidence, ExpectationKey, Judgement, Server};
use joinder_model::state::{ClusterState, Silence, most_frequent_cause};
use joinder_model::text::style::count_of;
use joinder_model::workflow::{Bounds, When};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// By then, each call of a client has ended and was reported.
const MAX_CALL_TIME: Duration = Duration::from_secs(4);

/// How many reads and writes of joinder's own clients have failed or timed out.
///
/// ```yaml
/// - name: leave
///   reset: {nodes: cp2}
///   expect:
///     failedCalls: {throughApi: {max: 2}}
/// ```
///
/// A call counts for the task in which it began, so the task waits 4 s for its last ones. Unlike `writeGap`, this notices an endpoint that fails every second call. Inconclusive if no client ran for 3 s, as when all control-plane
/// nodes are stopped, or if too many calls failed while the machine was busy.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct FailedCalls {
    /// Bounds for calls through the cluster's endpoint and an API server. Default: none.
    pub through_api: Option<Bounds<usize>>,
    /// Bounds for calls to etcd. Each voter has its own clients. Default: none.
    pub etcd: Option<Bounds<usize>>,
    /// The period that is checked. Default: `step`.
    #[serde(default, rename = "over")]
    pub time_scope: TimeScope,
    /// Check it only with these versions. Default: any.
    pub when: Option<When>,
}

struct Limit {
    key: &'static str,
    server: Server,
    bounds: Bounds<usize>,
}

impl Limit {
    fn is_through_api_server(&self) -> bool {
        self.server == Server::ApiServer
    }

    /// Finds a time in which calls could have failed without being counted.
    fn find_silence(&self, state: &ClusterState, range: TimeRange) -> Option<Silence> {
        if self.is_through_api_server() {
            return state.find_time_without_writer(Server::ApiServer, range);
        }
        state
            .find_time_without_writer(Server::Etcd, range)
            .or_else(|| state.find_silent_client(CallKind::Write, range))
            .or_else(|| state.find_silent_client(CallKind::Read, range))
    }
}

impl FailedCalls {
    fn limits(&self) -> impl Iterator<Item = Limit> {
        let through_api = self.through_api.map(|bounds| Limit {
            key: "throughApi",
            server: Server::ApiServer,
            bounds,
        });
        let etcd = self.etcd.map(|bounds| Limit {
            key: "etcd",
            server: Server::Etcd,
            bounds,
        });
        through_api.into_iter().chain(etcd)
    }

    fn conclude(&self, limit: &Limit, context: &JudgeContext<'_>) -> Conclusion {
        let range = context.covered_range(self.time_scope);
        let history = &context.state.client_history;
        let mut writes = history.writes_to(limit.server).iter();
        let has_written = writes.any(|write| range.contains(write.began));
        if !has_written {
            return Conclusion::inconclusive(
                "no write of a client has begun in this time; add a task with `wait`",
            );
        }
        if history.lacks_failures_after(range.start) {
            return Conclusion::inconclusive("more calls have failed than joinder keeps");
        }

        // A refusal only counts while other calls are accepted.
        let denial = context.state.denials.by_all(limit.server);
        let failures = history.failed_calls.iter().filter(|call| {
            let is_denied = denial.is_some_and(|it| it.since <= call.ended)
                && is_denial(limit.server, &call.reason);
            !is_denied
                && call.is_through_api_server == limit.is_through_api_server()
                && range.contains(call.began)
        });
        let count = failures.clone().count();
        let cause = most_frequent_cause(failures);
        let actual = match cause {
            Some(cause) => format!("{count}, most often: {cause}"),
            None => "none".to_owned(),
        };
        let server = if limit.is_through_api_server() {
            "the API server"
        } else {
            "etcd"
        };
        let sentence = format!(
            "{} to {server} failed\n{}",
            count_of(count, "call"),
            cause
                .map(|cause| format!("most often: {cause}"))
                .unwrap_or_default()
        );

        let max = limit.bounds.max.or(limit.bounds.equals);
        let is_too_many = max.is_some_and(|max| count > max);
        let is_certainly_enough = max.is_none() && limit.bounds.contains(count);
        if !is_too_many
            && !is_certainly_enough
            && let Some(silence) = limit.find_silence(context.state, range)
        {
            return Conclusion::inconclusive_after(&actual, &silence, context.state);
        }

        match context.find_signs_of_busy_machine() {
            Some(signs) if is_too_many => {
                Conclusion::inconclusive(actual).mention_busy_machine(Some(&signs))
            }
            _ => Conclusion::pass_if(limit.bounds.contains(count), actual)
                .with_sentence(sentence)
                .doubt_if_denied(limit.server, range, context.state),
        }
    }
}

#[async_trait(?Send)]
impl Expectation for FailedCalls {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, context: &mut CheckContext<'_, '_>) {
        context.require_test_clients();
        if self.limits().count() == 0 {
            context.report_with_help(
                "`failedCalls` expects nothing",
                "add `throughApi: {max: 0}` or `etcd: {max: 0}`",
            );
        }
        if self.through_api.is_some() && context.topology.is_etcd_only() {
            context.report("there is no API server, because this cluster has only etcd");
        }
        for limit in self.limits() {
            context.check_bounds(limit.key, Some(limit.bounds));
        }
    }

    fn describe(&self) -> String {
        let limits: Vec<String> = self
            .limits()
            .map(|limit| format!("{} {}", limit.key, limit.bounds))
            .collect();
        limits.join(", ") + self.time_scope.description_suffix()
    }

    /// Waits for the calls that are still open. Those that begin meanwhile do not count.
    async fn gather(&self, context: &GatherContext<'_>) {
        context.publish(Evidence::Window {
            only_for: Some(ExpectationKey::FailedCalls.into()),
            end: Stamp::now(),
        });
        context.wait_until(MAX_CALL_TIME, |_| false).await;
    }

    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        let mut judgements = Vec::new();
        for limit in self.limits() {
            let name = CheckId::expectation_of(ExpectationKey::FailedCalls, limit.key);
            judgements.push(
                self.conclude(&limit, context)
                    .into_judgement(name, limit.bounds.to_string()),
            );
        }
        judgements
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expect::fixture::{
        assert_judgement, at_second, between_seconds, judge_all, judge_first, verdicts_of,
    };
    use joinder_model::event::{CallKind, CallOutcome, ClientCall, Verdict};
    use joinder_model::state::ClusterState;

    #[test]
    fn only_the_failures_of_the_task_and_of_that_route_count() {
        let mut state = ClusterState::default();
        for second in 1..20 {
            let outcome = match second {
                11 | 13 | 15 => CallOutcome::Unknown {
                    reason: "no answer in time".into(),
                },
                _ => CallOutcome::Ok,
            };
            let call = ClientCall {
                client: "api-writer".into(),
                node: String::new(),
                kind: CallKind::Write,
                key: "api".into(),
                value: Some(second),
                began: at_second(second),
                ended: at_second(second),
                outcome,
                revision: second,
            };
            state.client_history.record_call(second, &call);
        }
        let expected = FailedCalls {
            through_api: Some(Bounds::exactly(0)),
            etcd: Some(Bounds::exactly(0)),
            time_scope: TimeScope::Step,
            when: None,
        };

        let before = judge_all(&expected, &state, between_seconds(0, 10));
        assert_eq!(verdicts_of(&before), [Verdict::Pass, Verdict::Inconclusive]);
        let during = judge_first(&expected, &state, between_seconds(10, 20), &[]);
        assert_judgement(&during, Verdict::Fail, "3, most often: no answer in time");
    }
}
