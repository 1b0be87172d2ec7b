//! `changes`: what a step does to kubeadm's files and API objects.

use std::collections::BTreeSet;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{
    CheckContext, Conclusion, Expectation, GatherContext, JudgeContext, SETTLE_TIMEOUT, StepKind,
};
use joinder_cluster::snapshot::credentials::{LeafCertificate, find_leaf_certificate};
use joinder_cluster::{EmptySelection, Topology, check_selector};
use joinder_model::event::snapshot::{NodeFiles, Snapshot};
use joinder_model::event::{Evidence, ExpectationKey, Judgement};
use joinder_model::workflow::Selector;
use joinder_steps::step::CaseContext;
use joinder_system::clock::Stamp;

const MAX_LISTED_PROBLEMS: usize = 6;
/// The kubelet renews the certificate in this file itself.
const KUBELET_KUBECONFIG: &str = "/etc/kubernetes/kubelet.conf";

/// Compares kubeadm's files and API objects before and after the step.
///
/// ```yaml
/// - name: upgrade
///   upgrade: {to: v1.37}
///   expect:
///     changes: {keeps: ["maxPods: 77", --profiling=false], renews: cp1}
/// - name: reset
///   reset: {nodes: cp2}
///   expect:
///     changes: {removesKeys: cp2}
/// ```
///
/// joinder reads the manifests, certificates, kubeconfigs and kubelet settings of each node, the Nodes, and the objects that kubeadm
/// has written, except Secrets. Each value becomes a line. A text matches the lines that contain all of its words:
///
/// ```text
/// cp2:/var/lib/kubelet/config.yaml maxPods: 77
/// cp1:/etc/kubernetes/manifests/kube-apiserver.yaml spec.containers[kube-apiserver].command: --profiling=false
/// deployments kube-system/coredns spec.replicas: 2
/// ```
///
/// Inconclusive if a node or the API does not respond.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub struct Changes {
    /// Each text matches a line that is new after the step.
    pub adds: Vec<String>,
    /// Each text matches lines before the step, and all of those lines remain.
    pub keeps: Vec<String>,
    /// On these nodes, each certificate is replaced by a valid one with the same names, usages and CA. CAs and the kubelet's certificates are
    /// exempt.
    pub renews: Option<Selector>,
    /// On these nodes, no private key of kubeadm or the kubelet is left, except in backups.
    pub removes_keys: Option<Selector>,
}

impl Changes {
    fn conclude(&self, before: &Snapshot, after: &Snapshot, topology: &Topology) -> Conclusion {
        if let Some(gap) = before.find_gap().or_else(|| after.find_gap()) {
            return Conclusion::inconclusive(gap);
        }
        let (old_lines, new_lines) = (list_lines(before), list_lines(after));

        let mut problems = self.compare_lines(&old_lines, &new_lines);
        for node in select(self.renews.as_ref(), topology) {
            problems.extend(check_renewal(&node, before, after));
        }
        for node in select(self.removes_keys.as_ref(), topology) {
            let paths = files_of(after, &node).flat_map(|files| &files.private_files);
            problems.extend(paths.map(|path| format!("{node}:{path} still has a private key")));
        }

        if !problems.is_empty() {
            return Conclusion::fail(summarize(problems));
        }
        Conclusion::pass(format!(
            "{} values added, {} removed",
            new_lines.difference(&old_lines).count(),
            old_lines.difference(&new_lines).count()
        ))
    }

    fn compare_lines(&self, old: &BTreeSet<String>, new: &BTreeSet<String>) -> Vec<String> {
        let mut problems = Vec::new();
        for text in &self.adds {
            if !new.difference(old).any(|line| has_words(line, text)) {
                problems.push(format!("nothing has gained `{text}`"));
            }
        }
        for text in &self.keeps {
            if !old.iter().any(|line| has_words(line, text)) {
                problems.push(format!("nothing had `{text}` before the step"));
            }
            let lost = old.difference(new).filter(|line| has_words(line, text));
            problems.extend(lost.map(|line| format!("lost `{line}`")));
        }
        problems
    }
}

#[async_trait(?Send)]
impl Expectation for Changes {
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        if context.refuse_watched_cluster(
            "joinder would have to inspect its nodes before and after the command",
        ) {
            return;
        }
        if context.topology.is_etcd_only() {
            return context.report("kubeadm writes nothing, because this cluster has only etcd");
        }
        if matches!(context.step, StepKind::None) {
            context.report_with_help(
                "this task has no step that could change anything",
                "move `changes` to the task with the step",
            );
        }
        if *self == Self::default() {
            context.report_with_help(
                "`changes` expects nothing",
                "add `adds`, `keeps`, `renews` or `removesKeys`",
            );
        }

