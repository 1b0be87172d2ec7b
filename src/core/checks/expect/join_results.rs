//! How the joins of a task ended, how long their parts took, and what the failed ones left in etcd.

use std::collections::BTreeMap;
use std::time::Duration;

use thiserror::Error;

use super::{Conclusion, JudgeContext};
use joinder_model::event::{Evidence, Member, NotCollected, SpanKind};
use joinder_model::state::{ClusterState, KubeadmRun, NodeState, RecordedSpan};
use joinder_model::workflow::Residue;
use joinder_steps::step::find_join_residue;
use joinder_system::clock::Stamp;

/// Why nothing can be said about a join.
pub(super) const NO_JOIN_ENDED: &str = "no end of a kubeadm join was recorded";

/// Runs of `kubeadm join` by node. A node has several if its join was repeated.
pub(super) type JoinsByNode<'a> = BTreeMap<&'a str, Vec<&'a KubeadmRun>>;

/// What each failed join has left in etcd's member list, by node, or why that is unknown.
pub type Residues = BTreeMap<String, Result<Residue, UnknownResidue>>;

/// Why it is unknown what a failed join has left in etcd's member list.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum UnknownResidue {
    /// The member list was not queried after the join.
    #[error("nobody looked")]
    NotQueried,
    #[error(transparent)]
    QueryFailed(NotCollected),
}

/// Returns the `kubeadm join` commands that ended during the task, by node.
pub(super) fn ended_joins<'a>(context: &JudgeContext<'a>) -> JoinsByNode<'a> {
    let mut joins = JoinsByNode::new();
    for (name, node) in &context.state.nodes {
        for run in &node.kubeadm_runs {
            if let Some(ended) = run.join_ended()
                && context.window.contains(ended)
            {
                joins.entry(name).or_default().push(run);
            }
        }
    }
    joins
}

/// Returns the numbers of the events in which these joins ended, as evidence for a verdict.
pub(super) fn end_event_numbers(joins: &JoinsByNode<'_>) -> Vec<u64> {
    joins.values().flatten().map(|run| run.end_seq).collect()
}

pub(super) fn first_failed<'a>(runs: &[&'a KubeadmRun]) -> Option<&'a KubeadmRun> {
    runs.iter().copied().find(|run| !run.passed())
}

pub(super) fn is_control_plane(state: &ClusterState, node: &str) -> bool {
    state.nodes.get(node).is_some_and(|node| node.has_member)
}

/// Whether the durations of all spans (timed sections) are known for each join that ended during
/// the task.
pub(super) fn are_all_join_spans_known(context: &JudgeContext<'_>) -> bool {
    ended_joins(context)
        .into_keys()
        .all(|node| sum_spans(context, node, SpanKind::Join).is_some())
}

/// The time that a node's join has spent in the spans (timed sections) of one kind.
#[derive(Default)]
pub(super) struct TimeInSpans {
    pub(super) took: Duration,
    pub(super) event_numbers: Vec<u64>,
}

/// Adds up the durations of the spans (timed sections) of one kind, such as `preflight`, in a node's joins during the
/// task. Returns `None` while spans may still be missing.
pub(super) fn sum_spans(
    context: &JudgeContext<'_>,
    node: &str,
    kind: SpanKind,
) -> Option<TimeInSpans> {
    let spans = spans_in_task(context, node);

    // The span of the whole join is published last.
    let is_complete = spans
        .iter()
        .any(|recorded| recorded.span.kind == SpanKind::Join);
    if !is_complete {
        return None;
    }

    let mut sum = TimeInSpans::default();
    for RecordedSpan { span, seq } in spans {
        // One kind can include another: the wait for Ready includes the pause for the `CSINode`.
        if span.kind.counts_as(kind) {
            sum.took += span.duration;
            sum.event_numbers.push(*seq);
        }
    }
    Some(sum)
}

fn spans_in_task<'a>(context: &JudgeContext<'a>, node: &str) -> Vec<&'a RecordedSpan> {
    let Some(node) = context.state.nodes.get(node) else {
        return Vec::new();
    };
    node.spans
        .iter()
        .filter(|recorded| context.window.contains(recorded.span.began))
        .collect()
}

/// The nodes whose join has failed since the start of the task.
pub(super) fn nodes_with_failed_join(context: &JudgeContext<'_>) -> Vec<String> {
    let mut names = Vec::new();
    for (name, node) in &context.state.nodes {
        if has_failed_join_since(node, context.window.start) {
            names.push(name.clone());
        }
    }
    names
}

fn has_failed_join_since(node: &NodeState, since: Stamp) -> bool {
    node.kubeadm_runs
        .iter()
        .filter(|run| !run.passed())
        .filter_map(KubeadmRun::join_ended)
        .any(|ended| ended >= since)
}

pub(super) fn has_failed_join(context: &JudgeContext<'_>) -> bool {
    !nodes_with_failed_join(context).is_empty()
}

impl JudgeContext<'_> {
    /// Returns, for each node whose join has failed in the task, what it has left in etcd: nothing,
    /// a learner or a voter. That is read from the last member list in the task's evidence, and is
    /// unknown without one.
    pub fn residues(&self) -> Residues {
        let member_list = self.last_evidence(|evidence| match evidence {
            Evidence::Members { members } => Some(members),
            _ => None,
        });

        let mut residues = Residues::new();
        for node in nodes_with_failed_join(self) {
            let residue = match member_list {
                Some(Ok(members)) => Ok(find_residue(self.state, members, &node)),
                Some(Err(error)) => Err(UnknownResidue::QueryFailed(error.clone())),
                None => Err(UnknownResidue::NotQueried),
            };
            residues.insert(node, residue);
        }
        residues
    }
}

/// Looks up in the member list what the failed join of this node has left: nothing, a learner or a
/// voter. A member that has not started has no name, so the node's address is needed too.
fn find_residue(state: &ClusterState, members: &[Member], node: &str) -> Residue {
    let address = state.nodes.get(node).and_then(|node| node.address);
    find_join_residue(members, node, address)
}

/// Compares what a node's failed join has left in etcd's member list with what is expected.
/// Inconclusive if the list could not be read.
pub(super) fn judge_residue(residues: &Residues, node: &str, expected: Residue) -> Conclusion {
    match residues.get(node) {
        Some(Ok(actual)) => Conclusion::pass_if(*actual == expected, actual.as_str()),
        Some(Err(error)) => Conclusion::inconclusive(format!("unknown: {error}")),
        None => Conclusion::inconclusive(UnknownResidue::NotQueried.to_string()),
    }
}

/// Returns one sentence for each failed join: what it has left in etcd, and how to repair that.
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

/// Names what a failed join has left in etcd, and tells the user how to remove it. A learner is unnamed until its
/// etcd has started.
fn describe_with_repair(residue: Residue) -> &'static str {
    match residue {
        Residue::None => "no etcd member with that node's name or address",
        // A reset must be followed by a new join. In kubeadm 1.36.3, `kubeadm reset` alone removes no member here: it
        // finds its configuration through the Node object, which does not exist yet.
        Residue::UnnamedLearner => {
            "an unnamed learner: remove it with `etcdctl member remove`, or reset that node and \
             join it again from the same address; until then no other node can join"
        }
        // In kubeadm 1.36.3, `kubeadm reset` alone deletes the learner's data, but etcd would
        // still promote the learner, because the leader remembers its old progress.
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
