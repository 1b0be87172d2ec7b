//! `logs`: texts that logs must or must not contain.

mod search;

use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use schemars::JsonSchema;
use serde::Deserialize;

use self::search::{Search, SearchResult};
use super::{Ask, Check, Expectation, FailedPart, Failure, Seen};
use crate::event::{Evidence, Judgement, Verdict};
use crate::workflow::When;

/// A running component is measured once a second.
const MEASURED_WITHIN: Duration = Duration::from_secs(2);

/// Texts that logs must or must not contain.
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
    pub etcd: Option<Texts>,
    /// The logs of the API servers.
    pub kube_apiserver: Option<Texts>,
    /// The journals of the kubelets.
    pub kubelet: Option<Texts>,
    /// The output of kubeadm.
    pub kubeadm: Option<Texts>,
    /// Judge it only with these versions. Default: any.
    pub when: Option<When>,
}

impl Logs {
    /// The components with conditions, by name.
    pub fn each(&self) -> impl Iterator<Item = (&'static str, &Texts)> {
        let all = [
            ("etcd", &self.etcd),
            ("kube-apiserver", &self.kube_apiserver),
            ("kubelet", &self.kubelet),
            ("kubeadm", &self.kubeadm),
        ];
        all.into_iter()
            .filter_map(|(name, texts)| Some((name, texts.as_ref()?)))
    }
}

/// Conditions for a component's logs on all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Texts {
    /// Each of these texts must be in a line on at least one node.
    #[serde(default)]
    pub some: Vec<String>,
    /// None of these texts may be in a line on any node.
    #[serde(default)]
    pub none: Vec<String>,
}

#[async_trait(?Send)]
impl Expectation for Logs {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, at: &mut Check<'_, '_>) {
        if self.each().next().is_none() {
            at.wrong_with(
                "`logs` expects nothing",
                "add etcd, kube-apiserver, kubelet or kubeadm",
            );
        }
        for (component, texts) in self.each() {
            if at.nodes.is_etcd_alone() && component != "etcd" {
                at.key(component).wrong(format!(
                    "there is no {component}, because this cluster has only etcd"
                ));
            }
            if texts.some.is_empty() && texts.none.is_empty() {
                at.key(component)
                    .wrong_with("no text given", "add `some: [TEXT]` or `none: [TEXT]`");
            }
            for (key, list) in [("some", &texts.some), ("none", &texts.none)] {
                if list.iter().any(String::is_empty) {
                    at.key(component)
                        .key(key)
                        .wrong("this text is empty, so every line contains it");
                }
            }
        }
    }

    fn describe(&self) -> String {
        self.each()
            .map(|(component, texts)| format!("{component}: {}", words(texts)))
            .collect::<Vec<_>>()
            .join("; ")
    }

    /// Searches the logs of all nodes that have this component.
    async fn gather(&self, ask: &Ask<'_>) {
        for (component, texts) in self.each() {
            for text in texts.some.iter().chain(&texts.none) {
                let Matches {
                    nodes,
                    unread,
                    never_ran,
                } = if component == "kubeadm" {
                    ask.seen(|seen| search_kubeadm(seen, text))
                } else {
                    search_nodes(ask, component, text).await
                };
                ask.publish(Evidence::Log {
                    component: component.to_owned(),
                    text: text.clone(),
                    nodes,
                    unread,
                    never_ran,
                });
            }
        }
    }

    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        self.each()
            .map(|(component, texts)| verdict(component, texts, seen.evidence))
            .collect()
    }

    fn failures(&self, part: FailedPart, seen: &Seen<'_>, _: &[Judgement]) -> Vec<Failure> {
        let mut failures = Vec::new();
        for (component, texts) in self.each() {
            let failed = judge_texts(component, texts, seen.evidence)
                .into_iter()
                .filter(|(verdict, _)| *verdict == Verdict::Fail);
            failures.extend(failed.map(|(_, saw)| Failure {
                part,
                node: None,
                text: format!("logs {component}: {saw}"),
            }));
        }
        failures
    }
}

/// Where a text is in the logs of one component.
#[derive(Debug, Default)]
struct Matches {
    /// The nodes whose log contains it.
    nodes: Vec<String>,
    /// The logs that could not be read, each with the reason.
    unread: Vec<String>,
    /// There was no log to search.
    never_ran: bool,
}