        for (key, texts) in [("adds", &self.adds), ("keeps", &self.keeps)] {
            if texts.iter().any(|text| text.trim().is_empty()) {
                context
                    .at_key(key)
                    .report("an empty text matches every line");
            }
        }
        for (key, selector) in [
            ("renews", &self.renews),
            ("removesKeys", &self.removes_keys),
        ] {
            if let Some(selector) = selector {
                check_nodes(selector, &mut context.at_key(key));
            }
        }
    }

    fn describe(&self) -> String {
        let mut parts = Vec::new();
        for (verb, texts) in [("adds", &self.adds), ("keeps", &self.keeps)] {
            match texts.as_slice() {
                [] => {}
                [text] => parts.push(format!("{verb} `{text}`")),
                _ => parts.push(format!("{verb} {} settings", texts.len())),
            }
        }
        if let Some(nodes) = &self.renews {
            parts.push(format!("renews the certificates of {nodes}"));
        }
        if let Some(nodes) = &self.removes_keys {
            parts.push(format!("removes the keys of {nodes}"));
        }
        parts.join(", ")
    }

    async fn prepare(&self, _: StepKind<'_>, case: &CaseContext) -> Option<Evidence> {
        let snapshot = take_snapshot(case).await;
        Some(Evidence::BeforeStep { snapshot })
    }

    async fn gather(&self, context: &GatherContext<'_>) {
        let snapshot = context
            .sample_until(
                SETTLE_TIMEOUT,
                async || take_snapshot(context.case).await,
                |snapshot| snapshot.find_gap().is_none(),
            )
            .await;
        context.publish(Evidence::AfterStep { snapshot });
    }

    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        let before = context.last_evidence(|evidence| match evidence {
            Evidence::BeforeStep { snapshot } => Some(snapshot),
            _ => None,
        });
        let after = context.last_evidence(|evidence| match evidence {
            Evidence::AfterStep { snapshot } => Some(snapshot),
            _ => None,
        });

        let conclusion = match before.zip(after) {
            Some((before, after)) => self.conclude(before, after, context.topology),
            None => Conclusion::inconclusive("the files and objects were not read"),
        };
        vec![conclusion.into_judgement(ExpectationKey::Changes, self.describe())]
    }
}

fn check_nodes(selector: &Selector, context: &mut CheckContext<'_, '_>) {
    let selected = check_selector(
        selector,
        context.topology,
        EmptySelection::Never,
        &context.path,
        context.findings,
    );
    if selected.depends_on_etcd {
        context.report_with_help(
            format!("`{selector}` may be other nodes after the step than before it"),
            format!("nodes: {}", context.topology.describe_nodes()),
        );
    }
}

async fn take_snapshot(case: &CaseContext) -> Snapshot {
    // `init` creates the nodes itself.
    let Ok(cluster) = case.cluster() else {
        return Snapshot::empty(Stamp::now().wall);
    };
    cluster.take_snapshot(&case.kubeadm_overrides).await
}

fn select(selector: Option<&Selector>, topology: &Topology) -> Vec<String> {
    let nodes = selector
        .into_iter()
        .flat_map(|selector| topology.select(selector).nodes);
    nodes.map(|node| node.to_string()).collect()
}

/// Yields nothing if the node does not exist at that time.
fn files_of<'a>(snapshot: &'a Snapshot, node: &str) -> impl Iterator<Item = &'a NodeFiles> {
    snapshot.nodes.get(node).into_iter().flatten()
}

fn list_lines(snapshot: &Snapshot) -> BTreeSet<String> {
    let objects = snapshot.objects.iter().flatten();
    let mut documents = snapshot.files();
    documents.extend(objects.map(|(name, fields)| (name.clone(), fields)));

    let mut lines = BTreeSet::new();
    for (name, fields) in documents {
        for (path, values) in fields {
            lines.extend(values.iter().map(|value| format!("{name} {path}: {value}")));
        }
    }
    lines
}

/// A word does not match the middle of a longer name or number: `7` is not in `maxPods: 77`.
fn has_words(line: &str, text: &str) -> bool {
    let are_joined = |left: &str, right: &str| {
        left.ends_with(char::is_alphanumeric) && right.starts_with(char::is_alphanumeric)
    };
    text.split_whitespace().all(|word| {
        line.match_indices(word).any(|(start, _)| {
            !are_joined(&line[..start], word) && !are_joined(word, &line[start + word.len()..])
        })
    })
}

