//! `advise`: asks whether the next control plane may join.

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{CaseContext, PlannedCluster, Prerequisite, Result, RunStep, StepError, TaskContext};
use joinder_cluster::kubeadm::join_situation;
use joinder_cluster::kubeadm::predict::{Advice, Answer};
use joinder_model::workflow::{DurationSpec, Findings, KeyPath};
use joinder_system::string_enum;
use joinder_system::wait::{Attempt, WaitError, WaitOptions, wait};

const SAMPLE_INTERVAL: Duration = Duration::from_millis(500);

/// Asks whether the next control-plane node may join now, by the rules of kubeadm and etcd in the versions that run.
///
/// ```yaml
/// - {name: it may, advise: {is: "yes"}}
/// - {name: etcd ends, exec: {nodes: cp2, command: [mv, /etc/kubernetes/manifests/etcd.yaml, /kind/]}}
/// - {name: it may not, advise: {is: "no", because: quorum, within: 30s}, breaks: {nodes: cp2, harm: [outage]}}
/// ```
///
/// [watch.md](watch.md#joinder-advise) lists the rules.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Advise {
    /// The expected answer.
    #[serde(rename = "is")]
    pub expected_answer: Advised,
    /// With `no`: text that the reasons must contain, such as the name of a rule. Default: any reason.
    #[serde(rename = "because")]
    pub expected_reason: Option<String>,
    /// How long it may take until this is the answer.
    #[serde(default = "default_within")]
    pub within: DurationSpec,
}

/// The default of `within`. It leaves time for etcd's rule that a connection between voters only counts once it is 5 s old.
fn default_within() -> DurationSpec {
    DurationSpec(Duration::from_secs(10))
}

string_enum! {
    /// An answer.
    Advised {
        /// It may join.
        Yes = "yes",
        /// The join would fail, or wait.
        No = "no",
    }
}

#[async_trait(?Send)]
impl RunStep for Advise {
    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::Kubernetes
    }

    fn describe(&self) -> String {
        format!(
            "ask whether the next control-plane node may join, expect {}",
            self.describe_expected_advice()
        )
    }

    fn check(&self, path: &KeyPath, _: &mut PlannedCluster, findings: &mut Findings<'_>) {
        if self.expected_reason.is_some() && self.expected_answer == Advised::Yes {
            findings.report(
                &path.key("because"),
                "`because` can only be used with `is: \"no\"`; remove it",
            );
        }
    }

    /// Asks repeatedly whether the next control plane may join, until the advice is the expected one or `within` has passed.
    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        let observer = context.observer.as_ref().ok_or(StepError::NoCluster)?;

        let condition = format!("advice that is {}", self.describe_expected_advice());
        let wait_options = WaitOptions {
            // However short `within` is, there must be time for one sample.
            limit: self.within.duration().max(SAMPLE_INTERVAL),
            interval: SAMPLE_INTERVAL,
            stop: task.stop.soft.clone(),
        };
        let wait_result = wait(condition, &wait_options, || async {
            let advice =
                join_situation::advise_now(&cluster.nodes, &cluster.absent, observer).await;
            if self.is_met_by(&advice) {
                Attempt::Done(advice)
            } else {
                Attempt::NotYet(advice.summary())
            }
        })
        .await;

        match wait_result {
            Ok(advice) => {
                context.events.note(format!(
                    "may the next control-plane node join? {}",
                    advice.summary()
                ));
                Ok(())
            }
            Err(WaitError::Stopped { .. }) => Err(StepError::Stopped),
            Err(error @ (WaitError::TimedOut { .. } | WaitError::Never { .. })) => {
                Err(error.into())
            }
        }
    }
}

impl Advise {
    fn describe_expected_advice(&self) -> String {
        let answer = self.expected_answer.as_str();
        match &self.expected_reason {
            Some(reason) => format!("{answer} because of {reason:?}"),
            None => answer.to_owned(),
        }
    }

    /// Whether the advice has the expected answer, and the expected reason if the step names one.
    fn is_met_by(&self, advice: &Advice) -> bool {
        let expected_answer = match self.expected_answer {
            Advised::Yes => Answer::Yes,
            Advised::No => Answer::No,
        };
        let has_expected_reason = self
            .expected_reason
            .as_deref()
            .is_none_or(|reason| advice.summary().contains(reason));

        advice.answer == expected_answer && has_expected_reason
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_cluster::kubeadm::predict::AdviceReason;

    fn advice_on_learner_limit(answer: Answer) -> Advice {
        let finding = AdviceReason {
            rule: "learner-limit",
            answer,
            observation: "1 of 1 learners".into(),
            remedy: None,
            source: String::new(),
        };
        Advice {
            answer,
            findings: vec![finding],
        }
    }

    #[test]
    fn advice_must_have_the_expected_answer_and_reason() {
        for (is, because, answer, is_met) in [
            (Advised::Yes, None, Answer::Yes, true),
            (Advised::Yes, None, Answer::CannotTell, false),
            (Advised::No, None, Answer::CannotTell, false),
            (Advised::No, None, Answer::No, true),
            (Advised::No, Some("learner-limit"), Answer::No, true),
            (Advised::No, Some("connected"), Answer::No, false),
        ] {
            let step = Advise {
                expected_answer: is,
                expected_reason: because.map(str::to_owned),
                within: default_within(),
            };
            let advice = advice_on_learner_limit(answer);

            assert_eq!(step.is_met_by(&advice), is_met, "{step:?} {answer:?}");
        }
    }
}
