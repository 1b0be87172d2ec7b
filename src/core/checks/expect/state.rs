//! `state`: facts about etcd's members, the Node objects, and the files on the nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CheckContext, Conclusion, Expectation, GatherContext, JudgeContext, SETTLE_TIMEOUT};
use joinder_cluster::Topology;
use joinder_model::event::cluster_facts::{
    API_SERVER, ETCD, FactLists, file_fact_of, forms_of, is_possible,
};
use joinder_model::event::{ClusterFacts, Evidence, ExpectationKey, Judgement, Verdict};
use joinder_model::workflow::DurationSpec;

/// A verdict names at most this many facts.
const MAX_LISTED_FACTS: usize = 6;

/// Checks facts about what kubeadm manages: etcd's members, the Node objects, and the files on each node.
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
/// | a node, such as `cp2` | `runs`; `has FILE` or `has an empty FILE`, for `/etc/kubernetes` and the kubelet's settings; `has FILE with FIELD = VALUE`; `has a manifest for IMAGE`; `has etcd's data` |
///
/// A fact about a file's content looks like `has /var/lib/kubelet/config.yaml with maxPods = 77`. `$CLUSTER` stands for the cluster's name, and
/// `$SUBNET.2` for a node's address. The field of `kubeadm-flags.env` is `flags`. Key material, times, secrets and etcd's initial cluster are
/// not among the facts.
///
/// Inconclusive if a source does not respond.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ExpectedState {
    /// Facts that must be true, by their source.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub has: FactLists,
    /// Facts that must not be true.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub lacks: FactLists,
    /// Facts that may be true. For a source that is named here, a fact that is neither here nor in `has` fails the check. The contents of files
    /// are exempt.
    #[serde(rename = "mayHave", skip_serializing_if = "BTreeMap::is_empty")]
    pub may_have: FactLists,
    /// How long after the step this may take. Default: `10s`. After a failed step, joinder only waits this long for etcd's quorum, and only if it is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub within: Option<DurationSpec>,
}

/// A fact that is not as expected.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub struct Difference {
    pub source: String,
    pub fact: String,
    /// If false, it is true and should not be.
    pub is_missing: bool,
}

impl Difference {
    fn missing(source: &str, fact: &str) -> Self {
        Self {
            source: source.to_owned(),
            fact: fact.to_owned(),
            is_missing: true,
        }
    }

    fn unexpected(source: &str, fact: &str) -> Self {
        Self {
            source: source.to_owned(),
            fact: fact.to_owned(),
            is_missing: false,
        }
    }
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

/// Describes the first few differences in one line, and says how many more there are.
pub fn describe_differences(differences: &[Difference]) -> String {
    let listed = differences.iter().take(MAX_LISTED_FACTS);
    let mut texts: Vec<String> = listed.map(ToString::to_string).collect();
    if differences.len() > texts.len() {
        texts.push(format!("and {} more", differences.len() - texts.len()));
    }
    texts.join("; ")
}

impl ExpectedState {
    /// Returns the facts that are not as expected, with those of etcd first. A source of facts (etcd, the API server
    /// or a node) that has not answered has no differences.
    pub fn differences(&self, facts: &ClusterFacts) -> Vec<Difference> {
        let mut differences = Vec::new();
        for source in self.sources() {
            if let Some(actual) = facts.reported_by(source) {
                differences.extend(self.differences_of_source(source, actual));
            }
        }

        let (of_etcd, of_others): (Vec<_>, Vec<_>) = differences
            .into_iter()
            .partition(|difference| difference.source == ETCD);
        [of_etcd, of_others].concat()
    }

    /// Compares the `actual` facts of one source, such as `has a quorum` of `etcd`, with the expected ones. Returns
    /// the missing facts first, and then the unexpected ones.
    fn differences_of_source(&self, source: &str, actual: &BTreeSet<String>) -> Vec<Difference> {
        let mut differences = Vec::new();
        for required_fact in facts_of(&self.has, source) {
            // A missing file is reported once, and not for each of its fields.
            let is_file_reported = file_fact_of(required_fact).is_some_and(|file| {
                contains_fact(&self.has, source, file) && !actual.contains(file)
            });
            if !actual.contains(required_fact) && !is_file_reported {
                differences.push(Difference::missing(source, required_fact));
            }
        }
        for fact in actual {
            if self.forbids(source, fact) {
                differences.push(Difference::unexpected(source, fact));
            }
        }
        differences
    }

