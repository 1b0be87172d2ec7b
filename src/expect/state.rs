//! `state`: facts about etcd's members, the Node objects, and the files on the nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CheckContext, Conclusion, Expectation, GatherContext, JudgeContext, SETTLE_TIMEOUT};
use crate::cluster::node::path;
use crate::event::cluster_facts::{API_SERVER, ETCD, FactLists, forms_of, is_possible};
use crate::event::{ClusterFacts, Evidence, ExpectationKey, Judgement, Verdict};
use crate::workflow::DurationSpec;

/// A verdict names at most this many differences.
const MAX_LISTED_DIFFERENCES: usize = 6;

/// What kubeadm is responsible for, as facts: etcd's members, the Node objects, and the files on each node.
///
/// ```yaml
/// - name: reset
///   reset: {nodes: cp2}
///   expect:
///     state:
///       has: {etcd: [has a quorum, cp1 is a voter]}
///       lacks: {etcd: [cp2 is a voter], cp2: [has /etc/kubernetes/admin.conf]}
/// ```
///
/// | source | facts |
/// |---|---|
/// | `etcd` | `has a quorum`; `cp2 is a voter` or `cp2 is a learner`, perhaps followed by `that has not started` |
/// | `api` | `cp2 has a Node`; `cp2 has the label KEY`, `the taint KEY` or `the annotation KEY` (only kubeadm's) |
/// | a node, such as `cp2` | `runs`; `has FILE` or `has an empty FILE`, for `/etc/kubernetes` and the kubelet's settings; `has a manifest for IMAGE`; `has etcd's data` |
///
/// [`joinder explore`](../guides/explore.md) writes this expectation. Inconclusive if a source does not answer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ExpectedState {
    /// Facts that must be true, by their source.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub has: FactLists,
    /// Facts that must not be true.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub lacks: FactLists,
    /// The sources named here have no facts but these and those in `has`.
    #[serde(rename = "mayHave", skip_serializing_if = "BTreeMap::is_empty")]
    pub may_have: FactLists,
    /// How long after the step this may take. Default: `10s`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub within: Option<DurationSpec>,
}

/// A fact that is not as expected.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub(crate) struct Difference {
    pub(crate) source: String,
    pub(crate) fact: String,
    /// If false, it is true and should not be.
    pub(crate) is_missing: bool,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = if self.is_missing {
            "missing"
        } else {
            "unexpected"
        };
        write!(f, "{what} on {}: \"{}\"", self.source, self.fact)
    }
}

/// The first few in one line.
pub(crate) fn describe_differences(differences: &[Difference]) -> String {
    let listed = differences.iter().take(MAX_LISTED_DIFFERENCES);
    let mut texts: Vec<String> = listed.map(ToString::to_string).collect();
    if differences.len() > texts.len() {
        texts.push(format!("and {} more", differences.len() - texts.len()));
    }
    texts.join("; ")
}

impl ExpectedState {
    /// Those of etcd come first. A source that has not answered has no differences.
    pub(crate) fn differences(&self, facts: &ClusterFacts) -> Vec<Difference> {
        let mut differences = Vec::new();
        for source in self.sources() {
            let Some(actual) = facts.of(source) else {
                continue;
            };

            let required = self.has.get(source).into_iter().flatten();
            let missing = required.filter(|fact| !actual.contains(*fact));
            let unexpected = actual.iter().filter(|fact| self.forbids(source, fact));
            for fact in missing.chain(unexpected) {
                differences.push(Difference {
                    source: source.to_owned(),
                    fact: fact.clone(),
                    is_missing: !actual.contains(fact),
                });
            }
        }

        differences.sort_by_key(|difference| difference.source != ETCD);
        differences
    }

    fn forbids(&self, source: &str, fact: &str) -> bool {
        let is_in = |lists: &FactLists| lists.get(source).is_some_and(|list| list.contains(fact));
        let is_list_complete = self.may_have.contains_key(source);
        is_in(&self.lacks) || (is_list_complete && !is_in(&self.has) && !is_in(&self.may_have))
    }

    fn sources(&self) -> BTreeSet<&str> {
        let lists = [&self.has, &self.lacks, &self.may_have];
        lists
            .into_iter()
            .flat_map(BTreeMap::keys)
            .map(String::as_str)
            .collect()
    }

    /// A misspelt fact is never true, so `lacks` would always pass.
    fn check_facts(&self, source: &str, context: &mut CheckContext<'_, '_>) {
        let lists = [
            ("has", &self.has),
            ("lacks", &self.lacks),
            ("mayHave", &self.may_have),
        ];
        for (key, list) in lists {
            for fact in list.get(source).into_iter().flatten() {
                if !is_possible(source, fact) {
                    context.at_key(key).report_with_help(
                        format!("{source} never reports {fact:?}"),
                        format!("its facts are: {}", forms_of(source).join("; ")),
                    );
                } else if key == "has" && self.forbids(source, fact) {
                    context
                        .at_key(key)
                        .report(format!("{fact:?} of {source} is also in `lacks`"));
                }
            }
        }
    }

