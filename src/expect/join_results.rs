//! How the joins of a task ended, how long their parts took, and what the failed ones left in etcd.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Conclusion, JudgeContext};
use crate::event::{Evidence, Member, SpanKind};
use crate::state::{ClusterState, KubeadmRun};
use crate::step::find_join_residue;
use crate::workflow::Residue;

/// Why a residue is unknown if the member list was not queried.
const NOT_QUERIED: &str = "nobody looked";
/// Why nothing can be said about a join.
pub(super) const NO_JOIN_ENDED: &str = "no end of a kubeadm join was recorded";

/// Runs of `kubeadm join` by node. A node has several if its join was repeated.
pub(super) type JoinsByNode<'a> = BTreeMap<&'a str, Vec<&'a KubeadmRun>>;

/// What each failed join left, by node, or why that is unknown.
pub type Residues = BTreeMap<String, Result<Residue, String>>;

/// The joins that ended during the task.
pub(super) fn ended_joins<'a>(context: &JudgeContext<'a>) -> JoinsByNode<'a> {
    let mut joins = JoinsByNode::new();
    for (name, node) in &context.state.nodes {
        for run in &node.kubeadm_runs {
            if run
                .join_ended()
                .is_some_and(|ended| context.window.contains(ended))
            {
                joins.entry(name).or_default().push(run);
            }
        }
    }
    joins
}

/// The events that show the ends of these joins.
pub(super) fn end_events(joins: &JoinsByNode<'_>) -> Vec<u64> {
    joins.values().flatten().map(|run| run.end_seq).collect()
}

pub(super) fn first_failed<'a>(runs: &[&'a KubeadmRun]) -> Option<&'a KubeadmRun> {
    runs.iter().copied().find(|run| !run.passed())
}

/// Whether neither the exit code nor an error was recorded, as when the node's agent was lost.
pub(super) fn lacks_result(run: &KubeadmRun) -> bool {
    run.exit_code.is_none() && run.error.is_none()
}

/// Whether the parts are known of all joins that ended during the task.
pub(super) fn are_all_spans_known(context: &JudgeContext<'_>) -> bool {
    ended_joins(context)
        .into_keys()
        .all(|node| sum_spans(context, node, SpanKind::Join).is_some())
}

/// The time that a node's join has spent on one kind of part.
#[derive(Default)]
pub(super) struct SpanSum {
    pub(super) took: Duration,
    pub(super) evidence: Vec<u64>,
}

/// `None` while not all parts are known, which is until the span of the join itself is published.
pub(super) fn sum_spans(context: &JudgeContext<'_>, node: &str, kind: SpanKind) -> Option<SpanSum> {
    let spans = &context.state.nodes.get(node)?.spans;

    let mut sum = SpanSum::default();
    let mut is_complete = false;
    for (span, seq) in spans {
        if !context.window.contains(span.began) {
            continue;
        }
        if span.kind == SpanKind::Join {
            is_complete = true;
        }
        if span.kind == kind {
            sum.took += span.duration;
            sum.evidence.push(*seq);
        }
    }
    is_complete.then_some(sum)
}

/// The nodes whose join has failed since the start of the task.
pub(super) fn nodes_with_failed_join(context: &JudgeContext<'_>) -> Vec<String> {
    let mut nodes = Vec::new();
    for (name, node) in &context.state.nodes {
        let mut ends_of_failed_joins = node
            .kubeadm_runs
            .iter()
            .filter(|run| !run.passed())
            .filter_map(KubeadmRun::join_ended);
        if ends_of_failed_joins.any(|ended| ended >= context.window.start) {
            nodes.push(name.clone());
        }
    }
    nodes
}

pub(super) fn has_failed_join(context: &JudgeContext<'_>) -> bool {
    !nodes_with_failed_join(context).is_empty()
}

impl JudgeContext<'_> {
    /// What the task's failed joins left in etcd.
    pub fn residues(&self) -> Residues {
        let member_list = self.last_evidence(|evidence| match evidence {
            Evidence::Members { members } => Some(members),
            _ => None,
        });

        let mut residues = Residues::new();
        for node in nodes_with_failed_join(self) {
            let residue = match member_list {
                Some(Ok(members)) => Ok(find_residue(self.state, members, &node)),
                Some(Err(error)) => Err(error.clone()),
                None => Err(NOT_QUERIED.to_owned()),
            };
            residues.insert(node, residue);
        }
        residues
    }
}

fn find_residue(state: &ClusterState, members: &[Member], node: &str) -> Residue {
    let address = state.nodes.get(node).and_then(|node| node.address);
    let address = address
        .map(|address| address.to_string())
        .unwrap_or_default();
    find_join_residue(members, node, &address)
}

/// Whether a node's failed join has left what is expected.
pub(super) fn judge_residue(residues: &Residues, node: &str, expected: Residue) -> Conclusion {
    match residues.get(node) {
        Some(Ok(actual)) => Conclusion::pass_if(*actual == expected, actual.as_str()),
        Some(Err(error)) => Conclusion::inconclusive(format!("unknown: {error}")),
        None => Conclusion::inconclusive(NOT_QUERIED),
    }
}

/// Describes each residue, and how to repair it.
pub fn describe_residues(residues: &Residues) -> impl Iterator<Item = String> {
    residues.iter().map(|(node, residue)| match residue {
        Ok(residue) => format!(
            "kubeadm failed on {node} and left {}",
            describe_with_repair(*residue)
        ),
        Err(error) => {
            format!("kubeadm failed on {node}; it is unknown what it left in etcd: {error}")
        }
    })
}

fn describe_with_repair(residue: Residue) -> &'static str {
    match residue {
        Residue::None => "nothing in etcd",
        // In 1.36.3, reset finds its configuration through the Node object, which does not exist yet, so it removes no member.
        Residue::UnnamedLearner => {
            "an unnamed learner: remove it with `etcdctl member remove`, or reset that node and \
             join it again from the same address; until then no other node can join"
        }
        // In 1.36.3, a reset alone deletes its data, but etcd still promotes it, based on the leader's old progress information.
        Residue::NamedLearner => {
            "a named learner: run `etcdctl member remove`, and `kubeadm reset` there, as the step \
             `repair` does; until then no other node can join"
        }
        Residue::Voter => {
            "a voter: it counts for the quorum: run `etcdctl member remove`, then `kubeadm reset` \
             there, as the step `repair` does; then join again"
        }
    }
}
