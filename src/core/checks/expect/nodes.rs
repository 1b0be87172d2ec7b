//! `nodes`: Node objects that are Ready.

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::gather_context::ReadinessError;
use super::{CheckContext, Conclusion, Expectation, GatherContext, JudgeContext, READY_TIMEOUT};
use joinder_model::event::{
    Collected, Evidence, ExpectationKey, Judgement, NodeReadiness, NotCollected, Operation,
};
use joinder_model::text::style::{count_of, surround_nonempty};
use joinder_model::workflow::{Bounds, DurationSpec, When};
use joinder_system::clock::human_duration;

/// How many Node objects are Ready.
///
/// ```yaml
/// - name: join
///   join: {}
///   expect:
///     nodes: {ready: 5, within: 3m}
/// ```
///
/// Inconclusive if no API server responds.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodesReady {
    /// The number of nodes.
    pub ready: Bounds<usize>,
    /// How long after the step this may take. Default: `2m`.
    pub within: Option<DurationSpec>,
    /// Check it only with these versions. Default: any.
    pub when: Option<When>,
}

impl NodesReady {
    fn timeout(&self) -> Duration {
        self.within.map_or(READY_TIMEOUT, DurationSpec::duration)
    }

    fn is_met_by(&self, nodes: &NodeReadiness) -> bool {
        self.ready.contains(nodes.ready.len())
    }

    fn is_met_by_answer(&self, answer: &Result<NodeReadiness, ReadinessError>) -> bool {
        answer.as_ref().is_ok_and(|nodes| self.is_met_by(nodes))
    }

    /// Compares the number of Ready nodes with the bounds. `waited` is how long joinder had waited
    /// for this answer.
    fn judge_readiness(&self, answer: &Collected<NodeReadiness>, waited: Duration) -> Conclusion {
        let nodes = match answer {
            Ok(nodes) => nodes,
            Err(error) => return Conclusion::inconclusive(format!("no list of nodes: {error}")),
        };

        let count = nodes.ready.len();
        if self.is_met_by(nodes) {
            Conclusion::pass(format!("{count} Ready after {}", human_duration(waited)))
        } else if nodes.not_ready.is_empty() {
            Conclusion::fail(format!("{count} Ready, and no other node is registered"))
                .with_sentence(format!(
                    "the cluster has {}\n{}",
                    count_of(count, "Node"),
                    surround_nonempty("registered and Ready: ", &nodes.ready.join(", "), "")
                ))
        } else {
            let not_ready = nodes.not_ready.join(", ");
            let total = count + nodes.not_ready.len();
            let verb = if nodes.not_ready.len() == 1 {
                "is"
            } else {
                "are"
            };
            Conclusion::fail(format!("{count} Ready; not Ready: {not_ready}"))
                .with_sentence(format!(
                    "{not_ready} {verb} not Ready, which leaves {count} of {total} Nodes"
                ))
                .on_nodes(&nodes.not_ready)
        }
    }
}

#[async_trait(?Send)]
impl Expectation for NodesReady {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, context: &mut CheckContext<'_, '_>) {
        if context.refuse_watched_cluster(
            "joinder would have to ask its API server after the command, which may have deleted it",
        ) {
            return;
        }
        if context.topology.is_etcd_only() {
            context.report("there are no Node objects, because this cluster has only etcd");
        }
        context.check_bounds("ready", Some(self.ready));
        context.warn_of_too_few_nodes("ready", Some(self.ready), |_| true);
    }

    fn describe(&self) -> String {
        format!(
            "{} Ready within {}",
            self.ready,
            human_duration(self.timeout())
        )
    }

    /// Asks the API servers until the expected number of nodes is Ready or the time is up, and publishes the last
    /// answer as evidence.
    async fn gather(&self, context: &GatherContext<'_>) {
        let last_sample = context
            .timed_sample_until(
                self.timeout(),
                async || context.query_readiness().await,
                |answer| self.is_met_by_answer(answer),
            )
            .await;

        if self.is_met_by_answer(&last_sample.value) {
            context.publish_time_since_step(Operation::WaitForReady);
        }
        context.publish(Evidence::Nodes {
            nodes: last_sample.value.map_err(NotCollected::from_error),
            elapsed: last_sample.waited,
        });
    }

    /// Nodes need time to become Ready, so only too many of them are a wrong result.
    fn has_timed_out(&self, context: &JudgeContext<'_>) -> bool {
        let ready_count = context.last_evidence(|evidence| match evidence {
            Evidence::Nodes { nodes, .. } => Some(nodes.as_ref().ok()?.ready.len()),
            _ => None,
        });
        ready_count.is_some_and(|count| self.ready.is_too_low(count))
    }

    /// Judges the last answer about Ready nodes in the task's evidence. Inconclusive if no API
    /// server answered.
    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        let conclusion = context
            .last_evidence(|evidence| match evidence {
                Evidence::Nodes { nodes, elapsed } => Some(self.judge_readiness(nodes, *elapsed)),
                _ => None,
            })
            .unwrap_or_else(|| Conclusion::inconclusive("no list of nodes: nobody asked"));
        vec![conclusion.into_judgement(ExpectationKey::Nodes, self.describe())]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expect::fixture::{assert_judgement, judge_first, strings};
    use joinder_model::event::{Collected, Verdict};
    use joinder_model::state::ClusterState;
    use joinder_system::time_range::TimeRange;

    /// Judges `ready: 1`.
    fn judge_answer(nodes: Collected<NodeReadiness>) -> Judgement {
        let expected = NodesReady {
            ready: Bounds::exactly(1),
            within: None,
            when: None,
        };
        let evidence = [Evidence::Nodes {
            nodes,
            elapsed: Duration::ZERO,
        }];
        judge_first(
            &expected,
            &ClusterState::default(),
            TimeRange::default(),
            &evidence,
        )
    }

    fn judge(ready: &[&str], waiting: &[&str]) -> Judgement {
        judge_answer(Ok(NodeReadiness {
            ready: strings(ready),
            not_ready: strings(waiting),
        }))
    }

    #[test]
    fn counts_exactly_and_is_inconclusive_without_an_answer() {
        assert_eq!(judge(&["a"], &["b"]).verdict, Verdict::Pass);
        assert_eq!(
            judge(&["a", "b"], &[]).verdict,
            Verdict::Fail,
            "one too many"
        );
        assert_judgement(&judge(&[], &["a"]), Verdict::Fail, "0 Ready; not Ready: a");
        assert_eq!(
            judge(&[], &[]).actual,
            "0 Ready, and no other node is registered"
        );
        assert_eq!(
            judge_answer(Err(NotCollected::from_error("connection refused"))).verdict,
            Verdict::Inconclusive
        );
    }
}
