//! `logs`: texts that logs must or must not contain.

use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Ask, Check, Expectation, Seen};
use crate::agent::Output;
use crate::cluster::node::Node;
use crate::event::{Evidence, Judgement, Verdict};
use crate::sys::wait::timeout;
use crate::workflow::When;

/// Time limit of one search in one node.
const SEARCH: Duration = Duration::from_secs(20);
/// Succeeds if the text is in a line that is not older than `$3`: in a static pod's log, where each line starts with containerd's
/// timestamp, or in the kubelet's journal. Exit code 3 if there is no log.
const SCRIPT: &str = r#"
if [ "$1" = kubelet ]; then
  journalctl --unit=kubelet --since="@$4" --output=cat --quiet | grep --quiet --fixed-strings -e "$2"
  exit $((${PIPESTATUS[1]}))
fi
ls /var/log/pods/kube-system_"$1"-*/"$1"/*.log >/dev/null 2>&1 || exit 3
cat /var/log/pods/kube-system_"$1"-*/"$1"/*.log | awk -v from="$3" '$1 >= from' | grep --quiet --fixed-strings -e "$2"
exit $((${PIPESTATUS[2]}))
"#;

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
/// Only lines since the start of the task count, from all nodes. Inconclusive if a log cannot be read and the other logs do not decide it.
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
        let all = [("etcd", &self.etcd), ("kube-apiserver", &self.kube_apiserver), ("kubelet", &self.kubelet), ("kubeadm", &self.kubeadm)];
        all.into_iter().filter_map(|(name, texts)| Some((name, texts.as_ref()?)))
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
            at.wrong_with("`logs` expects nothing", "add etcd, kube-apiserver, kubelet or kubeadm");
        }
        for (component, texts) in self.each() {
            if at.nodes.is_etcd_alone() && component != "etcd" {
                at.key(component).wrong(format!("there is no {component}, because this cluster has only etcd"));
            }
            if texts.some.is_empty() && texts.none.is_empty() {
                at.key(component).wrong_with("no text given", "add `some: [TEXT]` or `none: [TEXT]`");
            }
            for (key, list) in [("some", &texts.some), ("none", &texts.none)] {
                if list.iter().any(String::is_empty) {
                    at.key(component).key(key).wrong("this text is empty, so every line contains it");
                }
            }
        }
    }

    fn describe(&self) -> String {
        self.each().map(|(component, texts)| format!("{component}: {}", words(texts))).collect::<Vec<_>>().join("; ")
    }

    /// Searches the logs of all nodes that have this component.
    async fn gather(&self, ask: &Ask<'_>) {
        for (component, texts) in self.each() {
            for text in texts.some.iter().chain(&texts.none) {
                let (nodes, unread) =
                    if component == "kubeadm" { (by_kubeadm(ask, text), Vec::new()) } else { in_nodes(ask, component, text).await };
                ask.publish(Evidence::Log { component: component.to_owned(), text: text.clone(), nodes, unread });
            }
        }
    }

    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        self.each().map(|(component, texts)| verdict(component, texts, seen.evidence)).collect()
    }
}

fn verdict(component: &str, texts: &Texts, evidence: &[Evidence]) -> Judgement {
    let nobody = ["nobody searched".to_owned()];
    let all: Vec<&String> = texts.some.iter().chain(&texts.none).collect();
    let of = |index: usize| {
        let mut searches = evidence.iter().rev().filter_map(|evidence| match evidence {
            Evidence::Log { component: c, text, nodes, unread } if c == component && text == all[index] => Some((&nodes[..], &unread[..])),
            _ => None,
        });
        // In a record, different secrets are the same mask. Their searches are in the order of the texts.
        let later_alike = all[index + 1..].iter().filter(|text| **text == all[index]).count();
        searches.clone().nth(later_alike).or_else(|| searches.next()).unwrap_or((&[], &nobody))
    };
    let each = |indexes: std::ops::Range<usize>, found: Verdict, missing: Verdict| {
        let one = |index| match of(index) {
            ([], []) => missing,
            ([], _) => Verdict::Inconclusive,
            _ => found,
        };
        indexes.map(one).max()
    };
    let some = each(0..texts.some.len(), Verdict::Pass, Verdict::Fail);
    let none = each(texts.some.len()..all.len(), Verdict::Fail, Verdict::Pass);
    let saw = all.iter().enumerate().map(|(index, text)| {
        let (nodes, unread) = of(index);
        let on = if nodes.is_empty() { "on no node".to_owned() } else { format!("on {}", nodes.join(" ")) };
        let but = if unread.is_empty() { String::new() } else { format!(", not read: {}", unread.join("; ")) };
        format!("{text:?} {on}{but}")
    });
    let saw = saw.collect::<Vec<_>>().join(", ");
    let verdict = some.max(none).unwrap_or(Verdict::Inconclusive);
    Judgement { name: format!("logs {component}"), verdict, wanted: words(texts), saw, evidence: Vec::new() }
}

fn words(texts: &Texts) -> String {
    let some = texts.some.iter().map(|text| format!("{text:?} somewhere"));
    let none = texts.none.iter().map(|text| format!("{text:?} nowhere"));
    some.chain(none).collect::<Vec<_>>().join(", ")
}

/// Searches the output of kubeadm.
fn by_kubeadm(ask: &Ask<'_>, text: &str) -> Vec<String> {
    ask.seen(|seen| {
        let contains = |(at, line): &(_, String)| seen.window.from <= *at && line.contains(text);
        let all = seen.state.nodes.iter().filter(|(_, node)| node.lines.iter().any(contains));
        all.map(|(name, _)| name.clone()).collect()
    })
}

/// Searches a component's logs; returns the nodes that contain the text, and those that could not be read.
async fn in_nodes(ask: &Ask<'_>, component: &str, text: &str) -> (Vec<String>, Vec<String>) {
    let from = ask.began.wall;
    let cluster = ask.world.cluster.as_ref();
    let nodes = cluster.iter().flat_map(|cluster| &cluster.nodes).filter(|node| component == "kubelet" || node.role.has_member());
    let searches = nodes.map(async |node| (node.name.clone(), in_node(node, component, text, from).await));
    let (mut found, mut unread) = (Vec::new(), Vec::new());
    for (node, contains) in join_all(searches).await {
        match contains {
            Ok(true) => found.push(node),
            Ok(false) => {}
            Err(why) => unread.push(format!("{node}: {why}")),
        }
    }
    (found, unread)
}

async fn in_node(node: &Node, component: &str, text: &str, from: jiff::Timestamp) -> Result<bool, String> {
    if let Some(log) = node.etcd_log() {
        let bytes = node.read(log).await.map_err(|e| e.to_string())?;
        return Ok(since(&String::from_utf8_lossy(&bytes), from).any(|line| line.contains(text)));
    }
    let args = ["bash", "-c", SCRIPT, "joinder", component, text, &from.to_string(), &from.as_second().to_string()];
    let mut process = node.agent().run(args.map(str::to_owned).into());
    let end = async {
        loop {
            if let Output::Exited { code, .. } = process.next().await.map_err(|e| e.to_string())? {
                return Ok(code);
            }
        }
    };
    match timeout(SEARCH, end).await {
        Ok(Ok(Some(0))) => Ok(true),
        Ok(Ok(Some(1))) => Ok(false),
        Ok(Ok(Some(3))) => Err("it has no such log".into()),
        Ok(Ok(code)) => Err(format!("the search ended with {code:?}")),
        Ok(Err(why)) => Err(why),
        Err(_) => Err("the search did not end in time".into()),
    }
}

/// The lines of etcd's own log since a time. Lines without a timestamp, as in a panic, belong to the line before them.
fn since(log: &str, from: jiff::Timestamp) -> impl Iterator<Item = &str> {
    let time = |line: &str| line.split_once(r#""ts":""#)?.1.split('"').next()?.parse::<jiff::Timestamp>().ok();
    let mut fresh = false;
    log.lines().filter(move |line| {
        fresh = time(line).map_or(fresh, |at| at >= from);
        fresh
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(text: &str, nodes: &[&str], unread: &[&str]) -> Evidence {
        let own = |all: &[&str]| all.iter().map(|node| (*node).to_owned()).collect();
        Evidence::Log { component: "etcd".into(), text: text.into(), nodes: own(nodes), unread: own(unread) }
    }

    #[test]
    fn some_and_none_are_opposites_and_what_was_not_read_decides_neither() {
        let judged = |nodes: &[&str], unread: &[&str]| {
            let judge = |texts| verdict("etcd", &texts, &[log("panic", nodes, unread)]).verdict;
            let some = judge(Texts { some: vec!["panic".into()], none: vec![] });
            (some, judge(Texts { some: vec![], none: vec!["panic".into()] }))
        };
        assert_eq!(judged(&["cp-2"], &[]), (Verdict::Pass, Verdict::Fail));
        assert_eq!(judged(&[], &[]), (Verdict::Fail, Verdict::Pass));
        assert_eq!(judged(&[], &["cp-1: gone"]), (Verdict::Inconclusive, Verdict::Inconclusive));
        assert_eq!(judged(&["cp-2"], &["cp-1: gone"]), (Verdict::Pass, Verdict::Fail), "found is found");
    }

    #[test]
    fn says_where_and_what_nobody_searched_for_is_inconclusive() {
        let texts = Texts { some: vec!["a".into()], none: vec!["b".into()] };
        let judged = verdict("etcd", &texts, &[log("a", &["cp-1"], &[])]);
        assert_eq!(judged.verdict, Verdict::Inconclusive);
        assert_eq!(judged.saw, r#""a" on cp-1, "b" on no node, not read: nobody searched"#);
        assert_eq!(judged.wanted, r#""a" somewhere, "b" nowhere"#);
    }

    #[test]
    fn lines_count_from_their_own_time_on() {
        let log = "{\"level\":\"info\",\"ts\":\"2026-12-01T10:00:00.5Z\",\"msg\":\"old\"}\nold too\n{\"ts\":\"2026-12-01T10:00:01Z\",\"msg\":\"new\"}\npanic: new";
        let from = "2026-12-01T10:00:01Z".parse().expect("a time");
        let lines: Vec<&str> = since(log, from).collect();
        assert_eq!(lines.len(), 2);
        assert!(lines.iter().all(|line| line.contains("new")), "{lines:?}");
    }
}