    /// Whether a source, such as `etcd`, must not have this fact, such as `cp2 is a voter`.
    fn forbids(&self, source: &str, fact: &str) -> bool {
        if contains_fact(&self.lacks, source, fact) {
            return true;
        }

        // A source that is named in `may_have` may only have the facts that are listed there or in `has`.
        let allows_only_listed_facts = self.may_have.contains_key(source);
        let is_listed =
            contains_fact(&self.has, source, fact) || contains_fact(&self.may_have, source, fact);
        allows_only_listed_facts && !is_listed && file_fact_of(fact).is_none()
    }

    fn sources(&self) -> BTreeSet<&str> {
        let lists = [&self.has, &self.lacks, &self.may_have];
        lists
            .into_iter()
            .flat_map(BTreeMap::keys)
            .map(String::as_str)
            .collect()
    }

    /// Reports mistakes in the facts that the workflow lists for one source, such as `etcd` or `cp2`.
    fn check_facts(&self, source: &str, context: &mut CheckContext<'_, '_>) {
        self.check_required_facts(source, &mut context.at_key("has"));
        check_facts_are_possible(&self.lacks, source, &mut context.at_key("lacks"));
        check_facts_are_possible(&self.may_have, source, &mut context.at_key("mayHave"));
    }

    /// Reports each fact in `has` that the source can never have, or that is also forbidden.
    fn check_required_facts(&self, source: &str, context: &mut CheckContext<'_, '_>) {
        for fact in facts_of(&self.has, source) {
            if !is_possible(source, fact) {
                report_impossible_fact(source, fact, context);
            } else if self.forbids(source, fact) {
                context.report(format!("{fact:?} of {source} is also in `lacks`"));
            }
        }
    }

    fn expects_nothing(&self) -> bool {
        let mut lists = self.has.values().chain(self.lacks.values());
        lists.all(BTreeSet::is_empty) && self.may_have.is_empty()
    }

    fn timeout(&self) -> Duration {
        self.within.map_or(SETTLE_TIMEOUT, DurationSpec::duration)
    }

    /// Fails if a fact is not as expected. Otherwise passes, provided that each source has answered.
    fn conclude(&self, facts: &ClusterFacts) -> Conclusion {
        let differences = self.differences(facts);
        if !differences.is_empty() {
            return Conclusion::fail(describe_differences(&differences));
        }

        let ClusterFacts(answers_by_source) = facts;
        for source in self.sources() {
            match answers_by_source.get(source) {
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
    /// Reports mistakes before the run in a workflow's `state`, which lists facts by their source: `has a quorum` is
    /// a fact of the source `etcd`.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        if context.refuse_watched_cluster("joinder would have to inspect its nodes after the command, which may have deleted them") {
            return;
        }
        if context.topology.is_etcd_only() {
            return context.report_with_help("this cluster has only etcd", "use `members`");
        }
        if self.expects_nothing() {
            return context.report_with_help(
                "`state` expects nothing",
                "write it as in `{has: {etcd: [has a quorum]}}`",
            );
        }

        let known = known_sources(context.topology);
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

    /// Lists the expected facts, or only counts them if they are many: `etcd: "has a quorum", cp2: not "runs"`.
    fn describe(&self) -> String {
        let mut facts = describe_facts(&self.has, "");
        facts.extend(describe_facts(&self.lacks, "not "));

        let listed = if facts.len() <= MAX_LISTED_FACTS {
            facts.join(", ")
        } else {
            format!("{} facts", facts.len())
        };
        if self.may_have.is_empty() {
            listed
        } else {
            // `mayHave` forbids all facts of its sources that the workflow does not list.
            format!("{listed}, and no others")
        }
    }

    /// Collects the cluster's facts until they are as expected or the time is up, and publishes the last ones.
    async fn gather(&self, context: &GatherContext<'_>) {
        // Without a cluster, nothing is published, and `judge` is then inconclusive.
        let Ok(cluster) = context.case.cluster() else {
            return;
        };
        let collect = async || cluster.collect_facts(&context.case.kubeadm_overrides).await;

        // A member that is only restarting must not look like a lost quorum.
        if let Some(within) = self.within {
            context
                .wait_after_failed_step(within.duration(), async || !collect().await.lacks_quorum())
                .await;
        }
        let facts = context
            .sample_until(self.timeout(), collect, |facts| {
                self.conclude(facts).verdict == Verdict::Pass
            })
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
            // joinder has not collected the facts in this task.
            None => Conclusion::inconclusive("nobody asked"),
        };
        vec![conclusion.into_judgement(ExpectationKey::State, self.describe())]
    }
}

fn facts_of<'a>(lists: &'a FactLists, source: &str) -> impl Iterator<Item = &'a String> {
    lists.get(source).into_iter().flatten()
}

