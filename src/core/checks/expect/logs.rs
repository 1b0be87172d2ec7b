//! `logs`: texts that logs must or must not contain.

mod followed;
mod search;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use schemars::JsonSchema;
use serde::Deserialize;

use self::search::{Search, SearchError, SearchResult};
use super::{
    CheckContext, Component, Conclusion, Expectation, FailedPart, Failure, GatherContext,
    JudgeContext,
};
use joinder_cluster::watched::LogQuery;
use joinder_model::event::{CheckId, Evidence, ExpectationKey, Judgement, Verdict};
use joinder_model::state::NodeState;
use joinder_model::workflow::When;
use joinder_system::clock::Stamp;

/// A running component is measured once a second.
const MAX_MEASUREMENT_AGE: Duration = Duration::from_secs(2);

/// Strings that logs must or must not contain.
///
/// ```yaml
/// - name: join
///   join: {}
///   expect:
///     logs:
///       etcd: {some: [published local member], none: [panic]}
///       kubelet: {none: [PLEG is not healthy]}
///       kubeadm: {none: [rpc not supported for learner]}
/// ```
///
/// Only lines since the start of the task count, from all nodes. Inconclusive if a log cannot be read, is empty or has lost lines, and
/// the other logs do not decide it. `none` is not applicable to kubeadm if joinder ran none in the task, and to the kubelet if none has ever run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Logs {
    /// The logs of etcd.
    pub etcd: Option<LogPatterns>,
    /// The logs of the API servers.
    pub kube_apiserver: Option<LogPatterns>,
    /// The journals of the kubelets.
    pub kubelet: Option<LogPatterns>,
    /// The output of kubeadm.
    pub kubeadm: Option<LogPatterns>,
    /// Check it only with these versions. Default: any.
    pub when: Option<When>,
}

impl Logs {
    /// Returns the components for which the workflow gives texts, each with its texts.
    fn patterns_by_component(&self) -> impl Iterator<Item = (Component, &LogPatterns)> {
        let components = [
            (Component::Etcd, &self.etcd),
            (Component::KubeApiserver, &self.kube_apiserver),
            (Component::Kubelet, &self.kubelet),
            (Component::Kubeadm, &self.kubeadm),
        ];
        components
            .into_iter()
            .filter_map(|(component, patterns)| Some((component, patterns.as_ref()?)))
    }
}

/// One query for each component whose logs are in the nodes.
pub(crate) fn list_log_queries<'a>(expectations: impl Iterator<Item = &'a Logs>) -> Vec<LogQuery> {
    let mut texts_by_component: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for (component, patterns) in expectations.flat_map(Logs::patterns_by_component) {
        if component != Component::Kubeadm {
            let texts = texts_by_component.entry(component.as_str()).or_default();
            texts.extend(patterns.texts().cloned());
        }
    }

    let queries = texts_by_component
        .into_iter()
        .map(|(component, texts)| LogQuery {
            component,
            texts: texts.into_iter().collect(),
        });
    queries.collect()
}

/// Conditions for a component's logs on all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Texts")]
pub struct LogPatterns {
    /// Each of these texts must be in a line on at least one node.
    #[serde(default, rename = "some")]
    pub required: Vec<String>,
    /// None of these texts may be in a line on any node.
    #[serde(default, rename = "none")]
    pub forbidden: Vec<String>,
}

