//! The trait of expectations, and the macro that creates a task's `expect` from the table of all.

use async_trait::async_trait;

use super::{Ask, Check, FailedPart, Failure, Seen, StepKind};
use crate::event::{Evidence, Judgement};
use crate::step::World;
use crate::workflow::When;

/// An expectation: its type contains its keys in a workflow.
#[async_trait(?Send)]
pub(crate) trait Expectation {
    /// The versions that it applies to; `None` for all.
    fn when(&self) -> Option<&When> {
        None
    }

    /// Reports mistakes before the run.
    fn check(&self, at: &mut Check<'_, '_>);

    /// A description of what is expected.
    fn describe(&self) -> String;

    /// Gathers information that is needed from before the step.
    async fn prepare(&self, _: StepKind<'_>, _: &World) -> Option<Evidence> {
        None
    }

    /// Waits after the step until the cluster is as expected, and publishes evidence that no other event contains.
    async fn gather(&self, _: &Ask<'_>) {}

    /// The verdicts. They only depend on events, so that a recorded run gives the same ones.
    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement>;

    /// What the failed verdicts consist of. An expectation that puts unrelated things into one verdict separates them here, so that a
    /// known bug in one does not excuse the others.
    fn failures(&self, part: FailedPart, _: &Seen<'_>, judgements: &[Judgement]) -> Vec<Failure> {
        Failure::of_verdicts(part, judgements)
    }
}

/// Creates [`Expectations`](super::Expectations) from the table: the key in a workflow, the file, and the type in it.
macro_rules! expectations {
    ($($key:literal $file:ident::$type:ident,)*) => {
        /// What a task expects of the cluster after its step.
        #[derive(Clone, Debug, Default, PartialEq, serde::Deserialize, schemars::JsonSchema)]
        #[serde(deny_unknown_fields)]
        #[allow(missing_docs, reason = "each type has its own")]
        pub struct Expectations {
            $(#[serde(rename = $key)] pub $file: Option<$file::$type>,)*
        }

        impl Expectations {
            /// The keys of all expectations.
            pub const KEYS: &[&str] = &[$($key),*];

            /// The task's expectations, by key.
            pub(crate) fn each(&self) -> impl Iterator<Item = (&'static str, &dyn registry::Expectation)> {
                let all = [$(self.$file.as_ref().map(|one| ($key, one as &dyn registry::Expectation))),*];
                all.into_iter().flatten()
            }

            /// Are there no expectations?
            pub fn is_empty(&self) -> bool {
                self.each().next().is_none()
            }

            /// One line for each expectation.
            pub fn describe(&self) -> Vec<String> {
                self.each().map(|(key, one)| format!("{key}: {}", one.describe())).collect()
            }

            /// The verdicts of all expectations that apply to the running versions.
            pub fn assess(&self, seen: &Seen<'_>) -> Assessment {
                let mut assessment = Assessment {
                    failed_as_expected: self.joins.as_ref().map(|joins| joins.failed_as_expected(seen)).unwrap_or_default(),
                    residues: seen.residues(),
                    kubeadm_nodes: seen.kubeadm_nodes(),
                    ..Assessment::default()
                };
                for (key, one) in self.each().filter(|(_, one)| seen.unmet(one.when()).is_none()) {
                    let seen = seen.by(key);
                    let judgements = one.judge(&seen);
                    assessment.failures.extend(one.failures(FailedPart::Expectation(key), &seen, &judgements));
                    assessment.judgements.extend(judgements);
                }
                assessment
            }
        }
    };
}
pub(super) use expectations;

#[cfg(test)]
pub(super) mod test {
    use super::*;
    use crate::cluster::Topology;
    use crate::expect::Window;
    use crate::state::ClusterState;
    use crate::sys::clock::Stamp;
    use crate::workflow::ClusterSpec;

    /// The verdicts for a cluster named `joinder` over this time.
    pub(in crate::expect) fn judge(
        wanted: &dyn Expectation,
        state: &ClusterState,
        time: (Stamp, Stamp),
    ) -> Vec<Judgement> {
        judge_with(wanted, state, time, &[])
    }

    /// The same with gathered evidence.
    pub(in crate::expect) fn judge_with(
        wanted: &dyn Expectation,
        state: &ClusterState,
        (from, to): (Stamp, Stamp),
        evidence: &[Evidence],
    ) -> Vec<Judgement> {
        let topology = Topology::of(&ClusterSpec::default(), None).expect("a cluster");
        let window = Window { from, to };
        let seen = Seen {
            state,
            topology: &topology,
            versions: (None, None),
            window,
            ended: to,
            evidence,
        };
        wanted.judge(&seen)
    }
}