impl Matches {
    /// The last search for a text, after skipping `later` ones.
    fn from_evidence(
        all: &[Evidence],
        wanted_component: &str,
        wanted_text: &str,
        later: usize,
    ) -> Self {
        let mut searches = all.iter().rev().filter_map(|evidence| match evidence {
            Evidence::Log {
                component,
                text,
                nodes,
                unread,
                never_ran,
            } if component == wanted_component && text == wanted_text => Some(Self {
                nodes: nodes.clone(),
                unread: unread.clone(),
                never_ran: *never_ran,
            }),
            _ => None,
        });

        let search = searches.clone().nth(later).or_else(|| searches.next());
        search.unwrap_or_else(|| Self {
            unread: vec!["nobody searched".to_owned()],
            ..Self::default()
        })
    }

    fn judge_some(&self) -> Verdict {
        Verdict::of(
            self.nodes.is_empty() && self.unread.is_empty(),
            !self.nodes.is_empty(),
        )
    }

    fn judge_none(&self) -> Verdict {
        if self.never_ran {
            Verdict::NotApplicable
        } else {
            Verdict::of(!self.nodes.is_empty(), self.unread.is_empty())
        }
    }

    fn describe(&self, component: &str, text: &str) -> String {
        let place = if self.nodes.is_empty() {
            "no node".to_owned()
        } else {
            self.nodes.join(" ")
        };
        let remark = match &self.unread[..] {
            [] if self.never_ran => format!(", because no {component} has run"),
            [] => String::new(),
            unread => format!(", not read: {}", unread.join("; ")),
        };
        format!("{text:?} on {place}{remark}")
    }
}

fn verdict(component: &str, texts: &Texts, evidence: &[Evidence]) -> Judgement {
    let (verdicts, saw): (Vec<Verdict>, Vec<String>) =
        judge_texts(component, texts, evidence).into_iter().unzip();
    let verdict = verdicts.into_iter().max().unwrap_or(Verdict::Inconclusive);
    Judgement {
        name: format!("logs {component}"),
        verdict,
        wanted: words(texts),
        saw: saw.join(", "),
        evidence: Vec::new(),
    }
}

/// The verdict on each text, with where it was found.
fn judge_texts(component: &str, texts: &Texts, evidence: &[Evidence]) -> Vec<(Verdict, String)> {
    let all: Vec<&String> = texts.some.iter().chain(&texts.none).collect();
    let mut verdicts = Vec::new();
    for (index, text) in all.iter().enumerate() {
        // In a record, different secrets are the same mask. Their searches are in the order of the texts.
        let later_alike = all[index + 1..]
            .iter()
            .filter(|later| *later == text)
            .count();
        let matches = Matches::from_evidence(evidence, component, text, later_alike);

        let verdict = if index < texts.some.len() {
            matches.judge_some()
        } else {
            matches.judge_none()
        };
        verdicts.push((verdict, matches.describe(component, text)));
    }
    verdicts
}

fn words(texts: &Texts) -> String {
    let some = texts.some.iter().map(|text| format!("{text:?} somewhere"));
    let none = texts.none.iter().map(|text| format!("{text:?} nowhere"));
    some.chain(none).collect::<Vec<_>>().join(", ")
}

/// Searches the output of the kubeadm commands that joinder ran.
fn search_kubeadm(seen: &Seen<'_>, text: &str) -> Matches {
    let from = seen.window.from;
    let mut matches = Matches {
        never_ran: true,
        ..Matches::default()
    };

    for (name, node) in &seen.state.nodes {
        if node
            .kubeadm
            .iter()
            .all(|run| run.ended.is_some_and(|ended| ended < from))
        {
            continue;
        }
        matches.never_ran = false;

        let lines: Vec<&String> = node
            .lines
            .iter()
            .filter(|(at, _)| *at >= from)
            .map(|(_, line)| line)
            .collect();
        if lines.iter().any(|line| line.contains(text)) {
            matches.nodes.push(name.clone());
        } else if node.lines_dropped.is_some_and(|dropped| dropped >= from) {
            matches.unread.push(format!(
                "{name}: only its last {} lines were kept",
                lines.len()
            ));
        } else if lines.is_empty() {
            matches
                .unread
                .push(format!("{name}: no output was recorded"));
        }
    }
    matches
}