    fn timeout(&self) -> Duration {
        self.within.map_or(SETTLE_TIMEOUT, |within| within.0)
    }

    fn conclude(&self, facts: &ClusterFacts) -> Conclusion {
        let differences = self.differences(facts);
        if !differences.is_empty() {
            return Conclusion::fail(describe_differences(&differences));
        }

        for source in self.sources() {
            match facts.0.get(source) {
                Some(Ok(_)) => {}
                Some(Err(reason)) => {
                    return Conclusion::inconclusive(format!("{source}: {reason}"));
                }
                None => return Conclusion::inconclusive(format!("{source} was not asked")),
            }
        }
        Conclusion::pass("no difference")
    }
}

#[async_trait(?Send)]
impl Expectation for ExpectedState {
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        if context.topology.is_etcd_only() {
            return context.report_with_help("this cluster has only etcd", "use `members`");
        }
        let has_no_fact = self
            .has
            .values()
            .chain(self.lacks.values())
            .all(BTreeSet::is_empty);
        if has_no_fact && self.may_have.is_empty() {
            return context.report_with_help(
                "`state` expects nothing",
                "write it as in `{has: {etcd: [has a quorum]}}`",
            );
        }

        let nodes = context.topology.nodes.iter();
        let mut known: Vec<String> = nodes.map(|node| node.numbered().to_string()).collect();
        known.extend([ETCD.to_owned(), API_SERVER.to_owned()]);
        for source in self.sources() {
            if known.iter().any(|name| name == source) {
                self.check_facts(source, context);
            } else {
                context.report_with_help(
                    format!("{source:?} is not a source of facts"),
                    format!("use {}", known.join(", ")),
                );
            }
        }
    }

    fn describe(&self) -> String {
        let mut facts = Vec::new();
        for (prefix, lists) in [("", &self.has), ("not ", &self.lacks)] {
            for (source, list) in lists {
                facts.extend(
                    list.iter()
                        .map(|fact| format!("{source}: {prefix}\"{fact}\"")),
                );
            }
        }

        let listed = if facts.len() <= MAX_LISTED_DIFFERENCES {
            facts.join(", ")
        } else {
            format!("{} facts", facts.len())
        };
        if self.may_have.is_empty() {
            listed
        } else {
            format!("{listed}, and no others")
        }
    }

    async fn gather(&self, context: &GatherContext<'_>) {
        let Ok(cluster) = context.case.cluster() else {
            return;
        };
        let overrides = &context.case.kubeadm_overrides;
        let configured_dir = overrides.cluster_setting("/etcd/local/dataDir");
        let data_dir = configured_dir.and_then(serde_json::Value::as_str);

        let facts = context
            .sample_until(
                self.timeout(),
                async || {
                    cluster
                        .collect_facts(data_dir.unwrap_or(path::ETCD_DATA))
                        .await
                },
                |facts| self.conclude(facts).verdict == Verdict::Pass,
            )
            .await;
        context.publish(Evidence::State { facts });
    }

    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        let facts = context.last_evidence(|evidence| match evidence {
            Evidence::State { facts } => Some(facts),
            _ => None,
        });
        let conclusion = match facts {
            Some(facts) => self.conclude(facts),
            None => Conclusion::inconclusive("nobody asked"),
        };
        vec![conclusion.into_judgement(ExpectationKey::State, self.describe())]
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn facts_are_compared_only_with_sources_that_have_answered() {
        let facts = json!({"etcd": {"Ok": ["a", "b"]}, "api": {"Err": "no answer"}});
        let facts: ClusterFacts = serde_json::from_value(facts).unwrap();
        let conclude = |expected: Value| {
            let expected: ExpectedState = serde_json::from_value(expected).unwrap();
            let conclusion = expected.conclude(&facts);
            (conclusion.verdict, conclusion.actual)
        };

        for (expected, verdict, text) in [
            (
                json!({"has": {"etcd": ["a"]}, "lacks": {"etcd": ["c"]}}),
                Verdict::Pass,
                "no difference",
            ),
            (
                json!({"has": {"etcd": ["a"]}, "mayHave": {"etcd": ["b", "c"]}}),
                Verdict::Pass,
                "no difference",
            ),
            (
                json!({"has": {"etcd": ["c"], "api": ["d"]}}),
                Verdict::Fail,
                "missing on etcd: \"c\"",
            ),
            (
                json!({"lacks": {"etcd": ["a"]}}),
                Verdict::Fail,
                "unexpected on etcd: \"a\"",
            ),
            (
                json!({"has": {"etcd": ["a"]}, "mayHave": {"etcd": []}}),
                Verdict::Fail,
                "unexpected on etcd: \"b\"",
            ),
            (
                json!({"lacks": {"api": ["d"]}}),
                Verdict::Inconclusive,
                "api: no answer",
            ),
            (
                json!({"lacks": {"cp2": ["d"]}}),
                Verdict::Inconclusive,
                "cp2 was not asked",
            ),
        ] {
            assert_eq!(conclude(expected), (verdict, text.to_owned()));
        }
    }
}