#[async_trait(?Send)]
impl Expectation for Logs {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    /// Reports mistakes in a workflow's `logs` before the run.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        if self.patterns_by_component().next().is_none() {
            context.report_with_help(
                "`logs` expects nothing",
                "add etcd, kube-apiserver, kubelet or kubeadm",
            );
        }

        for (component, patterns) in self.patterns_by_component() {
            context.require_component(component);
            let mut context = context.at_key(component.as_str());
            patterns.check(&mut context);
            if component == Component::Kubeadm {
                context.require_enforcement("wrap kubeadm in");
            }
        }
    }

    fn describe(&self) -> String {
        let descriptions: Vec<String> = self
            .patterns_by_component()
            .map(|(component, patterns)| format!("{component}: {}", patterns.describe()))
            .collect();
        descriptions.join("; ")
    }

    /// Searches each component's logs for each of its texts, and publishes the results as evidence.
    async fn gather(&self, context: &GatherContext<'_>) {
        if context.is_cluster_watched() {
            context
                .wait_until(followed::DELAY_OF_LINES, |_| false)
                .await;
        }

        for (component, patterns) in self.patterns_by_component() {
            for text in patterns.texts() {
                let matches = search_logs(context, component, text).await;
                context.publish(matches.into_evidence(component, text));
            }
        }
    }

    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        self.patterns_by_component()
            .map(|(component, patterns)| patterns.judge(component, context.evidence))
            .collect()
    }

    /// Returns one failure for each text that was wrongly present or absent. The workflow's known bugs are matched
    /// against each failure separately, so a bug about one text does not excuse another.
    fn failures(
        &self,
        failed_expectation: FailedPart,
        context: &JudgeContext<'_>,
        _: &[Judgement],
    ) -> Vec<Failure> {
        let mut failures = Vec::new();
        for (component, patterns) in self.patterns_by_component() {
            for conclusion in patterns.judge_each_text(component, context.evidence) {
                if conclusion.verdict == Verdict::Fail {
                    failures.push(Failure {
                        part: failed_expectation,
                        node: None,
                        text: format!("logs {component}: {}", conclusion.actual),
                    });
                }
            }
        }
        failures
    }
}

impl LogPatterns {
    /// All texts, in the order in which they are searched for.
    fn texts(&self) -> impl Iterator<Item = &String> {
        self.required.iter().chain(&self.forbidden)
    }

    /// Reports a mistake if a component of `logs` has no texts, or an empty one.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        if self.required.is_empty() && self.forbidden.is_empty() {
            context.report_with_help("no text given", "add `some: [TEXT]` or `none: [TEXT]`");
        }

        for (key, texts) in [("some", &self.required), ("none", &self.forbidden)] {
            if texts.iter().any(String::is_empty) {
                context
                    .at_key(key)
                    .report("this text is empty, so every line contains it");
            }
        }
    }

    fn describe(&self) -> String {
        let required = self
            .required
            .iter()
            .map(|text| format!("{text:?} somewhere"));
        let forbidden = self
            .forbidden
            .iter()
            .map(|text| format!("{text:?} nowhere"));
        required.chain(forbidden).collect::<Vec<_>>().join(", ")
    }

    fn judge(&self, component: Component, evidence: &[Evidence]) -> Judgement {
        let conclusion =
            Conclusion::merge_with_worst_verdict(&self.judge_each_text(component, evidence), ", ");
        conclusion.into_judgement(
            CheckId::expectation_of(ExpectationKey::Logs, component),
            self.describe(),
        )
    }

    /// Returns one conclusion for each required text and then for each forbidden one, from the recorded searches in
    /// this component's logs.
    fn judge_each_text(&self, component: Component, evidence: &[Evidence]) -> Vec<Conclusion> {
        let mut conclusions = Vec::new();
        for (index, text) in self.texts().enumerate() {
            let matches = self.find_search(index, text, component, evidence);

            // `texts` yields the required texts first.
            let is_required = index < self.required.len();
            let verdict = if is_required {
                matches.judge_required()
            } else {
                matches.judge_forbidden()
            };
            let sentence = match &matches.matching_nodes[..] {
                [] => format!("no log of {component} contains {text:?}"),
                nodes => format!("{component} on {} has logged {text:?}", nodes.join(", ")),
            };
            let actual = matches.describe(component, text);
            conclusions.push(
                Conclusion::new(verdict, actual)
                    .with_sentence(sentence)
                    .on_nodes(&matches.matching_nodes),
            );
        }
        conclusions
    }

    /// Finds among a task's evidence the result of searching a component's logs for `text`, which is at `index` in
    /// [`Self::texts`].
    fn find_search(
        &self,
        index: usize,
        text: &str,
        component: Component,
        evidence: &[Evidence],
    ) -> LogMatches {
        let searches = LogMatches::recorded_searches(evidence, component, text);
        let Some(newest) = searches.first() else {
            return LogMatches::not_searched("nobody searched");
        };

        // Each copy of a text has its own search, in the order of the list. `searches` has the newest first, so
        // those for later copies are skipped.
        let own_search = searches.get(self.count_later_copies(index, text));
        own_search.unwrap_or(newest).clone()
    }

    /// Counts how often `text` comes again after `index` in [`Self::texts`].
    ///
    /// Such copies can have different results: the record of a run masks secrets, so two texts that differ only in a
    /// secret look the same there.
    fn count_later_copies(&self, index: usize, text: &str) -> usize {
        let later_texts = self.texts().skip(index + 1);
        later_texts.filter(|later| *later == text).count()
    }
}

