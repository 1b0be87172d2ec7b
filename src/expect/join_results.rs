//! How the joins of a task ended, how long their parts took, and what the failed ones left in etcd.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Seen, Window};
use crate::event::{Evidence, SpanKind, Verdict};
use crate::state::{ClusterState, KubeadmRun};
use crate::step::left_by;
use crate::workflow::Residue;

/// How the joins ended that ended in this time, by node.
pub(super) fn ends(record: &ClusterState, window: Window) -> BTreeMap<&str, Vec<&KubeadmRun>> {
    let ended = |run: &&KubeadmRun| run.join_ended().is_some_and(|at| window.holds(at));
    let all = record.nodes.iter().map(|(node, state)| {
        (
            node.as_str(),
            state.kubeadm.iter().filter(ended).collect::<Vec<_>>(),
        )
    });
    all.filter(|(_, ends)| !ends.is_empty()).collect()
}

/// Are the parts of all joins known that ended in the step?
pub(super) fn explained(record: &ClusterState, window: Window) -> bool {
    ends(record, window)
        .into_keys()
        .all(|node| total(record, window, node, SpanKind::Join).is_some())
}

/// The sum of a node's parts of one kind; `None` while not all parts are known.
pub(super) fn total(
    record: &ClusterState,
    window: Window,
    node: &str,
    kind: SpanKind,
) -> Option<(Duration, Vec<u64>)> {
    let spans = &record.nodes.get(node)?.spans;
    let own = || {
        spans
            .iter()
            .filter(|(stretch, _)| window.holds(stretch.began))
    };
    own().find(|(stretch, _)| stretch.kind == SpanKind::Join)?;
    let meant = own().filter(|(stretch, _)| stretch.kind == kind);
    Some(meant.fold(
        (Duration::ZERO, Vec::new()),
        |(sum, mut seqs), (stretch, seq)| {
            seqs.push(*seq);
            (sum + stretch.took, seqs)
        },
    ))
}

/// What each failed join left, by node, or why that is unknown.
pub type Residues = BTreeMap<String, Result<Residue, String>>;

/// The nodes whose join failed in the task.
pub(super) fn failed<'a>(seen: &'a Seen<'_>) -> impl Iterator<Item = &'a String> {
    let since = seen.window.from;
    let failed =
        move |run: &KubeadmRun| !run.passed() && run.join_ended().is_some_and(|at| at >= since);
    seen.state
        .nodes
        .iter()
        .filter(move |(_, node)| node.kubeadm.iter().any(failed))
        .map(|(name, _)| name)
}

impl Seen<'_> {
    /// What the task's failed joins left in etcd.
    pub fn residues(&self) -> Residues {
        let members = self.last(|evidence| {
            if let Evidence::Members { members } = evidence {
                Some(members)
            } else {
                None
            }
        });
        let address = |node: &str| {
            self.state
                .nodes
                .get(node)
                .and_then(|node| node.address)
                .map(|address| address.to_string())
        };
        let of = |node: &String| match members {
            Some(Ok(members)) => Ok(left_by(members, node, &address(node).unwrap_or_default())),
            Some(Err(why)) => Err(why.clone()),
            None => Err("nobody looked".to_owned()),
        };
        failed(self).map(|node| (node.clone(), of(node))).collect()
    }
}

pub(super) fn left(wanted: Residue, seen: Option<&Result<Residue, String>>) -> (Verdict, String) {
    match seen {
        Some(Ok(seen)) => (
            if *seen == wanted {
                Verdict::Pass
            } else {
                Verdict::Fail
            },
            seen.as_str().to_owned(),
        ),
        Some(Err(why)) => (Verdict::Inconclusive, format!("unknown: {why}")),
        None => (Verdict::Inconclusive, "nobody looked".into()),
    }
}

/// Do all have this residue? `None` if one is unknown.
pub(super) fn all_are(residues: &Residues, wanted: Residue) -> Option<bool> {
    if residues.is_empty() {
        return Some(false);
    }
    let known: Option<Vec<Residue>> = residues
        .values()
        .map(|residue| residue.as_ref().ok().copied())
        .collect();
    known.map(|all| all.iter().all(|residue| *residue == wanted))
}

/// Describes each one, and how to repair it.
pub fn advice(residues: &Residues) -> impl Iterator<Item = String> {
    residues.iter().map(|(node, residue)| {
        let (left, repair) = match residue {
            Err(why) => return format!("kubeadm failed on {node}; it is unknown what it left in etcd: {why}"),
            Ok(Residue::None) => return format!("kubeadm failed on {node} and left nothing in etcd"),
            // seen with 1.36.3: reset finds its configuration through the Node object, which does not exist yet, so it removes no member
            Ok(Residue::UnnamedLearner) => (
                "an unnamed learner",
                "remove it with `etcdctl member remove`, or reset that node and join it again from the same address; until then no other node \
                 can join",
            ),
            // seen with 1.36.3: a reset alone deletes its data, but etcd still promotes it, based on the leader's old progress information
            Ok(Residue::NamedLearner) => (
                "a named learner",
                "run `etcdctl member remove`, and `kubeadm reset` there, as the step `repair` does; until then no other node can join",
            ),
            Ok(Residue::Voter) => (
                "a voter",
                "it counts for the quorum: run `etcdctl member remove`, then `kubeadm reset` there, as the step `repair` does; then join again",
            ),
        };
        format!("kubeadm failed on {node} and left {left}: {repair}")
    })
}
