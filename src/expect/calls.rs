//! `calls`: how often kubeadm called etcd, according to a proxy between them.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Check, Expectation, Seen, StepKind};
use crate::event::{EtcdCall, Judgement, Verdict};
use crate::fault::Cause;
use crate::step::Join;
use crate::workflow::Compare;

/// What kubeadm calls.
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
const MOST_EVIDENCE: usize = 20;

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
    pub count: Compare<usize>,
}

impl Expectation for CallCounts {
    fn check(&self, at: &mut Check<'_, '_>) {
        let recorded = at
            .faults
            .iter()
            .any(|fault| matches!(fault.on.cause, Some(Cause::Call(_))));
        if !recorded
            && !matches!(
                at.step,
                StepKind::Join(Join {
                    watch_calls: true,
                    ..
                })
            )
        {
            at.wrong_with(
                "no calls are recorded in this task",
                "use a task with `join`, and set its `watchCalls: true`",
            );
        }
        if self.0.is_empty() {
            at.wrong_with(
                "`calls` expects nothing",
                "write it as in `[{method: MemberAdd, count: 1}]`",
            );
        }
        for (index, calls) in self.0.iter().enumerate() {
            let mut at = at.index(index);
            at.bounds("count", Some(calls.count));
            if !METHODS.contains(&calls.method.as_str()) {
                at.key("method").wrong_with(
                    format!("{:?} is not a call to etcd", calls.method),
                    format!("use {}", METHODS.join(", ")),
                );
            }
        }
    }

    fn describe(&self) -> String {
        self.0
            .iter()
            .map(CallCount::describe)
            .collect::<Vec<_>>()
            .join(", ")
    }

    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        self.0.iter().map(|calls| calls.verdict(seen)).collect()
    }
}

impl CallCount {
    fn describe(&self) -> String {
        let answer = self
            .answer
            .as_ref()
            .map(|answer| format!(" answered with {answer:?}"))
            .unwrap_or_default();
        format!("{} {}{answer}", self.count, self.method)
    }

    fn verdict(&self, seen: &Seen<'_>) -> Judgement {
        let faults = &seen.state.faults;
        let here: Vec<&(u64, EtcdCall)> = faults
            .each
            .iter()
            .filter(|(_, call)| seen.window.holds(call.ended))
            .collect();
        let mut answers: BTreeMap<&str, usize> = BTreeMap::new();
        let mut meant = Vec::new();
        for (seq, call) in here.iter().filter(|(_, call)| call.method == self.method) {
            let answer = if call.answered == Some(0) {
                "ok"
            } else {
                call.said.as_str()
            };
            *answers.entry(answer).or_default() += 1;
            if self.answer.as_ref().is_none_or(|wanted| {
                answer == wanted || wanted != "ok" && answer.contains(wanted.as_str())
            }) {
                meant.push(*seq);
            }
        }
        let each: Vec<String> = answers
            .iter()
            .map(|(answer, times)| format!("{times} with {answer:?}"))
            .collect();
        let each = if each.is_empty() {
            "never called".to_owned()
        } else {
            format!("answered {}", each.join(", "))
        };
        let (verdict, saw) = if here.is_empty() {
            (
                Verdict::Inconclusive,
                "no calls from kubeadm to etcd were recorded".to_owned(),
            )
        } else if faults
            .forgotten
            .is_some_and(|last| last >= seen.window.from)
        {
            (
                Verdict::Inconclusive,
                "there were too many calls to record".to_owned(),
            )
        } else {
            let verdict = if self.count.holds(meant.len()) {
                Verdict::Pass
            } else {
                Verdict::Fail
            };
            (verdict, format!("{}; {} {each}", meant.len(), self.method))
        };
        meant.truncate(MOST_EVIDENCE);
        Judgement {
            name: format!("calls {}", self.method),
            verdict,
            wanted: self.describe(),
            saw,
            evidence: meant,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{Entry, Event};
    use crate::expect::registry::test;
    use crate::state::ClusterState;
    use crate::sys::clock::Stamp;

    fn at(s: u64) -> Stamp {
        Stamp {
            mono: s * 1_000_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    fn judged(state: &ClusterState, answer: Option<&str>, count: usize) -> (Verdict, String) {
        let calls = CallCount {
            method: "MemberAdd".into(),
            answer: answer.map(str::to_owned),
            count: Compare::just(count),
        };
        let judgement = test::judge(&CallCounts(vec![calls]), state, (at(10), at(20))).remove(0);
        (judgement.verdict, judgement.saw)
    }

    #[test]
    fn calls_count_by_method_and_answer_within_the_step() {
        let mut state = ClusterState::default();
        for (s, method, answered, said) in [
            (5, "MemberAdd", 0, ""),
            (11, "MemberList", 0, ""),
            (12, "MemberAdd", 14, "too many learner members"),
            (13, "MemberAdd", 0, ""),
        ] {
            let (method, said, endpoint) = (method.to_owned(), said.to_owned(), String::new());
            let call = EtcdCall {
                method,
                endpoint,
                began: at(s),
                ended: at(s),
                answered: Some(answered),
                said,
                disturbed: None,
            };
            state.apply(&Entry {
                seq: s,
                at: at(s),
                event: Event::Proxied {
                    node: "cp-2".into(),
                    call,
                },
            });
        }
        let saw = r#"2; MemberAdd answered 1 with "ok", 1 with "too many learner members""#;
        assert_eq!(judged(&state, None, 2), (Verdict::Pass, saw.into()));
        assert_eq!(
            judged(&state, None, 3).0,
            Verdict::Fail,
            "one was before the step"
        );
        assert_eq!(judged(&state, Some("ok"), 1).0, Verdict::Pass);
        assert_eq!(judged(&state, Some("too many learner"), 0).0, Verdict::Fail);
        assert_eq!(
            judged(&ClusterState::default(), None, 0).0,
            Verdict::Inconclusive,
            "there was no proxy"
        );
    }
}