/// The result of searching the log of one node.
struct NodeResult {
    node: String,
    result: Result<SearchResult, SearchError>,
}

/// Where a text is in the logs of one component.
#[derive(Clone, Debug, Default)]
struct LogMatches {
    /// The nodes whose log contains it.
    matching_nodes: Vec<String>,
    /// The logs that could not be read, each with the reason.
    unreadable: Vec<String>,
    /// There was no log to search.
    component_never_ran: bool,
}

impl LogMatches {
    fn not_searched(reason: &str) -> Self {
        Self {
            unreadable: vec![reason.to_owned()],
            ..Self::default()
        }
    }

    /// Combines the results of searching a component's log for a text in each node.
    fn from_node_results(results: Vec<NodeResult>) -> Self {
        let component_never_ran = results
            .iter()
            .all(|searched| matches!(searched.result, Ok(SearchResult::NeverRan)));

        let mut matching_nodes = Vec::new();
        let mut unreadable = Vec::new();
        for NodeResult { node, result } in results {
            match result {
                Ok(SearchResult::Found) => matching_nodes.push(node),
                Ok(SearchResult::NotFound | SearchResult::NeverRan) => {}
                Err(error) => unreadable.push(format!("{node}: {error}")),
            }
        }

        Self {
            matching_nodes,
            unreadable,
            component_never_ran,
        }
    }

    /// Converts the result of searching for `text` in a component's logs to the evidence that is
    /// recorded.
    fn into_evidence(self, component: Component, text: &str) -> Evidence {
        Evidence::Log {
            component: component.to_string(),
            text: text.to_owned(),
            nodes: self.matching_nodes,
            unreadable: self.unreadable,
            never_ran: self.component_never_ran,
        }
    }

    /// Returns the results of all searches for this text in this component's logs that are among a
    /// task's evidence, the newest first.
    fn recorded_searches(
        evidence: &[Evidence],
        searched_component: Component,
        searched_text: &str,
    ) -> Vec<Self> {
        let mut newest_first = Vec::new();
        for item in evidence.iter().rev() {
            if let Evidence::Log {
                component,
                text,
                nodes,
                unreadable,
                never_ran,
            } = item
                && component == searched_component.as_str()
                && text == searched_text
            {
                newest_first.push(Self {
                    matching_nodes: nodes.clone(),
                    unreadable: unreadable.clone(),
                    component_never_ran: *never_ran,
                });
            }
        }
        newest_first
    }

    /// The verdict on a text that must be in some log. Its absence is only a failure if all logs
    /// could be read.
    fn judge_required(&self) -> Verdict {
        if !self.matching_nodes.is_empty() {
            Verdict::Pass
        } else if self.unreadable.is_empty() {
            Verdict::Fail
        } else {
            Verdict::Inconclusive
        }
    }

    /// The verdict on a text that must be in no log. Its absence is only a pass if all logs could
    /// be read.
    fn judge_forbidden(&self) -> Verdict {
        if self.component_never_ran {
            Verdict::NotApplicable
        } else if !self.matching_nodes.is_empty() {
            Verdict::Fail
        } else if self.unreadable.is_empty() {
            Verdict::Pass
        } else {
            Verdict::Inconclusive
        }
    }