fn check_renewal(node: &str, before: &Snapshot, after: &Snapshot) -> Vec<String> {
    let old_certificates: Vec<(&String, LeafCertificate<'_>)> = files_of(before, node)
        .flat_map(|files| &files.documents)
        .filter(|(path, _)| *path != KUBELET_KUBECONFIG)
        .filter_map(|(path, fields)| Some((path, find_leaf_certificate(fields)?)))
        .collect();
    if old_certificates.is_empty() {
        return vec![format!("{node} had no certificate that kubeadm renews")];
    }

    let mut problems = Vec::new();
    for (path, old) in old_certificates {
        let new = files_of(after, node)
            .find_map(|files| find_leaf_certificate(files.documents.get(path)?));
        let problem = match new {
            None => Some("is gone".to_owned()),
            Some(new) if new.expiry() == old.expiry() => Some("was not renewed".to_owned()),
            Some(new) if new.expiry() <= Some(after.time) => Some("has expired".to_owned()),
            Some(new) => new.describe_other_identity(&old),
        };
        problems.extend(problem.map(|problem| format!("{node}:{path} {problem}")));
    }
    problems
}

fn summarize(mut problems: Vec<String>) -> String {
    if problems.len() > MAX_LISTED_PROBLEMS {
        let others = problems.split_off(MAX_LISTED_PROBLEMS);
        problems.push(format!("and {} more", others.len()));
    }
    problems.join("; ")
}

#[cfg(test)]
mod tests {
    use joinder_model::event::{NotCollected, Verdict};
    use joinder_model::state::ClusterState;
    use serde_json::{Value, json};

    use super::*;
    use crate::expect::fixture::{assert_judgement, between_seconds, judge_first};

    fn snapshot(fields: &Value, private_files: &[&str]) -> Snapshot {
        let files = json!({"documents": {"/file": fields}, "private_files": private_files});
        Snapshot {
            nodes: [("cp1".to_owned(), Ok(serde_json::from_value(files).unwrap()))].into(),
            ..Snapshot::empty("2026-01-01T00:00:00Z".parse().unwrap())
        }
    }

    fn judge(yaml: &str, before: Snapshot, after: Snapshot) -> Judgement {
        let changes: Changes = serde_saphyr::from_str(yaml).unwrap();
        let evidence = [
            Evidence::BeforeStep { snapshot: before },
            Evidence::AfterStep { snapshot: after },
        ];
        judge_first(
            &changes,
            &ClusterState::default(),
            between_seconds(0, 1),
            &evidence,
        )
    }

    #[test]
    fn settings_are_added_and_kept() {
        let max_pods = |count: &str| snapshot(&json!({"maxPods": [count], "port": ["1"]}), &[]);

        for (yaml, verdict, actual) in [
            (
                "{adds: ['cp1 maxPods: 110'], keeps: [port]}",
                Verdict::Pass,
                "1 values added, 1 removed",
            ),
            (
                "adds: ['maxPods: 11']",
                Verdict::Fail,
                "nothing has gained `maxPods: 11`",
            ),
            ("adds: [port]", Verdict::Fail, "nothing has gained `port`"),
            (
                "keeps: [maxPods]",
                Verdict::Fail,
                "lost `cp1:/file maxPods: 77`",
            ),
            (
                "keeps: [maxPots]",
                Verdict::Fail,
                "nothing had `maxPots` before the step",
            ),
        ] {
            assert_judgement(
                &judge(yaml, max_pods("77"), max_pods("110")),
                verdict,
                actual,
            );
        }
    }

    #[test]
    fn a_renewed_certificate_is_new_and_valid_and_has_the_same_names() {
        let certificate = |year: u32, name: &str| {
            let expiry = format!("{year}-01-01T00:00:00Z");
            snapshot(
                &json!({"user.notAfter": [expiry], "user.altNames": [name], "user.isCA": ["false"]}),
                &[],
            )
        };

        for (after, verdict, actual) in [
            (
                certificate(2028, "a"),
                Verdict::Pass,
                "1 values added, 1 removed",
            ),
            (
                certificate(2027, "a"),
                Verdict::Fail,
                "cp1:/file was not renewed",
            ),
            (
                certificate(2025, "a"),
                Verdict::Fail,
                "cp1:/file has expired",
            ),
            (
                certificate(2028, "b"),
                Verdict::Fail,
                "cp1:/file has altNames [b] instead of [a]",
            ),
            (
                snapshot(&json!({}), &[]),
                Verdict::Fail,
                "cp1:/file is gone",
            ),
        ] {
            assert_judgement(
                &judge("renews: cp1", certificate(2027, "a"), after),
                verdict,
                actual,
            );
        }
    }

    #[test]
    fn a_key_that_is_left_fails_and_an_unread_node_does_not_pass() {
        let with_key = snapshot(&json!({}), &["/ca.key"]);
        let mut unread = with_key.clone();
        unread
            .nodes
            .insert("cp1".to_owned(), Err(NotCollected::from_error("down")));

        for (after, verdict) in [
            (snapshot(&json!({}), &[]), Verdict::Pass),
            (with_key.clone(), Verdict::Fail),
            (unread, Verdict::Inconclusive),
        ] {
            assert_eq!(
                judge("removesKeys: cp1", with_key.clone(), after).verdict,
                verdict
            );
        }
    }
}