fn contains_fact(lists: &FactLists, source: &str, fact: &str) -> bool {
    lists.get(source).is_some_and(|facts| facts.contains(fact))
}

/// Describes each fact with its source. With the prefix `not `, a fact becomes `cp2: not "runs"`.
fn describe_facts(lists: &FactLists, prefix: &str) -> Vec<String> {
    let mut descriptions = Vec::new();
    for (source, facts) in lists {
        for fact in facts {
            descriptions.push(format!("{source}: {prefix}\"{fact}\""));
        }
    }
    descriptions
}

/// Returns the names of all sources of facts in this cluster: `cp1`, `cp2`, `etcd`, `api`.
fn known_sources(topology: &Topology) -> Vec<String> {
    let nodes = topology.nodes.iter();
    let mut sources: Vec<String> = nodes.map(|node| node.numbered().to_string()).collect();
    sources.extend([ETCD.to_owned(), API_SERVER.to_owned()]);
    sources
}

/// Reports each listed fact that the source can never have. A misspelt fact is never true, so it would always pass
/// in `lacks`.
fn check_facts_are_possible(lists: &FactLists, source: &str, context: &mut CheckContext<'_, '_>) {
    for fact in facts_of(lists, source) {
        if !is_possible(source, fact) {
            report_impossible_fact(source, fact, context);
        }
    }
}

fn report_impossible_fact(source: &str, fact: &str, context: &mut CheckContext<'_, '_>) {
    context.report_with_help(
        format!("{source} never reports {fact:?}"),
        format!("its facts are: {}", forms_of(source).join("; ")),
    );
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn facts_are_compared_only_with_sources_that_have_answered() {
        let facts = json!({"etcd": {"Ok": ["a", "b"]}, "api": {"Err": "no answer"}});
        let facts: ClusterFacts = serde_json::from_value(facts).unwrap();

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
            let expected: ExpectedState = serde_json::from_value(expected).unwrap();
            let conclusion = expected.conclude(&facts);
            assert_eq!(
                (conclusion.verdict, conclusion.actual),
                (verdict, text.to_owned())
            );
        }
    }

    #[test]
    fn only_listed_contents_are_compared_and_a_missing_file_counts_once() {
        let file = "has /var/lib/kubelet/config.yaml";
        let [listed, other] =
            ["maxPods = 77", "maxPods = 110"].map(|content| format!("{file} with {content}"));
        let expected = ExpectedState {
            has: [("cp2".into(), [file.into(), listed.clone()].into())].into(),
            may_have: [("cp2".into(), BTreeSet::new())].into(),
            ..ExpectedState::default()
        };
        let differences = |actual| expected.differences_of_source("cp2", &actual);

        assert!(is_possible("cp2", &listed) && !is_possible(ETCD, &listed));
        assert_eq!(
            differences([file.into(), other].into()),
            [Difference::missing("cp2", &listed)]
        );
        assert_eq!(differences([].into()), [Difference::missing("cp2", file)]);
    }
}