    /// Says on which nodes the text was found, and which logs could not be read.
    fn describe(&self, component: Component, text: &str) -> String {
        let place = if self.matching_nodes.is_empty() {
            "no node".to_owned()
        } else {
            self.matching_nodes.join(" ")
        };
        let remark = if !self.unreadable.is_empty() {
            format!(", not read: {}", self.unreadable.join("; "))
        } else if self.component_never_ran {
            format!(", because no {component} has run")
        } else {
            String::new()
        };
        format!("{text:?} on {place}{remark}")
    }
}

/// Searches a component's logs for a text. kubeadm's output is already in the events; the other logs are searched in
/// the nodes.
async fn search_logs(context: &GatherContext<'_>, component: Component, text: &str) -> LogMatches {
    if component == Component::Kubeadm {
        context.read_current(|current| search_kubeadm(current, text))
    } else if context.is_cluster_watched() {
        let results = context.read_current(|current| followed::search(current, component, text));
        LogMatches::from_node_results(results)
    } else {
        search_nodes(context, component, text).await
    }
}

/// Searches what kubeadm has printed on each node since the start of the task.
fn search_kubeadm(context: &JudgeContext<'_>, text: &str) -> LogMatches {
    let mut results = Vec::new();
    for (name, node) in &context.state.nodes {
        let result = search_kubeadm_on(node, context.window.start, text);
        results.push(NodeResult {
            node: name.clone(),
            result,
        });
    }
    LogMatches::from_node_results(results)
}

/// Searches the recorded lines that kubeadm has printed on this node since a time. If the text is
/// not found and lines are missing, the result is an error, because it may have been in those.
fn search_kubeadm_on(
    node: &NodeState,
    since: Stamp,
    text: &str,
) -> Result<SearchResult, SearchError> {
    if !has_run_kubeadm_since(node, since) {
        return Ok(SearchResult::NeverRan);
    }

    let lines = kubeadm_lines_since(node, since);
    let were_lines_dropped = node
        .lines_dropped_until
        .is_some_and(|last_dropped| last_dropped >= since);

    if lines.iter().any(|line| line.contains(text)) {
        Ok(SearchResult::Found)
    } else if were_lines_dropped {
        Err(SearchError::LinesDropped { kept: lines.len() })
    } else if lines.is_empty() {
        Err(SearchError::NoOutput)
    } else {
        Ok(SearchResult::NotFound)
    }
}

fn kubeadm_lines_since(node: &NodeState, since: Stamp) -> Vec<&str> {
    let mut lines = Vec::new();
    for line in &node.kubeadm_lines {
        if line.printed_at >= since {
            lines.push(line.text.as_str());
        }
    }
    lines
}

fn has_run_kubeadm_since(node: &NodeState, since: Stamp) -> bool {
    node.kubeadm_runs
        .iter()
        .any(|run| run.ended.is_none_or(|ended| ended >= since))
}

/// Returns the nodes on which the component was running when the task's step began, as a recent measurement shows.
fn nodes_running_at_start(context: &JudgeContext<'_>, component: Component) -> BTreeSet<String> {
    let measurements = &context.state.measurements;
    measurements.nodes_running_before(
        component.as_str(),
        context.window.start,
        MAX_MEASUREMENT_AGE,
    )
}

