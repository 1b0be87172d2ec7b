//! The trait of expectations, and the macro that creates a task's `expect` from the table of all.

use async_trait::async_trait;

use super::{CheckContext, FailedPart, Failure, GatherContext, JudgeContext, StepKind};
use joinder_model::event::{Evidence, ExpectationKey, Judgement, Verdict};
use joinder_model::workflow::When;
use joinder_steps::step::CaseContext;

/// An expectation: its type contains its keys in a workflow.
#[async_trait(?Send)]
pub trait Expectation {
    /// The versions that it applies to; `None` for all.
    fn when(&self) -> Option<&When> {
        None
    }

    /// Reports mistakes before the run.
    fn check(&self, context: &mut CheckContext<'_, '_>);

    /// What is expected, as the user reads it.
    fn describe(&self) -> String;

    /// Collects evidence that is only available before the task's step runs. Most expectations need
    /// none.
    async fn prepare(&self, _step: StepKind<'_>, _world: &CaseContext) -> Option<Evidence> {
        None
    }

    /// Waits after the step until the cluster is as expected, and publishes evidence that no other event contains.
    async fn gather(&self, _context: &GatherContext<'_>) {}

    /// The verdicts. They only depend on events, so that a recorded run gives the same ones.
    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement>;

    /// Whether the events so far are enough for all verdicts of this expectation, so that none is
    /// inconclusive.
    fn is_conclusive(&self, context: &JudgeContext<'_>) -> bool {
        let judgements = self.judge(context);
        judgements
            .iter()
            .all(|judgement| judgement.verdict != Verdict::Inconclusive)
    }

    /// Whether a failure of it is a timeout: the cluster was too slow, and did nothing wrong.
    fn has_timed_out(&self, _context: &JudgeContext<'_>) -> bool {
        false
    }

    /// Lists what has gone wrong, so that each item can be compared with the known bugs
    /// (`knownBad`). By default, each failed verdict is one item. An expectation that puts
    /// unrelated things into one verdict separates them here, so that a known bug in one does not
    /// excuse the others.
    fn failures(
        &self,
        part: FailedPart,
        _context: &JudgeContext<'_>,
        judgements: &[Judgement],
    ) -> Vec<Failure> {
        Failure::from_judgements(part, judgements)
    }
}

/// An expectation about kubeadm cannot pass if some kubeadm of the task was not recorded. A failure stands only if that kubeadm's
/// missing lines and calls cannot be its cause.
pub(super) fn doubt_if_kubeadm_was_unseen(
    key: ExpectationKey,
    judgements: &mut [Judgement],
    context: &JudgeContext<'_>,
) {
    let unseen = context.state.last_unseen_kubeadm.as_ref();
    let Some(unseen) = unseen.filter(|unseen| unseen.noticed >= context.window.start) else {
        return;
    };
    let failure_stands = match key {
        ExpectationKey::Joins | ExpectationKey::Promotion | ExpectationKey::Time => true,
        ExpectationKey::Order | ExpectationKey::Logs | ExpectationKey::Calls => false,
        _ => return,
    };

    for judgement in judgements {
        if judgement.verdict != Verdict::Fail || !failure_stands {
            judgement.verdict = Verdict::Inconclusive;
            judgement.actual.clone_from(&unseen.description);
        }
    }
}

/// Creates [`Expectations`](super::Expectations) from the table: the key in a workflow, its variant of
/// `ExpectationKey`, the module, which also names the field, and the type in that module.
macro_rules! expectations {
    ($($key:literal $variant:ident => $field:ident::$type:ident,)*) => {
        /// What a task expects of the cluster after its step.
        #[derive(Clone, Debug, Default, PartialEq, serde::Deserialize, schemars::JsonSchema)]
        #[serde(deny_unknown_fields)]
        pub struct Expectations {
            $(#[serde(rename = $key)] pub $field: Option<$field::$type>,)*
        }

        impl Expectations {
            /// The keys of all expectations.
            pub const KEYS: &[&str] = &[$($key),*];

            /// Returns the expectations that the task has, each with its key in workflows. Each
            /// kind of expectation is an optional field, and the macro repeats the `if` for each.
            pub fn by_key(
                &self,
            ) -> impl Iterator<Item = (joinder_model::event::ExpectationKey, &dyn Expectation)> {
                let mut expectations: Vec<(joinder_model::event::ExpectationKey, &dyn Expectation)> = Vec::new();
                $(
                    if let Some(expectation) = &self.$field {
                        expectations.push((joinder_model::event::ExpectationKey::$variant, expectation));
                    }
                )*
                expectations.into_iter()
            }

            pub fn is_empty(&self) -> bool {
                self.by_key().next().is_none()
            }

            /// One line for each expectation.
            pub fn describe(&self) -> Vec<String> {
                self.by_key()
                    .map(|(key, expectation)| format!("{key}: {}", expectation.describe()))
                    .collect()
            }

            /// Judges all of the task's expectations that apply to the running versions of
            /// Kubernetes and etcd. The result has their verdicts (`judgements`), and the failed
            /// ones again as single items (`failures`) that can be compared with known bugs. It
            /// also says what failed joins have left in etcd's member list (`residues`), and which
            /// of them were expected to fail.
            pub fn assess(&self, context: &JudgeContext<'_>) -> Assessment {
                let context = &context.until_teardown();
                let mut assessment = Assessment {
                    residues: context.residues(),
                    kubeadm_nodes: context.kubeadm_nodes(),
                    nodes_with_definite_error: context.nodes_with_definite_error(),
                    was_starved: context.state.can_overload_explain(context.window),
                    ..Assessment::default()
                };
                if let Some(joins) = &self.joins {
                    assessment.failed_as_expected = joins.nodes_failed_as_expected(context);
                }

                for (key, expectation) in self.by_key() {
                    let required_versions = expectation.when();
                    if context.reason_to_skip(required_versions).is_some() {
                        continue;
                    }

                    let context = context.for_expectation(key);
                    let mut judgements = expectation.judge(&context);
                    expectation::doubt_if_kubeadm_was_unseen(key, &mut judgements, &context);
                    context.doubt_unless_all_was_watched(&mut judgements);
                    let part = FailedPart::Expectation(key);
                    let failures = expectation.failures(part, &context, &judgements);

                    if !failures.is_empty() && expectation.has_timed_out(&context) {
                        assessment.timed_out_expectations.insert(key);
                    }
                    assessment.failures.extend(failures);
                    assessment.judgements.extend(judgements);
                }
                assessment
            }
        }
    };
}
pub(super) use expectations;
