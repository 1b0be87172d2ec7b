//! `nodes`: Node objects that are Ready.

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Ask, Check, Expectation, READY, Seen};
use crate::event::{Evidence, Judgement, Readiness, Verdict, Work};
use crate::sys::clock::{Stamp, human};
use crate::workflow::{Compare, Span, When};

/// How many Node objects are Ready.
///
/// ```yaml
/// - name: join
///   join: {}
///   expect:
///     nodes: {ready: 5, within: 3m}
/// ```
///
/// joinder asks the API servers every 200 ms until the number is as expected or `within` is over. Inconclusive if no API server answers.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodesReady {
    /// The number of nodes.
    pub ready: Compare<usize>,
    /// How long after the step this may take. Default: `2m`.
    pub within: Option<Span>,
    /// Judge it only with these versions. Default: any.
    pub when: Option<When>,
}

impl NodesReady {
    fn limit(&self) -> Duration {
        self.within.map_or(READY, |within| within.0)
    }
}

#[async_trait(?Send)]
impl Expectation for NodesReady {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, at: &mut Check<'_, '_>) {
        if at.nodes.is_etcd_alone() {
            at.wrong("there are no Node objects, because this cluster has only etcd");
        }
        at.bounds("ready", Some(self.ready));
    }

    fn describe(&self) -> String {
        format!("{} Ready within {}", self.ready, human(self.limit()))
    }

    async fn gather(&self, ask: &Ask<'_>) {
        let began = Stamp::now();
        let sample = async || (ask.ready_nodes().await, Stamp::now().since(began));
        let passes = |nodes: &Result<Readiness, String>| {
            nodes
                .as_ref()
                .is_ok_and(|nodes| self.ready.holds(nodes.ready.len()))
        };
        let (nodes, after) = ask
            .until(self.limit(), sample, |(nodes, _)| passes(nodes))
            .await;
        if passes(&nodes) {
            ask.worked(Work::Ready);
        }
        ask.publish(Evidence::Nodes { nodes, after });
    }

    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        let nodes = seen.last(|evidence| {
            if let Evidence::Nodes { nodes, after } = evidence {
                Some((nodes, *after))
            } else {
                None
            }
        });
        let nobody = Err("nobody asked".to_owned());
        let (nodes, after) = nodes.unwrap_or((&nobody, Duration::ZERO));
        let (verdict, saw) = match nodes {
            Err(why) => (Verdict::Inconclusive, format!("no list of nodes: {why}")),
            Ok(list) if self.ready.holds(list.ready.len()) => (
                Verdict::Pass,
                format!("{} Ready after {}", list.ready.len(), human(after)),
            ),
            Ok(list) if list.waiting.is_empty() => (
                Verdict::Fail,
                format!(
                    "{} Ready, and no other node is registered",
                    list.ready.len()
                ),
            ),
            Ok(list) => (
                Verdict::Fail,
                format!(
                    "{} Ready; not Ready: {}",
                    list.ready.len(),
                    list.waiting.join(", ")
                ),
            ),
        };
        vec![Judgement {
            name: "nodes".into(),
            verdict,
            wanted: self.describe(),
            saw,
            evidence: Vec::new(),
        }]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expect::registry::test;
    use crate::state::ClusterState;

    #[test]
    fn counts_exactly_and_does_not_pass_what_was_not_seen() {
        let wanted = NodesReady {
            ready: Compare::just(1),
            within: None,
            when: None,
        };
        let judge_list = |nodes: Result<Readiness, String>| {
            let evidence = [Evidence::Nodes {
                nodes,
                after: Duration::ZERO,
            }];
            test::judge_with(
                &wanted,
                &ClusterState::default(),
                (Stamp::default(), Stamp::default()),
                &evidence,
            )
            .remove(0)
        };
        let judge = |ready: &[&str], waiting: &[&str]| {
            let own = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
            judge_list(Ok(Readiness {
                ready: own(ready),
                waiting: own(waiting),
            }))
        };
        assert_eq!(judge(&["a"], &["b"]).verdict, Verdict::Pass);
        assert_eq!(
            judge(&["a", "b"], &[]).verdict,
            Verdict::Fail,
            "one too many"
        );
        let none = judge(&[], &["a"]);
        assert_eq!(
            (none.verdict, none.saw.as_str()),
            (Verdict::Fail, "0 Ready; not Ready: a")
        );
        assert_eq!(
            judge(&[], &[]).saw,
            "0 Ready, and no other node is registered"
        );
        assert_eq!(
            judge_list(Err("connection refused".to_owned())).verdict,
            Verdict::Inconclusive
        );
    }
}