/// Searches a component's logs in all nodes that have it.
async fn search_nodes(ask: &Ask<'_>, component: &str, text: &str) -> Matches {
    let Some(cluster) = &ask.world.cluster else {
        return Matches {
            unread: vec!["there is no cluster".to_owned()],
            ..Matches::default()
        };
    };

    let running = ask.seen(|seen| {
        seen.state
            .measures
            .running_before(component, ask.began, MEASURED_WITHIN)
    });
    let nodes = cluster
        .nodes
        .iter()
        .filter(|node| component == "kubelet" || node.role.has_member());
    let searches = nodes.map(async |node| {
        let search = Search {
            component,
            text,
            from: ask.began.wall,
            was_running: running.contains(&node.name),
        };
        (node.name.clone(), search.run_in(node).await)
    });

    let mut matches = Matches {
        never_ran: true,
        ..Matches::default()
    };
    for (node, result) in join_all(searches).await {
        matches.never_ran &= matches!(result, Ok(SearchResult::NeverRan));
        match result {
            Ok(SearchResult::Found) => matches.nodes.push(node),
            Ok(SearchResult::NotFound | SearchResult::NeverRan) => {}
            Err(why) => matches.unread.push(format!("{node}: {why}")),
        }
    }
    matches
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Topology;
    use crate::event::{Entry, Event};
    use crate::expect::Window;
    use crate::state::ClusterState;
    use crate::sys::clock::Stamp;
    use crate::workflow::ClusterSpec;

    fn log(text: &str, nodes: &[&str], unread: &[&str]) -> Evidence {
        let own = |all: &[&str]| all.iter().map(|node| (*node).to_owned()).collect();
        Evidence::Log {
            component: "etcd".into(),
            text: text.into(),
            nodes: own(nodes),
            unread: own(unread),
            never_ran: false,
        }
    }

    #[test]
    fn some_and_none_are_opposites_and_what_was_not_read_decides_neither() {
        let judged = |nodes: &[&str], unread: &[&str]| {
            let judge = |texts| verdict("etcd", &texts, &[log("panic", nodes, unread)]).verdict;
            let some = judge(Texts {
                some: vec!["panic".into()],
                none: vec![],
            });
            (
                some,
                judge(Texts {
                    some: vec![],
                    none: vec!["panic".into()],
                }),
            )
        };
        assert_eq!(judged(&["cp-2"], &[]), (Verdict::Pass, Verdict::Fail));
        assert_eq!(judged(&[], &[]), (Verdict::Fail, Verdict::Pass));
        assert_eq!(
            judged(&[], &["cp-1: gone"]),
            (Verdict::Inconclusive, Verdict::Inconclusive)
        );
        assert_eq!(
            judged(&["cp-2"], &["cp-1: gone"]),
            (Verdict::Pass, Verdict::Fail),
            "found is found"
        );
    }

    #[test]
    fn says_where_and_what_nobody_searched_for_is_inconclusive() {
        let texts = Texts {
            some: vec!["a".into()],
            none: vec!["b".into()],
        };
        let judged = verdict("etcd", &texts, &[log("a", &["cp-1"], &[])]);
        assert_eq!(judged.verdict, Verdict::Inconclusive);
        assert_eq!(
            judged.saw,
            r#""a" on cp-1, "b" on no node, not read: nobody searched"#
        );
        assert_eq!(judged.wanted, r#""a" somewhere, "b" nowhere"#);
    }

    #[test]
    fn output_of_kubeadm_that_is_missing_or_incomplete_proves_nothing() {
        let judge = |lines: Option<usize>| {
            let mut state = ClusterState::default();
            let now = Stamp::now();
            let started = lines.map(|_| Event::KubeadmStarted {
                node: "cp-2".into(),
                argv: Vec::new(),
            });
            let line = Event::KubeadmLine {
                node: "cp-2".into(),
                seen: now,
                line: "all well".into(),
            };
            for event in started.into_iter().chain(vec![line; lines.unwrap_or(0)]) {
                state.apply(&Entry {
                    seq: 1,
                    at: now,
                    event,
                });
            }

            let topology = Topology::of(&ClusterSpec::default(), None).expect("a cluster");
            let window = Window { from: now, to: now };
            let seen = Seen {
                state: &state,
                topology: &topology,
                versions: (None, None),
                window,
                ended: now,
                evidence: &[],
            };
            search_kubeadm(&seen, "panic").judge_none()
        };

        assert_eq!(judge(None), Verdict::NotApplicable);
        assert_eq!(judge(Some(0)), Verdict::Inconclusive);
        assert_eq!(judge(Some(4_000)), Verdict::Pass);
        assert_eq!(judge(Some(4_001)), Verdict::Inconclusive);
    }
}
