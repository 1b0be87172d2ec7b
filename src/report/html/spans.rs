//! Explains the parts of a join, and where the time of the slowest one went.

use std::time::Duration;

use crate::event::SpanKind;
use crate::state::{Case, ClusterState};
use crate::sys::clock::human;

/// A learner serves clients a moment after its start. If it takes longer than this, it hit etcd's publish timeout of 7 s.
const PUBLISH: Duration = Duration::from_secs(5);
/// Maximum number of spans to mention in a sentence.
const MOST_NAMED: usize = 3;

/// The description of a span.
pub(super) fn words(kind: SpanKind) -> &'static str {
    match kind {
        SpanKind::Join => "from kubeadm's start to Ready",
        SpanKind::Preflight => "kubeadm's preflight checks",
        SpanKind::Discovery => "until kubeadm has a cluster-info that it trusts",
        SpanKind::Prepare => {
            "certificates, kubeconfigs, manifests, etcd health check, start of the kubelet"
        }
        SpanKind::SlotWait => {
            "etcd refuses its MemberAdd: another learner holds the slot, or the last promotion was less than 5s ago"
        }
        SpanKind::EtcdStart => "from adding the member to the start of its etcd",
        SpanKind::Promotion => "its learner catches up and is promoted",
        SpanKind::EtcdPublish => {
            "from the promotion until the member serves clients; 7s if it hits etcd's publish timeout"
        }
        SpanKind::ApiServerRestarts => {
            "its kube-apiserver restarts while the kubelet waits for its certificate"
        }
        SpanKind::KubeletCertificate => "until its kubelet has a certificate and a Node object",
        SpanKind::ReadinessFloor => "from the Node object to the Ready condition",
        SpanKind::Rest => "everything else",
    }
}

/// Is this etcd's publish timeout?
pub(super) fn is_late(kind: SpanKind, took: Duration) -> bool {
    kind == SpanKind::EtcdPublish && took >= PUBLISH
}

/// Who was Ready last, and where the time of its join went, longest part first.
pub(super) fn sentence(cluster: &ClusterState, case: &Case) -> Option<String> {
    let joins = cluster.nodes.iter().filter_map(|(node, state)| {
        Some((
            node,
            state,
            state
                .spans
                .iter()
                .rfind(|(span, _)| span.kind == SpanKind::Join)?,
        ))
    });
    let (node, state, (whole, _)) =
        joins.max_by_key(|(.., (whole, _))| whole.began.after(whole.took))?;
    // failed joins are explained elsewhere
    if state
        .kubeadm
        .iter()
        .any(|run| run.join_ended().is_some() && !run.passed())
    {
        return None;
    }
    let within = |began| whole.began <= began && began <= whole.began.after(whole.took);
    let mut parts: Vec<_> = state
        .spans
        .iter()
        .map(|(span, _)| span)
        .filter(|span| span.kind != SpanKind::Join && within(span.began))
        .collect();
    parts.sort_by_key(|span| std::cmp::Reverse(span.took));
    let named: Vec<String> = parts
        .iter()
        .take(MOST_NAMED)
        .map(|span| format!("{} {}", span.kind.as_str(), human(span.took)))
        .collect();
    (!named.is_empty()).then(|| {
        format!(
            "{} was the last node to become Ready, after {}: {}",
            case.short(node),
            human(whole.took),
            named.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use crate::event::{Event, SpanKind};
    use crate::state::fixture::{Script, run_of, stamp};

    #[test]
    fn the_last_join_is_explained_by_its_longest_parts() {
        let mut script = Script::new();
        script.start_case(&[("join", 300)]);
        for (node, from, parts) in [
            ("cp-2", 0, [9_000, 1, 2]),
            ("cp-3", 100, [1_000, 7_500, 2_000]),
        ] {
            let mut at = from;
            for (span, ms) in [SpanKind::Prepare, SpanKind::SlotWait, SpanKind::Rest]
                .into_iter()
                .zip(parts)
            {
                script.publish(Event::Span {
                    node: node.into(),
                    span,
                    began: stamp(at),
                    took: Duration::from_millis(ms),
                });
                at += ms;
            }
            script.publish(Event::Span {
                node: node.into(),
                span: SpanKind::Join,
                began: stamp(from),
                took: Duration::from_millis(at - from),
            });
        }
        let state = run_of(&script);
        let said = super::sentence(&state.cluster, state.case.as_ref().expect("a case"));
        assert_eq!(
            said.as_deref(),
            Some(
                "cp-3 was the last node to become Ready, after 10.5s: slot-wait 7.5s, rest 2.0s, prepare 1.0s"
            )
        );
    }
}
