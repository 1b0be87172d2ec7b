//! Explains the parts of a join, and where the time of the slowest one went.

use std::cmp::Reverse;
use std::time::Duration;

use crate::periods::{join_spans, span_range};
use joinder_model::event::SpanKind;
use joinder_model::state::{Case, ClusterState, JoinSpan, NodeState};
use joinder_system::clock::human_duration;

/// A learner serves clients a moment after its start. If it takes longer than this, it hit etcd's publish timeout of 7 s.
const MAX_NORMAL_PUBLISH_TIME: Duration = Duration::from_secs(5);
const MAX_NAMED_SPANS: usize = 3;

/// The description of one timed part of a join. In these texts, "its" means "the joining node's".
pub(super) fn describe_span_kind(kind: SpanKind) -> &'static str {
    match kind {
        SpanKind::Join => "from kubeadm's start to Ready",
        SpanKind::Preflight => "kubeadm's preflight checks",
        SpanKind::Discovery => "until kubeadm has a cluster-info that it trusts",
        SpanKind::Prepare => {
            "certificates, kubeconfigs, manifests, etcd health check, start of the kubelet"
        }
        // etcd has room, a "slot", for one learner at a time.
        SpanKind::SlotWait => {
            "etcd refuses its MemberAdd: another learner holds the slot, or the last promotion was less than 5s ago"
        }
        SpanKind::EtcdStart => "from adding the member to the start of its etcd",
        SpanKind::Promotion => "its learner catches up and is promoted",
        // A new member only serves clients after it has published its name to the cluster.
        SpanKind::EtcdPublish => {
            "from the promotion until the member serves clients; 7s if it hits etcd's publish timeout"
        }
        SpanKind::ApiServerRestarts => {
            "its kube-apiserver restarts while the kubelet waits for its certificate"
        }
        SpanKind::KubeletCertificate => "until its kubelet has a certificate and a Node object",
        // A node is not Ready until its kubelet has created the CSINode object, which lists the node's storage
        // drivers.
        SpanKind::CsiNodeBackoff => {
            "its Node object exists, but its kubelet pauses for up to 17s before it tries again to create the CSINode"
        }
        SpanKind::WaitForNodeReady => "from the Node object to the Ready condition",
        SpanKind::Rest => "everything else",
    }
}

pub(super) fn is_publish_timeout(span: &JoinSpan) -> bool {
    span.kind == SpanKind::EtcdPublish && span.duration >= MAX_NORMAL_PUBLISH_TIME
}

/// A sentence about the node that became Ready last, with the longest parts of its join. `None` if
/// no join was timed in parts, or if a join on that node has failed.
pub(super) fn describe_last_join(cluster: &ClusterState, case: &Case) -> Option<String> {
    let last = find_last_join(cluster)?;
    // A failed join is listed among the page's problems instead.
    if has_failed_join(last.node) {
        return None;
    }

    let parts: Vec<String> = longest_parts(last.node, last.span)
        .iter()
        .map(|part| format!("{} {}", part.kind.as_str(), human_duration(part.duration)))
        .collect();
    if parts.is_empty() {
        return None;
    }

    Some(format!(
        "{} was the last node to become Ready, after {}: {}",
        case.short_node_name(last.node_name),
        human_duration(last.span.duration),
        parts.join(", ")
    ))
}

struct NodeJoin<'a> {
    node_name: &'a str,
    node: &'a NodeState,
    /// From kubeadm's start until the node is Ready.
    span: &'a JoinSpan,
}

/// Of the timed joins of all nodes, the one that has ended last.
fn find_last_join(cluster: &ClusterState) -> Option<NodeJoin<'_>> {
    let mut joins = Vec::new();
    for (node_name, node) in &cluster.nodes {
        if let Some(span) = latest_join(node) {
            joins.push(NodeJoin {
                node_name,
                node,
                span,
            });
        }
    }
    joins
        .into_iter()
        .max_by_key(|join| span_range(join.span).end)
}

fn latest_join(node: &NodeState) -> Option<&JoinSpan> {
    join_spans(node).rfind(|span| span.kind == SpanKind::Join)
}

fn has_failed_join(node: &NodeState) -> bool {
    node.kubeadm_runs
        .iter()
        .any(|run| run.join_ended().is_some() && !run.passed())
}

/// The longest few timed parts of one of the node's joins, longest first.
fn longest_parts<'a>(node: &'a NodeState, join: &JoinSpan) -> Vec<&'a JoinSpan> {
    let mut parts: Vec<&JoinSpan> = join_spans(node)
        .filter(|span| span.kind != SpanKind::Join && span_range(join).contains(span.began))
        .collect();
    parts.sort_by_key(|span| Reverse(span.duration));
    parts.truncate(MAX_NAMED_SPANS);
    parts
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::Event;
    use joinder_model::state::fixture::{RunFixture, final_state, fixture_time};

    fn span_event(node: &str, kind: SpanKind, start_ms: u64, duration_ms: u64) -> Event {
        Event::JoinSpan {
            node: node.into(),
            kind,
            began: fixture_time(start_ms),
            duration: Duration::from_millis(duration_ms),
        }
    }

    fn publish_join(fixture: &mut RunFixture, node: &str, start_ms: u64, parts_ms: [u64; 3]) {
        let kinds = [SpanKind::Prepare, SpanKind::SlotWait, SpanKind::Rest];
        let mut now_ms = start_ms;
        for (kind, duration_ms) in kinds.into_iter().zip(parts_ms) {
            fixture.publish(span_event(node, kind, now_ms, duration_ms));
            now_ms += duration_ms;
        }
        fixture.publish(span_event(
            node,
            SpanKind::Join,
            start_ms,
            now_ms - start_ms,
        ));
    }

    #[test]
    fn the_last_join_is_explained_by_its_longest_parts() {
        let mut fixture = RunFixture::new();
        fixture.start_case(&[("join", 300)]);
        publish_join(&mut fixture, "cp-2", 0, [9_000, 1, 2]);
        publish_join(&mut fixture, "cp-3", 100, [1_000, 7_500, 2_000]);
        let run = final_state(&fixture);

        let sentence = describe_last_join(&run.cluster, run.current_case.as_ref().expect("a case"));

        assert_eq!(
            sentence.as_deref(),
            Some(
                "cp-3 was the last node to become Ready, after 10.5s: slot-wait 7.5s, rest 2.0s, prepare 1.0s"
            )
        );
    }
}
