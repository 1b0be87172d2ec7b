//! `advise`: asks whether the next control plane may join.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Needs, Result, RunStep, Shape, StepError, TaskContext, World};
use crate::kubeadm::predict::{Advice, Answer};
use crate::kubeadm::probe;
use crate::sys::wait::{Attempt, Patience, WaitError, wait};
use crate::sys::words;
use crate::workflow::{Findings, Path, Span};

/// Time between two samples.
const EVERY: Duration = Duration::from_millis(500);

/// Asks whether the next control plane may join now, by the rules of kubeadm and etcd in the versions that run.
///
/// ```yaml
/// - {name: it may, advise: {is: "yes"}}
/// - {name: etcd ends, exec: {nodes: cp2, command: [mv, /etc/kubernetes/manifests/etcd.yaml, /kind/]}}
/// - {name: it may not, advise: {is: "no", because: quorum, within: 30s}}
/// ```
///
/// [watch.md](watch.md#joinder-advise) lists the rules. Fails when the time is up, with the first and the last advice.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Advise {
    /// The expected answer.
    pub is: Advised,
    /// With `no`: text that the reasons must contain, such as the name of a rule. Default: any reason.
    pub because: Option<String>,
    /// How long it may take until this is the answer.
    #[serde(default = "within")]
    pub within: Span,
}

/// Sampling the connections takes a second, and they only count after five.
fn within() -> Span {
    Span(Duration::from_secs(10))
}

words! {
    /// An answer.
    Advised {
        /// It may join.
        Yes = "yes",
        /// The join would fail, or wait.
        No = "no",
    }
}

impl RunStep for Advise {
    fn needs(&self) -> Needs {
        Needs::Kubernetes
    }

    fn describe(&self) -> String {
        format!(
            "ask whether the next control plane may join, expect {}",
            self.expected()
        )
    }

    fn check(&self, at: &Path, _: &mut Shape, findings: &mut Findings<'_>) {
        if self.because.is_some() && self.is == Advised::Yes {
            findings.wrong(
                &at.key("because"),
                "`because` can only be used with `is: \"no\"`; remove it",
            );
        }
    }

    async fn run(&self, world: &World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = world.cluster()?;
        let observer = world.observer.as_ref().ok_or(StepError::NoCluster)?;
        // at least one sample, however short the time
        let patience = Patience {
            limit: self.within.0.max(EVERY),
            every: EVERY,
            stop: task.stop.soft.clone(),
        };
        let ended = wait(
            format!("advice that is {}", self.expected()),
            &patience,
            || async {
                let advice = probe::advice(&cluster.nodes, &cluster.absent, observer).await;
                if self.is_met_by(&advice) {
                    Attempt::Done(advice)
                } else {
                    Attempt::NotYet(advice.line())
                }
            },
        );
        match ended.await {
            Ok(advice) => {
                world.events.note(format!(
                    "may the next control plane join? {}",
                    advice.line()
                ));
                Ok(())
            }
            Err(WaitError::Stopped { .. }) => Err(StepError::Stopped),
            Err(e @ (WaitError::TimedOut { .. } | WaitError::Never { .. })) => Err(e.into()),
        }
    }
}

impl Advise {
    fn expected(&self) -> String {
        let answer = self.is.as_str();
        self.because.as_ref().map_or_else(
            || answer.to_owned(),
            |text| format!("{answer} because of {text:?}"),
        )
    }

    fn is_met_by(&self, advice: &Advice) -> bool {
        let answer = if self.is == Advised::Yes {
            Answer::Yes
        } else {
            Answer::No
        };
        advice.answer == answer
            && self
                .because
                .as_ref()
                .is_none_or(|text| advice.line().contains(text.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubeadm::predict::Finding;

    #[test]
    fn only_the_expected_answer_with_the_expected_reason_will_do() {
        let advice = |answer| Advice {
            answer,
            rules: vec![Finding {
                rule: "learner-limit",
                answer,
                saw: "1 of 1 learners".into(),
                remedy: None,
                source: String::new(),
            }],
        };
        let expected = |is, because: Option<&str>| Advise {
            is,
            because: because.map(str::to_owned),
            within: within(),
        };
        for (expected, answer, met) in [
            (expected(Advised::Yes, None), Answer::Yes, true),
            (expected(Advised::Yes, None), Answer::CannotTell, false),
            (expected(Advised::No, None), Answer::CannotTell, false),
            (expected(Advised::No, None), Answer::No, true),
            (
                expected(Advised::No, Some("learner-limit")),
                Answer::No,
                true,
            ),
            (expected(Advised::No, Some("connected")), Answer::No, false),
        ] {
            assert_eq!(
                expected.is_met_by(&advice(answer)),
                met,
                "{expected:?} {answer:?}"
            );
        }
    }
}