/// Searches a component's logs since the start of the step, in all nodes that have the component,
/// concurrently.
async fn search_nodes(context: &GatherContext<'_>, component: Component, text: &str) -> LogMatches {
    let Some(cluster) = &context.case.cluster else {
        return LogMatches::not_searched("there is no cluster");
    };

    // The search needs this to notice lost lines: the log of a component that was already running must begin before
    // the step.
    let running_at_start =
        context.read_current(|current| nodes_running_at_start(current, component));

    // Every node has a kubelet, but only those with an etcd member have the other components.
    let nodes = cluster
        .nodes
        .iter()
        .filter(|node| component == Component::Kubelet || node.role.has_member());

    let searches = nodes.map(async |node| {
        let search = Search {
            component,
            text,
            from: context.step_began.wall,
            was_running_at_start: running_at_start.contains(&node.name),
        };
        NodeResult {
            node: node.name.clone(),
            result: search.run_in(node).await,
        }
    });
    LogMatches::from_node_results(join_all(searches).await)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expect::fixture::{apply_event, assert_judgement, strings, with_context};
    use joinder_model::event::Event;
    use joinder_model::state::ClusterState;
    use joinder_system::time_range::TimeRange;

    fn search_of_etcd(text: &str, nodes: &[&str], unreadable: &[&str]) -> Evidence {
        let matches = LogMatches {
            matching_nodes: strings(nodes),
            unreadable: strings(unreadable),
            component_never_ran: false,
        };
        matches.into_evidence(Component::Etcd, text)
    }

    fn patterns(some: &[&str], none: &[&str]) -> LogPatterns {
        LogPatterns {
            required: strings(some),
            forbidden: strings(none),
        }
    }

    #[test]
    fn some_and_none_are_opposites_and_an_unread_log_decides_neither() {
        for (found_on, unreadable, verdict_if_required, verdict_if_forbidden) in [
            (&["cp-2"][..], &[][..], Verdict::Pass, Verdict::Fail),
            (&[], &[], Verdict::Fail, Verdict::Pass),
            (
                &[],
                &["cp-1: gone"],
                Verdict::Inconclusive,
                Verdict::Inconclusive,
            ),
            (&["cp-2"], &["cp-1: gone"], Verdict::Pass, Verdict::Fail),
        ] {
            let evidence = [search_of_etcd("panic", found_on, unreadable)];

            let required = patterns(&["panic"], &[]).judge(Component::Etcd, &evidence);
            let forbidden = patterns(&[], &["panic"]).judge(Component::Etcd, &evidence);

            assert_eq!(required.verdict, verdict_if_required, "{evidence:?}");
            assert_eq!(forbidden.verdict, verdict_if_forbidden, "{evidence:?}");
        }
    }

    #[test]
    fn names_the_nodes_and_a_text_without_a_search_is_inconclusive() {
        let evidence = [search_of_etcd("a", &["cp-1"], &[])];
        let judgement = patterns(&["a"], &["b"]).judge(Component::Etcd, &evidence);

        assert_judgement(
            &judgement,
            Verdict::Inconclusive,
            r#""a" on cp-1, "b" on no node, not read: nobody searched"#,
        );
        assert_eq!(judgement.expected, r#""a" somewhere, "b" nowhere"#);
    }

    /// The verdict on `none: [panic]` if kubeadm has printed this many other lines, or has not run.
    fn judge_kubeadm_output(line_count: Option<usize>) -> Verdict {
        let mut state = ClusterState::default();
        let now = Stamp::now();

        if let Some(line_count) = line_count {
            apply_event(
                &mut state,
                1,
                now,
                Event::KubeadmStarted {
                    node: "cp-2".into(),
                    argv: Vec::new(),
                    pid: None,
                },
            );
            for _ in 0..line_count {
                apply_event(
                    &mut state,
                    1,
                    now,
                    Event::KubeadmLine {
                        node: "cp-2".into(),
                        observed_at: now,
                        line: "all well".into(),
                        pid: None,
                    },
                );
            }
        }

        with_context(&state, TimeRange::new(now, now), &[], |context| {
            search_kubeadm(context, "panic").judge_forbidden()
        })
    }

    #[test]
    fn output_of_kubeadm_that_is_missing_or_incomplete_proves_nothing() {
        assert_eq!(judge_kubeadm_output(None), Verdict::NotApplicable);
        assert_eq!(judge_kubeadm_output(Some(0)), Verdict::Inconclusive);
        assert_eq!(judge_kubeadm_output(Some(4_000)), Verdict::Pass);
        assert_eq!(judge_kubeadm_output(Some(4_001)), Verdict::Inconclusive);
    }
}
